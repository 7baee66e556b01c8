//! Background task that reads which merchant accounts at payment gateways are registered in the database.

use std::time::Duration;

use database::Client;
use store::{StoreError, TablePlace};
use tokio_util::sync::CancellationToken;
use trace::Throttle;
use worker::Gateways;

/// Interval between readings of the registered accounts. An order whose trade is missing closes only after two reports
/// of "no such trade", by default 30 s apart. This interval is much shorter, so a process notices a replaced account
/// before it closes an order on the reports of the wrong account.
const INTERVAL: Duration = Duration::from_secs(5);

/// Keeps the gateways of this process in line with the registered accounts, which operators and other processes may
/// change while it runs.
pub(super) async fn follow(client: Client, gateways: Gateways, shutdown: CancellationToken) {
    let warnings = Throttle::default();
    let mut places = None;

    while shutdown
        .run_until_cancelled(tokio::time::sleep(INTERVAL))
        .await
        .is_some()
    {
        if let Err(error) = assign(&client, &gateways, &mut places).await
            && let Some(more) = warnings.lets_through("accounts")
        {
            tracing::warn!(%error, more, "cannot read the accounts at payment gateways");
        }
    }
}

/// Passes the registered accounts to the gateways. `places` identify this database, so that the gateways can recognise
/// an account that another database registered, of which this one is a copy. They are read once, because the identity
/// of this database does not change.
async fn assign(client: &Client, gateways: &Gateways, places: &mut Option<Vec<TablePlace>>) -> Result<(), StoreError> {
    let places = match places {
        Some(places) => places,
        None => places.insert(store::table_places(client).await?),
    };

    gateways.assign(&store::registered_gateways(client).await?, places);
    Ok(())
}

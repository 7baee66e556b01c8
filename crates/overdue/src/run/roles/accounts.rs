//! Background task that reads which merchant accounts at payment gateways are registered in the database.

use std::time::Duration;

use database::Client;
use store::{StoreError, TablePlace};
use tokio_util::sync::CancellationToken;
use trace::Throttle;
use worker::Gateways;

/// Time between two readings of the registered accounts. A gateway must report twice within 30 s that it has no such
/// trade before an order closes, so a process never closes one on the report of an account that was replaced.
const INTERVAL: Duration = Duration::from_secs(5);

/// Keeps the gateways of this process in line with the registered accounts, which operators and other processes may
/// change while it runs.
pub(super) async fn follow(client: Client, gateways: Gateways, shutdown: CancellationToken) {
    let (warnings, mut places) = (Throttle::default(), None);
    while shutdown.run_until_cancelled(tokio::time::sleep(INTERVAL)).await.is_some() {
        if let Err(error) = assign(&client, &gateways, &mut places).await
            && let Some(more) = warnings.lets_through("accounts")
        {
            tracing::warn!(%error, more, "cannot read the accounts at payment gateways");
        }
    }
}

/// Passes the registered accounts to the gateways. `places` identify this database, which shows whether an account was
/// only copied with it. They do not change, so they are read once.
async fn assign(client: &Client, gateways: &Gateways, places: &mut Option<Vec<TablePlace>>) -> Result<(), StoreError> {
    let places = match places {
        Some(places) => places,
        None => places.insert(store::table_places(client).await?),
    };
    gateways.assign(&store::registered_gateways(client).await?, places);
    Ok(())
}

//! Access to the shop and the gateways, for the commands that sync or settle one order.

use database::{Client, Purpose};
use order::OrderId;
use runtime::gateways::registered_gateways;
use runtime::order_location::OrderLocation;
use runtime::servers;
use settings::failure::Failure;
use settings::{DatabaseSettings, GatewaySettings, ShopSettings};
use tokio_util::sync::CancellationToken;
use worker::OrderChecker;

use crate::commands::order_lookup::{ORDER_HELP, order_to_change};

/// Connections for the order, and for the step log.
const CONNECTIONS: usize = 2;

#[derive(Debug, clap::Args)]
pub(super) struct SessionArgs {
    #[arg(help = ORDER_HELP)]
    order: String,
    #[command(flatten)]
    pub(super) database: DatabaseSettings,
    #[command(flatten)]
    shop: ShopSettings,
    #[command(flatten)]
    gateways: GatewaySettings,
}

/// Order of a command, with the connections that settle it.
pub(super) struct Session {
    /// ID as the table of orders spells it.
    pub(super) id: OrderId,
    pub(super) client: Client,
    pub(super) location: OrderLocation,
    pub(super) checker: OrderChecker,
}

impl SessionArgs {
    /// Runs `work`, and then waits until its steps are in the order's history.
    pub(super) async fn run<T>(&self, work: impl AsyncFnOnce(Session) -> T) -> Result<T, Failure> {
        let mut connection = servers::migrated_database(&self.database).await?;
        let client = servers::client(&self.database, CONNECTIONS, Purpose::Settle)?;
        let location = OrderLocation::of(&self.shop)?;
        location.verify(&client).await?;

        let id = order_to_change(&location.helpdesk(&client), &self.order, false).await?;
        let id = shop::stored_id(&mut connection, &id).await?;

        let gateways = registered_gateways(&self.gateways, &client).await?;
        let stop = CancellationToken::new();
        let step_log = gateways.step_log().writer(client.clone());
        let step_log = step_log.map(|writer| tokio::spawn(writer.run(stop.clone())));

        let checker = location.checker(&client, &gateways, stop.clone());
        let session = Session {
            id,
            client,
            location,
            checker,
        };
        let result = Box::pin(work(session)).await;

        stop.cancel();
        if let Some(task) = step_log {
            task.await.map_err(Failure::other)?;
        }
        Ok(result)
    }
}

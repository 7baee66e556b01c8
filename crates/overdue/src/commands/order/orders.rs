//! The database connection of the `overdue order` commands that create or change an order.

use database::SqlxConnection;
use order::OrderId;
use runtime::order_location::OrderLocation;
use runtime::servers;
use settings::failure::Failure;
use settings::{DatabaseSettings, ShopSettings};

use crate::commands::order_lookup::order_to_change;

/// Settings that locate the orders.
#[derive(Debug, clap::Args)]
pub(crate) struct Orders {
    #[command(flatten)]
    pub(super) database: DatabaseSettings,
    #[command(flatten)]
    pub(super) shop: ShopSettings,
}

impl Orders {
    /// Connects to Overdue's database. Fails if the orders are in the shop's own service or database.
    pub(super) async fn connect(&self) -> Result<SqlxConnection, Failure> {
        let connection = servers::migrated_database(&self.database).await?;

        match self.remote_location().await? {
            Some(location) => Err(Failure::settings(format!(
                "only the shop can make this change, because the orders are in {location}: use its admin pages. To \
                 query an order's payment, or to close it if it is due, run `overdue order check`"
            ))),
            None => Ok(connection),
        }
    }

    /// Describes where remote orders are stored, according to the settings or else to the location that processes have
    /// registered. Returns `None` if the orders are in Overdue's database.
    pub(super) async fn remote_location(&self) -> Result<Option<String>, Failure> {
        match OrderLocation::for_reading(&self.shop)?.shop() {
            None => {
                let client = servers::single_client(&self.database)?;
                let registered = store::orders::order_location::registered_order_location(&client).await?;

                Ok(match registered {
                    Some(store::orders::order_location::OrderLocation::ShopService) => {
                        Some("the shop's service".to_owned())
                    }
                    Some(store::orders::order_location::OrderLocation::ShopTables(_)) => {
                        Some("the shop's database".to_owned())
                    }
                    Some(store::orders::order_location::OrderLocation::Database) | None => None,
                })
            }
            location => Ok(location),
        }
    }

    /// Connects, and also returns the ID of the named order as its table spells it.
    pub(super) async fn connect_for(&self, order: &str) -> Result<(SqlxConnection, OrderId), Failure> {
        let mut connection = self.connect().await?;
        let helpdesk = OrderLocation::Database.helpdesk(&servers::single_client(&self.database)?);

        let id = shop::stored_id(&mut connection, &order_to_change(&helpdesk, order, false).await?).await?;
        Ok((connection, id))
    }
}

//! Helpdesk for commands that only read.

use database::Client;
use helpdesk::Helpdesk;
use runtime::order_location::OrderLocation;
use settings::ShopSettings;
use settings::failure::Failure;
use shop_orders::ShopHooks;
use terminal::output::{escape, print_to_stderr};

/// Returns a helpdesk for this database. Unusable settings of the shop cause only a warning, because Overdue's own
/// records are readable without it.
pub(crate) async fn open_helpdesk(shop: &ShopSettings, client: &Client) -> Helpdesk {
    let location = location(shop, client).await.unwrap_or_else(|failure| {
        print_to_stderr(escape(&format!("warning: the shop is not read: {failure}")));
        OrderLocation::Database
    });

    location.helpdesk(client)
}

async fn location(shop: &ShopSettings, client: &Client) -> Result<OrderLocation, Failure> {
    if !shop.is_set() {
        return Ok(OrderLocation::Database);
    }

    // The payment service of a shop file would need its secret.
    let location = match shop.tables()? {
        Some(tables) => OrderLocation::ShopTables(tables, None, ShopHooks::default()),
        None => OrderLocation::for_reading(shop)?,
    };

    // The same IDs mean other orders in another shop.
    match store::orders::order_location::order_location_conflict(client, location.registered()).await? {
        Some(conflict) => Err(Failure::settings(conflict)),
        None => Ok(location),
    }
}

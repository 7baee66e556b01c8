//! `overdue order close-old`: lets the sweep close the orders that are on hold. An order is on hold, and stays pending,
//! if it was overdue before Overdue first ran, or more than an hour before a dry run ended.

use clap::Args;
use database::Client;
use runtime::servers;
use settings::DatabaseSettings;
use settings::failure::Failure;
use store::orders::held_orders::OrderStock;
use store::orders::order_location::OrderLocation;
use support::plural::counted;
use terminal::output::print;

/// Treatment of the stock of old orders.
#[derive(Debug, Args)]
#[group(multiple = false)]
pub(crate) struct OldStock {
    /// Release the stock of the orders, because it is reserved in this database
    #[arg(long)]
    with_stock: bool,
    /// Release no stock, because it was never reserved in this database (imported orders)
    #[arg(long)]
    without_stock: bool,
}

/// Releases the orders on hold to the sweep, and prints their number and the expected duration.
pub(super) async fn close_old(database: &DatabaseSettings, stock: &OldStock) -> Result<(), Failure> {
    let client = servers::migrated_client(database).await?;
    let is_service =
        store::orders::order_location::registered_order_location(&client).await? == Some(OrderLocation::ShopService);
    let may_be_unlisted = is_service && store::orders::held_orders::held_at_switch(&client).await?.is_some();
    let is_time_zone_unconfirmed = store::check::is_time_zone_in_doubt(&client).await?;

    let count = release(&client, stock).await?;
    match count {
        0 if may_be_unlisted => print("no old orders are known yet; the sweep will close any that the service lists"),
        0 => print("no old orders are on hold, so there is nothing to close"),
        count if is_time_zone_unconfirmed => print(format_args!(
            "the sweep will close {}; because `time_zone` is not confirmed, those that may be recent first get \
             their full time to pay",
            counted(count, "order")
        )),
        count => print(format_args!(
            "the sweep will close {} in the background, except any that turn out to be paid",
            counted(count, "order")
        )),
    }

    if count > 0 {
        // The orders are released, so a missing estimate does not fail the command.
        let estimate = doctor::backlog::estimate(&client, count).await;
        print(estimate.unwrap_or_else(|error| format!("the duration cannot be estimated: {error}")));
        print("`overdue doctor` shows the progress");
    }
    Ok(())
}

/// Lifts the hold, and returns the number of orders that it applied to. The flags about stock are needed only for
/// orders in Overdue's database; elsewhere, the shop's service or the shop file decides about the stock.
async fn release(client: &Client, stock: &OldStock) -> Result<i64, Failure> {
    servers::reject_watch(client).await?;

    let reject_flag = |reason| Failure::settings(format!("{reason}: run the command without --without-stock"));
    match store::orders::order_location::registered_order_location(client).await? {
        Some(OrderLocation::ShopService) => {
            // `close_held_orders` counts Overdue's copies of the orders, which exist only for orders that the sweep has
            // reached. The number that was stored at the end of the dry run may therefore be higher.
            let count_at_switch = store::orders::held_orders::held_at_switch(client).await?;
            if count_at_switch.is_some() && stock.without_stock {
                return Err(reject_flag("the shop's service decides about the stock"));
            }

            let count = store::orders::held_orders::close_held_orders(client, OrderStock::Release).await?;
            Ok(count.max(count_at_switch.unwrap_or_default()))
        }
        Some(OrderLocation::ShopTables(_)) if stock.without_stock => {
            Err(reject_flag("the shop file defines what a close changes"))
        }
        Some(OrderLocation::ShopTables(_)) => store::orders::held_orders::close_held_shop_orders(client)
            .await?
            .ok_or_else(|| {
                let advice = "wait until the log of `overdue run` has reported their number, and try again";
                Failure::negative(format!("Overdue has not read all orders of the shop yet: {advice}"))
            }),
        _ if stock.with_stock => Ok(store::orders::held_orders::close_held_orders(client, OrderStock::Release).await?),
        _ if stock.without_stock => {
            Ok(store::orders::held_orders::close_held_orders(client, OrderStock::LeaveUnchanged).await?)
        }
        _ => Err(Failure::settings(
            "choose --with-stock if the stock of these orders is reserved in this database, or --without-stock if it \
             is not",
        )),
    }
}

//! The finding about orders on hold, for `overdue doctor` and the log at the start. An order is on hold if it was
//! overdue before Overdue first ran, or long before a dry run ended. It stays pending until `overdue order close-old`.

use database::Client;
use support::finding::{Code, Finding};
use support::plural::{counted_as, plural};

use crate::StoreError;
use crate::orders::order_location::{OrderLocation, registered_order_location};
use crate::orders::remote::Sightings;

/// Returns a finding with the number of orders on hold and what to do about them, or `None` if there are none.
pub async fn held_orders_finding(client: &Client) -> Result<Option<Finding>, StoreError> {
    let count = count_held_orders(client, None).await?;
    if count > 0 && registered_order_location(client).await? == Some(OrderLocation::Database) {
        let advice = "run `overdue order close-old --with-stock` if their stock is reserved here, or \
                      `overdue order close-old --without-stock` if it is not, as after an import; customers are \
                      notified of each close. Cancel the orders that must not be closed";
        return Ok(Some(Finding::new(
            Code::OldOrdersHeld,
            "orders",
            problem(count),
            advice,
        )));
    }

    if count == 0 {
        return Ok(None);
    }

    let advice = if is_time_zone_in_doubt(client).await? {
        "do not close them yet: if `time_zone` in the shop file is wrong, their customers may still have time to \
         pay. Place a test order in the shop, from which Overdue checks the zone, then run `overdue doctor` \
         (docs/operations/safeguards.md#time-zone)"
    } else {
        "cancel those that must not be closed, then run `overdue order close-old`"
    };
    Ok(Some(Finding::new(
        Code::OldOrdersHeld,
        "orders of the shop",
        problem(count),
        advice,
    )))
}

/// Returns the number of orders on hold. With `rows_max`, at most that many rows of `orders` are counted.
pub async fn count_held_orders(client: &Client, rows_max: Option<i64>) -> Result<i64, StoreError> {
    // Pending orders that were due before `order_book.held_before` are on hold, unless they have a row in their log
    // (since the end of the dry run, if there was one), which shows that Overdue or an operator has handled them.
    // During a dry run `held_before` is infinity, and nothing is counted.
    let stored = "select coalesce((
                    select case when isfinite(held_before) then (select count(*) from (
                        select from orders
                        where status = 'pending' and payment_deadline < held_before
                          and not exists (select from order_log l where l.order_id = orders.id collate \"C\"
                                                                    and l.at >= coalesce(switched_at, '-infinity'))
                        limit $1) held) end
                    from order_book where is_only), 0)";
    let count: i64 = client.query_value(stored, &[&rows_max]).await?;

    // Old orders in the shop's tables have no row in `orders`. The search for orders stores only their number.
    let in_shop = "select coalesce((select old_orders from order_book where old_before is not null), 0)";
    Ok(count + client.query_value::<i64>(in_shop, &[]).await?)
}

/// Returns true if new orders contradict the shop file's time zone, or if none has confirmed it yet and a wrong zone
/// could explain an old order.
pub async fn is_time_zone_in_doubt(client: &Client) -> Result<bool, StoreError> {
    let clock = Sightings::new(client.clone()).clock().await?;
    let has_recent = "select exists (select from order_book where has_recent_old_orders)";

    Ok(clock.is_contradicted() || (!clock.is_confirmed() && client.query_value(has_recent, &[]).await?))
}

fn problem(count: i64) -> String {
    format!(
        "{} overdue before Overdue first ran here or switched over, and {} pending",
        counted_as(count, "was", "were"),
        plural(count, "stays", "stay")
    )
}

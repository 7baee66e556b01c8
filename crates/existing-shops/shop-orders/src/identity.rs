//! Decides whether the order that a shop reports under an ID is the one that Overdue has copied. Shops truncate and
//! restore tables, so IDs can be reused. An order counts as new only if its creation time differs from the copy's.

use std::collections::HashMap;

use order::OrderId;
use shop_types::{ShopOrder, ShopStatus};
use store::StoreError;
use store::orders::remote::{CopiedOrder, ReusedIds};
use store::orders::{ItemReply, LoadedOrder};
use time::{Duration, OffsetDateTime};

use crate::backend::OrderBackend;
use crate::replies::{reply_to, take_result};
use crate::zone_shift::is_zone_shift;

/// Relation of a reported order to the copy with its ID.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Identity {
    /// The same order, or a copy with nothing that a new order could inherit.
    Same,
    /// Another order.
    New,
    /// The copy is paid, and the order may or may not be the same.
    Unclear,
}

/// Moves the copies of replaced orders aside, so that the reported orders get their own. Orders that must not be
/// written into a copy now are removed from `reported`, and get a reply.
pub(crate) async fn separate_new_orders(
    shop: &dyn OrderBackend,
    table: &ReusedIds,
    reported: &mut HashMap<OrderId, ShopOrder>,
) -> Result<HashMap<OrderId, ItemReply<LoadedOrder>>, StoreError> {
    let mut replies = HashMap::new();
    let creation_times: Vec<_> = reported
        .iter()
        .filter_map(|(id, order)| Some((id, order.created_at?)))
        .collect();
    let copies = table.created_at_other_times(&creation_times).await?;
    if copies.is_empty() {
        return Ok(replies);
    }

    // The report may be older than the copy, so the orders are loaded again.
    let (_, mut reloaded) = shop.observe(&copies.keys().cloned().collect::<Vec<_>>()).await?;
    let mut corrected_times = Vec::new();
    for (id, copy) in copies {
        reported.remove(&id);
        let order = match take_result(&mut reloaded, &id) {
            Ok(order) => order,
            Err(error) => {
                replies.insert(id, reply_to(error));
                continue;
            }
        };

        let created_at = order.created_at.unwrap_or(copy.created_at);
        match identity(&copy, &order, created_at) {
            Identity::Same => corrected_times.push((id.clone(), created_at)),
            Identity::New => {
                if let Some(kept_as) = table.replace(&id, &copy, order.deadline).await? {
                    tracing::warn!(order = %id, kept_as, "the shop has given the ID of an earlier order to a new one");
                }
            }
            Identity::Unclear => {
                let reason = "an order with this ID was paid, and it is unclear whether the shop's order is the same \
                           one: compare them, then set it to paid or to cancelled in the shop";
                replies.insert(id, ItemReply::Rejected(reason.to_owned()));
                continue;
            }
        }
        reported.insert(id, order);
    }

    table.set_created(&corrected_times).await?;
    Ok(replies)
}

/// Returns false if the copy may be that of an earlier order with the same ID.
#[must_use]
pub fn is_copy_of(copy: &CopiedOrder, order: &ShopOrder) -> bool {
    identity(copy, order, order.created_at.unwrap_or(copy.created_at)) == Identity::Same
}

/// Compares a reported order with the copy that has its ID. A different creation time indicates a new order, unless
/// the two share a trade, or the difference is a time zone offset.
fn identity(copy: &CopiedOrder, order: &ShopOrder, created_at: OffsetDateTime) -> Identity {
    // With an unchanged deadline, the copy's time is only a placeholder for one that the shop had not reported.
    if (created_at - copy.created_at).abs() < Duration::SECOND || order.stated_deadline == copy.deadline {
        return Identity::Same;
    }

    // A cart gets its time at the checkout.
    if copy.status == ShopStatus::Unclassified && copy.deadline.is_never() {
        return Identity::Same;
    }

    let mut trade_nos: Vec<&str> = order
        .attempts
        .iter()
        .filter(|attempt| attempt.has_gateway())
        .map(|attempt| attempt.trade.trade_no.as_str())
        .collect();
    if order.attempts.is_empty() {
        // Such an order is payable at the default gateway under its ID.
        trade_nos.push(order.id.as_str());
    }
    let shares_trade = copy.trade_nos.iter().any(|number| trade_nos.contains(&number.as_str()));

    if !shares_trade && !is_zone_shift(created_at, copy.created_at) {
        // An open copy without trades has nothing that the new order could inherit, so it is reused.
        let is_blank =
            matches!(copy.status, ShopStatus::Pending | ShopStatus::Unclassified) && copy.trade_nos.is_empty();
        return if is_blank { Identity::Same } else { Identity::New };
    }

    // If both are paid by different trades, taking them for one order would refund the second payment.
    let has_other_trades = !shares_trade && !copy.trade_nos.is_empty() && !trade_nos.is_empty();
    match (copy.status, order.status) {
        (ShopStatus::Paid, ShopStatus::Pending) => Identity::Unclear,
        (ShopStatus::Paid, ShopStatus::Paid) if has_other_trades => Identity::Unclear,
        _ => Identity::Same,
    }
}

#[cfg(test)]
mod tests {
    use order::{Deadline, Money};
    use shop_types::ShopStatus::{Closed, Paid, Pending, Unclassified};
    use shop_types::{PaymentAttempt, Trade};

    use super::Identity::{New, Same, Unclear};
    use super::*;

    #[test]
    fn order_is_new_if_its_creation_time_differs_and_no_trade_is_shared() {
        const ZONE: i64 = 8 * 3600;

        // The columns are: name, the copy's status and trade number, the same for the reported order, the difference
        // between their creation times, and the expected result.
        for (case, (copy_status, copy_trade), (status, trade), seconds_later, expected) in [
            ("truncated", (Paid, Some("A")), (Pending, Some("B")), 77, New),
            ("paid before it is seen", (Paid, Some("A")), (Paid, Some("B")), 77, New),
            ("older order restored", (Closed, None), (Pending, None), -77, New),
            ("whole days later", (Paid, None), (Pending, None), 6 * ZONE, New),
            ("open trade left", (Pending, Some("A")), (Pending, Some("B")), 77, New),
            ("extended", (Pending, None), (Pending, Some("A")), 77, Same),
            (
                "draft that was placed",
                (Unclassified, None),
                (Pending, Some("A")),
                77,
                Same,
            ),
            ("reopened", (Closed, Some("A")), (Pending, Some("A")), 77, Same),
            ("other trade", (Paid, Some("A")), (Paid, Some("B")), 0, Same),
            ("other zone", (Paid, None), (Paid, None), -ZONE, Same),
            (
                "other zone and trade",
                (Pending, Some("A")),
                (Pending, Some("B")),
                ZONE,
                Same,
            ),
            (
                "trade number reused",
                (Paid, Some("A")),
                (Pending, Some("A")),
                77,
                Unclear,
            ),
            (
                "zone or coincidence",
                (Paid, Some("A")),
                (Paid, Some("B")),
                ZONE,
                Unclear,
            ),
        ] {
            let before = time::macros::datetime!(2026-01-05 10:00 UTC);
            let created_at = before + Duration::seconds(seconds_later);
            let trade_nos = copy_trade.map(str::to_owned).into_iter().collect();
            let copy = CopiedOrder {
                status: copy_status,
                created_at: before,
                deadline: Deadline::at(before),
                trade_nos,
            };

            let id = OrderId::new("1").unwrap();
            let attempt = match trade {
                Some(trade_no) => PaymentAttempt::of(Trade {
                    gateway: "wechat".to_owned(),
                    trade_no: trade_no.to_owned(),
                }),
                None => PaymentAttempt::without_gateway(&id),
            };
            let amount = Money {
                minor: 1999,
                currency: "CNY".to_owned(),
            };
            let order = ShopOrder {
                status,
                created_at: Some(created_at),
                attempts: vec![attempt],
                ..ShopOrder::pending(id, Deadline::at(created_at + Duration::HOUR), amount)
            };

            assert_eq!(identity(&copy, &order, created_at), expected, "{case}");
        }
    }
}

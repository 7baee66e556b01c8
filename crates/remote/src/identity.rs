//! Decides whether the order that a shop reports under an ID is the one that Overdue has copied. Shops truncate and
//! restore tables, so IDs can be reused. An order counts as new only if its creation time differs from the copy's.

use std::collections::HashMap;

use order::OrderId;
use store::{CopiedOrder, ItemReply, LoadedOrder, ReusedIds, ShopStatus, StoreError};
use time::{Duration, OffsetDateTime};

use crate::backend::{LoadResult, OrderBackend, ReportedOrder};
use crate::replies::reply_to_load;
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
    reported: &mut HashMap<OrderId, ReportedOrder>,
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
    let (_, mut reloaded) = shop.load(&copies.keys().cloned().collect::<Vec<_>>()).await?;
    let mut corrected_times = Vec::new();
    for (id, copy) in copies {
        reported.remove(&id);
        let order = match reloaded.remove(&id) {
            Some(Ok(LoadResult::Order(order))) => order,
            verdict => {
                replies.insert(id, reply_to_load(verdict));
                continue;
            }
        };

        let created_at = order.created_at.unwrap_or(copy.created_at);
        match identity(&id, &copy, &order, created_at) {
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

/// Compares a reported order with the copy that has its ID. A different creation time indicates a new order, unless
/// the two share a trade, or the difference is a time zone offset.
fn identity(id: &OrderId, copy: &CopiedOrder, order: &ReportedOrder, created_at: OffsetDateTime) -> Identity {
    // With an unchanged deadline, the copy's time is only a placeholder for one that the shop had not reported.
    if (created_at - copy.created_at).abs() < Duration::SECOND || order.stated_deadline == copy.deadline {
        return Identity::Same;
    }

    // A cart gets its time at the checkout.
    if copy.status == ShopStatus::Unclassified && copy.deadline.is_never() {
        return Identity::Same;
    }

    let mut trade_nos: Vec<&str> = order
        .payments
        .iter()
        .filter(|payment| payment.gateway != "none")
        .map(|trade| trade.trade_no.as_deref().unwrap_or(id.as_str()))
        .collect();
    if order.payments.is_empty() {
        // Such an order is payable at the default gateway under its ID.
        trade_nos.push(id.as_str());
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
    use order::{Deadline, Money, Prepay};
    use store::ShopStatus::{Closed, Paid, Pending, Unclassified};
    use store::{RemotePayment, Revision};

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

            let payment = RemotePayment {
                gateway: if trade.is_some() { "wechat" } else { "none" }.to_owned(),
                trade_no: trade.map(str::to_owned),
                prepay: Prepay::Attempted,
                begun_at: None,
            };
            let order = ReportedOrder {
                status,
                deadline: Deadline::at(created_at + Duration::HOUR),
                stated_deadline: Deadline::at(created_at + Duration::HOUR),
                previous_deadline: None,
                trades_open_until: None,
                revision: Revision(String::new()),
                amount: Money {
                    minor: 1999,
                    currency: "CNY".to_owned(),
                },
                created_at: Some(created_at),
                payments: vec![payment],
            };

            assert_eq!(
                identity(&OrderId::new("1").unwrap(), &copy, &order, created_at),
                expected,
                "{case}"
            );
        }
    }
}

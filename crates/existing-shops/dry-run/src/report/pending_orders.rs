//! Part of the dry run's report that counts the pending orders, and predicts what a switch to closing would do with
//! them.

use std::collections::HashMap;
use std::time::Duration;

use order::OrderId;
use serde::Serialize;
use store::StoreError;
use store::mode::CATCH_UP;
use store::orders::remote::PendingOrder;
use store::watch::WatchLog;

use crate::OrderReader;

/// Orders that are pending in the shop now.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct PendingOrders {
    /// Number of pending orders that the shop lists. `None` if its service offers no list; the other numbers are then
    /// those of the orders that the dry run has seen.
    pub in_shop: Option<u64>,
    /// Number of pending orders that the dry run has seen.
    pub seen: u64,
    /// Number of pending orders that have had a row in the outbox or a message. IDs that the shop publishes over AMQP
    /// count only once they are due.
    pub with_timeout: u64,
    /// Number of pending orders that the dry run has not seen although they have been overdue for minutes.
    pub missed: u64,
    /// Number of pending orders that would close immediately if Overdue switched from watching to closing now, because
    /// they were due within the last hour.
    pub close_at_once: u64,
    /// IDs of the first of those orders.
    pub closing_ids: Vec<String>,
    /// Number of further orders of the last hour, which are paid at a gateway or need an operator, and would not close.
    pub not_closing: u64,
    /// Number of pending orders that were due more than an hour ago, and would be on hold until an operator runs
    /// `overdue order close-old`.
    pub held: u64,
}

/// Number of orders that one statement looks up.
const ORDERS_MAX: usize = 4096;

/// Time after its deadline by which the dry run must have seen an order.
const SEEN_WITHIN: Duration = Duration::from_mins(5);

/// Lists the pending orders, and compares them with those that the dry run has seen. At most `ids_max` are named.
/// Also returns the IDs of all of them, by deadline.
pub(super) async fn count(reader: &OrderReader, ids_max: u32) -> Result<(PendingOrders, Vec<OrderId>), StoreError> {
    let now = reader.ready().await?.now();
    let listed = reader.pending().await?;
    let in_shop = listed.as_ref().map(|orders| orders.len() as u64);
    let mut orders = match listed {
        Some(orders) => orders,
        None => WatchLog::new(reader.client().clone()).pending().await?,
    };

    let mut counts = PendingOrders {
        in_shop,
        ..PendingOrders::default()
    };
    for part in orders.chunks(ORDERS_MAX) {
        let ids: Vec<&OrderId> = part.iter().map(|order| &order.id).collect();
        let seen = crate::comparison::watched_among(reader.client(), &ids).await?;
        let seen: HashMap<&str, _> = seen.iter().map(|order| (order.order_id.as_str(), order)).collect();

        for PendingOrder { id, deadline, .. } in part {
            let record = seen.get(id.as_str());
            if let Some(record) = record {
                counts.seen += 1;
                if record.has_timeout {
                    counts.with_timeout += 1;
                }
            } else if deadline.is_past(now - SEEN_WITHIN) {
                counts.missed += 1;
            }

            if !deadline.is_past(now) {
                continue;
            }
            if deadline.instant() < now - CATCH_UP {
                counts.held += 1;
            } else if record.is_some_and(|record| record.stays_open) {
                counts.not_closing += 1;
            } else {
                counts.close_at_once += 1;
                if counts.close_at_once <= ids_max.into() {
                    counts.closing_ids.push(id.to_string());
                }
            }
        }
    }

    orders.sort_by_key(|order| order.deadline.instant());
    Ok((counts, orders.into_iter().map(|order| order.id).collect()))
}

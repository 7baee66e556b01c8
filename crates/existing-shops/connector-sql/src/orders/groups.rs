//! Applies the rules for orders that share a trade (a payment attempt), as after a checkout with several sellers.
//!
//! - Orders are *linked* if they share a trade, directly or through other orders. Linked orders are due at the latest
//!   of their deadlines, because none of them can be paid once the trade is closed.
//! - Linked orders with exactly the same trades form a *group*, which closes together or not at all. An order with an
//!   additional trade is in another group, because that trade must be queried first.

use std::collections::{BTreeSet, HashMap, HashSet};

use connector::{Lookup, OrderError};
use order::{Deadline, OrderId};
use shop_types::{ShopStatus, Trade};

use super::load::Snapshot;
use super::revision::GroupState;
use super::row::OrderRow;

impl Snapshot {
    /// Returns the orders with their effective deadlines and the revisions of their groups.
    pub(crate) fn orders(&self) -> HashMap<OrderId, Lookup> {
        let graph = TradeGraph::new(&self.trades);
        let mut orders = HashMap::with_capacity(self.rows.len());

        for (id, row) in &self.rows {
            if let Err(problem) = row {
                orders.insert(id.clone(), Err(OrderError::Invalid(problem.clone())));
            } else if !orders.contains_key(id) {
                let linked = graph.linked_orders(id);
                orders.extend(self.resolve_linked(&linked, &graph));
            }
        }

        orders
    }

    /// Returns the result for each of these linked orders that has a valid row.
    fn resolve_linked(&self, linked: &BTreeSet<&OrderId>, graph: &TradeGraph<'_>) -> Vec<(OrderId, Lookup)> {
        let shared_deadline = self.latest_waiting_deadline(linked);
        let blocker = linked.iter().find_map(|id| self.describe_blocker(id, graph));
        let has_unclassified = linked
            .iter()
            .filter_map(|id| self.valid_row(id))
            .any(OrderRow::is_certainly_unclassified);

        let mut groups: HashMap<&[Trade], Vec<(&OrderId, &OrderRow)>> = HashMap::new();
        for id in linked {
            if let Some(row) = self.valid_row(id) {
                groups.entry(graph.trades_of(id)).or_default().push((id, row));
            }
        }

        let mut orders = Vec::new();
        for (trades, members) in groups {
            let revision = GroupState::encode(&members, trades);

            for (id, row) in members {
                if row.is_waiting()
                    && let Some(blocker) = &blocker
                {
                    let reason = format!("it shares a trade with {blocker}");
                    orders.push((id.clone(), Err(OrderError::Blocked(reason))));
                    continue;
                }

                let deadline = match shared_deadline {
                    Some(deadline) if row.is_waiting() => deadline,
                    _ => row.times.deadline,
                };

                let mut order = row.to_order(id, trades.iter().cloned());
                order.deadline = deadline;
                order.revision = revision.clone();
                order.row.is_linked_to_unclassified = has_unclassified && linked.len() > 1;

                orders.push((id.clone(), Ok(order)));
            }
        }

        orders
    }

    fn latest_waiting_deadline(&self, ids: &BTreeSet<&OrderId>) -> Option<Deadline> {
        ids.iter()
            .filter_map(|id| self.valid_row(id))
            .filter(|row| row.is_waiting())
            .map(|row| row.times.deadline)
            .max()
    }

    /// Describes an order if it prevents the close of the orders that are linked to it.
    fn describe_blocker(&self, id: &OrderId, graph: &TradeGraph<'_>) -> Option<String> {
        let Ok(row) = self.rows.get(id)? else {
            return Some(format!("order {id}, whose row is invalid"));
        };

        // The shared trade may have paid the other orders too, and no gateway query would reveal that.
        if row.status == ShopStatus::Paid && self.shares_unqueried_trade(id, graph) {
            return Some(format!("order {id}, which is paid"));
        }

        // Without `cancelled`, the trades of an unclassified order close at the deadline as well.
        if self.defines_cancelled && row.is_certainly_unclassified() {
            return Some(format!("order {id}, which is unclassified"));
        }

        None
    }

    fn shares_unqueried_trade(&self, id: &OrderId, graph: &TradeGraph<'_>) -> bool {
        graph
            .trades_of(id)
            .iter()
            .any(|trade| graph.orders_of(trade).len() > 1 && self.unqueried_gateways.contains(&trade.gateway))
    }
}

/// Many-to-many relation of orders and trades, indexed in both directions.
#[derive(Default)]
struct TradeGraph<'a> {
    trades_by_order: HashMap<&'a OrderId, Vec<Trade>>,
    orders_by_trade: HashMap<&'a Trade, Vec<&'a OrderId>>,
}

impl<'a> TradeGraph<'a> {
    fn new(trades: &'a [(OrderId, Trade)]) -> Self {
        let mut graph = Self::default();
        for (id, trade) in trades {
            graph.trades_by_order.entry(id).or_default().push(trade.clone());
            graph.orders_by_trade.entry(trade).or_default().push(id);
        }

        graph
    }

    fn trades_of(&self, id: &OrderId) -> &[Trade] {
        self.trades_by_order.get(id).map_or(&[], Vec::as_slice)
    }

    fn orders_of(&self, trade: &Trade) -> &[&'a OrderId] {
        self.orders_by_trade.get(trade).map_or(&[], Vec::as_slice)
    }

    /// Returns `start` and all orders that can be reached from it through shared trades.
    fn linked_orders(&self, start: &'a OrderId) -> BTreeSet<&'a OrderId> {
        let mut linked = BTreeSet::from([start]);
        let mut unvisited = vec![start];
        let mut seen_trades = HashSet::new();

        while let Some(id) = unvisited.pop() {
            for trade in self.trades_of(id).iter().filter(|trade| seen_trades.insert(*trade)) {
                for &other in self.orders_of(trade) {
                    if linked.insert(other) {
                        unvisited.push(other);
                    }
                }
            }
        }

        linked
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use order::Money;
    use shop_types::ShopStatus::{Closed, Paid, Pending, Unclassified};
    use shop_types::{OrderTimes, ShopOrder};
    use time::{Duration, OffsetDateTime};

    use super::*;

    /// Name of an unqueried gateway, and number of the only trade at it.
    const WALLET: &str = "wallet";

    fn id(text: &str) -> OrderId {
        OrderId::new(text).unwrap()
    }

    fn due_at_minute(minute: i64) -> Deadline {
        Deadline::at(OffsetDateTime::UNIX_EPOCH + Duration::minutes(minute))
    }

    impl Snapshot {
        fn empty() -> Self {
            Self {
                now: OffsetDateTime::UNIX_EPOCH,
                rows: BTreeMap::new(),
                trades: Vec::new(),
                unqueried_gateways: vec![WALLET.to_owned()],
                defines_cancelled: true,
            }
        }

        fn with_order(mut self, order_id: &str, status: ShopStatus, deadline: Deadline, trades: &[&str]) -> Self {
            let times = OrderTimes {
                created_at: deadline.instant(),
                repeated_at: None,
                deadline,
            };
            let amount = Money {
                minor: 1,
                currency: "CNY".to_owned(),
            };

            let row = OrderRow {
                status,
                may_be_closed: status == Closed,
                is_paid_and_cancelled: false,
                times,
                amount,
            };
            self.rows.insert(id(order_id), Ok(row));

            for &trade_no in trades {
                let gateway = if trade_no == WALLET { WALLET } else { "wechat" };
                let trade = Trade {
                    gateway: gateway.to_owned(),
                    trade_no: trade_no.to_owned(),
                };

                self.trades.push((id(order_id), trade));
            }

            self
        }

        fn expect_order(&self, order_id: &str) -> ShopOrder {
            match self.orders().remove(&id(order_id)) {
                Some(Ok(order)) => order,
                other => panic!("{order_id}: {other:?}"),
            }
        }
    }

    #[test]
    fn the_trade_of_an_unclassified_order_is_not_closed_for_another_order() {
        let mut snapshot = Snapshot::empty()
            .with_order("held", Unclassified, due_at_minute(1), &["T"])
            .with_order("waiting", Pending, due_at_minute(1), &["T"])
            .with_order("cancelled", Closed, due_at_minute(1), &["T"]);

        assert!(matches!(snapshot.orders()[&id("waiting")], Err(OrderError::Blocked(_))));
        assert!(snapshot.expect_order("cancelled").row.is_linked_to_unclassified);

        snapshot.defines_cancelled = false;
        assert_eq!(snapshot.expect_order("waiting").status, Pending);
    }

    #[test]
    fn orders_with_a_common_trade_are_due_together() {
        let snapshot = Snapshot::empty()
            .with_order("1", Pending, due_at_minute(5), &["a", "b"])
            .with_order("2", Pending, due_at_minute(9), &["a", "b"])
            .with_order("3", Closed, due_at_minute(20), &["b"])
            .with_order("4", Pending, due_at_minute(1), &["c"]);

        let first = snapshot.expect_order("1");
        let second = snapshot.expect_order("2");
        assert_eq!(first.deadline, due_at_minute(9), "a closed order does not count");
        assert_eq!(first.deadline, second.deadline);
        assert_eq!(first.revision, second.revision);
        assert_eq!(GroupState::order_ids(&first.revision), [id("1"), id("2")]);

        let unrelated = snapshot.expect_order("4");
        assert_eq!(unrelated.deadline, due_at_minute(1));
        assert_eq!(GroupState::order_ids(&unrelated.revision), [id("4")]);
    }

    #[test]
    fn an_order_with_an_additional_trade_closes_separately() {
        let snapshot = Snapshot::empty()
            .with_order("1", Pending, due_at_minute(5), &["a"])
            .with_order("2", Pending, due_at_minute(9), &["a", "b"]);

        let first = snapshot.expect_order("1");
        assert_eq!(GroupState::order_ids(&first.revision), [id("1")]);
        assert_eq!(first.deadline, snapshot.expect_order("2").deadline);
    }

    #[test]
    fn a_paid_order_does_not_block_another_if_their_shared_trade_is_queried() {
        let snapshot = Snapshot::empty()
            .with_order("1", Pending, due_at_minute(5), &["a"])
            .with_order("2", Paid, due_at_minute(5), &["a", WALLET]);

        assert_eq!(snapshot.expect_order("1").status, Pending);
    }

    #[test]
    fn a_paid_order_blocks_another_if_their_shared_trade_is_not_queried() {
        let snapshot = Snapshot::empty()
            .with_order("1", Pending, due_at_minute(5), &[WALLET])
            .with_order("2", Paid, due_at_minute(5), &[WALLET]);

        let orders = snapshot.orders();
        assert!(matches!(&orders[&id("1")], Err(OrderError::Blocked(reason)) if reason.contains("order 2")));
        assert_eq!(snapshot.expect_order("2").status, Paid);
    }
}

//! Orders with a common trade, as in a checkout with several sellers. They are due together, because none of them can
//! be paid once the trade is closed. Those with exactly the same trades form a group, which closes together or not at
//! all. An order with a further trade closes separately, because that trade must be queried first.

use std::collections::{BTreeSet, HashMap};

use connector::{OrderLookup, TableOrder, Trade};
use order::{OrderId, OrderStatus};
use serde::{Deserialize, Serialize};

use super::load::{OrderRow, Snapshot};

/// All facts on which the close of a group depends. Its JSON is the revision of each order in the group: a close
/// computes it again after locking the orders, and closes them only if it is unchanged.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Group {
    /// ID, deadline and amount of each order that waits.
    orders: Vec<(String, String, i64)>,
    trades: Vec<Trade>,
}

impl Group {
    fn revision(rows: &[(&OrderId, &OrderRow)], trades: &[&Trade]) -> String {
        let waiting = rows.iter().filter(|(_, row)| row.status == OrderStatus::Pending);
        let orders = waiting.map(|(id, row)| (id.to_string(), row.times.deadline.to_string(), row.amount.minor));
        let group = Self {
            orders: orders.collect(),
            trades: trades.iter().copied().cloned().collect(),
        };

        // Serializing cannot fail, because a group has only texts and numbers.
        serde_json::to_string(&group).unwrap_or_default()
    }

    /// Returns the orders that wait, from the revision of one of them.
    pub(crate) fn orders(revision: &str) -> Vec<OrderId> {
        let group = serde_json::from_str::<Self>(revision);
        group
            .into_iter()
            .flat_map(|group| group.orders)
            .filter_map(|(id, ..)| OrderId::new(&id).ok())
            .collect()
    }
}

/// Trades by order, and orders by trade.
struct Index<'a> {
    trades: HashMap<&'a OrderId, Vec<&'a Trade>>,
    orders: HashMap<&'a Trade, Vec<&'a OrderId>>,
}

impl Index<'_> {
    fn trades(&self, id: &OrderId) -> &[&Trade] {
        self.trades.get(id).map_or(&[], Vec::as_slice)
    }
}

impl Snapshot {
    /// Returns the orders, each with the revision of its group. Waiting orders get the latest deadline among
    /// the orders with which they share trades.
    pub(crate) fn orders(&self) -> HashMap<OrderId, OrderLookup> {
        let mut index = Index {
            trades: HashMap::new(),
            orders: HashMap::new(),
        };
        for (id, trade) in &self.trades {
            index.trades.entry(id).or_default().push(trade);
            index.orders.entry(trade).or_default().push(id);
        }
        let mut loaded = HashMap::with_capacity(self.rows.len());
        for id in self.rows.keys() {
            if !loaded.contains_key(id) {
                loaded.extend(self.connected_orders(&connected(id, &index), &index));
            }
        }
        for (id, row) in &self.rows {
            if let Err(mistake) = row {
                loaded.insert(id.clone(), OrderLookup::Unusable(mistake.clone()));
            }
        }
        loaded
    }

    /// Returns orders that are connected by trades, except those whose row has a mistake.
    fn connected_orders(&self, ids: &BTreeSet<&OrderId>, index: &Index<'_>) -> Vec<(OrderId, OrderLookup)> {
        let mut groups: HashMap<&[&Trade], Vec<(&OrderId, &OrderRow)>> = HashMap::new();
        for id in ids {
            if let Some(Ok(row)) = self.rows.get(*id) {
                groups.entry(index.trades(id)).or_default().push((id, row));
            }
        }

        let waiting = groups
            .values()
            .flatten()
            .filter(|(_, row)| row.status == OrderStatus::Pending);
        let latest = waiting.map(|(_, row)| row.times.deadline).max();
        let obstacle = ids.iter().find_map(|id| self.obstacle(id, index));

        let mut orders = Vec::new();
        for (trades, rows) in groups {
            let revision = Group::revision(&rows, trades);
            for (id, row) in rows {
                let is_waiting = row.status == OrderStatus::Pending;
                let order = match &obstacle {
                    Some(other) if is_waiting => OrderLookup::Blocked(format!("it shares a trade with {other}")),
                    _ => OrderLookup::Order(TableOrder {
                        status: row.status,
                        deadline: latest.filter(|_| is_waiting).unwrap_or(row.times.deadline),
                        times: row.times,
                        amount: row.amount.clone(),
                        trades: trades.iter().copied().cloned().collect(),
                        revision: revision.clone(),
                    }),
                };
                orders.push((id.clone(), order));
            }
        }
        orders
    }

    /// Describes an order that keeps the orders connected with it open. A paid order does so only if no gateway is
    /// queried about whether the common trade has paid it.
    fn obstacle(&self, id: &OrderId, index: &Index<'_>) -> Option<String> {
        let is_unverifiable =
            |trade: &&Trade| index.orders[*trade].len() > 1 && self.unqueried_gateways.contains(&trade.gateway);

        match self.rows.get(id)? {
            Ok(row) if row.status == OrderStatus::Paid && index.trades(id).iter().any(is_unverifiable) => {
                Some(format!("order {id}, which is paid"))
            }
            Ok(_) => None,
            Err(_) => Some(format!("order {id}, whose row is invalid")),
        }
    }
}

/// Returns the order and all others that are connected with it by common trades.
fn connected<'a>(id: &'a OrderId, index: &Index<'a>) -> BTreeSet<&'a OrderId> {
    let (mut connected, mut open) = (BTreeSet::from([id]), vec![id]);
    while let Some(id) = open.pop() {
        for others in index.trades(id).iter().filter_map(|trade| index.orders.get(trade)) {
            open.extend(others.iter().filter(|other| connected.insert(other)));
        }
    }
    connected
}

#[cfg(test)]
mod tests {
    use connector::OrderTimes;
    use order::{Deadline, Money};
    use time::OffsetDateTime;

    use super::*;

    fn id(text: &str) -> OrderId {
        OrderId::new(text).unwrap()
    }

    /// Loads made-up orders. `rows` has ID, status and minute of the deadline; `trades` has order ID and trade number.
    fn load(rows: &[(&str, OrderStatus, i64)], trades: &[(&str, &str)]) -> HashMap<OrderId, OrderLookup> {
        let row = |(text, status, minute): &(&str, OrderStatus, i64)| {
            let created_at = OffsetDateTime::UNIX_EPOCH + time::Duration::minutes(*minute);
            let amount = Money {
                minor: 1,
                currency: "CNY".to_owned(),
            };
            let times = OrderTimes {
                created_at,
                repeated_at: None,
                deadline: Deadline::at(created_at),
            };
            (
                id(text),
                Ok(OrderRow {
                    status: *status,
                    times,
                    amount,
                }),
            )
        };
        let trade = |(order, number): &(&str, &str)| {
            let gateway = if *number == "wallet" { "wallet" } else { "wechat" };
            (
                id(order),
                Trade {
                    gateway: gateway.to_owned(),
                    trade_no: (*number).to_owned(),
                },
            )
        };
        let rows = rows.iter().map(row).collect();
        let snapshot = Snapshot {
            now: OffsetDateTime::UNIX_EPOCH,
            rows,
            trades: trades.iter().map(trade).collect(),
            unqueried_gateways: vec!["wallet".to_owned()],
        };
        snapshot.orders()
    }

    fn order(loaded: &HashMap<OrderId, OrderLookup>, text: &str) -> TableOrder {
        match &loaded[&id(text)] {
            OrderLookup::Order(order) => order.clone(),
            other => panic!("{text}: {other:?}"),
        }
    }

    #[test]
    fn orders_with_a_common_trade_are_due_together() {
        use OrderStatus::{Closed, Pending};
        let rows = [
            ("1", Pending, 5),
            ("2", Pending, 9),
            ("3", Closed, 20),
            ("4", Pending, 1),
        ];
        let loaded = load(
            &rows,
            &[("1", "a"), ("1", "b"), ("2", "a"), ("2", "b"), ("3", "b"), ("4", "c")],
        );
        let (first, second, other) = (order(&loaded, "1"), order(&loaded, "2"), order(&loaded, "4"));
        assert_eq!((first.deadline, &first.revision), (second.deadline, &second.revision));
        assert_eq!(
            first.deadline.instant().minute(),
            9,
            "an order that has ended does not count"
        );
        assert_eq!(Group::orders(&first.revision), [id("1"), id("2")]);
        assert_eq!(
            (other.deadline.instant().minute(), Group::orders(&other.revision)),
            (1, vec![id("4")])
        );
    }

    #[test]
    fn an_order_with_a_further_trade_is_not_closed_along_with_another() {
        let rows = [("1", OrderStatus::Pending, 5), ("2", OrderStatus::Pending, 9)];
        let loaded = load(&rows, &[("1", "a"), ("2", "a"), ("2", "b")]);

        assert_eq!(Group::orders(&order(&loaded, "1").revision), [id("1")]);
        assert_eq!(order(&loaded, "1").deadline, order(&loaded, "2").deadline);
    }

    #[test]
    fn a_paid_order_blocks_another_only_if_their_common_trade_is_not_queried() {
        let rows = [("1", OrderStatus::Pending, 5), ("2", OrderStatus::Paid, 5)];
        let queried = load(&rows, &[("1", "a"), ("2", "a"), ("2", "wallet")]);
        assert_eq!(order(&queried, "1").status, OrderStatus::Pending);

        let loaded = load(&rows, &[("1", "wallet"), ("2", "wallet")]);
        assert!(matches!(&loaded[&id("1")], OrderLookup::Blocked(why) if why.contains("order 2")));
        assert_eq!(order(&loaded, "2").status, OrderStatus::Paid);
    }
}

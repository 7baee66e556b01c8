//! Keeps waiting orders open for as long as another order of their trades is. The connector does that for the deadlines
//! in the shop's rows; this file does it for those that Overdue has changed.

use std::collections::HashMap;

use order::Deadline;
use shop_types::{ShopOrder, Trade};

/// Gives orders that share a trade, directly or through others, the latest of their deadlines. If one is paused, all
/// are.
pub(super) fn align(orders: &mut [&mut ShopOrder]) {
    let mut by_trade: HashMap<Trade, Vec<usize>> = HashMap::new();
    for (index, order) in orders.iter().enumerate() {
        for trade in order.trades() {
            by_trade.entry(trade.clone()).or_default().push(index);
        }
    }

    let mut is_visited = vec![false; orders.len()];
    for start in 0..orders.len() {
        let mut linked = Vec::new();
        let mut unvisited = vec![start];
        while let Some(index) = unvisited.pop() {
            if !std::mem::replace(&mut is_visited[index], true) {
                linked.push(index);
                unvisited.extend(
                    orders[index]
                        .trades()
                        .filter_map(|trade| by_trade.remove(trade))
                        .flatten(),
                );
            }
        }

        let latest: Option<Deadline> = linked.iter().map(|&index| orders[index].deadline).max();
        let Some(latest) = latest else { continue };
        let is_paused = linked.iter().any(|&index| orders[index].safeguards.is_paused);
        for index in linked {
            orders[index].deadline = latest;
            orders[index].safeguards.is_paused = is_paused;
        }
    }
}

#[cfg(test)]
mod tests {
    use order::{Money, OrderId};
    use shop_types::PaymentAttempt;
    use time::OffsetDateTime;

    use super::*;

    fn order(due: i64, trades: &[&str]) -> ShopOrder {
        let id = |text: &str| OrderId::new(text).unwrap();
        let deadline = Deadline::at(OffsetDateTime::from_unix_timestamp(due).unwrap());
        let amount = Money {
            minor: 1,
            currency: "CNY".to_owned(),
        };

        ShopOrder {
            attempts: trades
                .iter()
                .map(|number| PaymentAttempt::without_gateway(&id(number)))
                .collect(),
            ..ShopOrder::pending(id("any"), deadline, amount)
        }
    }

    #[test]
    fn deadline_and_pause_reach_all_linked_orders() {
        let mut orders = [
            order(1, &["a"]),
            order(9, &["b"]),
            order(2, &["a", "b"]),
            order(3, &["c"]),
            order(4, &[]),
        ];
        orders[0].safeguards.is_paused = true;

        align(&mut orders.each_mut());

        let found = orders.map(|order| (order.deadline.instant().unix_timestamp(), order.safeguards.is_paused));
        assert_eq!(found, [(9, true), (9, true), (9, true), (3, false), (4, false)]);
    }
}

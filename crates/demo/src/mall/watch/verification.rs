//! The final check of `overdue demo --watch`: compares the report of the watch with the shop's tables and the trades at
//! Alipay, order by order. The job is the shop's own cron job, which closes the orders during the watch.

use std::collections::{BTreeMap, BTreeSet};

use gateway_sim::State;
use mall_sim::{OrderState, StoredOrder};
use store::{Comparison, OrderGroup, WatchedOrder};

/// Data that is collected at the end of the demo.
pub(super) struct Facts {
    /// Report of the watch, whose groups list all their orders.
    pub(super) comparison: Comparison,
    /// Orders as the shop's tables have them.
    pub(super) orders: Vec<StoredOrder>,
    pub(super) closed_by_job: BTreeSet<u64>,
    /// States of the trades at Alipay, by their numbers.
    pub(super) trades: BTreeMap<String, State>,
}

impl Facts {
    /// Returns a sentence for each fault.
    pub(super) fn faults(&self) -> Vec<String> {
        let report = &self.comparison;
        let (would_close, closed_first) = (by_id(&report.would_close), by_id(&report.closed_first));
        let groups = [
            &report.also_closed,
            &report.never_closed,
            &report.closed_although_paid,
            &report.paid_afterwards,
        ];
        let [also_closed, never_closed, closed_although_paid, paid_afterwards] = groups.map(by_id);
        let [cancelled, paid_after_close, paid_around_close] = [
            &report.cancelled_with_payment,
            &report.paid_after_close,
            &report.paid_around_close,
        ]
        .map(by_id);
        let mut faults: BTreeMap<&str, Vec<u64>> = BTreeMap::new();
        for order in &self.orders {
            let (id, trade) = (order.id.to_string(), self.trades.get(&order.number));
            let is_in = |group: &BTreeMap<&str, &WatchedOrder>| group.contains_key(id.as_str());
            let (is_closed, has_money) = (order.state == OrderState::Closed, trade == Some(&State::Paid));
            let is_unpaid =
                order.state == OrderState::Waiting || (self.closed_by_job.contains(&order.id) && !has_money);
            let has_wrong_times = would_close.get(id.as_str()).is_some_and(|watched| {
                watched.payment_deadline.map(|at| at.unix_timestamp()) != Some(order.deadline_s)
                    || watched.decided_at < watched.payment_deadline
            });
            let is_touched = order.is_modified || matches!(trade, Some(State::Closed | State::Refunded));
            let was_paid_afterwards = is_in(&would_close) && (has_money || order.state == OrderState::Paid);
            let is_listed_as_paid = [&closed_although_paid, &cancelled, &paid_after_close, &paid_around_close]
                .into_iter()
                .any(is_in);
            let blames_job = is_in(&closed_although_paid) && !self.closed_by_job.contains(&order.id);
            // Each rule is a condition that is true on a fault, and the end of the sentence about the fault. The last
            // four require that an order is in a group of the report exactly if the shop's tables and Alipay put it
            // there.
            let rules = [
                (is_touched, "were changed by Overdue"),
                (
                    is_unpaid && !is_in(&would_close) && !is_in(&closed_first),
                    "are missing among the unpaid ones",
                ),
                (has_wrong_times, "would have been closed at a wrong time"),
                (
                    is_in(&also_closed) != (is_in(&would_close) && is_closed),
                    "differ in whether the job closed them",
                ),
                (
                    is_in(&never_closed) != (order.state == OrderState::Waiting),
                    "differ in whether they still wait",
                ),
                (
                    blames_job || is_listed_as_paid != (is_closed && has_money),
                    "differ in whether they closed although paid",
                ),
                (
                    is_in(&paid_afterwards) != was_paid_afterwards,
                    "differ in whether they were paid afterwards",
                ),
            ];
            for (_, fault) in rules.into_iter().filter(|(is_broken, _)| *is_broken) {
                faults.entry(fault).or_default().push(order.id);
            }
        }
        let sentence = |(fault, ids): (&str, Vec<u64>)| format!("{} orders, such as {}, {fault}", ids.len(), ids[0]);
        faults.into_iter().map(sentence).collect()
    }
}

fn by_id(group: &OrderGroup) -> BTreeMap<&str, &WatchedOrder> {
    group.orders.iter().map(|order| (order.id.as_str(), order)).collect()
}

#[cfg(test)]
mod tests {
    use time::OffsetDateTime;

    use super::*;
    use crate::report;

    fn group(ids: &[u64]) -> OrderGroup {
        let order = |id: &u64| WatchedOrder {
            id: id.to_string(),
            payment_deadline: Some(OffsetDateTime::UNIX_EPOCH),
            decided_at: Some(OffsetDateTime::UNIX_EPOCH),
            ..WatchedOrder::default()
        };
        OrderGroup {
            count: 0,
            orders: ids.iter().map(order).collect(),
        }
    }

    /// Returns the data of a demo without faults. The job has closed the orders 1 and 2, of which 2 was paid, and has
    /// forgotten 3. 4 was paid late, and 5 in time.
    fn faultless() -> Facts {
        let states = [
            OrderState::Closed,
            OrderState::Closed,
            OrderState::Waiting,
            OrderState::Paid,
            OrderState::Paid,
        ];
        let order = |(id, state): (u64, _)| StoredOrder {
            id,
            number: id.to_string(),
            state,
            deadline_s: 0,
            is_modified: false,
        };
        let trades = [
            ("1", State::NotPaid),
            ("2", State::Paid),
            ("4", State::Paid),
            ("5", State::Paid),
        ];
        Facts {
            comparison: Comparison {
                would_close: group(&[1, 3, 4]),
                also_closed: group(&[1]),
                never_closed: group(&[3]),
                closed_although_paid: group(&[2]),
                paid_afterwards: group(&[4]),
                ..Comparison::default()
            },
            orders: (1..).zip(states).map(order).collect(),
            closed_by_job: [1, 2].into(),
            trades: trades
                .into_iter()
                .map(|(number, state)| (number.to_owned(), state))
                .collect(),
        }
    }

    #[test]
    fn each_fault_is_named() {
        assert_eq!(faultless().faults(), [""; 0]);
        let cases: [report::tests::Fault<Facts>; 8] = [
            ("changed by Overdue", |facts| facts.orders[0].is_modified = true),
            ("changed by Overdue", |facts| {
                *facts.trades.get_mut("1").unwrap() = State::Closed
            }),
            ("missing among", |facts| facts.comparison.would_close = group(&[1, 4])),
            ("wrong time", |facts| facts.orders[0].deadline_s = 1),
            ("the job closed", |facts| facts.comparison.also_closed = group(&[])),
            ("still wait", |facts| facts.comparison.never_closed = group(&[])),
            ("although paid", |facts| {
                facts.comparison.closed_although_paid = group(&[])
            }),
            ("paid afterwards", |facts| {
                facts.comparison.paid_afterwards = group(&[4, 5])
            }),
        ];
        report::tests::each_fault_is_named(faultless, Facts::faults, &cases);
    }
}

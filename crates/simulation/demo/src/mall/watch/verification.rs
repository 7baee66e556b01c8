//! The final check of `overdue demo --watch`: compares the report of the dry run with the shop's tables and the trades
//! at Alipay, order by order. The job is the shop's own cron job, which closes the orders during the dry run.

use std::collections::{BTreeMap, BTreeSet};

use dry_run::comparison::{Comparison, OrderGroup, WatchedOrder};
use gateway_sim::State;
use mall_sim::{OrderState, StoredOrder};

/// Data that is collected at the end of the demo.
pub(super) struct Facts {
    /// Report of the dry run, whose groups list all their orders.
    pub(super) comparison: Comparison,
    /// Orders as the shop's tables have them.
    pub(super) orders: Vec<StoredOrder>,
    pub(super) closed_by_job: BTreeSet<u64>,
    /// States of the trades at Alipay, by their numbers.
    pub(super) trades: BTreeMap<String, State>,
}

impl Facts {
    /// Returns a sentence for each problem.
    pub(super) fn problems(&self) -> Vec<String> {
        let groups = Groups::of(&self.comparison);

        let mut orders_by_problem: BTreeMap<&str, Vec<u64>> = BTreeMap::new();
        for order in &self.orders {
            for problem in self.check_order(order, &groups) {
                orders_by_problem.entry(problem).or_default().push(order.id);
            }
        }

        orders_by_problem
            .into_iter()
            .map(|(problem, ids)| format!("orders that {problem}: {}, such as {}", ids.len(), ids[0]))
            .collect()
    }

    /// Returns the problems of one order, each as the end of a sentence.
    fn check_order(&self, order: &StoredOrder, groups: &Groups<'_>) -> Vec<&'static str> {
        let id = order.id.to_string();
        let is_in = |group: &OrdersById<'_>| group.contains_key(id.as_str());
        let would_close = is_in(&groups.would_close);

        let trade = self.trades.get(&order.number);
        let has_payment = trade == Some(&State::Paid);
        let is_waiting = order.state == OrderState::Waiting;
        let is_closed = order.state == OrderState::Closed;
        let is_closed_by_job = self.closed_by_job.contains(&order.id);

        let mut problems = Vec::new();
        if order.is_modified || matches!(trade, Some(State::Closed | State::Refunded)) {
            problems.push("were changed by Overdue");
        }

        let is_unpaid = is_waiting || (is_closed_by_job && !has_payment);
        if is_unpaid && !would_close && !is_in(&groups.closed_first) {
            problems.push("are missing among the unpaid ones");
        }
        if let Some(watched) = groups.would_close.get(id.as_str())
            && has_wrong_times(watched, order)
        {
            problems.push("would have been closed at a wrong time");
        }

        // The order must be in each of the following groups exactly if the shop's tables and Alipay put it there.
        if is_in(&groups.also_closed) != (would_close && is_closed) {
            problems.push("differ in whether the job closed them");
        }
        if is_in(&groups.never_closed) != is_waiting {
            problems.push("differ in whether they still wait");
        }

        let blames_job_wrongly = is_in(&groups.closed_although_paid) && !is_closed_by_job;
        if blames_job_wrongly || is_in(&groups.closed_with_payment) != (is_closed && has_payment) {
            problems.push("differ in whether they closed although paid");
        }

        let was_paid_afterwards = would_close && (has_payment || order.state == OrderState::Paid);
        if is_in(&groups.paid_afterwards) != was_paid_afterwards {
            problems.push("differ in whether they were paid afterwards");
        }

        problems
    }
}

fn has_wrong_times(watched: &WatchedOrder, order: &StoredOrder) -> bool {
    let deadline_s = watched.payment_deadline.map(|at| at.unix_timestamp());
    deadline_s != Some(order.deadline_s) || watched.decided_at < watched.payment_deadline
}

type OrdersById<'a> = BTreeMap<&'a str, &'a WatchedOrder>;

/// The groups of a [`Comparison`], indexed by order ID.
struct Groups<'a> {
    would_close: OrdersById<'a>,
    closed_first: OrdersById<'a>,
    also_closed: OrdersById<'a>,
    never_closed: OrdersById<'a>,
    closed_although_paid: OrdersById<'a>,
    paid_afterwards: OrdersById<'a>,
    /// Union of all groups whose orders are closed or cancelled, and have a payment.
    closed_with_payment: OrdersById<'a>,
}

impl<'a> Groups<'a> {
    fn of(report: &'a Comparison) -> Self {
        let closed_with_payment = [
            &report.closed_although_paid,
            &report.cancelled_with_payment,
            &report.paid_after_close,
            &report.paid_around_close,
        ];

        Self {
            would_close: by_id(&report.would_close),
            closed_first: by_id(&report.closed_first),
            also_closed: by_id(&report.also_closed),
            never_closed: by_id(&report.never_closed),
            closed_although_paid: by_id(&report.closed_although_paid),
            paid_afterwards: by_id(&report.paid_afterwards),
            closed_with_payment: closed_with_payment.into_iter().flat_map(by_id).collect(),
        }
    }
}

fn by_id(group: &OrderGroup) -> OrdersById<'_> {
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

    /// Returns the data of a demo without problems. The job has closed the orders 1 and 2, of which 2 was paid, and has
    /// forgotten 3. 4 was paid late, and 5 in time.
    fn successful_demo() -> Facts {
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
    fn each_problem_is_reported() {
        assert_eq!(successful_demo().problems(), [""; 0]);

        let cases: [report::tests::ProblemCase<Facts>; 8] = [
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

        report::tests::assert_each_problem_is_reported(successful_demo, Facts::problems, &cases);
    }
}

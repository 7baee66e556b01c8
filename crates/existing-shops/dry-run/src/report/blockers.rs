//! Finds blockers in the dry run's report: problems to fix before Overdue is allowed to close orders.

use support::finding::{Code, Finding};
use support::plural::{counted_as, plural};

use super::model::Report;
use crate::comparison::{Comparison, OrderGroup};

/// Limit in seconds for the 99th percentile of the time from deadline to close. A longer delay is a blocker.
const SLOW_S: f64 = 10.0;

/// Returns the blockers that the figures of a report show.
pub(super) fn find(report: &Report) -> Vec<Finding> {
    let mut blockers = search_blockers(report);
    blockers.extend(group_blockers(&report.comparison));

    let Comparison {
        would_close,
        direct_delays,
        ..
    } = &report.comparison;
    if would_close.count == 0 {
        let advice = "continue the dry run. If the shop's own job always comes first, make that later than the \
                      deadline. A shop file without `backdated` gives backdated orders their full time to pay";
        blockers.push(Finding::new(
            Code::DryRunWithoutCloses,
            "the dry run",
            "has not seen an order that it would close",
            advice,
        ));
    }

    if let Some(delays) = direct_delays.filter(|delays| delays.p99_s > SLOW_S) {
        let problem = format!(
            "would be slow: one in a hundred comes {:.0} s or more after its deadline",
            delays.p99_s
        );
        let advice = "look for slow statements and outages in the log of the worker";
        blockers.push(Finding::new(Code::ClosesSlow, "closes", problem, advice));
    }

    if let Some(problem) = &report.period.closing_problem {
        let advice = "grant the privileges of docs/database-roles.sql, and make the views updatable \
                      (docs/reference/own-tables.md)";
        blockers.push(Finding::new(
            Code::ClosingImpossible,
            "the database user of the sweep",
            format!("cannot close orders: {problem}"),
            advice,
        ));
    }

    blockers
}

/// Returns true if some of the compared orders cause a blocker.
pub(super) fn has_blocking_orders(comparison: &Comparison) -> bool {
    let is_slow = comparison.direct_delays.is_some_and(|delays| delays.p99_s > SLOW_S);
    is_slow || !comparison.separations.is_empty() || !group_blockers(comparison).is_empty()
}

/// Returns a blocker if the dry run has not found all pending orders of the shop.
fn search_blockers(report: &Report) -> Vec<Finding> {
    let advice = "start a process with the role sweep; if one runs, its log has the cause";
    match &report.pending {
        Some(pending) if pending.missed > 0 => {
            vec![Finding::new(
                Code::OrdersMissed,
                "overdue orders",
                format!("{} not found by the dry run", counted_as(pending.missed, "was", "were")),
                advice,
            )]
        }
        Some(pending) if pending.in_shop.is_some() && !report.period.is_listed => {
            vec![Finding::new(
                Code::DryRunListIncomplete,
                "the dry run",
                "has not listed all pending orders yet",
                advice,
            )]
        }
        _ => Vec::new(),
    }
}

/// Returns a blocker for each group of orders that should be empty and is not, with one order as an example.
fn group_blockers(comparison: &Comparison) -> Vec<Finding> {
    let blockers = [
        group_blocker(
            Code::OrdersPaidAfterwards,
            &comparison.paid_afterwards,
            plural(
                comparison.paid_afterwards.count,
                "would have been closed, and was paid afterwards",
                "would have been closed, and were paid afterwards",
            ),
            "give customers more time, or exclude such orders from those that count as pending; \
             or accept these lost sales",
        ),
        group_blocker(
            Code::OrdersWithoutTimeout,
            &comparison.without_timeout,
            "came due without a message, so only the sweep would close such orders, and late",
            "create a timeout with each order (docs/reference/contract.md)",
        ),
        group_blocker(
            Code::OrdersWouldPark,
            &comparison.would_park,
            "would need attention",
            "correct the cause; docs/runbook.md explains the reasons",
        ),
        group_blocker(
            Code::OrdersUnanswered,
            &comparison.unanswered,
            "got no usable response from the payment gateway",
            "check the gateway's settings, and that this machine reaches it",
        ),
        group_blocker(
            Code::OrdersUndecided,
            &comparison.undecided,
            plural(
                comparison.undecided.count,
                "has no decision ten minutes after its deadline",
                "have no decision ten minutes after their deadline",
            ),
            "start worker and sweep; if they run, their logs name the orders that they cannot settle",
        ),
    ];

    blockers.into_iter().flatten().collect()
}

fn group_blocker(code: Code, group: &OrderGroup, problem: &str, advice: &str) -> Option<Finding> {
    if group.count == 0 {
        return None;
    }

    let example = group.orders.first().map(|order| match &order.problem {
        Some(problem) => format!(" (order {}: {problem})", order.id),
        None => format!(" (such as order {})", order.id),
    });
    let description = format!("{} {problem}{}", group.count, example.unwrap_or_default());
    Some(Finding::new(code, "orders", description, advice))
}

#[cfg(test)]
mod tests {
    use store::mode::WatchPeriod;
    use time::OffsetDateTime;

    use super::*;
    use crate::PendingOrders;
    use crate::comparison::Delays;

    /// Returns a report in which only the shop's own job has made mistakes.
    fn report_without_blockers() -> Report {
        let some = || OrderGroup {
            count: 3,
            orders: Vec::new(),
        };
        let period = WatchPeriod {
            number: 1,
            by_command: true,
            begun_at: OffsetDateTime::UNIX_EPOCH,
            ended_at: None,
            closed_at_once: None,
            held: None,
            is_first: true,
            is_armed: true,
            is_listed: true,
            closing_problem: None,
        };
        let comparison = Comparison {
            would_close: some(),
            never_closed: some(),
            closed_although_paid: some(),
            missed_payments: some(),
            direct_delays: Some(Delays {
                p50_s: 0.01,
                p99_s: 0.1,
                max_s: 60.0,
            }),
            ..Comparison::default()
        };
        let pending = Some(PendingOrders {
            in_shop: Some(5),
            seen: 4,
            held: 2,
            ..PendingOrders::default()
        });

        Report {
            pending,
            ..Report::new(period, comparison)
        }
    }

    #[test]
    fn mistakes_of_the_shops_own_job_are_not_blockers() {
        assert_eq!(find(&report_without_blockers()), []);
    }

    #[test]
    fn each_blocker_is_reported() {
        type Change = fn(&mut Report);
        let cases: [(&str, Change); 10] = [
            ("has not seen an order", |report| {
                report.comparison.would_close.count = 0
            }),
            ("paid afterwards", |report| report.comparison.paid_afterwards.count = 1),
            ("without a message", |report| {
                report.comparison.without_timeout.count = 1
            }),
            ("need attention", |report| report.comparison.would_park.count = 1),
            ("no usable response", |report| report.comparison.unanswered.count = 1),
            ("no decision", |report| report.comparison.undecided.count = 1),
            ("slow", |report| {
                report.comparison.direct_delays.as_mut().unwrap().p99_s = 11.0
            }),
            ("cannot close", |report| {
                report.period.closing_problem = Some("permission denied".to_owned())
            }),
            ("not found by the dry run", |report| {
                report.pending.as_mut().unwrap().missed = 1
            }),
            ("not listed", |report| report.period.is_listed = false),
        ];

        for (fragment, change) in cases {
            let mut report = report_without_blockers();
            change(&mut report);

            let blockers = find(&report);
            assert_eq!(blockers.len(), 1, "{fragment}: {blockers:?}");
            assert!(blockers[0].problem.contains(fragment), "{fragment}: {blockers:?}");
        }
    }
}

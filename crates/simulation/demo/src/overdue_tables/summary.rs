//! Summary of the demo, and the problems that it has found.

use gateway_sim::HookCounts;
use shop::{Counts, Stock, Summary};
use store::check::Audit;
use support::plural::{counted, counted_as};

use crate::gateway::LedgerCounts;
use crate::recovery::Recoveries;
use crate::report::{audit_lines, audit_problem, exceptions, verdict};
use crate::visits::VisitCounts;

/// Data that is collected at the end of the demo.
pub(super) struct ShopFigures {
    pub(super) visits: VisitCounts,
    pub(super) orders: Summary,
    pub(super) ledger: LedgerCounts,
    pub(super) stock_before: Stock,
    pub(super) stock_after: Stock,
    /// Number of orders that a late payment has revived.
    pub(super) revived: i64,
    pub(super) hooks: HookCounts,
    pub(super) recoveries: Recoveries,
    pub(super) audit: Audit,
}

impl ShopFigures {
    /// Formats a summary of at most twenty lines.
    pub(super) fn summary(&self) -> Vec<String> {
        let Self {
            visits,
            orders,
            ledger,
            stock_before,
            stock_after,
            revived,
            hooks,
            audit,
            ..
        } = self;
        let Counts {
            pending,
            paid,
            cancelled,
            closed,
            ..
        } = orders.counts;
        let p50 = orders.lateness.p50.as_millis();
        let p99 = orders.lateness.p99.as_millis();

        let mut lines = vec![
            counted(pending + paid + cancelled + closed, "order"),
            format!(
                "{paid:7} paid, {} of them at WeChat Pay, Alipay or Stripe, which Overdue has queried",
                ledger.paid
            ),
            format!("{cancelled:7} cancelled"),
            format!("{closed:7} closed unpaid, {p50} ms (p50) and {p99} ms (p99) after their deadline"),
        ];
        lines.extend(exceptions(pending, visits.too_late));

        lines.push(format!(
            "Money: {}; {} refunded",
            verdict(self.is_money_exact()),
            counted_as(
                ledger.refunded,
                "payment of a cancelled or twice-paid order was",
                "payments of cancelled or twice-paid orders were"
            )
        ));

        let Stock { available, reserved } = stock_after;
        lines.push(format!(
            "Stock: {}; {} before = {available} available + {reserved} reserved + {} sold",
            verdict(self.is_stock_exact()),
            stock_before.available,
            orders.sold
        ));

        lines.push(format!(
            "Reminders: {} received by webhook before the deadline; {} paid after theirs",
            hooks.events,
            counted(visits.paid_after_reminder, "customer")
        ));
        lines.push(format!(
            "Late payments: {} paid after the close; {} revived",
            counted(visits.paid_late, "customer"),
            counted_as(revived, "of their orders was", "of their orders were")
        ));

        lines.extend(audit_lines(audit));
        lines.push(self.recoveries.line(self.lost_notifications()));
        lines
    }

    /// Returns a sentence for each problem.
    pub(super) fn problems(&self) -> Vec<String> {
        let Self {
            visits,
            orders,
            ledger,
            revived,
            hooks,
            audit,
            ..
        } = self;
        let mut problems = Vec::new();

        if orders.counts.pending > 0 {
            problems.push(format!(
                "{} still pending",
                counted_as(orders.counts.pending, "order is", "orders are")
            ));
        }
        if !self.is_money_exact() {
            problems.push(format!(
                "the gateways' ledger does not match the paid orders: {ledger:?}"
            ));
        }
        if !self.is_stock_exact() {
            problems.push("the stock does not match the orders".to_owned());
        }

        if *revived != visits.paid_late {
            problems.push(format!(
                "{} revived {}",
                counted(visits.paid_late, "late payment"),
                counted(revived, "order")
            ));
        }
        if hooks.refused > 0 {
            problems.push(format!("{} had a wrong signature", counted(hooks.refused, "reminder")));
        }

        problems.extend(self.recoveries.problem(self.lost_notifications()));
        problems.extend(audit_problem(audit));
        problems
    }

    /// Returns the number of orders that were paid on time at a gateway, which notifies nobody. `is_money_exact`
    /// compares the paid orders with the ledger.
    fn lost_notifications(&self) -> i64 {
        self.orders.counts.paid - self.visits.paid_in_shop - self.revived
    }

    fn is_money_exact(&self) -> bool {
        self.ledger.open == 0 && payments_match_orders(&self.visits, self.orders.counts, self.ledger)
    }

    fn is_stock_exact(&self) -> bool {
        let Stock { available, reserved } = self.stock_after;
        self.stock_before.available == available + reserved + self.orders.sold
    }
}

/// Returns true if there are as many paid orders as payments that were not refunded, and no trade was refunded twice.
pub(super) fn payments_match_orders(visits: &VisitCounts, counts: Counts, ledger: LedgerCounts) -> bool {
    let kept_payments = visits.paid_in_shop + ledger.paid;
    let has_one_refund_per_trade = ledger.refunds == ledger.refunded;
    counts.paid == kept_payments && has_one_refund_per_trade
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use store::check::Check;

    use super::*;
    use crate::report;

    /// Returns the data of a successful demo. Of ten orders two are paid in the shop, one is paid at a gateway, one
    /// is cancelled but paid, and the others close.
    fn successful_demo() -> ShopFigures {
        let check = |rule| Check {
            name: "rule",
            rule,
            violations: 0,
            examples: Vec::new(),
        };

        ShopFigures {
            visits: VisitCounts {
                paid_in_shop: 2,
                ..VisitCounts::default()
            },
            orders: Summary {
                counts: Counts {
                    pending: 0,
                    paid: 3,
                    cancelled: 1,
                    closed: 6,
                    refunded: 1,
                },
                sold: 5,
                ..Summary::default()
            },
            ledger: LedgerCounts {
                paid: 1,
                refunded: 1,
                open: 0,
                refunds: 1,
            },
            stock_before: Stock {
                available: 20,
                reserved: 0,
            },
            stock_after: Stock {
                available: 15,
                reserved: 0,
            },
            revived: 0,
            hooks: HookCounts {
                received: 7,
                events: 7,
                refused: 0,
            },
            recoveries: Recoveries {
                at_deadline: vec![Duration::from_secs(4)],
                ..Recoveries::default()
            },
            audit: Audit {
                balances: Vec::new(),
                balance_period: store::check::BalancePeriod::empty(std::time::UNIX_EPOCH.into()),
                statements: Vec::new(),
                clean: true,
                orders: 10,
                is_stock_remote: false,
                checks: vec![check("no order is late"); 18],
            },
        }
    }

    #[test]
    fn successful_demo_has_a_short_summary() {
        let outcome = successful_demo();

        assert!(outcome.problems().is_empty(), "{:?}", outcome.problems());
        assert!(outcome.summary().len() <= 10, "{:#?}", outcome.summary());
        assert!(!outcome.summary().join("\n").contains("WRONG"));
    }

    #[test]
    fn each_problem_is_reported() {
        let cases: [report::tests::ProblemCase<ShopFigures>; 10] = [
            ("still pending", |outcome| outcome.orders.counts.pending = 1),
            ("ledger", |outcome| outcome.ledger.paid = 2),
            ("ledger", |outcome| outcome.ledger.open = 1),
            ("ledger", |outcome| outcome.ledger.refunded = 0),
            ("stock", |outcome| outcome.stock_after.available = 14),
            ("late payment", |outcome| outcome.visits.paid_late = 1),
            ("wrong signature", |outcome| outcome.hooks.refused = 1),
            ("lost, and", |outcome| outcome.recoveries.at_deadline.clear()),
            ("do not confirm", |outcome| outcome.recoveries.unconfirmed = 1),
            ("audit", |outcome| outcome.audit.clean = false),
        ];

        report::tests::assert_each_problem_is_reported(successful_demo, ShopFigures::problems, &cases);
    }

    #[test]
    fn summary_lists_only_broken_rules() {
        let mut outcome = successful_demo();
        outcome.audit.clean = false;
        outcome.audit.checks[0].violations = 1;

        let summary = outcome.summary();

        let rules = summary.iter().filter(|line| line.contains("no order is late"));
        assert_eq!(rules.count(), 1);
    }

    #[test]
    fn summary_fits_a_screen_if_all_rules_are_broken() {
        let mut outcome = successful_demo();
        outcome.audit.clean = false;

        outcome.audit.checks.iter_mut().for_each(|check| check.violations = 1);
        outcome.orders.counts.pending = 1;
        outcome.visits.too_late = 1;

        assert!(outcome.summary().len() <= 20, "{:#?}", outcome.summary());
    }
}

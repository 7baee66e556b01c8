//! Summary of the demo, and the faults that it has found.

use gateway_sim::HookCounts;
use shop::{Counts, Stock, Summary};
use store::Audit;

use crate::gateway::LedgerCounts;
use crate::report::{audit_fault, audit_lines, exceptions, found, verdict};
use crate::visits::VisitCounts;

/// Data that is collected at the end of the demo.
pub(super) struct Outcome {
    pub(super) visits: VisitCounts,
    pub(super) orders: Summary,
    pub(super) ledger: LedgerCounts,
    pub(super) stock_before: Stock,
    pub(super) stock_after: Stock,
    /// Number of orders that a late payment has revived.
    pub(super) revived: i64,
    pub(super) hooks: HookCounts,
    pub(super) audit: Audit,
}

impl Outcome {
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
        } = self;
        let (
            Counts {
                pending,
                paid,
                cancelled,
                closed,
                ..
            },
            sold,
        ) = (orders.counts, orders.sold);
        let (p50, p99) = (orders.lateness.p50.as_millis(), orders.lateness.p99.as_millis());
        let mut lines = vec![
            format!("{} orders", pending + paid + cancelled + closed),
            format!(
                "{paid:7} paid, {} of them at WeChat Pay, Alipay or Stripe, which Overdue has queried",
                ledger.paid
            ),
            format!("{cancelled:7} cancelled"),
            format!("{closed:7} closed unpaid, {p50} ms (p50) and {p99} ms (p99) after their deadline"),
        ];
        lines.extend(exceptions(pending, visits.too_late));
        let (money, stock) = (verdict(self.is_money_exact()), verdict(self.is_stock_exact()));
        let (before, Stock { available, reserved }) = (stock_before.available, stock_after);
        let (hooks, after, late) = (hooks.events, visits.paid_after_reminder, visits.paid_late);
        lines.extend([
            format!(
                "Money: {money}; {} payments of cancelled or twice-paid orders were refunded",
                ledger.refunded
            ),
            format!("Stock: {stock}; {before} before = {available} available + {reserved} reserved + {sold} sold"),
            format!("Reminders: {hooks} received by webhook before the deadline; {after} customers paid after theirs"),
            format!("Late payments: {late} customers paid after the close; {revived} of their orders were revived"),
        ]);
        lines.extend(audit_lines(audit));
        lines
    }

    /// Returns a sentence for each fault.
    pub(super) fn faults(&self) -> Vec<String> {
        let Self {
            visits,
            orders,
            ledger,
            revived,
            hooks,
            audit,
            ..
        } = self;
        found([
            (
                orders.counts.pending > 0,
                format!("{} orders are still pending", orders.counts.pending),
            ),
            (
                !self.is_money_exact(),
                format!("the gateways' ledger does not match the paid orders: {ledger:?}"),
            ),
            (!self.is_stock_exact(), "the stock does not match the orders".to_owned()),
            (
                *revived != visits.paid_late,
                format!("{} late payments revived {revived} orders", visits.paid_late),
            ),
            (
                hooks.refused > 0,
                format!("{} reminders had a wrong signature", hooks.refused),
            ),
            audit_fault(audit),
        ])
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
    use store::Check;

    use super::*;
    use crate::report;

    /// Returns the data of a demo without faults. Of ten orders two are paid in the shop, one is paid at a gateway, one
    /// is cancelled but paid, and the others close.
    fn faultless() -> Outcome {
        let check = |rule| Check {
            name: "rule",
            rule,
            violations: 0,
            examples: Vec::new(),
        };
        Outcome {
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
            audit: Audit {
                balances: Vec::new(),
                clean: true,
                orders: 10,
                is_stock_remote: false,
                checks: vec![check("no order is late"); 18],
            },
        }
    }

    #[test]
    fn a_demo_without_faults_is_summed_up_in_a_few_lines() {
        let outcome = faultless();
        assert!(outcome.faults().is_empty(), "{:?}", outcome.faults());
        assert!(outcome.summary().len() <= 10, "{:#?}", outcome.summary());
        assert!(!outcome.summary().join("\n").contains("WRONG"));
    }

    #[test]
    fn each_fault_is_named() {
        let cases: [report::tests::Fault<Outcome>; 8] = [
            ("still pending", |outcome| outcome.orders.counts.pending = 1),
            ("ledger", |outcome| outcome.ledger.paid = 2),
            ("ledger", |outcome| outcome.ledger.open = 1),
            ("ledger", |outcome| outcome.ledger.refunded = 0),
            ("stock", |outcome| outcome.stock_after.available = 14),
            ("late payments", |outcome| outcome.visits.paid_late = 1),
            ("reminders", |outcome| outcome.hooks.refused = 1),
            ("audit", |outcome| outcome.audit.clean = false),
        ];
        report::tests::each_fault_is_named(faultless, Outcome::faults, &cases);
    }

    #[test]
    fn the_summary_shows_broken_rules_only_and_fits_a_screen() {
        let mut outcome = faultless();
        outcome.audit.clean = false;
        outcome.audit.checks[0].violations = 1;
        assert_eq!(
            outcome
                .summary()
                .iter()
                .filter(|line| line.contains("no order is late"))
                .count(),
            1
        );
        outcome.audit.checks.iter_mut().for_each(|check| check.violations = 1);
        outcome.orders.counts.pending = 1;
        outcome.visits.too_late = 1;
        assert!(outcome.summary().len() <= 20, "{:#?}", outcome.summary());
    }
}

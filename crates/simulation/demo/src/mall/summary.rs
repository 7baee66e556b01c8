//! Summary of the demo with mall, and the problems that it has found. The tables of the shop are compared with each
//! other, with the trades at Alipay and with what the customers did.

use std::collections::{BTreeMap, BTreeSet};

use gateway_sim::{HookCounts, State};
use mall_sim::{Counts, Reconciliation, SeedData};
use store::check::Audit;
use support::plural::{counted, counted_as};

use crate::recovery::Recoveries;
use crate::report::{audit_lines, audit_problem, exceptions, verdict};
use crate::visits::VisitCounts;

/// Data that is collected at the end of the demo.
pub(super) struct MallFigures {
    pub(super) visits: VisitCounts,
    pub(super) seed: SeedData,
    pub(super) tables: Reconciliation,
    /// States of the trades at Alipay, by their numbers.
    pub(super) trades: BTreeMap<String, State>,
    pub(super) hooks: HookCounts,
    pub(super) recoveries: Recoveries,
    pub(super) audit: Audit,
}

impl MallFigures {
    /// Formats a summary of at most twenty lines.
    pub(super) fn summary(&self) -> Vec<String> {
        let Self {
            visits, tables, audit, ..
        } = self;
        let Counts {
            waiting,
            paid,
            cancelled,
            closed,
        } = tables.counts;
        let latest = tables.closed_after_s.map_or(0, |(_, latest)| latest);

        let mut lines = vec![
            counted(waiting + paid + cancelled + closed, "order"),
            format!("{paid:7} paid at Alipay"),
            format!("{cancelled:7} cancelled"),
            format!("{closed:7} closed unpaid, at most {latest} s after their deadline"),
        ];
        lines.extend(exceptions(waiting, visits.too_late));

        let money = verdict(self.is_money_exact());
        let refunded = self.trades_in(State::Refunded).count();
        lines.push(format!(
            "Money: {money}; {} refunded",
            counted_as(
                refunded,
                "payment of a closed order was",
                "payments of closed orders were"
            )
        ));

        let exact = verdict(self.is_stock_exact());
        let before = self.stock_before();
        let Reconciliation {
            stock, sold, reserved, ..
        } = tables;
        lines.push(format!(
            "Stock: {exact}; {before} before = {stock} now + {sold} sold; {reserved} reserved"
        ));

        let are_returned = tables.wrong_points == 0 && tables.wrong_coupons == 0;
        lines.push(format!(
            "Points and coupons: {}; those of unpaid orders are returned",
            verdict(are_returned)
        ));

        lines.extend(audit_lines(audit));
        lines.push(self.recoveries.line(self.lost_notifications()));
        lines
    }

    /// Returns a sentence for each problem.
    pub(super) fn problems(&self) -> Vec<String> {
        let Self {
            visits,
            tables,
            hooks,
            audit,
            ..
        } = self;
        let counts = tables.counts;
        let mut problems = Vec::new();

        if counts.waiting > 0 {
            problems.push(counted_as(counts.waiting, "order still waits", "orders still wait"));
        }
        if !self.is_money_exact() {
            problems.push("the trades at Alipay do not match the paid orders".to_owned());
        }
        if counts.cancelled != visits.cancelled {
            problems.push(format!(
                "customers have cancelled {}, and the shop has {}",
                counted(visits.cancelled, "order"),
                counts.cancelled
            ));
        }

        if !self.is_stock_exact() {
            problems.push(format!(
                "the stock of {} does not match the orders",
                counted(tables.wrong_skus, "SKU")
            ));
        }
        if tables.wrong_points > 0 {
            problems.push(format!(
                "{} too many or too few points",
                counted_as(tables.wrong_points, "member has", "members have")
            ));
        }
        if tables.wrong_coupons > 0 {
            problems.push(format!(
                "{} too many or too few coupons",
                counted_as(tables.wrong_coupons, "member has", "members have")
            ));
        }

        // A late close is only shown in the summary, because a busy machine causes it too.
        let (earliest, _) = tables.closed_after_s.unwrap_or_default();
        if earliest < 0 {
            problems.push(format!("an order was closed {} s before its deadline", -earliest));
        }

        if hooks.events > 0 {
            problems.push(format!("Overdue could not record {}", counted(hooks.events, "payment")));
        }

        problems.extend(self.recoveries.problem(self.lost_notifications()));
        problems.extend(audit_problem(audit));
        problems
    }

    /// Returns the number of paid orders that the shop has not recorded itself. `is_money_exact` compares the paid
    /// orders with Alipay's trades.
    fn lost_notifications(&self) -> i64 {
        self.tables.counts.paid - self.visits.paid_in_shop
    }

    /// Returns true if Alipay has payments for exactly the paid orders, and no trade can still be paid.
    fn is_money_exact(&self) -> bool {
        let paid_orders: BTreeSet<&str> = self.tables.paid.iter().map(String::as_str).collect();
        let paid_trades: BTreeSet<&str> = self.trades_in(State::Paid).collect();

        paid_trades == paid_orders && self.trades_in(State::NotPaid).count() == 0
    }

    fn is_stock_exact(&self) -> bool {
        let Reconciliation {
            stock,
            reserved,
            sold,
            wrong_skus,
            ..
        } = self.tables;
        wrong_skus == 0 && reserved == 0 && self.stock_before() == stock + sold
    }

    fn stock_before(&self) -> i64 {
        i64::from(self.seed.skus) * i64::from(self.seed.pieces)
    }

    fn trades_in(&self, state: State) -> impl Iterator<Item = &str> {
        self.trades
            .iter()
            .filter(move |(_, other)| **other == state)
            .map(|(number, _)| number.as_str())
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::report;

    /// Returns the data of a successful demo. Of six orders one is paid, another one is paid while the shop gets no
    /// notification, one is cancelled, one is paid after its close, and the others close.
    fn successful_demo() -> MallFigures {
        let trades = [
            ("1", State::Paid),
            ("2", State::Paid),
            ("3", State::Refunded),
            ("4", State::Closed),
        ];

        MallFigures {
            visits: VisitCounts {
                paid_in_shop: 1,
                cancelled: 1,
                ..VisitCounts::default()
            },
            seed: SeedData {
                skus: 2,
                pieces: 10,
                coupons: 1,
                last_id: 0,
            },
            tables: Reconciliation {
                counts: Counts {
                    waiting: 0,
                    paid: 2,
                    cancelled: 1,
                    closed: 3,
                },
                paid: vec!["1".to_owned(), "2".to_owned()],
                closed_after_s: Some((0, 1)),
                stock: 17,
                sold: 3,
                ..Reconciliation::default()
            },
            trades: trades
                .into_iter()
                .map(|(number, state)| (number.to_owned(), state))
                .collect(),
            hooks: HookCounts::default(),
            recoveries: Recoveries {
                at_deadline: vec![Duration::from_secs(4)],
                ..Recoveries::default()
            },
            audit: Audit {
                clean: true,
                orders: 6,
                is_stock_remote: true,
                checks: Vec::new(),
                balances: Vec::new(),
                balance_period: store::check::BalancePeriod::empty(std::time::UNIX_EPOCH.into()),
                statements: Vec::new(),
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
    fn a_late_close_is_shown_and_does_not_fail_the_demo() {
        let mut outcome = successful_demo();
        outcome.tables.closed_after_s = Some((0, 11));

        assert!(outcome.summary().join("\n").contains("at most 11 s after"));
        assert_eq!(outcome.problems(), [""; 0]);
    }

    #[test]
    fn each_problem_is_reported() {
        let cases: [report::tests::ProblemCase<MallFigures>; 12] = [
            ("still wait", |outcome| outcome.tables.counts.waiting = 1),
            ("Alipay", |outcome| outcome.tables.paid[0] = "3".to_owned()),
            ("Alipay", |outcome| {
                *outcome.trades.get_mut("4").unwrap() = State::NotPaid
            }),
            ("Alipay", |outcome| *outcome.trades.get_mut("3").unwrap() = State::Paid),
            ("cancelled", |outcome| outcome.tables.counts.cancelled = 2),
            ("stock", |outcome| outcome.tables.stock = 18),
            ("stock", |outcome| outcome.tables.reserved = 1),
            ("points", |outcome| outcome.tables.wrong_points = 1),
            ("coupons", |outcome| outcome.tables.wrong_coupons = 1),
            ("before its deadline", |outcome| {
                outcome.tables.closed_after_s = Some((-1, 1))
            }),
            ("could not record", |outcome| outcome.hooks.events = 1),
            ("lost, and", |outcome| outcome.recoveries.at_deadline.clear()),
        ];

        report::tests::assert_each_problem_is_reported(successful_demo, MallFigures::problems, &cases);
    }
}

//! Counts the orders and rows that the rules cannot judge.

use std::collections::BTreeMap;

use super::coverage::Coverage;
use super::group::Group;
use super::rules::{self, Unlisted};
use crate::report::{Gap, GapKind, Report};

#[derive(Default)]
pub(super) struct Uncompared {
    orders: BTreeMap<Unlisted, u64>,
    conflicting_rows: u64,
}

impl Uncompared {
    pub(super) fn count(&mut self, group: &Group, coverage: &Coverage) {
        self.conflicting_rows += group.conflicting_rows;

        for cause in rules::unlisted_orders(group, coverage) {
            *self.orders.entry(cause).or_default() += 1;
        }
    }

    /// Adds the counts as gaps to a report that has its totals and items.
    pub(super) fn add_to(self, report: &mut Report) {
        for (cause, count) in &self.orders {
            report.gaps.push(match cause {
                Unlisted::NoTrade => Gap::new(
                    GapKind::OutOfScope,
                    format!("paid orders without a trade number: {count}"),
                ),
                Unlisted::Gateway(name) => {
                    let reason = format!("paid orders for which no list of this gateway's payments was read: {count}");
                    Gap::new(GapKind::OutOfScope, reason).at(name)
                }
            });
        }

        if report.matches_nothing() && self.orders.contains_key(&Unlisted::NoTrade) {
            let reason = "no payment matches an order; check that paid orders keep their trade numbers";
            report.gaps.push(Gap::new(GapKind::Doubt, reason));
        }

        if let count @ 1.. = self.conflicting_rows {
            let reason = format!("rows that are repeated with another amount: {count}; download the statements again");
            report.gaps.push(Gap::new(GapKind::Doubt, reason));
        }
    }
}

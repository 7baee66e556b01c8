//! Decides the result of `overdue shop compare`: whether the shop file's close and the shop's own close make the same
//! changes. A difference counts against the file only if no other activity in the shop can explain it.

use std::collections::{BTreeMap, BTreeSet};

use connector::{Agreement, CloseComparison};
use shop_file::{ShopFile, TableName};
use support::finding::{Code, Evidence, Finding};

use super::delta::{Changes, changed_rows};
use super::matching::{Matcher, Pair, pairs};
use super::prediction::Prediction;
use super::scope::Scope;
use super::values::Period;
use super::wait::Ending;
use crate::driver::Dialect;

/// Everything that a comparison has read.
pub(super) struct Observation {
    pub(super) scope: Scope,
    pub(super) period: Period,
    /// Effects of the shop file's close, which was rolled back.
    pub(super) prediction: Prediction,
    pub(super) ending: Ending,
    /// Rows that changed while the shop closed the same orders.
    pub(super) by_shop: Changes,
    /// Tables that could not be compared, with the reason.
    pub(super) unread: BTreeMap<TableName, String>,
}

impl Observation {
    /// Fills in diff, evidence and result.
    pub(super) fn conclude(&self, file: &ShopFile, dialect: &dyn Dialect, comparison: &mut CloseComparison) {
        let mut pairs = pairs(&self.prediction.changes, &self.by_shop, self.period);
        pairs.retain(|pair| !self.unread.contains_key(pair.name));

        let mut matcher = Matcher::new(&pairs, self.period, dialect, &file.ignored);
        let mut differences = Vec::new();
        for pair in pairs {
            let differs = matcher.add(&pair);
            if differs {
                differences.push(pair);
            }
        }

        let mut evidence = self.judge(file, &differences);
        let agreed = matcher.diff.both.len();
        if agreed > 0 {
            evidence.verified.push(format!(
                "file and shop make the changes listed for both (rows: {agreed})"
            ));
        }

        if !evidence.failed.is_empty() {
            comparison.result = Agreement::Different;
        } else if evidence.not_verified.is_empty() && agreed > 0 {
            comparison.result = Agreement::Same;
            evidence
                .verified
                .push(format!("nothing else differs in {} tables", self.scope.tables.len()));
        }

        evidence.not_verified.extend(self.limits(file, &matcher.random_columns));
        comparison.evidence = evidence;
        comparison.diff = matcher.diff;

        // Hints would also repeat what other customers did.
        if comparison.result == Agreement::NotVerified {
            comparison.diff.hints.clear();
        }
    }

    /// Reports each table with differences: as failed, or as not verified if other activity may have changed it.
    fn judge(&self, file: &ShopFile, differences: &[Pair<'_>]) -> Evidence {
        let mut evidence = Evidence::default();
        let repeat_advice = format!("run overdue shop compare {} on an otherwise unused copy", file.name);
        let ignore_advice =
            |name: &TableName| format!("add \"{name}\" or \"{name}.COLUMN\" to `ignore` under [compare]");

        for (name, reason) in &self.unread {
            let advice = format!("{repeat_advice}, or add the table to `ignore` under [compare]");
            evidence.not_verified.push(Finding::new(
                Code::CloseNotCompared,
                format!("table {name}"),
                reason,
                advice,
            ));
        }

        if self.have_other_orders_changed(file, differences) {
            let problem = "other orders were placed or changed meanwhile, which may explain every difference";
            let advice = format!(
                "{repeat_advice}, and name all orders that the shop will close; if its close changes them, add a step"
            );
            evidence
                .not_verified
                .push(Finding::new(Code::ComparisonDisturbed, "the close", problem, advice));
            return evidence;
        }

        for name in differences.iter().map(|pair| pair.name).collect::<BTreeSet<_>>() {
            let object = format!("table {name}");

            if self.ending.busy_tables.contains(name) {
                let advice = format!(
                    "{repeat_advice}; if it has nothing to do with orders, {}",
                    ignore_advice(name)
                );

                evidence.not_verified.push(Finding::new(
                    Code::ComparisonDisturbed,
                    object,
                    "was also changed while the orders waited",
                    advice,
                ));
                continue;
            }

            let mut advice = format!(
                "correct the file; if the difference is intended, {}",
                ignore_advice(name)
            );
            if self.prediction.unsearched.contains(name) {
                advice += "; if a trigger makes it, grant this user TRIGGER so that the comparison can see that";
            }

            evidence.failed.push(Finding::new(
                Code::CloseDiffers,
                object,
                "file and shop change it differently",
                advice,
            ));
        }

        evidence
    }

    /// Returns true if the shop may have added or changed orders that the file's close does not touch.
    fn have_other_orders_changed(&self, file: &ShopFile, differences: &[Pair<'_>]) -> bool {
        let Some(orders) = file.orders_table().and_then(|name| self.scope.find(name)) else {
            return false;
        };
        if self.unread.contains_key(&orders.name) {
            return true;
        }

        let predicted = changed_rows(&self.prediction.changes, &orders.name);
        differences
            .iter()
            .filter(|pair| *pair.name == orders.name && pair.by_file.is_none())
            .filter_map(|pair| pair.by_shop)
            .any(|row| row.before.is_none() || predicted.iter().all(|own| own.before != row.before))
    }

    /// Lists the points that remain open even if the changes agree.
    fn limits(&self, file: &ShopFile, random_columns: &BTreeSet<String>) -> Vec<Finding> {
        let mut limits = self.prediction.coverage.gaps(file, "compare");
        let check = format!("overdue shop check {}", file.name);

        for column in random_columns {
            let advice = format!("compare a value of the shop with that of {check}");
            limits.push(Finding::new(
                Code::CloseNotCompared,
                column,
                "both write a generated value, such as a serial number",
                advice,
            ));
        }

        if !file.ignored.is_empty() {
            let advice = "remove them from `ignore` to compare them";
            limits.push(Finding::new(
                Code::DifferencesIgnored,
                "intended differences",
                file.ignored.join(", "),
                advice,
            ));
        }

        if let Some(delay) = self.ending.delay {
            let side = if delay.is_negative() { "before" } else { "after" };
            let distance = time::Duration::seconds(delay.whole_seconds().abs());
            let problem = format!("the shop closed {distance} {side} the file's deadline");
            limits.push(Finding::new(
                Code::DeadlineUnverified,
                "`minutes`",
                problem,
                "compare it with real orders: overdue watch start",
            ));
        }

        let advice = "repeat with coupons, points, promotions and quantities above 1; send `order.closed` to the shop";
        limits.push(Finding::new(
            Code::CloseNotCompared,
            "other kinds of orders, caches and messages",
            "were not compared",
            advice,
        ));
        limits.push(Finding::new(
            Code::CloseNotCompared,
            "amounts and trade numbers",
            "were not compared",
            check,
        ));
        limits
    }
}

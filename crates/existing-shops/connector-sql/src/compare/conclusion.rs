//! Decides the result of `overdue shop compare`: whether the shop file and the shop make the same changes. A difference
//! counts against the file only if no other activity in the shop can explain it.

use std::collections::{BTreeMap, BTreeSet};

use connector::{Agreement, CompareSubject, Comparison};
use shop_file::{PaymentRecord, ShopFile, TableName};
use support::finding::{Code, Evidence, Finding};
use support::plural::counted;

use super::delta::{Changes, changed_rows};
use super::matching::{Matcher, Pair, pairs};
use super::prediction::Prediction;
use super::scope::Scope;
use super::unknowns::{Unknown, Unknowns};
use super::values::Period;
use super::wait::Ending;
use crate::driver::Dialect;

/// Everything that a comparison has read.
pub(super) struct Observation {
    pub(super) subject: CompareSubject,
    pub(super) scope: Scope,
    pub(super) period: Period,
    /// Effects of the file, which were rolled back: one for a close, and one per trade for a payment with SQL.
    pub(super) predictions: Vec<Prediction>,
    pub(super) ending: Ending,
    /// Rows that changed while the shop settled the same orders.
    pub(super) by_shop: Changes,
    /// Tables that could not be compared, with the reason.
    pub(super) unread: BTreeMap<TableName, String>,
    /// Reason why the changes may not be the shop's.
    pub(super) doubt: Option<Finding>,
}

/// Changes of the file, matched with those of the shop.
struct Match<'a> {
    matcher: Matcher<'a>,
    differences: Vec<Pair<'a>>,
}

impl Match<'_> {
    fn differing_columns(&self) -> usize {
        let diff = &self.matcher.diff;
        diff.only_file
            .iter()
            .chain(&diff.only_shop)
            .map(|row| row.columns.len())
            .sum()
    }
}

impl Observation {
    /// Fills in diff, evidence and result.
    pub(super) fn conclude(&self, file: &ShopFile, dialect: &dyn Dialect, comparison: &mut Comparison) {
        let closest = self
            .predictions
            .iter()
            .map(|prediction| {
                (
                    prediction,
                    self.match_with(&prediction.changes, &prediction.unknowns, file, dialect),
                )
            })
            .min_by_key(|(_, matched)| matched.differing_columns());
        let Some((prediction, Match { matcher, differences })) = closest else {
            return self.show_shop(file, dialect, comparison);
        };

        comparison.orders = prediction.orders.iter().map(ToString::to_string).collect();
        let mut evidence = self.judge(file, prediction, &differences);
        let agreed = matcher.diff.both.len();
        if agreed > 0 && self.doubt.is_none() {
            evidence.verified.push(format!(
                "file and shop make the changes listed for both (rows: {agreed})"
            ));
        }

        if !evidence.failed.is_empty() {
            comparison.result = Agreement::Different;
        } else if evidence.not_verified.is_empty() && agreed > 0 {
            comparison.result = Agreement::Same;
            evidence.verified.push(format!(
                "nothing else differs in {}",
                counted(self.scope.tables.len(), "table")
            ));
        }

        evidence
            .not_verified
            .extend(self.limits(file, prediction, &matcher.uncompared_columns));
        comparison.evidence = evidence;
        comparison.diff = matcher.diff;

        // Hints would also repeat what other customers did.
        if comparison.result == Agreement::NotVerified {
            comparison.diff.hints.clear();
        }
    }

    fn match_with<'a>(
        &'a self,
        by_file: &'a Changes,
        unknowns: &'a Unknowns,
        file: &'a ShopFile,
        dialect: &'a dyn Dialect,
    ) -> Match<'a> {
        let mut pairs = pairs(by_file, &self.by_shop, self.period);
        pairs.retain(|pair| !self.unread.contains_key(pair.name));

        let mut matcher = Matcher::new(&pairs, self.period, dialect, &file.ignored, unknowns);
        let mut differences = Vec::new();
        for pair in pairs {
            let differs = matcher.add(&pair);
            if differs {
                differences.push(pair);
            }
        }

        Match { matcher, differences }
    }

    /// Reports the shop's changes alone, for a file that has no SQL for payments.
    fn show_shop(&self, file: &ShopFile, dialect: &dyn Dialect, comparison: &mut Comparison) {
        comparison.diff = self
            .match_with(&Changes::new(), &Unknowns::default(), file, dialect)
            .matcher
            .diff;

        let (problem, advice) = if matches!(file.payment, PaymentRecord::Service(_)) {
            comparison.diff.hints.clear();
            (
                "the service at `payment.url` was not called, because its changes cannot be rolled back",
                "check that the service runs the same code as the shop's callback",
            )
        } else {
            (
                "the file has no [payment], so payments that the shop misses will need attention",
                "write the section from the changes that belong to this payment, and repeat with a new order",
            )
        };

        let not_verified = &mut comparison.evidence.not_verified;
        not_verified.push(Finding::new(
            Code::PaymentNotCompared,
            self.subject.name(),
            problem,
            advice,
        ));
        not_verified.extend(self.obstacles(file));
    }

    /// Lists the reasons why the observed changes may be incomplete, or not the shop's.
    fn obstacles(&self, file: &ShopFile) -> Vec<Finding> {
        let advice = format!(
            "{}, or add the table to `ignore` under [compare]",
            self.repeat_advice(file)
        );

        self.unread
            .iter()
            .map(|(name, reason)| Finding::new(self.subject.not_compared(), format!("table {name}"), reason, &advice))
            .chain(self.doubt.clone())
            .collect()
    }

    fn repeat_advice(&self, file: &ShopFile) -> String {
        format!(
            "run overdue shop {} {} on an otherwise unused copy",
            self.subject.command(),
            file.name
        )
    }

    /// Reports each table with differences: as failed, or as not verified if other activity may have changed it.
    fn judge(&self, file: &ShopFile, prediction: &Prediction, differences: &[Pair<'_>]) -> Evidence {
        let mut evidence = Evidence::default();
        let repeat_advice = self.repeat_advice(file);
        let ignore_advice =
            |name: &TableName| format!("add \"{name}\" or \"{name}.COLUMN\" to `ignore` under [compare]");

        evidence.not_verified.extend(self.obstacles(file));
        if let Some(disturbance) = self.disturbance(file, prediction, differences) {
            evidence.not_verified.push(disturbance);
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
            if prediction.unsearched.contains(name) {
                advice += "; if a trigger makes it, grant this user TRIGGER so that the comparison can see that";
            }

            evidence.failed.push(Finding::new(
                self.subject.differs(),
                object,
                "file and shop change it differently",
                advice,
            ));
        }

        evidence
    }

    /// Reports activity that may explain every difference.
    fn disturbance(&self, file: &ShopFile, prediction: &Prediction, differences: &[Pair<'_>]) -> Option<Finding> {
        let (event, advice) = if self.have_other_orders_changed(file, prediction, differences) {
            let remedy = match self.subject {
                CompareSubject::Close => {
                    "name all orders that the shop will close; if its close changes them, add a step"
                }
                CompareSubject::Payment => "check that `trades` returns all orders of the payment",
            };
            (
                "other orders were placed or changed",
                format!("{}, and {remedy}", self.repeat_advice(file)),
            )
        } else if self.ending.has_new_trade && !differences.is_empty() {
            (
                "the order got another trade",
                "complete the payment that you started before the comparison".to_owned(),
            )
        } else {
            return None;
        };

        let problem = format!("{event} meanwhile, which may explain every difference");
        Some(Finding::new(
            Code::ComparisonDisturbed,
            self.subject.name(),
            problem,
            advice,
        ))
    }

    /// Returns true if the shop may have added or changed orders that the file does not touch.
    fn have_other_orders_changed(&self, file: &ShopFile, prediction: &Prediction, differences: &[Pair<'_>]) -> bool {
        let Some(orders) = file.orders_table().and_then(|name| self.scope.find(name)) else {
            return false;
        };
        if self.unread.contains_key(&orders.name) {
            return true;
        }

        let predicted = changed_rows(&prediction.changes, &orders.name);
        differences
            .iter()
            .filter(|pair| *pair.name == orders.name && pair.by_file.is_none())
            .filter_map(|pair| pair.by_shop)
            .any(|row| row.before.is_none() || predicted.iter().all(|own| own.before != row.before))
    }

    /// Lists the points that remain open even if the changes agree.
    fn limits(
        &self,
        file: &ShopFile,
        prediction: &Prediction,
        uncompared: &BTreeSet<(String, Unknown)>,
    ) -> Vec<Finding> {
        let mut limits = prediction.gaps.clone();
        let check = format!("overdue shop check {}", file.name);

        for (column, unknown) in uncompared {
            let advice = match unknown {
                Unknown::Generated => format!("compare a value of the shop with that of {check}"),
                _ => "confirm it with the gateway's record of the test payment".to_owned(),
            };
            let problem = prediction.unknowns.describe(*unknown);
            limits.push(Finding::new(self.subject.not_compared(), column, problem, advice));
        }

        limits.extend(ignored_differences(file));

        if let Some(delay) = self.ending.delay
            && self.subject == CompareSubject::Close
        {
            let side = if delay.is_negative() { "before" } else { "after" };
            let distance = time::Duration::seconds(delay.whole_seconds().abs());
            let problem = format!("the shop closed {distance} {side} the file's deadline");
            limits.push(Finding::new(
                Code::DeadlineUnverified,
                format!("`{}`", file.orders.due.key()),
                problem,
                "compare it with real orders: overdue watch start",
            ));
        }

        let (others, advice) = match self.subject {
            CompareSubject::Close => (
                "other kinds of orders, caches and messages",
                "repeat with coupons, points, promotions and quantities above 1; send `order.closed` to the shop",
            ),
            CompareSubject::Payment => (
                "other gateways and kinds of orders, caches and messages",
                "repeat with each gateway and promotion, and quantities above 1; send `order.paid` to the shop",
            ),
        };
        limits.push(Finding::new(
            self.subject.not_compared(),
            others,
            "were not compared",
            advice,
        ));
        limits.push(Finding::new(
            self.subject.not_compared(),
            "amounts and trade numbers",
            "were not compared",
            check,
        ));
        limits
    }
}

/// Reports the tables and columns that the file ignores, if there are any.
pub(super) fn ignored_differences(file: &ShopFile) -> Option<Finding> {
    if file.ignored.is_empty() {
        return None;
    }

    Some(Finding::new(
        Code::DifferencesIgnored,
        "intended differences",
        file.ignored.join(", "),
        "remove them from `ignore` to compare them",
    ))
}

//! The result of one day at each gateway.

use std::collections::BTreeMap;

use gateway_statements::Period;
use shop_types::GatewayName;

use crate::daily::days::DayResult;
use crate::report::{GapKind, Report};

/// Results by gateway. Each keeps its first problem. As an argument, the gateway `None` means all.
pub(super) struct Results(BTreeMap<String, DayResult>);

impl Results {
    pub(super) fn new(gateways: Vec<String>) -> Self {
        Self(
            gateways
                .into_iter()
                .map(|gateway| (gateway, DayResult::default()))
                .collect(),
        )
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&String, &DayResult)> {
        self.0.iter()
    }

    /// Adds the parts of the day that a report does not cover.
    pub(super) fn add_gaps(&mut self, report: &Report, day: Period) {
        for gap in &report.gaps {
            let gateway = gap.gateway.as_deref().map(|name| GatewayName(name).current());

            match gap.kind {
                GapKind::NotReady | GapKind::Failed => self.fail(gateway, gap.reason.english()),
                GapKind::Doubt => self.retry(gateway, gap.reason.english()),
                GapKind::Expired => self.add_problem(gateway, gap.reason.english()),
                GapKind::Pending => self.compare_again(gateway),
                GapKind::OutOfScope => {}
            }
        }

        for (gateway, result) in &mut self.0 {
            let mut periods = report.periods.get(gateway).into_iter().flatten();
            let is_read = periods.any(|read| read.since <= day.since && day.until <= read.until);

            if !is_read && result.problem.is_none() {
                result.problem = Some("the statement was not read".to_owned());
                result.is_incomplete = true;
                result.needs_retry = true;
            }
        }
    }

    /// Adds a problem that has prevented a complete comparison.
    pub(super) fn fail(&mut self, gateway: Option<&str>, problem: &str) {
        self.retry(gateway, problem);
        self.of(gateway).for_each(|result| result.is_incomplete = true);
    }

    /// Adds a problem that another attempt may not have.
    pub(super) fn retry(&mut self, gateway: Option<&str>, problem: &str) {
        self.add_problem(gateway, problem);
        self.compare_again(gateway);
    }

    /// Requests another attempt, even if the day is verified.
    pub(super) fn compare_again(&mut self, gateway: Option<&str>) {
        self.of(gateway).for_each(|result| result.needs_retry = true);
    }

    fn add_problem(&mut self, gateway: Option<&str>, problem: &str) {
        for result in self.of(gateway) {
            result.problem.get_or_insert_with(|| problem.to_owned());
        }
    }

    fn of(&mut self, gateway: Option<&str>) -> impl Iterator<Item = &mut DayResult> {
        self.0
            .iter_mut()
            .filter(move |(name, _)| gateway.is_none_or(|gateway| gateway == name.as_str()))
            .map(|(_, result)| result)
    }
}

#[cfg(test)]
mod tests {
    use time::UtcOffset;
    use time::macros::date;

    use super::*;
    use crate::report::Gap;

    #[test]
    fn a_gap_affects_only_its_gateway_and_an_unread_statement_is_not_verified() {
        let day = Period::day(date!(2026 - 11 - 01), UtcOffset::UTC);
        let result = |problem: Option<&str>, needs_retry| DayResult {
            problem: problem.map(str::to_owned),
            is_incomplete: needs_retry && problem.is_some(),
            needs_retry,
        };

        for (kind, expected) in [
            (GapKind::NotReady, result(Some("cause"), true)),
            (GapKind::Failed, result(Some("cause"), true)),
            (GapKind::Expired, result(Some("cause"), false)),
            (
                GapKind::Doubt,
                DayResult {
                    is_incomplete: false,
                    ..result(Some("cause"), true)
                },
            ),
            (GapKind::Pending, result(None, true)),
            (GapKind::OutOfScope, result(None, false)),
        ] {
            let report = Report {
                periods: ["stripe", "wechat"].map(|name| (name.to_owned(), vec![day])).into(),
                gaps: vec![Gap {
                    kind,
                    gateway: Some("wechat@old".to_owned()),
                    period: None,
                    reason: support::both!("cause", "原因"),
                }],
                ..Report::default()
            };
            let mut results = Results::new(["alipay", "stripe", "wechat"].map(str::to_owned).into());

            results.add_gaps(&report, day);

            assert_eq!(results.0["wechat"], expected, "{kind:?}");
            assert_eq!(results.0["stripe"], result(None, false));
            assert_eq!(results.0["alipay"], result(Some("the statement was not read"), true));
        }
    }
}

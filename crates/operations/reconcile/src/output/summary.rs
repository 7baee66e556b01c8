//! The sentences that sum up a report. They are escaped for a terminal.

use std::collections::BTreeMap;

use gateway_statements::Period;
use support::plural::counted;
use terminal::output::escape;
use time::macros::format_description;
use time::{Duration, OffsetDateTime, Time};

use super::fields::money;
use crate::{Gap, ItemKind, ItemTotal, Report, Verdict};

/// Number and open amount of some items.
pub(crate) struct Sum {
    pub(crate) count: u64,
    /// Amount per currency, such as `32.00 CNY and 5.00 EUR`.
    pub(crate) amounts: String,
}

impl Sum {
    pub(crate) fn of(report: &Report, includes: impl Fn(&ItemTotal) -> bool) -> Self {
        let mut count = 0;
        let mut sums = BTreeMap::<&str, i64>::new();
        for (total, tally) in report.items.totals().iter().filter(|(total, _)| includes(total)) {
            let sum = sums.entry(&total.currency).or_default();
            *sum = sum.saturating_add(tally.amount_minor);
            count += tally.count;
        }

        let amounts: Vec<_> = sums
            .iter()
            .map(|(currency, sum)| money(*sum, currency).readable())
            .collect();
        Self {
            count,
            amounts: escape(&amounts.join(" and ")),
        }
    }
}

/// Returns a line per gateway with the periods whose statements were read.
pub fn coverage(report: &Report) -> Vec<String> {
    if report.periods.is_empty() {
        return vec!["No statement was read.".to_owned()];
    }

    let line = |(gateway, periods): (&String, &Vec<Period>)| {
        let periods: Vec<_> = periods.iter().copied().map(period_text).collect();
        format!("Statements of {}: {}", escape(gateway), periods.join(", "))
    };
    report.periods.iter().map(line).collect()
}

/// Returns the amount that customers paid for cancelled or unpaid orders, and the reasons why it may differ.
pub(crate) fn headline(report: &Report) -> Vec<String> {
    let kinds = [ItemKind::PaidButCancelled, ItemKind::PaidButUnpaid];
    let found = Sum::of(report, |total| kinds.contains(&total.kind) && total.is_verified);
    let possible = Sum::of(report, |total| kinds.contains(&total.kind) && !total.is_verified);
    let unknown = Sum::of(report, |total| total.kind == ItemKind::UnknownPayment);

    let mut lines = vec![match (found.count, possible.count) {
        (0, 0) => "These statements show no unrefunded payment for an order that is cancelled or unpaid.".to_owned(),
        (0, _) => format!(
            "Customers may have paid {} for orders that are cancelled or unpaid; this is not verified.",
            possible.amounts
        ),
        (_, 0) => format!(
            "Customers paid {} for orders that are cancelled or unpaid.",
            found.amounts
        ),
        _ => format!(
            "Customers paid {} for orders that are cancelled or unpaid; another {} is not verified.",
            found.amounts, possible.amounts
        ),
    }];
    if unknown.count > 0 {
        lines.push(format!(
            "This excludes {} for which no order was found.",
            unknown.amounts
        ));
    }
    if report.matches_nothing() {
        lines.push("No payment matches any order: check the merchant account, and `trades` in a shop file.".to_owned());
    }
    if kinds.iter().any(|kind| report.items.has_unqueried(*kind)) {
        lines.push("Refunds after these statements are not verified, and would lower the amount.".to_owned());
    }
    if report.resolved > 0 {
        lines.push(format!(
            "The report omits {} that an operator has resolved.",
            counted(report.resolved, "row")
        ));
    }

    lines
}

/// Returns the list of the parts that were not covered, with its heading.
pub fn gaps(report: &Report) -> Vec<String> {
    let heading = report.gaps.first().map(|_| "Not covered:".to_owned());

    heading.into_iter().chain(report.gaps.iter().map(gap_line)).collect()
}

fn gap_line(gap: &Gap) -> String {
    let scope: Vec<_> = gap.gateway.iter().cloned().chain(gap.period.map(period_text)).collect();
    let separator = if scope.is_empty() { "" } else { ": " };

    escape(&format!("- {}{separator}{}", scope.join(", "), gap.reason))
}

/// Returns the last line of the report.
pub fn verdict(report: &Report) -> String {
    let differences = Sum::of(report, |total| {
        total.is_verified && total.kind != ItemKind::UnknownPayment
    })
    .count;
    let unverified = Sum::of(report, |total| !total.is_verified).count;
    let unknown = Sum::of(report, |total| total.kind == ItemKind::UnknownPayment).count;

    let result = match report.verdict() {
        Verdict::Differs => format!("{} found", counted(differences, "difference")),
        Verdict::Incomplete => "incomplete, because a statement is missing or a query has failed".to_owned(),
        Verdict::NotVerified if unverified > 0 => {
            format!(
                "no difference found, but {} could not be verified",
                counted(unverified, "row")
            )
        }
        Verdict::NotVerified => "no difference found, but this is not verified".to_owned(),
        Verdict::Agrees if unknown > 0 => {
            format!(
                "the statements agree with the orders, apart from {}",
                counted(unknown, "unknown payment")
            )
        }
        Verdict::Agrees => "the statements agree with the orders".to_owned(),
    };
    let caveat = if report.gaps.is_empty() {
        ""
    } else {
        " Some parts were not covered."
    };

    format!("Result: {result}.{caveat}")
}

/// Returns whole days as the first and the last date, and any other period with its times.
fn period_text(period: Period) -> String {
    let since = period.since;
    let until = period.until.checked_to_offset(since.offset()).unwrap_or(period.until);
    if since.time() != Time::MIDNIGHT || until.time() != Time::MIDNIGHT {
        return format!("{} until {}", time_text(since), time_text(until));
    }

    let first = since.date();
    let last = until.date().saturating_sub(Duration::DAY);
    if first == last {
        format!("{first} ({})", zone_text(since))
    } else {
        format!("{first} through {last} ({})", zone_text(since))
    }
}

/// Returns a time to the minute, with its zone.
pub(crate) fn time_text(time: OffsetDateTime) -> String {
    format!(
        "{} {:02}:{:02} {}",
        time.date(),
        time.hour(),
        time.minute(),
        zone_text(time)
    )
}

fn zone_text(time: OffsetDateTime) -> String {
    if time.offset().is_utc() {
        return "UTC".to_owned();
    }

    time.format(format_description!("UTC[offset_hour sign:mandatory]:[offset_minute]"))
        .unwrap_or_default()
}

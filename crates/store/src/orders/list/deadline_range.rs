//! Ranges of deadlines as SQL conditions. Orders that are never due would stand at the top of the latest orders for
//! ever, so they have ranges of their own, which a list reads last.

use super::order_list::OrderFilter;
use crate::PageCursor;

/// Deadlines that one statement reads.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum DeadlineRange {
    /// Deadlines before the year 9000.
    Dated,
    /// Deadlines from the year 9000 on, which stand for none.
    Never,
    /// Null, which only a shop's own table can have.
    Missing,
    /// Deadlines that have passed.
    Past,
    /// Deadlines within this number of seconds.
    Within(u64),
}

impl DeadlineRange {
    /// Returns the ranges of a list in their order, beginning with the one that contains `after`.
    pub(super) fn remaining(filter: OrderFilter, after: Option<&PageCursor>) -> Vec<Self> {
        match (filter, after.map(|after| after.deadline.as_str())) {
            (OrderFilter::Overdue, _) => vec![Self::Past],
            (OrderFilter::DueWithin(time), _) => vec![Self::Within(time.as_secs())],
            (_, Some("")) => vec![Self::Missing],
            (_, Some(deadline)) if is_never(deadline) => vec![Self::Never, Self::Missing],
            _ => vec![Self::Dated, Self::Never, Self::Missing],
        }
    }

    /// Returns the condition for `by_deadline.sql`. With `is_continued`, the position in `$3` and `$4` replaces the
    /// bound at which the range begins: given both, PostgreSQL might start at the bound, and skip all earlier pages
    /// row by row.
    pub(super) fn condition(&self, is_latest_first: bool, is_continued: bool) -> String {
        let beyond = if is_latest_first { "<" } else { ">" };
        let (lower, upper) = match self {
            Self::Missing if is_continued => return format!("payment_deadline is null and id {beyond} $4"),
            Self::Missing => return "payment_deadline is null".to_owned(),
            Self::Dated => (None, Some("< '9000-01-01Z'".to_owned())),
            Self::Never => (Some(">= '9000-01-01Z'"), None),
            Self::Past => (None, Some("<= statement_timestamp()".to_owned())),
            Self::Within(seconds) => (
                Some("> statement_timestamp()"),
                Some(format!("<= statement_timestamp() + interval '{seconds} s'")),
            ),
        };
        let [lower, upper] = [lower, upper.as_deref()].map(|bound| Some(format!("payment_deadline {}", bound?)));
        let (start, end) = if is_latest_first {
            (upper, lower)
        } else {
            (lower, upper)
        };
        let position = || format!("(payment_deadline, id) {beyond} ($3::timestamp at time zone 'UTC', $4)");
        let bounds: Vec<String> = is_continued.then(position).or(start).into_iter().chain(end).collect();
        bounds.join(" and ")
    }
}

fn is_never(deadline: &str) -> bool {
    let year = deadline.split('-').next().and_then(|year| year.parse::<u32>().ok());
    deadline == "infinity" || year.is_some_and(|year| year >= 9000)
}

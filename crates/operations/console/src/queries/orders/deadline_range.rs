//! Ranges of deadlines as SQL conditions. Orders that are never due would always be at the top of the latest orders, so
//! they have separate ranges, which a list reads last.

use store::orders::PageCursor;
use store::orders::order_list::OrderFilter;

/// Deadlines that one statement reads.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum DeadlineRange {
    /// Deadlines before the year 9000.
    Dated,
    /// Deadlines from the year 9000 on, which mean no deadline.
    Never,
    /// Null, which only a shop's own table can have.
    Missing,
    /// Deadlines that have passed.
    Past,
    /// Deadlines within this number of seconds.
    Within(u64),
}

impl DeadlineRange {
    /// Returns the ranges of a list in their order, starting with the one that contains `after`.
    pub(super) fn remaining(filter: OrderFilter, after: Option<&PageCursor>) -> Vec<Self> {
        match (filter, after.map(|after| after.deadline.as_str())) {
            (OrderFilter::Overdue, _) => vec![Self::Past],
            (OrderFilter::DueWithin(time), _) => vec![Self::Within(time.as_secs())],
            // The cursor of an order without a deadline has an empty string.
            (_, Some("")) => vec![Self::Missing],
            (_, Some(deadline)) if is_never(deadline) => vec![Self::Never, Self::Missing],
            _ => vec![Self::Dated, Self::Never, Self::Missing],
        }
    }

    /// Returns the condition for `by_deadline.sql`. With `is_continued`, the position in `$3` and `$4` replaces the
    /// bound at which the range starts: given both, PostgreSQL might start at the bound, and skip all earlier pages
    /// row by row.
    pub(super) fn condition(&self, is_latest_first: bool, is_continued: bool) -> String {
        let comparison = if is_latest_first { "<" } else { ">" };

        if *self == Self::Missing {
            return if is_continued {
                format!("payment_deadline is null and id {comparison} $4")
            } else {
                "payment_deadline is null".to_owned()
            };
        }

        let mut start = self.lower_bound();
        let mut end = self.upper_bound();
        if is_latest_first {
            std::mem::swap(&mut start, &mut end);
        }
        if is_continued {
            start = Some(format!(
                "(payment_deadline, id) {comparison} ($3::timestamp at time zone 'UTC', $4)"
            ));
        }

        let bounds: Vec<String> = [start, end].into_iter().flatten().collect();
        bounds.join(" and ")
    }

    fn lower_bound(&self) -> Option<String> {
        match self {
            Self::Never => Some("payment_deadline >= '9000-01-01Z'".to_owned()),
            Self::Within(_) => Some("payment_deadline > statement_timestamp()".to_owned()),
            Self::Dated | Self::Past | Self::Missing => None,
        }
    }

    fn upper_bound(&self) -> Option<String> {
        match self {
            Self::Dated => Some("payment_deadline < '9000-01-01Z'".to_owned()),
            Self::Past => Some("payment_deadline <= statement_timestamp()".to_owned()),
            Self::Within(seconds) => Some(format!(
                "payment_deadline <= statement_timestamp() + interval '{seconds} s'"
            )),
            Self::Never | Self::Missing => None,
        }
    }
}

fn is_never(deadline: &str) -> bool {
    let year = deadline.split('-').next().and_then(|year| year.parse::<u32>().ok());
    deadline == "infinity" || year.is_some_and(|year| year >= 9000)
}

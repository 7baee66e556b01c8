//! The result of reading one statement.

use super::format::Format;
use super::totals::Sums;
use crate::summary::Summary;

/// Statement that agrees with its own totals.
pub(crate) struct Bill {
    pub(crate) summary: Summary,
    pub(super) format: Format,
    pub(super) sums: Sums,
}

impl Bill {
    pub(crate) fn add_doubt(&mut self, reason: &str) {
        let earlier = self.summary.doubt.take();

        self.summary.doubt = Some(earlier.map_or_else(|| reason.to_owned(), |earlier| format!("{earlier}; {reason}")));
    }
}

//! Counts and sums that the totals and the pages of the console share.

use std::collections::BTreeMap;

use crate::sql::unsigned;

/// Count with a maximum.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Count {
    /// Counted number, at most the maximum.
    pub number: u64,
    /// True if there are more than the maximum.
    pub is_more: bool,
}

impl Count {
    /// Converts the result of a statement that stops counting just above `max`.
    #[must_use]
    pub fn up_to(max: u64, counted: i64) -> Self {
        Self {
            number: unsigned(counted).min(max),
            is_more: unsigned(counted) > max,
        }
    }
}

/// Number and sums of orders or payments.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AmountTotals {
    /// Number of items, including those whose amount is unknown.
    pub count: u64,
    /// Sum per currency, in its smallest unit.
    pub amounts_minor: BTreeMap<String, i64>,
}

impl AmountTotals {
    /// Adds the totals of another period.
    pub fn add(&mut self, other: &Self) {
        self.count += other.count;

        for (currency, minor) in &other.amounts_minor {
            let sum = self.amounts_minor.entry(currency.clone()).or_default();
            *sum = sum.saturating_add(*minor);
        }
    }
}

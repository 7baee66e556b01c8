//! Totals and paging of the lists that are filtered in memory.

use std::collections::BTreeMap;
use std::ops::Range;

use order::Money;
use support::format::number;

use crate::format::{money, plain};
use crate::page::ROWS;
use crate::page_request::PageRequest;

/// Number of rows, and the sum of their amounts per currency.
#[derive(Default)]
pub(super) struct Tally {
    pub(super) count: usize,
    sums_minor: BTreeMap<String, i64>,
}

impl Tally {
    pub(super) fn add(&mut self, amount: Option<Money>) {
        self.count += 1;

        if let Some(Money { minor, currency }) = amount {
            let sum = self.sums_minor.entry(currency).or_default();
            *sum = sum.saturating_add(minor);
        }
    }

    /// Returns a text such as `3 · 45.00 CNY`.
    pub(super) fn text(&self) -> String {
        let sums = self.sums_minor.iter().map(|(currency, minor)| money(*minor, currency));
        plain(&Vec::from_iter([number(self.count as u64)].into_iter().chain(sums)).join(" · "))
    }
}

/// Number of a page, from 1. `paging.html` has its links.
#[derive(Clone, Copy)]
pub(super) struct PageNumber(pub(super) usize);

impl PageNumber {
    /// Returns the requested page, or the last one if a list with this many rows is shorter.
    pub(super) fn of(request: &PageRequest, rows: usize) -> Self {
        let requested: u32 = request.query.get("page").parse().unwrap_or(1);
        Self((requested as usize).clamp(1, Self::last(rows)))
    }

    pub(super) fn last(rows: usize) -> usize {
        rows.div_ceil(ROWS as usize).max(1)
    }

    /// Returns the positions of the page's rows.
    pub(super) fn rows(self) -> Range<usize> {
        (self.0 - 1) * ROWS as usize..self.0 * ROWS as usize
    }
}

//! Gaps between the IDs that the search has seen. An ID appears when its transaction commits, so a gap may still fill.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Instant;

/// Maximum number of gaps. The lowest ones are dropped first.
pub(super) const GAPS_MAX: usize = 8192;

/// Ranges of missing IDs by their first ID. A gap takes the same memory whatever its width.
#[derive(Debug, Clone, Default)]
pub(super) struct IdGaps(BTreeMap<u64, Gap>);

#[derive(Debug, Clone, Copy)]
struct Gap {
    /// First ID after the gap.
    end: u64,
    noticed_at: Instant,
}

impl IdGaps {
    pub(super) fn add(&mut self, ids: Range<u64>, noticed_at: Instant) {
        if !ids.is_empty() {
            let gap = Gap {
                end: ids.end,
                noticed_at,
            };

            self.0.insert(ids.start, gap);
        }

        if self.0.len() > GAPS_MAX {
            self.0.pop_first();
        }
    }

    /// Removes an ID from its gap. Returns false if the ID was not missing.
    pub(super) fn fill(&mut self, id: u64) -> bool {
        let Some((&start, &gap)) = self.0.range(..=id).next_back().filter(|(_, gap)| id < gap.end) else {
            return false;
        };

        self.0.remove(&start);
        self.add(start..id, gap.noticed_at);
        self.add(id + 1..gap.end, gap.noticed_at);
        true
    }

    /// Keeps the gaps that were noticed at a time for which `is_wanted` returns true.
    pub(super) fn retain(&mut self, is_wanted: impl Fn(Instant) -> bool) {
        self.0.retain(|_, gap| is_wanted(gap.noticed_at));
    }

    /// Returns the smallest range around the gaps that were noticed at a time for which `is_wanted` returns true.
    pub(super) fn span(&self, is_wanted: impl Fn(Instant) -> bool) -> Option<Range<u64>> {
        let mut gaps = self.0.iter().filter(|(_, gap)| is_wanted(gap.noticed_at));
        let (start, first) = gaps.next()?;
        let last = gaps.next_back().map_or(first, |(_, gap)| gap);

        Some(*start..last.end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_missing_id_fills_its_gap_once() {
        let mut gaps = IdGaps::default();
        gaps.add(5..8, Instant::now());

        assert!(!gaps.fill(4), "below the gap");
        assert!(!gaps.fill(8), "above the gap");
        assert!(gaps.fill(6));
        assert!(!gaps.fill(6), "already filled");
        assert!(gaps.fill(5));
        assert_eq!(gaps.span(|_| true), Some(7..8));
    }

    #[test]
    fn only_the_newest_gaps_are_kept() {
        const ID_STEP: u64 = 1 << 32;

        let mut gaps = IdGaps::default();
        for order in 0..10_000 {
            gaps.add(order * ID_STEP + 1..(order + 1) * ID_STEP, Instant::now());
        }

        assert_eq!(gaps.0.len(), GAPS_MAX);
        assert!(!gaps.fill(1), "the oldest gap is dropped");
        assert!(gaps.fill(9999 * ID_STEP + 1), "the newest gap is kept");
    }
}

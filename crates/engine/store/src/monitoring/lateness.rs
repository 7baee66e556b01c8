//! Lateness, which is the time from an order's deadline to its close. Processes store it with their heartbeats, and the
//! console shows its percentiles.

use std::time::Duration;

use crate::sql::unsigned;

/// Histogram of the lateness of closes.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Lateness {
    /// Number of closes per bound of [`LATENESS_BOUNDS_S`]. The last element counts closes above all bounds. The list
    /// may be empty if there was no close.
    pub counts: Vec<u64>,
    /// Greatest lateness.
    pub max: Duration,
}

/// Upper bounds of the histogram's buckets, in seconds. The lowest are around the 10 ms for which a worker collects due
/// orders into a batch, because orders normally close that soon.
pub const LATENESS_BOUNDS_S: [f64; 14] = [
    0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 15.0, 60.0, 300.0, 1800.0, 7200.0,
];

impl Lateness {
    /// Converts the columns `late` and `late_max_ms`.
    pub(crate) fn from_columns(counts: Vec<i64>, max_ms: i64) -> Self {
        Self {
            counts: counts.into_iter().map(unsigned).collect(),
            max: Duration::from_millis(unsigned(max_ms)),
        }
    }

    /// Returns the number of closes.
    #[must_use]
    pub fn count(&self) -> u64 {
        self.counts.iter().sum()
    }

    /// Adds the closes of another histogram.
    pub fn add(&mut self, other: &Self) {
        if self.counts.len() < other.counts.len() {
            self.counts.resize(other.counts.len(), 0);
        }

        for (count, more) in self.counts.iter_mut().zip(&other.counts) {
            *count += more;
        }

        self.max = self.max.max(other.max);
    }

    /// Returns an upper bound for the lateness of this share of the closes, such as 0.99 for p99. The bound is at most
    /// the greatest lateness. Returns `None` without any close.
    #[must_use]
    pub fn bound_of(&self, share: f64) -> Option<Duration> {
        let rank = (self.count() as f64 * share).ceil().max(1.0);
        let mut cumulative = 0;
        let bucket = self.counts.iter().position(|count| {
            cumulative += count;
            cumulative as f64 >= rank
        })?;

        // The last bucket has no bound, and a maximum of zero means that it is unknown.
        let bound = LATENESS_BOUNDS_S.get(bucket).copied().map(Duration::from_secs_f64);
        let max = (!self.max.is_zero()).then_some(self.max);

        match (bound, max) {
            (Some(bound), Some(max)) => Some(bound.min(max)),
            (Some(known), None) | (None, Some(known)) => Some(known),
            (None, None) => LATENESS_BOUNDS_S.last().copied().map(Duration::from_secs_f64),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn histogram(counts_by_bucket: &[(usize, u64)], max_ms: u64) -> Lateness {
        let mut counts = vec![0; LATENESS_BOUNDS_S.len() + 1];
        for (bucket, count) in counts_by_bucket {
            counts[*bucket] = *count;
        }

        Lateness {
            counts,
            max: Duration::from_millis(max_ms),
        }
    }

    #[test]
    fn a_quantile_is_bounded_by_its_bucket_and_by_the_maximum() {
        let mixed = histogram(&[(0, 98), (3, 1), (14, 1)], 9_000_000);
        let bounds = [0.5, 0.98, 0.99, 1.0].map(|share| mixed.bound_of(share).unwrap().as_millis());
        assert_eq!(bounds, [10, 10, 100, 9_000_000]);

        assert_eq!(
            histogram(&[(0, 1)], 3).bound_of(0.5),
            Some(Duration::from_millis(3)),
            "not above the greatest"
        );

        assert_eq!(histogram(&[], 0).bound_of(0.5), None);
        assert_eq!(Lateness::default().bound_of(0.5), None);
    }

    #[test]
    fn added_histograms_sum_up() {
        let mut all = Lateness::default();
        all.add(&histogram(&[(0, 2), (14, 1)], 5));
        all.add(&histogram(&[(0, 1)], 9));

        assert_eq!(all.count(), 4);
        assert_eq!(all.counts[0], 3);
        assert_eq!(all.max, Duration::from_millis(9));
    }
}

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use prometheus_client::metrics::histogram::Histogram;
use store::monitoring::{LATENESS_BOUNDS_S, Lateness};

/// Time from the deadline of orders to their close.
#[derive(Debug, Clone)]
pub(crate) struct CloseLateness {
    pub(super) histogram: Histogram,
    counts: Arc<Counts>,
}

/// Copy of the histogram's counts, because the library's histogram cannot be read.
#[derive(Debug, Default)]
struct Counts {
    buckets: [AtomicU64; LATENESS_BOUNDS_S.len() + 1],
    /// Maximum since the start.
    max_ms: AtomicU64,
    /// Maximum since the last call of [`CloseLateness::take`].
    recent_max_ms: AtomicU64,
}

impl Default for CloseLateness {
    fn default() -> Self {
        Self {
            histogram: Histogram::new(LATENESS_BOUNDS_S),
            counts: Arc::default(),
        }
    }
}

impl CloseLateness {
    pub(crate) fn observe(&self, lateness: Duration) {
        self.histogram.observe(lateness.as_secs_f64());
        let bucket = LATENESS_BOUNDS_S.partition_point(|bound| *bound < lateness.as_secs_f64());

        self.counts.buckets[bucket].fetch_add(1, Ordering::Relaxed);
        self.counts.max_ms.fetch_max(as_ms(lateness), Ordering::Relaxed);
        self.counts.recent_max_ms.fetch_max(as_ms(lateness), Ordering::Relaxed);
    }

    pub(super) fn max(&self) -> Duration {
        Duration::from_millis(self.counts.max_ms.load(Ordering::Relaxed))
    }

    /// Returns the counts since the start, and the maximum since the last call.
    pub(super) fn take(&self) -> Lateness {
        let counts = self
            .counts
            .buckets
            .iter()
            .map(|count| count.load(Ordering::Relaxed))
            .collect();
        Lateness {
            counts,
            max: Duration::from_millis(self.counts.recent_max_ms.swap(0, Ordering::Relaxed)),
        }
    }

    /// Makes the next call of [`CloseLateness::take`] include a maximum that was taken, but not reported.
    pub(super) fn put_back(&self, taken: &Lateness) {
        self.counts.recent_max_ms.fetch_max(as_ms(taken.max), Ordering::Relaxed);
    }
}

fn as_ms(lateness: Duration) -> u64 {
    u64::try_from(lateness.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_maximum_is_kept_since_the_start_and_since_the_last_take() {
        let lateness = CloseLateness::default();
        for ms in [10, 11, 80, 9_000_000] {
            lateness.observe(Duration::from_millis(ms));
        }

        let taken = lateness.take();
        for bucket in [0, 1, 3, 14] {
            assert_eq!(taken.counts[bucket], 1, "bucket {bucket}");
        }
        assert_eq!(taken.count(), 4);
        assert_eq!(taken.max, Duration::from_millis(9_000_000));

        assert_eq!(lateness.take().max, Duration::ZERO);
        assert_eq!(lateness.take().count(), 4);

        lateness.put_back(&taken);
        assert_eq!(lateness.take().max, taken.max);
        assert_eq!(lateness.max(), taken.max);
    }
}

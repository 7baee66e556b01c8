use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::histogram::Histogram;
use store::monitoring::LATENESS_BOUNDS_S;

/// Histograms with a label for the kind of timer.
pub(super) type HistogramFamily = Family<[(&'static str, String); 1], Histogram, fn() -> Histogram>;

/// Time from the due time of timers until they fired, by kind of timer.
#[derive(Debug, Clone)]
pub(crate) struct TimerLateness {
    pub(super) family: HistogramFamily,
    /// Kinds that have their own label.
    kinds: Arc<Mutex<HashSet<String>>>,
}

/// Maximum number of kinds with their own label. Others share the label `other`, because services that arm timers
/// choose the kinds and may use any number of them.
const KINDS_MAX: usize = 64;

impl Default for TimerLateness {
    fn default() -> Self {
        Self {
            family: Family::new_with_constructor(|| Histogram::new(LATENESS_BOUNDS_S)),
            kinds: Arc::default(),
        }
    }
}

impl TimerLateness {
    pub(crate) fn observe(&self, kind: &str, lateness: Duration) {
        self.family
            .get_or_create(&[("kind", self.label(kind))])
            .observe(lateness.as_secs_f64());
    }

    fn label(&self, kind: &str) -> String {
        let mut kinds = self.kinds.lock();
        if kinds.len() < KINDS_MAX && !kinds.contains(kind) {
            kinds.insert(kind.to_owned());
        }

        if kinds.contains(kind) {
            kind.to_owned()
        } else {
            "other".to_owned()
        }
    }
}

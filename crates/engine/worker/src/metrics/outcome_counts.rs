use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use strum::VariantArray;

use crate::outcome::{OrderOutcome, OutcomeKind};

/// Counters with a label for the outcome.
pub(super) type OutcomeFamily = Family<[(&'static str, &'static str); 1], Counter>;

/// Counts orders or timers by their outcome.
#[derive(Debug, Clone)]
pub(super) struct OutcomeCounts {
    pub(super) family: OutcomeFamily,
}

impl OutcomeCounts {
    /// Creates a counter for each of these outcomes, so that all of them are exported from the start.
    pub(super) fn new(kinds: impl IntoIterator<Item = OutcomeKind>) -> Self {
        let family = OutcomeFamily::default();
        for kind in kinds {
            let _counter = family.get_or_create(&label(kind));
        }
        Self { family }
    }

    pub(super) fn get(&self, kind: OutcomeKind) -> u64 {
        self.family.get_or_create(&label(kind)).get()
    }

    /// Counts outcomes, and returns the number of attempts that settled nothing.
    pub(super) fn count<'a>(&self, outcomes: impl Iterator<Item = &'a OrderOutcome>) -> u64 {
        let mut counts = [0; OutcomeKind::VARIANTS.len()];
        for outcome in outcomes {
            counts[OutcomeKind::from(outcome) as usize] += 1;
        }

        for (kind, count) in OutcomeKind::VARIANTS.iter().zip(counts).filter(|(_, count)| *count > 0) {
            self.family.get_or_create(&label(*kind)).inc_by(count);
        }

        counts[OutcomeKind::Retried as usize] + counts[OutcomeKind::ReloadLater as usize]
    }
}

fn label(kind: OutcomeKind) -> [(&'static str, &'static str); 1] {
    [("outcome", kind.into())]
}

use std::collections::BTreeMap;
use std::hash::Hash;

use database::ServerTime;
use order::{Attempts, ParkReason};
use store::orders::ItemReply;
use time::OffsetDateTime;

use crate::outcome::{BatchOutcome, OrderOutcome};

/// `BatchProgress` collects the outcomes of a batch of orders or timers, which is handled in rounds. Each round takes
/// the IDs out of `open`, and either calls `set_outcome` for an ID or puts it back for the next round.
pub(crate) struct BatchProgress<'a, I> {
    due: &'a BTreeMap<I, Attempts>,
    pub(crate) result: BatchOutcome<I>,
    /// Orders or timers of the next round.
    pub(crate) open: Vec<I>,
}

impl<'a, I: Clone + Ord + Hash> BatchProgress<'a, I> {
    pub(crate) fn new(due: &'a BTreeMap<I, Attempts>) -> Self {
        // The local clock is used until the order store has returned its time.
        let result = BatchOutcome::new(due.len(), ServerTime::from(OffsetDateTime::now_utc()));
        Self {
            due,
            result,
            open: due.keys().cloned().collect(),
        }
    }

    pub(crate) fn attempts(&self, id: &I) -> &'a Attempts {
        static NONE: Attempts = Attempts {
            made: 0,
            history: Vec::new(),
        };
        self.due.get(id).unwrap_or(&NONE)
    }

    pub(crate) fn set_outcome(&mut self, id: I, outcome: OrderOutcome) {
        self.result.outcomes.insert(id, outcome);
    }

    /// Records the reply to a change of an order or timer. `outcome_of` turns a success into an outcome. If the order
    /// or timer has changed meanwhile, or `outcome_of` returns `None`, the next round loads it again.
    pub(crate) fn apply_reply<R>(
        &mut self,
        id: I,
        reply: ItemReply<R>,
        now: OffsetDateTime,
        outcome_of: impl FnOnce(R) -> Option<OrderOutcome>,
    ) {
        match OrderOutcome::from_reply(reply, self.attempts(&id), now, outcome_of) {
            Some(outcome) => self.set_outcome(id, outcome),
            None => self.open.push(id),
        }
    }

    /// Returns for each reason the parked orders or timers with their details.
    pub(crate) fn parked(&self) -> BTreeMap<ParkReason, Vec<(&I, &str)>> {
        let mut parked: BTreeMap<ParkReason, Vec<(&I, &str)>> = BTreeMap::new();
        for (id, outcome) in &self.result.outcomes {
            if let OrderOutcome::Parked { reason, detail } = outcome {
                parked.entry(*reason).or_default().push((id, detail));
            }
        }
        parked
    }
}

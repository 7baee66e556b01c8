//! Decides how several orders are settled in one transaction, with the same result as one after another.
//!
//! One order runs a sequence of operations: all `rows` queries, `set`, the changes, and a final verification. The plan
//! cuts this sequence into stages, and each stage completes for all orders before the next starts. A cut moves an early
//! operation of one order ahead of a late operation of the previous order, so it is made only where no two such
//! operations conflict (`footprint.rs`). A stage of one operation may also share statements (`batching.rs`).

mod access;
mod batching;
mod footprint;
mod operation;
mod reason;

use self::footprint::Footprint;
pub use self::operation::{Operation, Stage};
pub use self::reason::Reason;
use crate::catalog::Catalog;
use crate::file::Settlement;

/// Sequence in which the statements of a settlement run for several orders.
#[derive(Debug, Clone)]
pub struct Plan {
    /// Stages in the order in which they run.
    pub stages: Vec<Stage>,
}

impl Plan {
    /// Returns the plan that completes each order before it starts the next.
    pub fn sequential(settlement: &Settlement) -> Self {
        Self::unbatched(settlement, Reason::Form)
    }

    /// Returns a plan that batches the statements for which this is certainly equivalent.
    pub fn batched(settlement: &Settlement, catalog: &Catalog) -> Self {
        let footprints = match Footprint::all(settlement, catalog) {
            Ok(footprints) => footprints,
            Err(reason) => return Self::unbatched(settlement, reason),
        };

        // Queries commute with each other, so those without a conflict can run first.
        let (independent_queries, others): (Vec<_>, Vec<_>) = footprints.iter().partition(|one| {
            let is_query = matches!(one.operation, Operation::Rows { .. });
            is_query && footprints.iter().all(|other| one.conflict(other).is_none())
        });
        let sequence = [independent_queries, others].concat();

        let mut stages = Vec::new();
        let mut rest = &sequence[..];
        while !rest.is_empty() {
            let stage = first_stage(rest, catalog);
            rest = &rest[stage.operations().len()..];
            stages.push(stage);
        }

        Self { stages }
    }

    /// Returns the reason why nothing is batched, if the whole plan is one stage that runs order by order.
    pub fn batching_blocker(&self) -> Option<&Reason> {
        match &self.stages[..] {
            [Stage::PerOrder { reason, .. }] => Some(reason),
            _ => None,
        }
    }

    fn unbatched(settlement: &Settlement, reason: Reason) -> Self {
        Self {
            stages: vec![Stage::PerOrder {
                operations: Operation::sequence(settlement),
                reason,
            }],
        }
    }
}

/// Returns the shortest prefix of the sequence that has no conflict with the remainder.
fn first_stage(sequence: &[&Footprint<'_>], catalog: &Catalog) -> Stage {
    let mut length = 1;
    let mut first_conflict = None;

    // The prefix grows to include every later operation that conflicts with one inside it.
    for (position, one) in sequence.iter().enumerate() {
        if position == length {
            break;
        }

        for (later, other) in sequence.iter().enumerate().skip(length) {
            if let Some(conflict) = one.conflict(other) {
                first_conflict.get_or_insert(conflict);
                length = later + 1;
            }
        }
    }

    if length == 1
        && let Some(stage) = batching::batch(sequence[0], catalog)
    {
        return stage;
    }

    let operations = sequence[..length].iter().map(|footprint| footprint.operation).collect();
    Stage::PerOrder {
        operations,
        reason: first_conflict.unwrap_or(Reason::Form),
    }
}

#[cfg(test)]
mod tests;

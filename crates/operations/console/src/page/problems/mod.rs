//! Problems of the deployment. The system page lists them and marks them in its diagram, and other pages show them
//! beside the items that need attention.

mod finder;
mod problem;
#[cfg(test)]
mod tests;

use std::cmp::Reverse;

pub(crate) use self::finder::{DUE_QUEUES, attended_endpoints, needs_consumer};
pub(crate) use self::problem::{Listing, Part, Problem, Severity};
use crate::layout::{Layout, Outage};

/// Returns all problems: the most severe first, and among equals the oldest first. Problems that would look the same,
/// such as those of several queues, are merged, and effects are listed with their cause.
pub(crate) fn problems(layout: &Layout) -> Vec<Problem> {
    let mut found = finder::find(layout);
    found.sort_by_key(|problem| problem.kind.rank());

    for position in 0..found.len() {
        let (earlier, [effect, ..]) = found.split_at_mut(position) else {
            break;
        };
        let is_cause =
            |cause: &&mut Problem| cause.listing != Listing::DiagramOnly && cause.kind.explains(&effect.kind);

        if let Some(cause) = earlier
            .iter_mut()
            .find(is_cause)
            .filter(|_| effect.listing == Listing::Everywhere)
        {
            effect.listing = Listing::DiagramOnly;
            cause.details.append(&mut effect.details);
            if cause.text != effect.text && !cause.effects.contains(&effect.text) {
                cause.effects.push(effect.text.clone());
            }
        }
    }
    found.sort_by_key(|problem| (Reverse(problem.severity), problem.since.unwrap_or(layout.now)));

    let mut merged: Vec<Problem> = Vec::new();
    for problem in found {
        match merged
            .iter_mut()
            .find(|other| other.text == problem.text && other.listing == problem.listing)
        {
            Some(first) => {
                first.details.extend(problem.details);
                first.effects.extend(problem.effects);
                first.marks.extend(problem.marks);
            }
            None => merged.push(problem),
        }
    }
    merged
}

impl Layout {
    /// Returns the probable effects of an outage, for its banner.
    pub(crate) fn effects(&self, outage: &Outage) -> Vec<String> {
        let banner = problems(self)
            .into_iter()
            .find(|problem| problem.kind.code == outage.code);
        banner.map(|problem| problem.effects).unwrap_or_default()
    }

    /// Returns the problems that are not among the items that need attention. `faults.html` lists them.
    pub(crate) fn faults(&self) -> Vec<Problem> {
        let mut faults = problems(self);
        faults.retain(|problem| problem.listing == Listing::Everywhere);
        faults
    }
}

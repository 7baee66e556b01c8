//! Disjoint sets of positions (union-find).

use crate::spool::Position;

/// Sets that are each identified by their first position.
#[derive(Default)]
pub(super) struct Sets {
    /// For each position, an earlier one of the same set, or else itself.
    parents: Vec<Position>,
}

impl Sets {
    /// Returns the next position, which forms a new set.
    pub(super) fn add(&mut self) -> Position {
        let position = self.parents.len() as Position;
        self.parents.push(position);
        position
    }

    /// Merges the sets of two positions.
    pub(super) fn unite(&mut self, one: Position, other: Position) {
        let (one, other) = (self.first(one), self.first(other));
        self.parents[one.max(other) as usize] = one.min(other);
    }

    /// Returns the first position of a member's set, and shortens the path to it.
    pub(super) fn first(&mut self, mut member: Position) -> Position {
        loop {
            let parent = self.parents[member as usize];
            if parent == member {
                return member;
            }

            self.parents[member as usize] = self.parents[parent as usize];
            member = parent;
        }
    }
}

//! An index that stores only the hashes of its keys.

use std::hash::{BuildHasher, Hash, RandomState};

use crate::spool::Position;

/// Positions by key. It must be sorted before it is read.
#[derive(Default)]
pub(super) struct HashIndex {
    hasher: RandomState,
    entries: Vec<(u64, Position)>,
}

impl HashIndex {
    pub(super) fn insert(&mut self, key: impl Hash, position: Position) {
        self.entries.push((self.hasher.hash_one(key), position));
    }

    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    /// Removes all but the first `len` insertions.
    pub(super) fn truncate(&mut self, len: usize) {
        self.entries.truncate(len);
    }

    pub(super) fn sort(&mut self) {
        self.entries.sort_unstable();
    }

    /// Returns the positions with this key.
    pub(super) fn find(&self, key: impl Hash) -> impl Iterator<Item = Position> {
        let wanted = self.hasher.hash_one(key);
        let start = self.entries.partition_point(|(hash, _)| *hash < wanted);

        self.entries[start..]
            .iter()
            .map_while(move |(hash, position)| (*hash == wanted).then_some(*position))
    }

    /// Returns pairs that connect all positions with the same key.
    pub(super) fn equal_pairs(&self) -> impl Iterator<Item = (Position, Position)> {
        self.entries
            .array_windows()
            .filter_map(|[(hash, one), (next_hash, other)]| (hash == next_hash).then_some((*one, *other)))
    }
}

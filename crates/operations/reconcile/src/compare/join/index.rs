//! An index that stores only the hashes of its keys.

use std::hash::{BuildHasher, Hash, RandomState};

use crate::spool::Position;

/// Number of entries per bucket, on average.
const BUCKET_ENTRIES: usize = 8;

/// Positions by key. It must be sorted before it is read.
#[derive(Default)]
pub(super) struct HashIndex {
    hasher: RandomState,
    entries: Vec<(Key, Position)>,
    /// First entry of each bucket, which is an equal share of all hashes. A binary search would miss the CPU's cache
    /// at most of its steps.
    buckets: Vec<u32>,
}

/// Hash of 64 bits in two halves, so that an entry needs no padding.
type Key = [u32; 2];

impl HashIndex {
    pub(super) fn insert(&mut self, key: impl Hash, position: Position) {
        self.entries.push((self.hash(key), position));
    }

    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    /// Removes all but the first `len` insertions.
    pub(super) fn truncate(&mut self, len: usize) {
        self.entries.truncate(len);
    }

    pub(super) fn sort(&mut self) {
        self.entries
            .sort_unstable_by_key(|([high, low], position)| (u64::from(*high) << 32 | u64::from(*low), *position));
        self.buckets = vec![0; self.entries.len() / BUCKET_ENTRIES + 1];

        // A bucket without entries keeps the start of the next one.
        let mut first = self.entries.len();
        for bucket in (0..self.buckets.len()).rev() {
            while first > 0 && self.bucket_of(self.entries[first - 1].0) == bucket {
                first -= 1;
            }
            self.buckets[bucket] = first as u32;
        }
    }

    /// Returns the positions with this key.
    pub(super) fn find(&self, key: impl Hash) -> impl Iterator<Item = Position> {
        let wanted = self.hash(key);
        let bucket = self.bucket_of(wanted);
        let bound = |bucket| {
            self.buckets
                .get(bucket)
                .map_or(self.entries.len(), |first| *first as usize)
        };

        let entries = &self.entries[bound(bucket)..bound(bucket + 1)];
        let start = entries.partition_point(|(hash, _)| *hash < wanted);
        entries[start..]
            .iter()
            .map_while(move |(hash, position)| (*hash == wanted).then_some(*position))
    }

    /// Returns pairs that connect all positions with the same key.
    pub(super) fn equal_pairs(&self) -> impl Iterator<Item = (Position, Position)> {
        self.entries
            .array_windows()
            .filter_map(|[(hash, one), (next_hash, other)]| (hash == next_hash).then_some((*one, *other)))
    }

    fn hash(&self, key: impl Hash) -> Key {
        let hash = self.hasher.hash_one(key);
        [(hash >> 32) as u32, hash as u32]
    }

    fn bucket_of(&self, [high, _]: Key) -> usize {
        ((u64::from(high) * self.buckets.len() as u64) >> 32) as usize
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_key_has_exactly_its_positions_in_an_index_of_any_size() {
        for keys in [0, 1, 3, 4, 5, 1000] {
            let mut index = HashIndex::default();
            for position in 0..2 * keys {
                index.insert(position / 2, position);
            }
            index.sort();

            for key in 0..keys {
                assert_eq!(index.find(key).collect::<Vec<_>>(), [2 * key, 2 * key + 1]);
            }
            assert_eq!(index.find(keys).count(), 0);
        }
    }
}

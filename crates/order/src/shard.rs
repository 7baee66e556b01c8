use std::fmt;
use std::hash::Hasher;
use std::num::NonZeroU16;

/// Number of queues over which each lane and each due queue is spread, so that several nodes of a RabbitMQ cluster can
/// share the load. The routing key selects the queue, because RabbitMQ's own means do not fit: the consistent-hash
/// exchange is a plugin, and super streams have no TTL per message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Shards(NonZeroU16);

/// Index, from 0, of one of the queues over which a lane or due queue is spread. Shard 0 adds no suffix to queue names
/// and routing keys, so a publisher that does not support shards always reaches shard 0.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Shard(u16);

/// Error for a number of shards that is 0 or too large.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("there must be 1 to {} shards", Shards::MAX)]
pub struct BadShards;

impl Shards {
    /// One queue per lane: no spreading.
    pub const ONE: Self = Self(NonZeroU16::MIN);

    /// Maximum number of shards. Shards only spread the load over the nodes of a cluster, so more would not help.
    pub const MAX: u16 = 64;

    /// Returns this number of shards.
    ///
    /// # Errors
    /// [`BadShards`] for 0 and for more than [`Shards::MAX`].
    pub fn new(count: u16) -> Result<Self, BadShards> {
        NonZeroU16::new(count)
            .filter(|count| count.get() <= Self::MAX)
            .map(Self)
            .ok_or(BadShards)
    }

    /// Returns the number of shards.
    #[must_use]
    pub fn count(self) -> usize {
        self.0.get().into()
    }

    /// Returns all shards in ascending order.
    pub fn iter(self) -> impl Iterator<Item = Shard> + Clone {
        (0..self.0.get()).map(Shard)
    }

    /// Returns the shard of an order or timer: the CRC-32 of its ID (as in zlib and gzip, so that every language has
    /// it) modulo the number of shards. A publisher may choose any other shard, because the shard only decides which
    /// worker handles the message, and not what happens to the order.
    #[must_use]
    pub fn of(self, id: &str) -> Shard {
        let mut hasher = crc32fast::Hasher::new();
        hasher.write(id.as_bytes());
        Shard((hasher.finalize() % u32::from(self.0.get())) as u16)
    }
}

impl Shard {
    /// First shard.
    pub const FIRST: Self = Self(0);

    /// Parses the word of a routing key that names the shard. Returns the first shard if `text` is not a number.
    #[must_use]
    pub fn named(text: &str) -> Self {
        Self(text.parse().unwrap_or(0))
    }
}

impl fmt::Display for Shard {
    /// Writes the suffix of names and routing keys: nothing for the first shard, `.1` for the second.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0 == 0 { Ok(()) } else { write!(f, ".{}", self.0) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn orders_are_spread_as_zlib_would_spread_them() {
        let four = Shards::new(4).unwrap();
        // python3 -c 'import zlib; print([zlib.crc32(b"order-%d" % n) % 4 for n in range(8)])'
        let expected = [1, 3, 1, 3, 0, 2, 0, 2];

        for (number, shard) in expected.into_iter().enumerate() {
            assert_eq!(four.of(&format!("order-{number}")), Shard(shard), "order-{number}");
        }

        assert_eq!(Shards::ONE.of("order-1"), Shard::FIRST);
    }

    #[test]
    fn only_the_first_shard_has_no_suffix() {
        let names: Vec<String> = Shards::new(3)
            .unwrap()
            .iter()
            .map(|shard| format!("x{shard}"))
            .collect();

        assert_eq!(names, ["x", "x.1", "x.2"]);
    }

    #[test]
    fn an_invalid_shard_name_means_the_first_shard() {
        assert_eq!(Shard::named("2"), Shard(2));
        assert_eq!(Shard::named("x"), Shard::FIRST);
    }

    #[test]
    fn out_of_range_shard_counts_are_rejected() {
        assert_eq!(Shards::new(0), Err(BadShards));
        assert_eq!(Shards::new(65), Err(BadShards));
    }
}

//! Routing keys and names of queues. A timeout's key consists of the lane, the kind and the shard, which is one of
//! several queues that share the load. Foreign publishers are programs other than Overdue, such as the shop's service.

use std::fmt::Display;

use order::{Lane, Shard, TimeoutKind, UnknownKind};

/// Prefix of the names of due queues.
const DUE_QUEUES: &str = "overdue.v1.due.";

/// Prefix of the names of the lanes of Overdue's own messages.
const LANE_QUEUES: &str = "overdue.v1.delay.";

/// Returns the queue of a lane of Overdue's own messages.
pub(crate) fn lane_queue(lane: Lane, shard: Shard) -> String {
    format!("{LANE_QUEUES}{lane}{shard}")
}

/// Returns true for a lane of Overdue's own messages.
pub(crate) fn is_lane_queue(name: &str) -> bool {
    name.starts_with(LANE_QUEUES)
}

/// Returns the queue of a lane of foreign publishers' messages.
pub(crate) fn foreign_lane_queue(lane: Lane, shard: Shard) -> String {
    format!("overdue.v2.foreign.{lane}{shard}")
}

/// Returns the retired name of a foreign publishers' lane. Such a queue may still exist after an upgrade, so `declare`
/// removes its bindings. Its remaining messages expire into the due queues of Overdue's own messages.
pub(crate) fn earlier_foreign_lane_queue(lane: Lane, shard: Shard) -> String {
    format!("overdue.v1.foreign.{lane}{shard}")
}

/// Returns the due queue of this kind and shard, which workers consume.
#[must_use]
pub fn due_queue(kind: TimeoutKind, shard: Shard) -> String {
    format!("{DUE_QUEUES}{kind}{shard}")
}

/// Returns the due queue of this kind and shard for foreign publishers' messages, which may have priorities: for
/// example `overdue.v1.due.payment.0` for the first shard and `overdue.v1.due.payment.01` for the second.
///
/// No shard's number starts with 0, so the name differs from those of `due_queue`. The suffix is a number so that a
/// RabbitMQ user whose permissions cover the numbered due queues may read this queue too.
#[must_use]
pub fn foreign_due_queue(kind: TimeoutKind, shard: Shard) -> String {
    format!("{DUE_QUEUES}{kind}.0{}", shard.to_string().trim_start_matches('.'))
}

/// Returns true for a due queue, also one of foreign publishers' messages.
pub(crate) fn is_due_queue(name: &str) -> bool {
    name.starts_with(DUE_QUEUES)
}

/// Returns the first three words of a queue's name, such as `overdue.v1.delay`, which all queues of the same use share.
/// A RabbitMQ user has permissions on all queues of such a group or on none.
pub(crate) fn group_of_queue(name: &str) -> &str {
    name.match_indices('.').nth(2).map_or(name, |(end, _)| &name[..end])
}

/// Returns the key that leads through `lane` to the due queue of this kind and shard. `lane` is a lane, an
/// [`order::Hop`], or `*` for any lane.
pub(crate) fn routing_key(lane: impl Display, kind: impl Display, shard: Shard) -> String {
    format!("{lane}.{kind}{shard}")
}

/// Returns true if a pattern of a topic exchange matches a routing key: `*` matches one word, and `#` any number
/// (<https://www.rabbitmq.com/tutorials/amqp-concepts#exchange-topic>).
#[must_use]
pub fn topic_matches(pattern: &str, key: &str) -> bool {
    fn words_match(pattern: &[&str], key: &[&str]) -> bool {
        match (pattern, key) {
            ([], []) => true,
            (["#", rest @ ..], _) => (0..=key.len()).any(|skipped| words_match(rest, &key[skipped..])),
            ([first, rest @ ..], [word, others @ ..]) => (*first == "*" || first == word) && words_match(rest, others),
            _ => false,
        }
    }

    let pattern: Vec<&str> = pattern.split('.').collect();
    let key: Vec<&str> = key.split('.').collect();
    words_match(&pattern, &key)
}

/// Prefix of the names of endpoints' queues.
const WEBHOOK_QUEUES: &str = "overdue.v1.webhook.";

/// Second word of the routing key of an event that waits in a lane before it returns to its endpoint's queue. The key
/// of a timeout has its kind in this place.
const WEBHOOK: &str = "webhook";

/// Returns the queue of the events for an endpoint.
pub(crate) fn webhook_queue(endpoint: &str) -> String {
    format!("{WEBHOOK_QUEUES}{endpoint}")
}

/// Returns the endpoint of a queue, or `None` if the queue does not belong to an endpoint.
pub(crate) fn endpoint_of_queue(name: &str) -> Option<&str> {
    name.strip_prefix(WEBHOOK_QUEUES)
}

/// Returns the key that leads through `lane` to an endpoint, or to any endpoint for `*`.
pub(crate) fn webhook_key(lane: impl Display, endpoint: &str) -> String {
    format!("{lane}.{WEBHOOK}.{endpoint}")
}

/// Returns the endpoint to which a routing key leads, or `None` if it leads to none.
pub(crate) fn endpoint_of_key(routing_key: &str) -> Option<&str> {
    let (_, rest) = routing_key.split_once('.')?;
    rest.strip_prefix(WEBHOOK)?
        .strip_prefix('.')
        .filter(|endpoint| !endpoint.is_empty())
}

/// Returns the kind of timeout and the shard that a routing key names. A message that was published directly to a due
/// queue has the name of that queue as its key.
pub(crate) fn kind_and_shard(routing_key: &str) -> Result<(TimeoutKind, Shard), UnknownKind> {
    let suffix = match routing_key.strip_prefix(DUE_QUEUES) {
        Some(suffix) => suffix,
        None => routing_key.split_once('.').map_or("", |(_lane, suffix)| suffix),
    };

    let mut words = suffix.split('.');
    let kind = words.next().unwrap_or_default().parse()?;
    let shard = words.next().map_or(Shard::FIRST, Shard::named);

    Ok((kind, shard))
}

#[cfg(test)]
mod tests {
    use order::Shards;

    use super::*;

    #[test]
    fn kind_and_shard_of_a_key_are_read() {
        let lane: Lane = "30m".parse().unwrap();
        for shard in Shards::new(3).unwrap().iter() {
            for kind in TimeoutKind::ALL {
                assert_eq!(kind_and_shard(&routing_key(lane, kind, shard)), Ok((kind, shard)));
                assert_eq!(kind_and_shard(&due_queue(kind, shard)), Ok((kind, shard)));
            }
        }
    }

    #[test]
    fn an_unknown_kind_is_an_error() {
        for (key, word) in [
            ("5s.PAYMENT", "PAYMENT"),
            ("30m.receipt.1", "receipt"),
            ("842317", ""),
            ("", ""),
        ] {
            assert_eq!(kind_and_shard(key), Err(UnknownKind(word.to_owned())));
        }
    }
}

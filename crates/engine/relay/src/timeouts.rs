//! Groups claimed timeouts into messages.

use std::collections::BTreeMap;
use std::time::Duration;

use broker::{OutgoingMessage, wire};
use order::{Lanes, Shard, TimeoutKind, coalesce};
use time::OffsetDateTime;
use trace::TraceParent;

use crate::claim::ClaimedTimeout;
use crate::publication::Publication;
use crate::trail::TrailEntry;

/// Returns the messages for these timeouts. Timeouts of the same kind and shard share a message if they are due within
/// `window` of each other.
pub(crate) fn publications(
    claimed: Vec<ClaimedTimeout>,
    lanes: &Lanes,
    window: Duration,
    now: OffsetDateTime,
    with_trail: bool,
) -> Vec<Publication> {
    let mut routes: BTreeMap<(TimeoutKind, Shard), Vec<ClaimedTimeout>> = BTreeMap::new();
    for timeout in claimed {
        let shard = lanes.shards().of(timeout.id.as_str());
        routes.entry((timeout.kind, shard)).or_default().push(timeout);
    }

    let mut publications = Vec::new();
    for ((kind, shard), timeouts) in routes {
        for group in coalesce(timeouts, |timeout| timeout.due, now, window, wire::ORDERS_MAX) {
            let message = message(&group, kind, shard, lanes, now);

            let entry = |timeout: &ClaimedTimeout| TrailEntry {
                subject: timeout.id.to_string(),
                detail: trail_detail(timeout, &message),
                at: now,
            };
            let trail = if with_trail {
                group.iter().map(entry).collect()
            } else {
                Vec::new()
            };

            publications.push(Publication {
                rows: group.into_iter().map(|timeout| timeout.row).collect(),
                messages: vec![message],
                trail,
                probe: None,
            });
        }
    }

    publications
}

/// Returns the message for a group. If the worker buffers messages of this kind until they are due, the message
/// arrives before the group's first deadline. Otherwise it arrives after the last.
fn message(
    group: &[ClaimedTimeout],
    kind: TimeoutKind,
    shard: Shard,
    lanes: &Lanes,
    now: OffsetDateTime,
) -> OutgoingMessage {
    let orders: Vec<_> = group.iter().map(|timeout| (timeout.id.clone(), timeout.due)).collect();
    let parents: Vec<Option<TraceParent>> = group.iter().map(|timeout| timeout.traceparent.clone()).collect();

    let span = tracing::info_span!(target: trace::TARGET, "send timeout", orders = orders.len());
    trace::follow(&span, &parents);

    let remaining = |timeout: &ClaimedTimeout| timeout.due.remaining(now);
    let hop = if kind.is_held() {
        lanes.choose(group.first().map_or(Duration::ZERO, remaining))
    } else {
        lanes.at_least(group.last().map_or(Duration::ZERO, remaining))
    };

    OutgoingMessage::timeout(kind, &orders, hop, shard)
        .leaving_lane_at(now + hop.wait())
        .with_trace(trace::onward(&span, &parents).as_ref())
}

fn trail_detail(timeout: &ClaimedTimeout, message: &OutgoingMessage) -> String {
    let lane = message.routing_key().split('.').next().unwrap_or_default();
    let route = if lane == "now" {
        "straight to the workers".to_owned()
    } else {
        format!("by the lane {lane}")
    };

    format!("{route}; due at {}", timeout.due)
}

#[cfg(test)]
mod tests {
    use order::{Deadline, Shards, TimeoutId};

    use super::*;

    fn now() -> OffsetDateTime {
        "2026-11-22T08:00:00Z".parse::<Deadline>().unwrap().instant()
    }

    fn timeout(row: i64, kind: TimeoutKind, due_in_ms: u64) -> ClaimedTimeout {
        let name = if kind == TimeoutKind::Timer {
            format!("receipt:{row}")
        } else {
            format!("order-{row}")
        };
        let id = TimeoutId::parse(kind, &name).unwrap();
        let due = Deadline::at(now() + Duration::from_millis(due_in_ms));

        ClaimedTimeout {
            row,
            kind,
            id,
            due,
            traceparent: None,
        }
    }

    /// Returns the rows and the routing key of each message, sorted by kind and shard.
    fn grouped(claimed: Vec<ClaimedTimeout>, lanes: &Lanes) -> Vec<(Vec<i64>, String)> {
        let publications = publications(claimed, lanes, Duration::from_millis(10), now(), true);
        assert!(
            publications
                .iter()
                .all(|publication| publication.trail.len() == publication.rows.len())
        );

        let rows_and_key = |it: Publication| (it.rows, it.messages[0].routing_key().to_owned());
        publications.into_iter().map(rows_and_key).collect()
    }

    #[test]
    fn timeouts_that_are_due_together_share_a_message_unless_their_kinds_differ() {
        let claimed = vec![
            timeout(1, TimeoutKind::Payment, 25_000),
            timeout(2, TimeoutKind::Payment, 25_010),
            timeout(3, TimeoutKind::Gateway, 25_000),
            timeout(4, TimeoutKind::Payment, 40_000),
            timeout(5, TimeoutKind::Payment, 9_000),
        ];

        // Payment timeouts may arrive early and take the shorter lane; queries to a gateway must not.
        let expected = [
            (vec![5], "now.payment"),
            (vec![1, 2], "20s.payment"),
            (vec![4], "40s.payment"),
            (vec![3], "30s.gateway"),
        ];
        let lanes = Lanes::standard(&[]);
        assert_eq!(
            grouped(claimed, &lanes),
            expected.map(|(rows, key)| (rows, key.to_owned()))
        );
    }

    #[test]
    fn orders_of_two_shards_never_share_a_message() {
        // `order-0` and `order-1` belong to the shards 1 and 3 of four; see the tests of `order::Shards`.
        let claimed = vec![
            timeout(0, TimeoutKind::Payment, 5_000),
            timeout(1, TimeoutKind::Payment, 5_000),
        ];
        let lanes = Lanes::standard(&[]).sharded(Shards::new(4).unwrap());

        let expected = [(vec![0], "now.payment.1"), (vec![1], "now.payment.3")];
        assert_eq!(
            grouped(claimed, &lanes),
            expected.map(|(rows, key)| (rows, key.to_owned()))
        );
    }
}

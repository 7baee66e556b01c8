//! Follow-up messages carry the orders of a batch that need more work: a further wait, a query to a gateway, a retry,
//! or an operator. `follow_ups` composes them; this file chooses their lanes and publishes them.
//!
//! A lane is a delay queue, so the lane determines when the orders come back. It is chosen again for each attempt to
//! publish, from the time that then remains, so that an outage of the broker does not add to the delay.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use broker::{OutgoingMessage, Publisher};
use database::ServerTime;
use order::{Hop, Lanes, Shard, TimeoutId, TimeoutKind};
use store::monitoring::{OrderStep, StepLog};
use support::retry::{self, Policy};
use time::OffsetDateTime;

use super::follow_ups::{FollowUp, ParkedPart};
use super::retry_detail::retry_detail;
use crate::call::retry_until::Interrupted;
use crate::outcome::RetryTime;
use crate::resolve::handler::Context;

/// Publishes the follow-up messages of batches through the lanes of one shard.
pub(crate) struct FollowUpPublisher {
    publisher: Publisher,
    builder: MessageBuilder,
    step_log: StepLog,
}

/// Creates messages for the lanes of one shard.
struct MessageBuilder {
    lanes: Lanes,
    shard: Shard,
}

/// Follow-up that the broker has not confirmed yet.
struct Unconfirmed<'a> {
    follow_up: &'a FollowUp<'a>,
    /// Earliest time at which a retry may come back. Other follow-ups do not use it.
    not_before: OffsetDateTime,
}

/// Randomises back-offs. Equal back-offs of a batch get the same random time, so their orders can still share messages.
struct Jitter {
    /// Time from which the back-offs count.
    start: OffsetDateTime,
    /// The random delay that was drawn for each nominal back-off.
    delays: HashMap<Duration, Duration>,
}

impl FollowUpPublisher {
    pub(crate) fn new(publisher: Publisher, lanes: Lanes, shard: Shard, step_log: StepLog) -> Self {
        Self {
            publisher,
            builder: MessageBuilder { lanes, shard },
            step_log,
        }
    }

    /// Publishes until every message is confirmed and routed. Only unconfirmed messages are published again. Messages
    /// of waiting orders may arrive before the deadline by `margin`.
    pub(crate) async fn publish(
        &mut self,
        follow_ups: &[FollowUp<'_>],
        time: ServerTime,
        margin: Duration,
        context: &Context,
    ) -> Result<(), Interrupted> {
        let mut jitter = Jitter::starting_at(time.now());
        let mut unconfirmed: Vec<_> = follow_ups
            .iter()
            .map(|follow_up| Unconfirmed {
                follow_up,
                not_before: jitter.not_before(follow_up),
            })
            .collect();

        let trace = context.trace.as_ref();
        let mut delays = Policy::RECONNECT.delays();
        let started_at = Instant::now();

        loop {
            let now = time.now();
            let build = |item: &Unconfirmed<'_>| self.builder.build(item, now, margin).with_trace(trace);

            // The call removes the confirmed items from the list.
            match self.publisher.publish_remaining(&mut unconfirmed, build).await {
                Ok(()) => break,
                Err(error) => {
                    let problem = "cannot publish the follow-up messages of a batch";
                    context.retry_until.pause(&mut delays, problem, &error).await?;
                }
            }
        }

        for follow_up in follow_ups {
            self.log_step(follow_up, started_at);
        }
        Ok(())
    }

    /// Records in the step log, which operators read per order, where these orders have gone.
    fn log_step(&self, follow_up: &FollowUp<'_>, at: Instant) {
        let Some(ids) = order_ids(follow_up) else { return };

        let ids = ids.into_iter().map(TimeoutId::as_str);
        self.step_log
            .record(OrderStep::Forwarded, at, "worker", ids, &describe(follow_up));
    }

    pub(crate) async fn close(self) {
        self.publisher.close().await;
    }
}

impl MessageBuilder {
    /// Builds the message of a follow-up, addressed to its next lane (its hop). `margin` is how early a waiting order
    /// may arrive.
    fn build(&self, item: &Unconfirmed<'_>, now: OffsetDateTime, margin: Duration) -> OutgoingMessage {
        match item.follow_up {
            FollowUp::Wait(orders) => {
                // The orders are sorted by deadline, so the first one determines the lane.
                let remaining = orders
                    .first()
                    .map_or(Duration::ZERO, |(_, earliest)| earliest.remaining(now));
                let hop = self.lanes.choose_within(remaining, margin);
                let kind = orders.first().map_or(TimeoutKind::Payment, |(id, _)| id.due_kind());

                OutgoingMessage::timeout(kind, orders, hop, self.shard).leaving_lane_at(now + hop.wait())
            }
            FollowUp::HandOver(orders) => OutgoingMessage::timeout(TimeoutKind::Gateway, orders, Hop::Now, self.shard),
            FollowUp::Recheck { orders, attempts, .. } => {
                let hop = self.retry_hop(item.not_before, now);
                let message = OutgoingMessage::timeout(TimeoutKind::Gateway, orders, hop, self.shard);
                message.leaving_lane_at(now + hop.wait()).with_attempts(attempts)
            }
            FollowUp::ReloadLater {
                message,
                orders,
                attempts,
                ..
            } => {
                let hop = self.retry_hop(item.not_before, now);
                message.delayed(orders, hop, attempts).leaving_lane_at(now + hop.wait())
            }
            FollowUp::Park {
                message,
                part,
                reason,
                detail,
            } => match part {
                ParkedPart::Whole => message.parked(*reason, detail),
                ParkedPart::Entries(entries) => message.parked_entries(entries, *reason, detail),
                ParkedPart::Orders(orders) => message.parked_ids(orders, *reason, detail),
            },
        }
    }

    /// Chooses a lane that delays a retry until `not_before`.
    fn retry_hop(&self, not_before: OffsetDateTime, now: OffsetDateTime) -> Hop {
        let wait = Duration::try_from(not_before - now).unwrap_or_default();
        self.lanes.at_least(wait)
    }
}

impl Jitter {
    fn starting_at(start: OffsetDateTime) -> Self {
        Self {
            start,
            delays: HashMap::new(),
        }
    }

    /// Returns the earliest time at which the message of a follow-up may arrive.
    fn not_before(&mut self, follow_up: &FollowUp<'_>) -> OffsetDateTime {
        match follow_up {
            FollowUp::Recheck { when, .. } | FollowUp::ReloadLater { when, .. } => {
                let RetryTime { not_before, back_off } = *when;
                let delay = self.delays.entry(back_off).or_insert_with(|| retry::jittered(back_off));
                not_before.max(self.start + *delay)
            }
            _ => self.start,
        }
    }
}

/// Returns the orders of a follow-up, or `None` if it parks unreadable content.
fn order_ids<'a>(follow_up: &'a FollowUp<'_>) -> Option<Vec<&'a TimeoutId>> {
    match follow_up {
        FollowUp::Wait(orders) | FollowUp::HandOver(orders) | FollowUp::Recheck { orders, .. } => {
            Some(orders.iter().map(|(id, _)| id).collect())
        }
        FollowUp::ReloadLater { orders, .. } => Some(orders.iter().collect()),
        FollowUp::Park { message, part, .. } => match (part, &message.content) {
            (ParkedPart::Orders(orders), _) => Some(orders.clone()),
            (ParkedPart::Whole, Ok(content)) => Some(content.ids.iter().collect()),
            _ => None,
        },
    }
}

/// Describes a follow-up for the step log.
fn describe(follow_up: &FollowUp<'_>) -> String {
    match follow_up {
        FollowUp::Wait(orders) => match orders.first() {
            Some((_, due)) => format!("waits until {due}"),
            None => String::new(),
        },
        FollowUp::HandOver(_) => "handed over to query the gateway".to_owned(),
        FollowUp::Recheck { attempts, when, .. } => {
            format!("the gateway will be queried again {}", retry_detail(when, attempts))
        }
        FollowUp::ReloadLater { when, .. } if *when == RetryTime::AT_ONCE => "left for the next batch".to_owned(),
        FollowUp::ReloadLater { attempts, when, .. } => format!("will be tried again {}", retry_detail(when, attempts)),
        FollowUp::Park { reason, detail, .. } => format!("parked ({reason}): {detail}"),
    }
}

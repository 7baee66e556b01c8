//! Follow-up messages carry the orders of a batch that need more work: a further wait, a query to a gateway, a retry,
//! or an operator. `follow_ups` composes them; this file chooses their lanes and publishes them.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use broker::{OutgoingMessage, Publisher};
use order::{Attempts, Deadline, Hop, Lanes, Shard, TimeoutId, TimeoutKind};
use store::{OrderStep, ServerTime, StepLog};
use support::retry;
use support::retry::Policy;
use time::OffsetDateTime;
use trace::TraceParent;

use super::follow_ups::{FollowUp, ParkedPart};
use crate::call::retry_until::Interrupted;
use crate::outcome::RetryTime;
use crate::resolve::handler::Context;

/// Publishes the follow-up messages of batches through the lanes of one shard.
pub(crate) struct FollowUpPublisher {
    publisher: Publisher,
    route: Route,
    step_log: StepLog,
}

/// Creates messages for the lanes of one shard.
struct Route {
    lanes: Lanes,
    shard: Shard,
}

/// Randomises back-offs. Equal back-offs of a batch get the same random time, so their orders can still share messages.
struct Jitter {
    from: OffsetDateTime,
    varied: HashMap<Duration, Duration>,
}

impl FollowUpPublisher {
    pub(crate) fn new(publisher: Publisher, lanes: Lanes, shard: Shard, step_log: StepLog) -> Self {
        Self {
            publisher,
            route: Route { lanes, shard },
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
        let mut jitter = Jitter {
            from: time.now(),
            varied: HashMap::new(),
        };
        let mut unconfirmed: Vec<(&FollowUp<'_>, OffsetDateTime)> = follow_ups
            .iter()
            .map(|follow_up| (follow_up, jitter.not_before(follow_up)))
            .collect();
        let mut delays = Policy::RECONNECT.delays();
        let started_at = Instant::now();

        loop {
            let now = time.now();
            let message = |(follow_up, not_before): &(&FollowUp<'_>, OffsetDateTime)| {
                self.route
                    .message(follow_up, *not_before - now, now, margin, context.trace.as_ref())
            };
            let Err(error) = self.publisher.publish_remaining(&mut unconfirmed, message).await else {
                break;
            };

            let failure = "cannot publish the follow-up messages of a batch";
            context.retry_until.pause(&mut delays, failure, &error).await?;
        }

        for follow_up in follow_ups {
            self.record(follow_up, started_at);
        }
        Ok(())
    }

    /// Records in the step log, which operators read per order, where these orders have gone.
    fn record(&self, follow_up: &FollowUp<'_>, at: Instant) {
        let record = |orders: &[&TimeoutId], detail: &str| {
            self.step_log.record(
                OrderStep::Forwarded,
                at,
                "worker",
                orders.iter().map(|id| id.as_str()),
                detail,
            );
        };

        match follow_up {
            FollowUp::Wait(orders) => {
                let detail = orders
                    .first()
                    .map(|(_, due)| format!("waits until {due}"))
                    .unwrap_or_default();
                record(&ids(orders), &detail);
            }
            FollowUp::HandOver(orders) => record(&ids(orders), "handed over to query the gateway"),
            FollowUp::Recheck { orders, attempts, when } => {
                record(
                    &ids(orders),
                    &format!("gateway queried again {}", retry_detail(when, attempts)),
                );
            }
            FollowUp::ReloadLater {
                orders, attempts, when, ..
            } => {
                let detail = format!("loaded again {}", retry_detail(when, attempts));
                record(&orders.iter().collect::<Vec<_>>(), &detail);
            }
            FollowUp::Park {
                message,
                part,
                reason,
                detail,
            } => {
                let detail = format!("parked ({reason}): {detail}");
                match (part, &message.content) {
                    (ParkedPart::Orders(orders), _) => record(orders, &detail),
                    (ParkedPart::Whole, Ok(content)) => record(&content.ids.iter().collect::<Vec<_>>(), &detail),
                    _ => {}
                }
            }
        }
    }

    pub(crate) async fn close(self) {
        self.publisher.close().await;
    }
}

impl Route {
    /// Builds the message of a follow-up. `wait` is the minimum delay of a retry, and `margin` is how early a waiting
    /// order may arrive.
    fn message(
        &self,
        follow_up: &FollowUp<'_>,
        wait: time::Duration,
        now: OffsetDateTime,
        margin: Duration,
        trace: Option<&TraceParent>,
    ) -> OutgoingMessage {
        let message = match follow_up {
            FollowUp::Wait(orders) => {
                let remaining = orders
                    .first()
                    .map_or(Duration::ZERO, |(_, earliest)| earliest.remaining(now));
                let hop = self.lanes.choose_within(remaining, margin);
                let kind = orders.first().map_or(TimeoutKind::Payment, |(id, _)| id.due_kind());
                OutgoingMessage::timeout(kind, orders, hop, self.shard).leaving_lane_at(now + hop.wait())
            }
            FollowUp::HandOver(orders) => OutgoingMessage::timeout(TimeoutKind::Gateway, orders, Hop::Now, self.shard),
            FollowUp::Recheck { orders, attempts, .. } => {
                let hop = self.hop(wait);
                let message = OutgoingMessage::timeout(TimeoutKind::Gateway, orders, hop, self.shard);
                message.leaving_lane_at(now + hop.wait()).with_attempts(attempts)
            }
            FollowUp::ReloadLater {
                message,
                orders,
                attempts,
                ..
            } => {
                let hop = self.hop(wait);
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
        };

        message.with_trace(trace)
    }

    fn hop(&self, wait: time::Duration) -> Hop {
        self.lanes.at_least(Duration::try_from(wait).unwrap_or_default())
    }
}

impl Jitter {
    /// Returns the earliest time at which the message of a follow-up may arrive.
    fn not_before(&mut self, follow_up: &FollowUp<'_>) -> OffsetDateTime {
        match follow_up {
            FollowUp::Recheck { when, .. } | FollowUp::ReloadLater { when, .. } => {
                let RetryTime { not_before, back_off } = *when;
                let varied = self.varied.entry(back_off).or_insert_with(|| retry::jittered(back_off));
                not_before.max(self.from + *varied)
            }
            _ => self.from,
        }
    }
}

fn ids(orders: &[(TimeoutId, Deadline)]) -> Vec<&TimeoutId> {
    orders.iter().map(|(id, _)| id).collect()
}

fn retry_detail(when: &RetryTime, attempts: &Attempts) -> String {
    let last = attempts
        .history
        .last()
        .map(|line| format!(": {line}"))
        .unwrap_or_default();

    format!(
        "not before {}, after {} attempts{last}",
        Deadline::at(when.not_before),
        attempts.made
    )
}

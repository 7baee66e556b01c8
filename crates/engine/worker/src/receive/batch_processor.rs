//! Processing of one batch: receive, decide, close and follow up (steps 4 to 7 in ARCHITECTURE.md). `session_loop`
//! passes in the received messages, and acknowledges those that are returned. Follow-up messages carry the orders that
//! need more work later.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use broker::{DeliveryTag, TimeoutMessage};
use database::ServerTime;
use order::{Attempts, Deadline, TimeoutId, TimeoutKind};
use time::OffsetDateTime;
use trace::TraceParent;
use tracing::Instrument;

use super::due_buffer::{BufferedOrder, DueBuffer, SessionBuffer, messages_of};
use super::follow_up_publisher::FollowUpPublisher;
use super::follow_ups::{FollowUp, follow_ups};
use super::forward_batch::ForwardBatch;
use super::number_lookup::{NumberLookup, NumberedMessages};
use super::outbox_writer::OutboxWriter;
use super::sorted_messages::{BufferLimit, SortedMessages, due_orders};
use crate::call::retry_until::{Interrupted, RetryUntil};
use crate::metrics::WorkerMetrics;
use crate::outcome::BatchOutcome;
use crate::resolve::handler::{Context, Handler};

/// Processes the batches of a pipeline: sorts messages, passes due orders to the `handler`, and publishes the follow-up
/// messages.
pub(crate) struct BatchProcessor {
    pub(crate) kind: TimeoutKind,
    pub(crate) handler: Arc<dyn Handler>,
    pub(crate) publisher: FollowUpPublisher,
    pub(crate) outbox: OutboxWriter,
    pub(crate) numbers: NumberLookup,
    /// Buffer that all pipelines of the queue share.
    pub(crate) buffer: DueBuffer,
    pub(crate) limits: Limits,
    /// Template for the context of each batch.
    pub(crate) context: Context,
    pub(crate) metrics: WorkerMetrics,
    /// Clock of the order store. `None` means that the order store has not reported its time yet.
    pub(crate) clock: Option<ServerTime>,
}

/// Limits of a pipeline.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Limits {
    /// Number of orders at which a batch is complete.
    pub(crate) orders_max: usize,
    pub(crate) prefetch_max: u16,
    /// Prefetch after the broker's `consumer_timeout` has ended a session. It is one batch for pipelines that query
    /// gateways, and the same as `prefetch_max` for the others.
    pub(crate) prefetch_reduced: u16,
    /// Orders that return to a lane may share a message if they are due within this time of each other.
    pub(crate) window: Duration,
    /// Time before their deadline at which orders may arrive and are buffered.
    pub(crate) margin: Duration,
    /// Time without a message after which the subscription is renewed.
    pub(crate) renew_idle_after: Duration,
    /// Time for which a batch is retried while a server is unavailable.
    pub(crate) batch_time_max: Duration,
}

/// Orders and messages that are processed together.
struct Batch<'a> {
    /// Messages with due orders, and messages that cannot be read.
    messages: Vec<&'a TimeoutMessage>,
    due: BTreeMap<TimeoutId, Attempts>,
    /// Orders that go on to another lane.
    forward: Vec<(TimeoutId, Deadline)>,
    /// Trace contexts of the messages, to which the span of the batch is linked.
    parents: Vec<Option<TraceParent>>,
}

impl BatchProcessor {
    /// Processes received messages and buffered orders that are due. Returns the messages that may be acknowledged:
    /// their changes are committed, and their follow-up messages are confirmed.
    pub(crate) async fn process(
        &mut self,
        messages: Vec<TimeoutMessage>,
        buffer: &mut SessionBuffer,
        forward: &mut ForwardBatch,
        limit: BufferLimit,
    ) -> Result<Vec<DeliveryTag>, Interrupted> {
        let retry_until = self.context.retry_until.within(self.limits.batch_time_max);
        let now = self.clock.map_or(OffsetDateTime::UNIX_EPOCH, ServerTime::now);

        let mut sorted = match self.clock {
            Some(_) => SortedMessages::sort(messages, now, limit, buffer),
            // Without the order store's time, all messages are handled as due. The handler checks each deadline anyway.
            None => SortedMessages {
                due: messages,
                ..SortedMessages::default()
            },
        };

        // Messages for another lane are collected across batches, and join this one only when they are ready.
        forward.add(std::mem::take(&mut sorted.forward));
        let is_single_mode = matches!(limit, BufferLimit::Nothing);
        sorted.forward = if is_single_mode {
            forward.take_now()
        } else {
            forward.take_if_ready()
        };

        // Messages that left their lane too early go back to the outbox. If that fails, they are handled as due.
        let mut done: Vec<DeliveryTag> = Vec::new();
        if !sorted.early.is_empty() {
            match self.outbox.put_back(&sorted.early, now, &retry_until).await? {
                Some(time) => {
                    self.clock = Some(time);
                    done.extend(sorted.early.iter().map(TimeoutMessage::tag));
                }
                None => sorted.due.append(&mut sorted.early),
            }
        }

        done.extend(self.replace_numbers(&mut sorted.due, &retry_until).await?);

        let due = self.buffer.take_due(now, self.limits.orders_max);
        let batch = Batch::new(&sorted, &due);
        if !batch.messages.is_empty() || !batch.forward.is_empty() {
            if let Err(interrupted) = self.settle(batch, limit, retry_until).await {
                self.buffer.put_back(due);
                return Err(interrupted);
            }
            self.buffer.finish(&due);
        }

        done.extend(sorted.due.iter().chain(&sorted.forward).map(TimeoutMessage::tag));
        done.extend(buffer.take_settled());
        Ok(done)
    }

    /// Takes the messages with order numbers out of `messages`, and publishes their follow-ups. Returns their tags.
    async fn replace_numbers(
        &mut self,
        messages: &mut Vec<TimeoutMessage>,
        retry_until: &RetryUntil,
    ) -> Result<Vec<DeliveryTag>, Interrupted> {
        let time = self
            .clock
            .unwrap_or_else(|| ServerTime::from(OffsetDateTime::now_utc()));
        let NumberedMessages {
            messages,
            found,
            outcomes,
        } = self.numbers.take_numbered(messages, time.now(), retry_until).await?;
        if messages.is_empty() {
            return Ok(Vec::new());
        }

        let messages: Vec<&TimeoutMessage> = messages.iter().collect();
        let parents: Vec<_> = messages.iter().map(|message| message.traceparent()).collect();
        let context = Context {
            trace: trace::onward(&tracing::Span::none(), &parents),
            retry_until: retry_until.clone(),
            ..self.context.clone()
        };
        let unresolved = BatchOutcome {
            outcomes,
            ..BatchOutcome::new(0, time)
        };

        let follow_ups = follow_ups(&messages, &unresolved, found, self.limits.window, time.now());
        self.publish(&follow_ups, time, self.limits.margin, &context).await?;
        Ok(messages.into_iter().map(TimeoutMessage::tag).collect())
    }

    /// Passes the due orders to the handler, and publishes the follow-up messages for its outcomes and for the orders
    /// that go on to another lane.
    async fn settle(
        &mut self,
        batch: Batch<'_>,
        limit: BufferLimit,
        retry_until: RetryUntil,
    ) -> Result<(), Interrupted> {
        let started = Instant::now();
        let Batch {
            messages,
            due,
            forward,
            parents,
        } = batch;

        let span = tracing::info_span!(target: trace::TARGET, "settle batch", kind = %self.kind, orders = due.len());
        trace::follow(&span, &parents);
        let trace = trace::onward(&span, &parents);
        let context = Context {
            trace,
            retry_until,
            ..self.context.clone()
        };
        let settled = self.handler.handle(&due, &context).instrument(span).await?;

        if !due.is_empty() {
            if settled.is_time_exact || self.clock.is_none() {
                self.clock = Some(settled.time);
            }
            self.metrics.batch_orders.observe(due.len() as f64);
        }

        let forwarded = forward.len();
        let time = self.clock.unwrap_or(settled.time);
        let follow_ups = follow_ups(&messages, &settled, forward, self.limits.window, time.now());
        let margin = match limit {
            BufferLimit::DueWithin(margin) => margin,
            BufferLimit::Nothing => self.limits.margin,
        };
        self.publish(&follow_ups, time, margin, &context).await?;
        self.metrics.sent_on.inc_by(forwarded as u64);

        tracing::debug!(
            messages = messages.len(),
            orders = due.len(),
            follow_ups = follow_ups.len(),
            took_ms = started.elapsed().as_millis(),
            "settled a batch"
        );
        Ok(())
    }

    async fn publish(
        &mut self,
        follow_ups: &[FollowUp<'_>],
        time: ServerTime,
        margin: Duration,
        context: &Context,
    ) -> Result<(), Interrupted> {
        self.publisher.publish(follow_ups, time, margin, context).await?;

        let parked = follow_ups
            .iter()
            .filter(|follow_up| matches!(follow_up, FollowUp::Park { .. }))
            .count();
        self.metrics.parked.inc_by(parked as u64);
        Ok(())
    }

    /// Shortens later batches, so that they are acknowledged before a short `consumer_timeout` of the broker expires.
    pub(crate) fn shorten_batches(&mut self, batch_time_max: Duration) {
        self.limits.batch_time_max = batch_time_max;
        self.limits.prefetch_max = self.limits.prefetch_max.min(self.limits.prefetch_reduced);
        self.context.gateway_time_max = self.context.gateway_time_max.min(batch_time_max);
    }
}

impl<'a> Batch<'a> {
    fn new(sorted: &'a SortedMessages, buffered: &'a [BufferedOrder]) -> Self {
        let messages: Vec<&TimeoutMessage> = sorted.due.iter().chain(messages_of(buffered)).collect();
        let parents = messages
            .iter()
            .copied()
            .chain(&sorted.forward)
            .map(TimeoutMessage::traceparent)
            .collect();

        Self {
            messages,
            due: due_orders(&sorted.due, buffered),
            forward: sorted.orders_to_forward(),
            parents,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_order_in_several_messages_is_settled_once() {
        let body = br#"{"v":1,"orders":[{"id":"b"},{"id":"a"}]}"#;
        let due = [b"b".as_slice(), body, b"{", b"a"].map(|body| TimeoutMessage::for_test("30m.payment", body));
        let sorted = SortedMessages {
            due: due.into(),
            ..SortedMessages::default()
        };
        let batch = Batch::new(&sorted, &[]);

        assert_eq!(batch.due.keys().map(TimeoutId::as_str).collect::<Vec<_>>(), ["a", "b"]);
        assert!(batch.due.values().all(|attempts| attempts.made == 0));
        assert_eq!(batch.messages.len(), 4);
    }

    #[test]
    fn the_message_with_the_fewest_attempts_counts() {
        let after = |made| TimeoutMessage::for_test("30m.payment", b"a").after_attempts(made);
        for made in [[1, 5, 3], [5, 3, 1], [3, 1, 5]] {
            let due = made.map(after).into();
            let sorted = SortedMessages {
                due,
                ..SortedMessages::default()
            };

            let attempts: Vec<u32> = Batch::new(&sorted, &[])
                .due
                .into_values()
                .map(|attempts| attempts.made)
                .collect();
            assert_eq!(attempts, [1], "{made:?}");
        }
    }
}

//! The loop of a pipeline during one session, which is one subscription to a due queue. A suspect is a message that was
//! delivered several times, and in single mode a session takes one message at a time; `poison_guard` explains both.

use std::time::Duration;

use broker::{Session, SessionEnd, TimeoutMessage};
use database::ServerTime;

use super::batch_processor::BatchProcessor;
use super::due_buffer::SessionBuffer;
use super::forward_batch::ForwardBatch;
use super::poison_guard::{BatchKind, PoisonGuard};
use super::receipt_log::ReceiptLog;
use super::sorted_messages::{BufferLimit, DUE_WITHIN_WHEN_FULL};
use crate::call::retry_until::Interrupted;

/// Receives the messages of one session, passes them to the processor in batches, and acknowledges them.
pub(crate) struct SessionLoop<'a> {
    session: Session,
    buffer: SessionBuffer,
    forward: ForwardBatch,
    processor: &'a mut BatchProcessor,
    guard: &'a mut PoisonGuard,
    receipts: &'a ReceiptLog,
}

/// Reason for the end of a session.
pub(crate) enum SessionResult {
    /// The process shuts down.
    Shutdown,
    /// Single mode has completed. The next session takes full batches.
    SingleModeOver,
    /// A message was delivered several times before, so the next session takes one message at a time.
    Suspect,
    /// No message arrived for a while, so the subscription is renewed.
    Idle,
    /// The broker ended the session, or a batch timed out. The string describes the cause.
    Broken(String),
}

/// Batch size from which the queue counts as busy. The next batch then waits for [`LINGER`], so that more orders share
/// its cost.
const BUSY_MESSAGES: usize = 128;

/// Time that a batch waits for further messages. Waiting longer does not make a burst faster.
const LINGER: Duration = Duration::from_millis(20);

/// Number of batches per session that are received ahead into the shared buffer. The broker sends all available
/// messages to the first subscriber, and only through the buffer can other pipelines settle them.
const AHEAD_BATCHES: usize = 2;

impl<'a> SessionLoop<'a> {
    pub(crate) fn new(
        session: Session,
        processor: &'a mut BatchProcessor,
        guard: &'a mut PoisonGuard,
        receipts: &'a ReceiptLog,
    ) -> Self {
        let buffer = processor.buffer.join();
        Self {
            session,
            buffer,
            forward: ForwardBatch::default(),
            processor,
            guard,
            receipts,
        }
    }

    /// Works until the session ends. The broker then delivers all unacknowledged messages again: immediately, or after
    /// its `consumer_disconnected_timeout` if the node of the connection has crashed (RabbitMQ 4.3 and later).
    pub(crate) async fn run(mut self) -> SessionResult {
        let result = self.receive_and_process().await;
        let Self { session, buffer, .. } = self;

        // Other pipelines must not settle orders of messages that are about to return to the queue.
        drop(buffer);
        session.close().await;
        result
    }

    async fn receive_and_process(&mut self) -> SessionResult {
        let mut linger = Duration::ZERO;
        let retry_until = self.processor.context.retry_until.clone();

        loop {
            // While every order fails or all gateways are down, pause before each batch, which then serves as a probe.
            if let Some(wait) = self.processor.handler.pause_needed()
                && retry_until.sleep(wait).await.is_err()
            {
                return SessionResult::Shutdown;
            }

            let messages = match self.receive(linger).await {
                Ok(messages) => messages,
                Err(result) => return result,
            };

            let batch_kind = BatchKind::of(&messages);
            if batch_kind == BatchKind::Suspect && self.guard.rejects_suspects() {
                return SessionResult::Suspect;
            }

            linger = if messages.len() >= BUSY_MESSAGES {
                LINGER
            } else {
                Duration::ZERO
            };

            let limit = self.buffer_limit();
            let result = self
                .processor
                .process(messages, &mut self.buffer, &mut self.forward, limit)
                .await;
            let done = match result {
                Ok(done) => done,
                Err(Interrupted) if retry_until.shutdown().is_cancelled() => return SessionResult::Shutdown,
                Err(Interrupted) => {
                    return SessionResult::Broken("a batch took too long and returns to the queue".to_owned());
                }
            };
            if done.is_empty() {
                continue;
            }

            if let Err(error) = self.session.ack(&done).await {
                let end = self.session.end_after(&error).await;
                return self.broken(end);
            }

            self.processor.metrics.batches.inc();
            self.processor.metrics.messages.inc_by(done.len() as u64);

            if self.guard.count_batch(batch_kind) {
                return SessionResult::SingleModeOver;
            }
        }
    }

    /// Waits for work and returns received messages. The result is empty if there is other work: buffered orders are
    /// due, buffered messages are settled, or messages are ready to be forwarded.
    async fn receive(&mut self, linger: Duration) -> Result<Vec<TimeoutMessage>, SessionResult> {
        let BatchProcessor {
            kind,
            buffer,
            limits,
            context,
            clock,
            ..
        } = &*self.processor;
        let enough_orders = limits.orders_max * AHEAD_BATCHES * buffer.sessions();
        // Receiving ahead needs the buffer, which is not used in single mode or for gateway queries.
        let ahead_max = if self.guard.is_single() || !kind.is_held() {
            0
        } else {
            enough_orders
        };

        // Subscribe before reading the buffer, so that an order that is added in between still wakes this loop.
        let earlier_due = buffer.earlier_due();
        let now = clock.map(ServerTime::now);
        let has_enough = buffer.is_over_full() || now.is_some_and(|now| buffer.due_orders(now) >= enough_orders);
        let due_in = now.and_then(|now| buffer.next_due_in(now));

        // Wake up for the next buffered order or for the batch to forward, whichever comes first.
        let wake_in = [due_in, self.forward.ready_in()].into_iter().flatten().min();
        let idle_max = limits.renew_idle_after;

        let received = tokio::select! {
            biased;
            () = context.retry_until.shutdown().cancelled() => return Err(SessionResult::Shutdown),
            received = self.session.receive(limits.orders_max, ahead_max, linger), if !has_enough => received,
            () = sleep(wake_in.unwrap_or_default()), if wake_in.is_some() => return Ok(Vec::new()),
            () = earlier_due => return Ok(Vec::new()),
            () = self.buffer.wait_for_settled() => return Ok(Vec::new()),
            () = tokio::time::sleep(idle_max), if self.buffer.is_empty() => return Err(SessionResult::Idle),
        };

        match received {
            Some(messages) => {
                self.receipts.record(&messages);
                Ok(messages)
            }
            None => Err(self.broken(self.session.end())),
        }
    }

    /// Lowers the limit while the buffer, or the prefetch, is nearly used up.
    fn buffer_limit(&self) -> BufferLimit {
        if self.guard.is_single() {
            return BufferLimit::Nothing;
        }

        let limits = &self.processor.limits;
        let due_within = limits.margin.min(limits.batch_time_max);
        // More than three quarters of the prefetch are unacknowledged.
        let is_prefetch_used = 4 * self.session.unacked() > 3 * usize::from(limits.prefetch_max);
        let is_full = self.processor.buffer.is_full() || is_prefetch_used;

        BufferLimit::DueWithin(if is_full {
            due_within.min(DUE_WITHIN_WHEN_FULL)
        } else {
            due_within
        })
    }

    /// Ends a session that broke, and adapts later sessions if the cause was the broker's `consumer_timeout`.
    ///
    /// A batch that outlasts this timeout would be redelivered until the broker parks its messages. Batches are limited
    /// to a third of it, because a message may also have waited for the previous batch.
    fn broken(&mut self, end: SessionEnd) -> SessionResult {
        if let Some(batch_time_max) = end.consumer_timeout.map(|timeout| timeout / 3)
            && batch_time_max < self.processor.limits.batch_time_max
        {
            tracing::warn!(
                hold_max_s = batch_time_max.as_secs_f64(),
                "the broker's consumer_timeout is shorter than batches may take while a server is unavailable or \
                 slow; they now return to the queue sooner"
            );
            self.processor.shorten_batches(batch_time_max);
        }

        SessionResult::Broken(end.reason)
    }
}

/// Completes immediately for a zero wait. A timer would take up to a millisecond.
async fn sleep(wait: Duration) {
    if !wait.is_zero() {
        tokio::time::sleep(wait).await;
    }
}

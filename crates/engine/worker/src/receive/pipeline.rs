//! A pipeline is a long-running task that consumes one due queue.
//!
//! It works in sessions. A session is one subscription to the queue, during which `session_loop` receives, processes
//! and acknowledges messages. This file opens each session and decides what happens when it ends.
//!
//! A message may be the reason why a session broke. The next session therefore runs in *single mode*: it takes one
//! message at a time, which isolates that message. See `poison_guard`.

use broker::{Broker, BrokerError, Session};
use order::Shard;
use support::retry::Policy;

use super::batch_processor::BatchProcessor;
use super::poison_guard::PoisonGuard;
use super::ready_check::ReadyCheck;
use super::receipt_log::ReceiptLog;
use super::session_loop::{SessionLoop, SessionResult};
use crate::call::retry_until::{Interrupted, SHORT_BACK_OFF};

/// Consumer of one due queue.
pub(crate) struct Pipeline {
    pub(crate) broker: Broker,
    pub(crate) shard: Shard,
    /// True if the queue holds messages of foreign publishers: programs other than Overdue, such as a shop.
    pub(crate) is_foreign: bool,
    pub(crate) receipts: ReceiptLog,
    pub(crate) ready_check: ReadyCheck,
    pub(crate) processor: BatchProcessor,
}

impl Pipeline {
    /// Consumes the queue until shutdown.
    pub(crate) async fn run(mut self) {
        // The retries have no time limit, so the only possible error is an interruption by the shutdown.
        let _ = self.run_sessions().await;

        self.processor.publisher.close().await;
    }

    /// Runs one session after another, with a back-off after each failure.
    async fn run_sessions(&mut self) -> Result<(), Interrupted> {
        const PROBLEM: &str = "cannot consume messages";

        let retry_until = self.processor.context.retry_until.clone();
        let queue = self.queue_name();
        let mut connect_delays = Policy::RECONNECT.delays();
        let mut restart_delays = SHORT_BACK_OFF.delays();
        let mut poison_guard = PoisonGuard::default();
        let mut was_idle = false;
        let mut is_starting = true;

        loop {
            // Messages stay in the queue until the order store is ready for them. After a failure, an earlier check
            // proves nothing.
            let check = self.processor.handler.wait_until_ready(&retry_until);
            let time = if std::mem::take(&mut is_starting) || was_idle {
                self.ready_check
                    .run(self.processor.limits.renew_idle_after, check)
                    .await?
            } else {
                check.await?
            };
            if let Some(time) = time {
                self.processor.clock = Some(time);
            }

            poison_guard.start_session();
            let prefetch = poison_guard.prefetch(self.processor.limits.prefetch_max);
            let open = self.open_session(prefetch);
            let session = match retry_until.shutdown().run_until_cancelled(open).await {
                Some(Ok(session)) => session,
                Some(Err(error)) => {
                    retry_until.pause(&mut connect_delays, PROBLEM, &error).await?;
                    continue;
                }
                None => return Ok(()),
            };
            connect_delays.reset();

            // Renewing an idle subscription is routine, and would flood the log.
            if !was_idle {
                tracing::info!(queue, prefetch, "consuming");
            }

            let result = self.consume(session, &mut poison_guard).await;
            was_idle = matches!(result, SessionResult::Idle);

            match result {
                SessionResult::Shutdown => return Ok(()),
                SessionResult::Idle => {}
                SessionResult::SingleModeOver => restart_delays.reset(),
                SessionResult::Suspect => poison_guard.enter_single_mode(),
                SessionResult::Broken(error) => {
                    poison_guard.enter_single_mode();
                    retry_until.pause(&mut restart_delays, PROBLEM, &error).await?;
                }
            }
        }
    }

    fn queue_name(&self) -> String {
        if self.is_foreign {
            broker::foreign_due_queue(self.processor.kind, self.shard)
        } else {
            broker::due_queue(self.processor.kind, self.shard)
        }
    }

    async fn open_session(&self, prefetch: u16) -> Result<Session, BrokerError> {
        if self.is_foreign {
            Session::open_foreign(&self.broker, self.processor.kind, self.shard, prefetch).await
        } else {
            Session::open(&self.broker, self.processor.kind, self.shard, prefetch).await
        }
    }

    /// Processes messages until the session ends.
    async fn consume(&mut self, session: Session, poison_guard: &mut PoisonGuard) -> SessionResult {
        self.processor.metrics.consumers.inc();
        let session_loop = SessionLoop::new(session, &mut self.processor, poison_guard, &self.receipts);
        let result = session_loop.run().await;
        self.processor.metrics.consumers.dec();

        result
    }
}

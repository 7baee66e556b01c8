//! A pipeline is one task of the worker. Its session is one subscription to a due queue, and `session_loop` does the
//! work within it. After a session broke, the next takes one message at a time: this is single mode, which
//! `poison_guard` explains.

use broker::{Broker, BrokerError, Session};
use order::Shard;
use support::retry::Policy;

use super::batch_processor::BatchProcessor;
use super::poison_guard::PoisonGuard;
use super::receipt_log::ReceiptLog;
use super::session_loop::{SessionLoop, SessionResult};
use crate::call::retry_until::SHORT_BACK_OFF;

/// Consumer of one due queue. Opens a session, works until it ends, and opens the next one.
pub(crate) struct Pipeline {
    pub(crate) broker: Broker,
    pub(crate) shard: Shard,
    /// True if the queue holds messages of foreign publishers: programs other than Overdue, such as a shop.
    pub(crate) is_foreign: bool,
    pub(crate) receipts: ReceiptLog,
    pub(crate) processor: BatchProcessor,
}

impl Pipeline {
    /// Runs until shutdown. Opening a session is retried with back-off, and so is working after a session broke.
    pub(crate) async fn run(mut self) {
        let mut connect_delays = Policy::RECONNECT.delays();
        let mut break_delays = SHORT_BACK_OFF.delays();
        let mut guard = PoisonGuard::default();
        let mut is_renewal = false;
        let retry_until = self.processor.context.retry_until.clone();
        let queue = self.queue();
        while let Ok(time) = self.processor.handler.wait_until_ready(&retry_until).await {
            self.processor.clock = time.or(self.processor.clock);
            guard.begin_session();
            let prefetch = guard.prefetch(self.processor.limits.prefetch_max);
            let Some(opened) = retry_until.shutdown().run_until_cancelled(self.open(prefetch)).await else {
                break;
            };
            let (delays, error) = match opened {
                Err(error) => (&mut connect_delays, error.to_string()),
                Ok(session) => {
                    if !is_renewal {
                        tracing::info!(queue, prefetch, "consuming");
                    }
                    connect_delays.reset();
                    self.processor.metrics.consumers.inc();
                    let result = SessionLoop::new(session, &mut self.processor, &mut guard, &self.receipts)
                        .run()
                        .await;
                    self.processor.metrics.consumers.dec();
                    is_renewal = matches!(result, SessionResult::Idle);
                    match result {
                        SessionResult::Shutdown => break,
                        SessionResult::Idle => continue,
                        SessionResult::SingleModeOver => {
                            break_delays.reset();
                            continue;
                        }
                        SessionResult::Suspect => {
                            guard.enter_single_mode();
                            continue;
                        }
                        SessionResult::Broken(error) => {
                            guard.enter_single_mode();
                            (&mut break_delays, error)
                        }
                    }
                }
            };
            if retry_until
                .pause(delays, "cannot consume messages", &error)
                .await
                .is_err()
            {
                break;
            }
        }
        self.processor.publisher.close().await;
    }

    fn queue(&self) -> String {
        match self.is_foreign {
            true => broker::foreign_due_queue(self.processor.kind, self.shard),
            false => broker::due_queue(self.processor.kind, self.shard),
        }
    }

    async fn open(&self, prefetch: u16) -> Result<Session, BrokerError> {
        match self.is_foreign {
            true => Session::open_foreign(&self.broker, self.processor.kind, self.shard, prefetch).await,
            false => Session::open(&self.broker, self.processor.kind, self.shard, prefetch).await,
        }
    }
}

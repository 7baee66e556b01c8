use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use database::ServerTime;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use order::TimerId;
use store::StoreError;
use store::orders::Reply;
use time::OffsetDateTime;
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;
use trace::TraceParent;

use crate::call::failure_history::{FailureHistory, ReadinessCheck};
use crate::call::isolate_failures::FailureIsolator;
use crate::call::retry_until::{Interrupted, RetryUntil};
use crate::metrics::WorkerMetrics;
use crate::timers::{TimerCommand, Timers};

/// `SharedTimers` is the table of timers with the failure history of this process, which shows whether a single timer
/// or the database has caused a failure. All parts that fire timers use clones, which share the history.
#[derive(Clone)]
pub struct SharedTimers {
    pub(crate) table: Timers,
    pub(super) loads: FailureHistory<TimerId>,
    pub(super) writes: FailureHistory<TimerId>,
    commands: FailureHistory<TimerId>,
    /// Kinds of timers that may fire. `None` means every kind.
    expected_kinds: Option<Arc<BTreeSet<String>>>,
    pub(crate) metrics: WorkerMetrics,
    pub(crate) retry_until: RetryUntil,
    /// Permits for timers that are fired at the request of a client.
    pub(super) requests: Arc<Semaphore>,
}

/// Maximum number of simultaneous requests to fire a timer. Other timers are left to their messages.
const REQUESTS_MAX: usize = 16;

/// Log message while no command can be executed.
pub(crate) const COMMANDS_PROBLEM: &str = "commands to arm and cancel timers cannot be executed";

impl SharedTimers {
    /// Returns shared timers without a history. `expected_kinds` are the kinds that may fire (`None`: all). Calls are
    /// retried until `shutdown`.
    #[must_use]
    pub fn new(
        timers: Timers,
        expected_kinds: Option<BTreeSet<String>>,
        metrics: WorkerMetrics,
        shutdown: CancellationToken,
    ) -> Self {
        Self {
            retry_until: RetryUntil::until_shutdown(shutdown, metrics.waits.clone()),
            requests: Arc::new(Semaphore::new(REQUESTS_MAX)),
            table: timers,
            loads: FailureHistory::default(),
            writes: FailureHistory::default(),
            commands: FailureHistory::default(),
            expected_kinds: expected_kinds.map(Arc::new),
            metrics,
        }
    }

    /// Returns a copy that shares the history, but makes its calls through `timers`, which has its own connections.
    #[must_use]
    pub fn with_timers(&self, timers: Timers) -> Self {
        Self {
            table: timers,
            ..self.clone()
        }
    }

    /// Returns true if timers of this kind may fire.
    #[must_use]
    pub fn is_expected(&self, id: &TimerId) -> bool {
        self.expected_kinds
            .as_ref()
            .is_none_or(|kinds| kinds.contains(id.kind()))
    }

    /// Returns the problem that keeps every timer from being fired or armed, if there is one, and its duration.
    #[must_use]
    pub fn problem(&self) -> Option<(String, Duration)> {
        let problem = [&self.writes, &self.loads, &self.commands]
            .into_iter()
            .find_map(FailureHistory::problem)?;
        Some((problem.text, problem.since.elapsed()))
    }

    /// Executes commands. The reply has an entry for each timer.
    pub(crate) async fn command(
        &self,
        commands: &[TimerCommand],
        trace: Option<&TraceParent>,
        retry_until: &RetryUntil,
    ) -> Result<Reply<(), TimerId>, Interrupted> {
        let isolator = FailureIsolator::new(self, &self.commands, retry_until, COMMANDS_PROBLEM);
        let now = ServerTime::from(OffsetDateTime::now_utc());

        let execute = |part| self.table.command(part, trace).boxed();
        isolator.call(commands, |command| &command.id, now, execute).await
    }
}

impl ReadinessCheck for SharedTimers {
    fn ready(&self) -> BoxFuture<'_, Result<ServerTime, StoreError>> {
        self.table.ready().boxed()
    }
}

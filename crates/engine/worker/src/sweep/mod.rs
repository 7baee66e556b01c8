//! The sweep: a periodic scan for orders past their deadline and timers past their time, whose messages were lost.

pub(crate) mod gateway_sweep;
pub(crate) mod incomplete_round;
pub(crate) mod order_sweep;
pub(crate) mod sweep_back_off;
pub(crate) mod sweep_settings;
pub(crate) mod timer_sweep;
mod waiting_orders;

use std::pin::pin;
use std::time::{Duration, Instant};

use database::Client;
use periodic::{Lead, LoopName, Next, Periodic, Progress, Runner, Schedule, Warning};
use store::StoreError;
use store::orders::backlog::{Backlog, BacklogState};
use store::orders::sweep_lock::SweepLock;
use support::boxed;
use trace::Throttle;

use self::incomplete_round::IncompleteRound;
use self::order_sweep::{Duty, OrderSweep, Remainder};
use self::sweep_settings::SweepSettings;
use self::timer_sweep::TimerSweep;
use crate::gateway::gateways::Gateways;
use crate::metrics::WorkerMetrics;
use crate::resolve::shared_store::SharedStore;
use crate::resolve::shared_timers::SharedTimers;

/// Interval at which the lock is checked during a round, in which a single page may wait for a minute.
const LOCK_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Minimum pause between two rounds while a backlog is being closed.
const BUSY_PAUSE: Duration = Duration::from_secs(5);

/// `Sweep` closes overdue orders and fires timers whose message never arrived. One process at a time does so, as the
/// leader; the others only assist with a large [`Backlog`]. The sweep needs no broker.
///
/// The sweep publishes nothing, not even orders whose gateways must be queried: it queries them itself. While a gateway
/// is down, each round would otherwise publish the same orders again, and each of those messages would be retried
/// separately.
pub struct Sweep {
    /// Connections for the lock of the leader.
    client: Client,
    backlog: Backlog,
    has_gateways: bool,
    orders: OrderSweep,
    timers: TimerSweep,
    settings: SweepSettings,
    metrics: WorkerMetrics,
    warnings: Throttle,
    runner: Runner,
}

impl Sweep {
    /// Returns a sweep that starts with [`Sweep::run`]. Processes compete for the lead in the database of `client`.
    #[must_use]
    pub fn new(
        store: SharedStore,
        timers: SharedTimers,
        client: Client,
        gateways: &Gateways,
        settings: SweepSettings,
        runner: Runner,
    ) -> Self {
        let metrics = gateways.metrics();
        let orders = OrderSweep::new(store, gateways, runner.shutdown().clone());
        let timers = TimerSweep::new(timers, settings.keep_timers);
        Self {
            backlog: Backlog::new(client.clone()),
            has_gateways: !gateways.is_empty(),
            client,
            orders,
            timers,
            settings,
            metrics,
            warnings: Throttle::default(),
            runner,
        }
    }

    /// Runs until shutdown. While another process leads, this one tries to take over.
    #[boxed]
    pub async fn run(self) {
        let runner = self.runner.clone();
        let stopped = runner
            .run(Rounds {
                sweep: self,
                lead: None,
            })
            .await;
        stopped.sweep.metrics.sweep_leader.set(0);
    }

    /// Takes the lead, unless another process has it.
    async fn try_to_lead(&self) -> Result<Option<(Lead, SweepLock)>, StoreError> {
        let Some(lock) = SweepLock::acquire(&self.client).await? else {
            return Ok(None);
        };

        tracing::info!("sweeping as the leader");
        self.metrics.sweep_leader.set(1);
        Ok(Some((self.runner.leadership().take(), lock)))
    }

    /// Sweeps orders and timers at the same time, so that a problem with orders does not delay timers, or the reverse.
    async fn run_round(&mut self, lock: &SweepLock, progress: &Progress) -> Result<Next, IncompleteRound> {
        let started_at = Instant::now();
        let backlog = self.read_backlog().await;

        let SweepSettings { grace, page_orders, .. } = self.settings;
        let before_page = || {
            progress.step();
            lock.check()
        };

        let orders = self.orders.run_round(Duty::Lead, grace, page_orders, before_page);
        let timers = self.timers.run_round(grace, page_orders, before_page);
        let (orders, timers) = tokio::join!(orders, timers);

        if (backlog.is_moving || backlog.total > 0)
            && let Err(error) = self.backlog.count().await
        {
            self.warn_of_backlog(&error);
        }

        if matches!(orders, Err(IncompleteRound::NoPages)) {
            if self.warnings.lets_through("no pages").is_some() {
                tracing::warn!("the sweep skips orders, because this order store cannot list overdue ones");
            }
            return timers.map(|()| Next::Scheduled);
        }
        Ok(self.next_round(timers.and(orders)?, &backlog, started_at))
    }

    /// Settles orders of a large backlog beside the leader, because each process has its own rate limits.
    async fn assist(&mut self, progress: &Progress) -> Result<Next, IncompleteRound> {
        let started_at = Instant::now();
        let backlog = self.read_backlog().await;
        if !self.has_gateways || !backlog.is_large() {
            self.orders.stand_by().await;
            return Ok(Next::Standby);
        }

        let SweepSettings { grace, page_orders, .. } = self.settings;
        let before_page = || {
            progress.step();
            std::future::ready(Ok(()))
        };

        let round = self.orders.run_round(Duty::Assist, grace, page_orders, before_page);
        let remainder = round.await?;
        Ok(self.next_round(remainder, &backlog, started_at))
    }

    /// Returns the state of the backlog. After an error, the round runs as if there were none.
    async fn read_backlog(&mut self) -> BacklogState {
        let state = self.backlog.state().await;
        let state = state
            .inspect_err(|error| self.warn_of_backlog(error))
            .unwrap_or_default();

        self.orders.set_backlog_before(state.due_before);
        state
    }

    fn warn_of_backlog(&self, error: &StoreError) {
        if let Some(more) = self.warnings.lets_through("backlog") {
            tracing::warn!(%error, more, "cannot track the progress of old orders");
        }
    }

    /// Shortens the pause while work is left.
    fn next_round(&self, remainder: Remainder, backlog: &BacklogState, started_at: Instant) -> Next {
        let pause = match remainder {
            Remainder::Pages => Duration::ZERO,
            // The gateways have work, so the pause can grow to limit the load of listing many orders.
            Remainder::AtGateways => BUSY_PAUSE.max(started_at.elapsed() * 10),
            Remainder::Nothing if backlog.is_moving && backlog.remaining > 0 => BUSY_PAUSE,
            Remainder::Nothing => return Next::Scheduled,
        };
        Next::After(pause.min(self.settings.every))
    }
}

/// Loop of the sweep. Without the lead, a round first competes for it.
struct Rounds {
    sweep: Sweep,
    lead: Option<(Lead, SweepLock)>,
}

impl Periodic for Rounds {
    type Error = IncompleteRound;

    fn schedule(&self) -> Schedule {
        Schedule::new(LoopName::Sweep, self.sweep.settings.every)
            .jittered()
            .finish_round()
    }

    async fn round(&mut self, progress: &Progress) -> Result<Next, IncompleteRound> {
        if self.lead.is_none() {
            self.lead = self.sweep.try_to_lead().await.map_err(IncompleteRound::CannotLead)?;
        }
        let Some((lead, lock)) = self.lead.take() else {
            return self.sweep.assist(progress).await;
        };

        let metrics = self.sweep.metrics.clone();
        let result = {
            let mut round = pin!(self.sweep.run_round(&lock, progress));
            tokio::select! {
                result = &mut round => result,
                error = wait_for_failed_check(&lock) => {
                    give_up(lead, &error, &metrics);

                    // The round may be in the middle of a close, so it finishes its page.
                    let _ = tokio::join!(lock.release(), round);
                    return Err(IncompleteRound::LockLost(error));
                }
            }
        };

        match &result {
            Err(IncompleteRound::LockLost(error)) => give_up(lead, error, &metrics),
            _ => self.lead = Some((lead, lock)),
        }
        let next = result?;

        metrics.sweep_rounds.inc();
        Ok(next)
    }

    fn warn(error: &IncompleteRound, warning: Warning) {
        // The other errors are logged when they occur, which may be a minute before the round ends.
        if let IncompleteRound::CannotLead(error) = error {
            tracing::warn!(%error, more = warning.more, "this process cannot lead the sweep");
        }
    }
}

/// Waits until this process must not lead the sweep any longer, and returns the reason.
async fn wait_for_failed_check(lock: &SweepLock) -> StoreError {
    loop {
        tokio::time::sleep(LOCK_CHECK_INTERVAL).await;
        if let Err(error) = lock.check().await {
            return error;
        }
    }
}

fn give_up(lead: Lead, error: &StoreError, metrics: &WorkerMetrics) {
    drop(lead);
    tracing::warn!(%error, "this process stops leading the sweep; another one may take over");
    metrics.sweep_leader.set(0);
}

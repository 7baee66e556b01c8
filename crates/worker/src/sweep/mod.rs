//! The sweep: a periodic scan for orders past their deadline and timers past their time, whose messages were lost.

pub(crate) mod gateway_sweep;
pub(crate) mod incomplete_round;
pub(crate) mod order_sweep;
pub(crate) mod sweep_back_off;
pub(crate) mod sweep_settings;
pub(crate) mod timer_sweep;

use std::pin::pin;
use std::time::Duration;

use database::Client;
use store::{StoreError, SweepLock};
use support::retry;
use tokio_util::sync::CancellationToken;
use trace::Throttle;

use self::incomplete_round::IncompleteRound;
use self::order_sweep::OrderSweep;
use self::sweep_settings::SweepSettings;
use self::timer_sweep::TimerSweep;
use crate::gateway::gateways::Gateways;
use crate::metrics::WorkerMetrics;
use crate::resolve::shared_store::SharedStore;
use crate::resolve::shared_timers::SharedTimers;

/// Interval at which the lock is checked during a round, in which a single page may wait for a minute.
const LOCK_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// `Sweep` closes overdue orders and fires timers whose message never arrived. One process at a time does so, as the
/// leader. The sweep needs no broker.
///
/// The sweep publishes nothing, not even orders whose gateways must be queried: it queries them itself. While a gateway
/// is down, each round would otherwise publish the same orders again, and each of those messages would be retried
/// separately.
pub struct Sweep {
    /// Connections for the lock of the leader.
    client: Client,
    orders: OrderSweep,
    timers: TimerSweep,
    settings: SweepSettings,
    metrics: WorkerMetrics,
    warnings: Throttle,
    shutdown: CancellationToken,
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
        shutdown: CancellationToken,
    ) -> Self {
        let metrics = gateways.metrics();
        let orders = OrderSweep::new(store, gateways, shutdown.clone());
        let timers = TimerSweep::new(timers, settings.keep_timers);
        Self {
            client,
            orders,
            timers,
            settings,
            metrics,
            warnings: Throttle::default(),
            shutdown,
        }
    }

    /// Runs until shutdown. While another process leads, this one tries to take over.
    pub async fn run(mut self) {
        while !self.shutdown.is_cancelled() {
            match SweepLock::acquire(&self.client).await {
                Ok(Some(lock)) => {
                    tracing::info!("sweeping as the leader");
                    self.metrics.sweep_leader.set(1);
                    self.run_rounds(&lock).await;
                    self.metrics.sweep_leader.set(0);
                }
                Ok(None) => {}
                Err(error) => {
                    if let Some(more) = self.warnings.lets_through("lead") {
                        tracing::warn!(%error, more, "this process cannot lead the sweep");
                    }
                }
            }

            self.pause().await;
        }
    }

    async fn run_rounds(&mut self, lock: &SweepLock) {
        let metrics = self.metrics.clone();

        while !self.shutdown.is_cancelled() {
            let result = {
                let mut round = pin!(self.run_round(lock));
                tokio::select! {
                    result = &mut round => result,
                    error = wait_for_failed_check(lock) => {
                        report_lost_lead(&error, &metrics);

                        // The round may be in the middle of a close, so it finishes its page.
                        let _ = tokio::join!(lock.release(), round);
                        return;
                    }
                }
            };

            match result {
                Ok(()) => {
                    self.metrics.sweep_rounds.inc();
                }
                Err(IncompleteRound::LockLost(error)) => return report_lost_lead(&error, &metrics),
                Err(IncompleteRound::Interrupted | IncompleteRound::NoPages) => {}
            }
            self.pause().await;
        }
    }

    /// Sweeps orders and timers at the same time, so that a problem with orders does not delay timers, or the reverse.
    async fn run_round(&mut self, lock: &SweepLock) -> Result<(), IncompleteRound> {
        let SweepSettings { grace, page_orders, .. } = self.settings;
        let orders = self.orders.run_round(grace, page_orders, || lock.check());
        let timers = self.timers.run_round(grace, page_orders, || lock.check());
        let (orders, timers) = tokio::join!(orders, timers);

        if matches!(orders, Err(IncompleteRound::NoPages)) {
            if self.warnings.lets_through("no pages").is_some() {
                tracing::warn!("the sweep skips orders, because this order store cannot list overdue ones");
            }
            return timers;
        }
        timers.and(orders)
    }

    async fn pause(&self) {
        self.shutdown
            .run_until_cancelled(tokio::time::sleep(retry::jittered(self.settings.every)))
            .await;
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

fn report_lost_lead(error: &StoreError, metrics: &WorkerMetrics) {
    tracing::warn!(%error, "this process stops leading the sweep; another one may take over");
    metrics.sweep_leader.set(0);
}

//! The heartbeat of a process: every five seconds it stores its counters, circuit breakers and delayed loops in the
//! database, for the console and `overdue doctor`. It also reads which open circuit breakers operators want to be
//! probed now. A second loop records the totals for the console's charts.

use std::collections::HashMap;
use std::time::Duration;

use database::Client;
use periodic::{LoopName, Next, Periodic, Progress, Runner, Schedule, Warning};
use store::StoreError;
use store::monitoring::{
    CircuitTarget, DelayedLoop, HEARTBEAT_EVERY, Heartbeat, Lateness, ProbeRequest, Processes, Startup,
};
use support::retry;
use time::OffsetDateTime;
use uuid::Uuid;
use webhook::EndpointStates;
use worker::{Gateways, OutcomeKind, WorkerMetrics};

use super::metrics::RoleMetrics;
use crate::telemetry::dropped_lines;

/// The parts of the process that its heartbeats describe.
pub(super) struct HeartbeatSource {
    pub(super) roles: Vec<String>,
    pub(super) follows_mode: bool,
    pub(super) startup: Startup,
    pub(super) metrics: RoleMetrics,
    pub(super) gateways: Gateways,
    pub(super) endpoints: EndpointStates,
}

/// Stores the heartbeats of one process.
pub(super) struct HeartbeatWriter {
    runner: Runner,
    processes: Processes,
    source: HeartbeatSource,
    id: String,
    host: String,
    started_at: OffsetDateTime,
    /// Time of the last handled probe request per gateway or endpoint, so that each request causes one probe.
    probed: HashMap<(CircuitTarget, String), OffsetDateTime>,
    /// True once the database has a row for this process.
    is_stored: bool,
}

/// Pause after a failure to record the totals of a minute. It keeps a slow statement from running all the time.
const MINUTE_RETRY_DELAY: Duration = Duration::from_secs(25);

const NOT_STORED: &str = "cannot store the heartbeat of this process";

impl Periodic for HeartbeatWriter {
    type Error = StoreError;

    fn schedule(&self) -> Schedule {
        Schedule::new(LoopName::Heartbeat, HEARTBEAT_EVERY).finish_round()
    }

    async fn round(&mut self, _: &Progress) -> Result<Next, StoreError> {
        self.store().await?;
        Ok(Next::Scheduled)
    }

    fn warn(error: &StoreError, warning: Warning) {
        tracing::warn!(%error, more = warning.more, "{NOT_STORED}");
    }
}

impl HeartbeatWriter {
    pub(super) fn new(client: Client, source: HeartbeatSource, runner: Runner) -> Self {
        Self {
            processes: Processes::new(client),
            runner,
            source,
            id: Uuid::now_v7().to_string(),
            host: whoami::hostname().unwrap_or_else(|_| "unknown".to_owned()),
            started_at: OffsetDateTime::now_utc(),
            probed: HashMap::new(),
            is_stored: false,
        }
    }

    /// Stores heartbeats until the runner stops, and then removes the row of the process, so that it is not reported as
    /// missing.
    pub(super) async fn run(self) {
        let mut writer = self.runner.clone().run(self).await;

        // A last heartbeat stores the work that was done since the previous one.
        if let Err(error) = writer.store().await {
            tracing::warn!(%error, "{NOT_STORED}");
        }
        let _ = writer.processes.remove(&writer.id).await;
    }

    async fn store(&mut self) -> Result<(), StoreError> {
        let lateness = self
            .source
            .metrics
            .worker
            .as_ref()
            .map_or_else(Lateness::default, WorkerMetrics::take_lateness);
        let heartbeat = self.heartbeat(lateness.clone());

        match self.processes.record_heartbeat(&heartbeat).await {
            Ok(probes) => {
                self.is_stored = true;
                probes.into_iter().for_each(|probe| self.probe(probe));
                Ok(())
            }
            Err(error) => {
                if let Some(worker) = &self.source.metrics.worker {
                    // `take_lateness` has reset the figures. They are put back, so that the next heartbeat has them.
                    worker.restore_lateness(&lateness);
                }
                Err(error)
            }
        }
    }

    fn heartbeat(&self, lateness: Lateness) -> Heartbeat {
        let HeartbeatSource {
            roles,
            follows_mode,
            startup,
            metrics,
            gateways,
            endpoints,
        } = &self.source;
        let worker = metrics.worker.as_ref();
        let mut counters = metrics.counters();
        counters.extend([
            ("steps_left_out", gateways.step_log().left_out()),
            ("log_lines_dropped", dropped_lines()),
        ]);

        Heartbeat {
            id: self.id.clone(),
            host: self.host.clone(),
            pid: std::process::id(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            roles: roles.clone(),
            started_at: self.started_at,
            startup: Some(startup.clone()),
            is_first: !self.is_stored,
            follows_mode: *follows_mode,
            sweep_leader: self.runner.leadership().is_leader(),
            held_orders: worker.map_or(0, |worker| worker.held_orders.get()),
            counters: counters
                .into_iter()
                .map(|(name, count)| (name.to_owned(), count))
                .collect(),
            circuits: gateways.circuits().into_iter().chain(endpoints.circuits()).collect(),
            delayed_loops: Some(self.delayed_loops()),
            lateness,
            paid: metrics.paid(),
            fired: worker.map_or(0, |worker| worker.timers(OutcomeKind::Fired)),
            rescued: worker.map_or(0, |worker| worker.rescued.get() + worker.timers_rescued.get()),
        }
    }

    /// Returns the loops that fail or are slow, so that a healthy process stores an empty list. The heartbeat's own
    /// loop is left out, because it has recovered if the list arrives.
    fn delayed_loops(&self) -> Vec<DelayedLoop> {
        self.runner
            .statuses()
            .into_iter()
            .filter(|status| status.name != LoopName::Heartbeat)
            .filter(|status| status.error.is_some() || status.delay > HEARTBEAT_EVERY)
            .map(|status| DelayedLoop::new(status.name.as_str(), status.delay, status.error.as_deref()))
            .collect()
    }

    /// Makes an open circuit breaker send a probe now, unless an earlier heartbeat has returned the same request.
    fn probe(&mut self, probe: ProbeRequest) {
        let ProbeRequest {
            target,
            name,
            requested_at,
        } = probe;
        let previous = self.probed.insert((target, name.clone()), requested_at);
        if previous == Some(requested_at) {
            return;
        }

        match target {
            CircuitTarget::Gateway => self.source.gateways.probe_now(&name),
            CircuitTarget::Endpoint => self.source.endpoints.probe_now(&name),
        }
    }
}

/// Loop that records the totals of each minute in this database.
pub(super) struct MinuteTotals(pub(super) Client);

impl Periodic for MinuteTotals {
    type Error = StoreError;

    fn schedule(&self) -> Schedule {
        Schedule::new(LoopName::MinuteTotals, Duration::from_mins(1)).retry_after(MINUTE_RETRY_DELAY)
    }

    async fn round(&mut self, _: &Progress) -> Result<Next, StoreError> {
        let until_next_minute = store::monitoring::record_minute(&self.0).await?;

        // The processes come at different times, so that only the first one counts the backlogs.
        Ok(Next::After(until_next_minute + retry::jittered(HEARTBEAT_EVERY / 2)))
    }

    fn warn(error: &StoreError, warning: Warning) {
        // Not a warning, because heartbeats report an outage, and the charts show a gap.
        tracing::debug!(%error, more = warning.more, "cannot record the totals of this minute");
    }
}

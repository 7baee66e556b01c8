//! Metrics that are queried from the servers every ten seconds, and the state of the connection pools.

use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use broker::{Management, QueueState};
use database::{Client, PoolState, SqlxPool};
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use relay::Backlog;
use tokio::time::timeout;

use crate::telemetry::dropped_lines;

/// Queries the servers every ten seconds.
pub(super) struct Sampler {
    pub(super) pool: SqlxPool,
    pub(super) client: Client,
    /// RabbitMQ's management API and the virtual host; `None` if it is not set up.
    pub(super) management: Option<(Management, String)>,
}

/// The latest results and the pools, as Prometheus reads them.
#[derive(Clone, Default)]
pub(super) struct Samples {
    latest: Arc<Mutex<Latest>>,
    pools: Vec<(&'static str, PoolProbe)>,
}

/// The latest result of each query; `None` if the server did not answer, because an old figure would hide that.
#[derive(Default)]
struct Latest {
    backlog: Option<Backlog>,
    orders_past_deadline: Option<i64>,
    timers_past_due: Option<i64>,
    refunds_needing_person: Option<i64>,
    parked: Option<i64>,
    /// Queues of Overdue; also empty if the management API is not set up.
    queues: Vec<QueueState>,
    failures: u64,
}

type PoolProbe = Arc<dyn Fn() -> PoolState + Send + Sync>;

type Labels = Vec<(&'static str, String)>;

/// Time between two queries, and the longest time that one may take.
const SAMPLE_INTERVAL: Duration = Duration::from_secs(10);

impl Sampler {
    /// Runs until it is dropped.
    pub(super) async fn run(self, samples: Samples) {
        let mut ticks = tokio::time::interval(SAMPLE_INTERVAL);
        loop {
            ticks.tick().await;
            let backlog = in_time(async { relay::backlog(&mut *self.pool.get().await.ok()?).await.ok() }).await;
            let past = in_time(async { store::orders_past_deadline(&self.client).await.ok() }).await;
            let timers = in_time(async { store::timers_past_due(&self.client).await.ok() }).await;
            let refunds = in_time(async { store::refunds_needing_operator(&self.client).await.ok() }).await;
            let parked = in_time(async { store::parked_messages(&self.client).await.ok() }).await;
            let queues = match &self.management {
                None => Some(Vec::new()),
                Some((management, vhost)) => in_time(async { management.queues(vhost).await.ok() }).await,
            };
            let mut latest = samples.latest.lock().unwrap_or_else(PoisonError::into_inner);
            let of_database = [past, timers, refunds, parked];
            if backlog.is_none() || of_database.iter().any(Option::is_none) || queues.is_none() {
                latest.failures += 1;
            }
            (latest.backlog, latest.orders_past_deadline, latest.refunds_needing_person) = (backlog, past, refunds);
            (latest.timers_past_due, latest.parked) = (timers, parked);
            latest.queues = queues.unwrap_or_default();
            latest.queues.retain(|queue| queue.name.starts_with("overdue."));
        }
    }
}

/// Gives up on a server that does not answer.
async fn in_time<T>(question: impl Future<Output = Option<T>>) -> Option<T> {
    timeout(SAMPLE_INTERVAL, question).await.ok().flatten()
}

impl Samples {
    /// Adds a pool to the metrics.
    pub(super) fn add_pool(&mut self, name: &'static str, state: impl Fn() -> PoolState + Send + Sync + 'static) {
        self.pools.push((name, Arc::new(state)));
    }
}

impl fmt::Debug for Samples {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Samples")
    }
}

impl Collector for Samples {
    fn encode(&self, encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let mut page = Page(encoder);
        let version = vec![("version", env!("CARGO_PKG_VERSION").to_owned())];
        page.gauges("build_info", "Version of the program", &[(version, 1.0)])?;
        let help = "Log lines that were dropped because standard error was not read";
        page.counter("log_lines_dropped", help, dropped_lines())?;
        let mut pools = Vec::new();
        for (name, state) in &self.pools {
            let PoolState { open, idle, max, .. } = state();
            for (state, count) in [("used", open.saturating_sub(idle)), ("idle", idle), ("max", max)] {
                pools.push((vec![("pool", (*name).to_owned()), ("state", state.to_owned())], count as f64));
            }
        }
        let help = "Database connections: used, idle, and the maximum";
        page.gauges("database_pool_connections", help, &pools)?;
        self.latest.lock().unwrap_or_else(PoisonError::into_inner).encode(&mut page)
    }
}

impl Latest {
    fn encode(&self, page: &mut Page<'_>) -> fmt::Result {
        page.counter("sample_failures", "Queries for metrics that a server did not answer", self.failures)?;
        if let Some(backlog) = self.backlog {
            let kind = |name: &str| vec![("kind", name.to_owned())];
            let rows = [(kind("timeout"), backlog.timeouts as f64), (kind("event"), backlog.events as f64)];
            page.gauges("outbox_rows", "Outbox rows that are not sent yet", &rows)?;
            let help = "Age of the oldest row in the outbox";
            page.gauge("outbox_oldest_age_seconds", help, backlog.oldest_age_s)?;
        }
        if let Some(orders) = self.orders_past_deadline {
            let help = "Pending orders whose deadline passed at least a minute ago";
            page.gauge("orders_past_deadline", help, orders as f64)?;
        }
        if let Some(timers) = self.timers_past_due {
            let help = "Armed timers that were due at least a minute ago";
            page.gauge("timers_past_due", help, timers as f64)?;
        }
        if let Some(refunds) = self.refunds_needing_person {
            page.gauge("refunds_needing_person", "Refunds that need an operator", refunds as f64)?;
        }
        if let Some(parked) = self.parked {
            page.gauge("parked_messages", "Parked messages that need an operator", parked as f64)?;
        }
        if self.queues.is_empty() {
            return Ok(());
        }
        let of = |value: fn(&QueueState) -> u64| -> Vec<(Labels, f64)> {
            self.queues.iter().map(|queue| (vec![("queue", queue.name.clone())], value(queue) as f64)).collect()
        };
        page.gauges("queue_messages", "Messages in a queue", &of(|queue| queue.messages.unwrap_or(0)))?;
        page.gauges(
            "queue_letters_held",
            "Expired messages whose dead-lettering is not confirmed: all messages of the queue, less ready and unacked ones",
            &of(QueueState::held),
        )?;
        page.gauges("queue_consumers", "Consumers of a queue", &of(|queue| queue.consumers))
    }
}

/// Encodes metrics, each with all its values.
struct Page<'a>(DescriptorEncoder<'a>);

impl Page<'_> {
    fn counter(&mut self, name: &str, help: &str, value: u64) -> fmt::Result {
        ConstCounter::new(value).encode(self.0.encode_descriptor(name, help, None, MetricType::Counter)?)
    }

    fn gauge(&mut self, name: &str, help: &str, value: f64) -> fmt::Result {
        ConstGauge::new(value).encode(self.0.encode_descriptor(name, help, None, MetricType::Gauge)?)
    }

    fn gauges(&mut self, name: &str, help: &str, values: &[(Labels, f64)]) -> fmt::Result {
        let mut metric = self.0.encode_descriptor(name, help, None, MetricType::Gauge)?;
        for (labels, value) in values {
            ConstGauge::new(*value).encode(metric.encode_family(labels)?)?;
        }
        Ok(())
    }
}

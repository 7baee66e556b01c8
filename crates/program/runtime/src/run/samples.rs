//! Metrics that are queried from the servers every ten seconds, and the state of the connection pools.

use std::fmt;
use std::sync::Arc;
use std::time::{Duration, Instant};

use broker::{Management, QueueState};
use database::{Client, PoolState, SqlxPool};
use parking_lot::Mutex;
use periodic::{LoopName, Next, Periodic, Progress, Schedule, Warning};
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use relay::Backlog;
use store::orders::remote::{ShopClock, Sightings};
use tokio::time::timeout;

use crate::telemetry::dropped_lines;

/// Queries the servers every ten seconds.
pub(super) struct Sampler {
    pub(super) samples: Samples,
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

/// The latest result of each query. If a server does not respond, its figures are removed, because old figures would
/// hide the outage. `failures` counts the rounds in which a query failed.
#[derive(Default)]
struct Latest {
    backlog: Option<Backlog>,
    counts: Vec<Count>,
    shop_clock: Option<ShopClock>,
    /// Queues of Overdue; also empty if the management API is not set up.
    queues: Vec<QueueState>,
    failures: u64,
}

/// A gauge that counts rows.
struct Count {
    name: &'static str,
    help: &'static str,
    /// `None` if the query failed.
    value: Option<i64>,
}

/// Function that returns the current state of a connection pool.
type PoolProbe = Arc<dyn Fn() -> PoolState + Send + Sync>;

type Labels = Vec<(&'static str, String)>;

/// Interval between queries, and the longest time that one may take.
const SAMPLE_INTERVAL: Duration = Duration::from_secs(10);

impl Periodic for Sampler {
    type Error = String;

    fn schedule(&self) -> Schedule {
        Schedule::new(LoopName::Samples, SAMPLE_INTERVAL)
    }

    async fn round(&mut self, _: &Progress) -> Result<Next, Self::Error> {
        let started = Instant::now();
        let mut queries = Queries::default();
        let backlog = queries.run(self.backlog()).await;
        let counts = self.counts(&mut queries).await;
        let shop_clock = queries.run(Sightings::new(self.client.clone()).clock()).await;
        let queues = match &self.management {
            None => Some(Vec::new()),
            Some((management, vhost)) => queries.run(management.queues(vhost)).await,
        };

        let mut latest = self.samples.latest.lock();
        latest.failures += u64::from(queries.first_error.is_some());
        latest.backlog = backlog;
        latest.counts = counts;
        latest.shop_clock = shop_clock;
        latest.queues = queues.unwrap_or_default();
        latest.queues.retain(|queue| queue.name.starts_with("overdue."));

        match queries.first_error {
            Some(error) => Err(error),
            None => Ok(Next::After(SAMPLE_INTERVAL.saturating_sub(started.elapsed()))),
        }
    }

    /// Logs nothing, because `overdue_sample_failures_total` counts the failures.
    fn warn(_: &Self::Error, _: Warning) {}
}

impl Sampler {
    async fn backlog(&self) -> anyhow::Result<Backlog> {
        let mut connection = self.pool.get().await?;
        Ok(relay::backlog(&mut connection).await?)
    }

    async fn counts(&self, queries: &mut Queries) -> Vec<Count> {
        let orders = queries
            .run(doctor::health::overdue_counts(
                &self.client,
                store::sql::REPORTING_GRACE,
            ))
            .await;
        let timers = queries.run(doctor::health::timers_past_due(&self.client)).await;
        let refunds = queries
            .run(doctor::health::refunds_needing_operator(&self.client))
            .await;
        let parked = queries.run(doctor::health::parked_messages(&self.client)).await;
        let pause = queries.run(store::pause::current_pause(&self.client)).await;

        vec![
            Count {
                name: "paused",
                help: "1 while an operator has paused the closing of orders",
                value: pause.map(|since| i64::from(since.is_some())),
            },
            Count {
                name: "orders_past_deadline",
                help: "Orders without a trade at a gateway that are overdue by more than a minute",
                value: orders.map(|orders| orders.without_trade),
            },
            Count {
                name: "orders_past_deadline_at_gateway",
                help: "Orders with a trade at a gateway that are overdue by more than a minute",
                value: orders.map(|orders| orders.at_gateway),
            },
            Count {
                name: "timers_past_due",
                help: "Armed timers that were due at least a minute ago",
                value: timers,
            },
            Count {
                name: "refunds_needing_person",
                help: "Payments and refunds that need attention",
                value: refunds,
            },
            Count {
                name: "parked_messages",
                help: "Parked messages that need attention",
                value: parked,
            },
        ]
    }
}

/// The queries of one round.
#[derive(Default)]
struct Queries {
    first_error: Option<String>,
}

impl Queries {
    /// Returns the result of a query, or `None` if it fails or times out.
    async fn run<T, E: fmt::Display>(&mut self, query: impl Future<Output = Result<T, E>>) -> Option<T> {
        let error = match timeout(SAMPLE_INTERVAL, query).await {
            Ok(Ok(value)) => return Some(value),
            Ok(Err(error)) => error.to_string(),
            Err(_) => format!("a query has taken more than {} s", SAMPLE_INTERVAL.as_secs()),
        };

        self.first_error.get_or_insert(error);
        None
    }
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
        let mut writer = MetricWriter(encoder);
        let version = vec![("version", env!("CARGO_PKG_VERSION").to_owned())];
        writer.gauges("build_info", "Version of the program", &[(version, 1.0)])?;

        let help = "Log lines that were dropped because standard error was not read";
        writer.counter("log_lines_dropped", help, dropped_lines())?;

        let mut pools = Vec::new();
        for (name, probe) in &self.pools {
            let PoolState { open, idle, max, .. } = probe();
            for (state, count) in [("used", open.saturating_sub(idle)), ("idle", idle), ("max", max)] {
                let labels = vec![("pool", (*name).to_owned()), ("state", state.to_owned())];
                pools.push((labels, count as f64));
            }
        }
        let help = "Database connections: used, idle, and the maximum";
        writer.gauges("database_pool_connections", help, &pools)?;

        self.latest.lock().encode(&mut writer)
    }
}

impl Latest {
    fn encode(&self, writer: &mut MetricWriter<'_>) -> fmt::Result {
        writer.counter(
            "sample_failures",
            "Queries for metrics that failed or timed out",
            self.failures,
        )?;

        if let Some(backlog) = self.backlog {
            let kind = |name: &str| vec![("kind", name.to_owned())];
            let rows = [
                (kind("timeout"), backlog.timeouts as f64),
                (kind("event"), backlog.events as f64),
            ];
            writer.gauges("outbox_rows", "Outbox rows that are not sent yet", &rows)?;
            let help = "Age of the oldest row in the outbox";
            writer.gauge("outbox_oldest_age_seconds", help, backlog.oldest_age_s)?;
        }

        for count in &self.counts {
            if let Some(value) = count.value {
                writer.gauge(count.name, count.help, value as f64)?;
            }
        }

        if let Some(clock) = &self.shop_clock {
            let help = "Time by which new orders in the shop's table are consistently too old; negative: too young";
            let zone = vec![(
                "fitting_time_zone",
                clock.fitting_zone.clone().unwrap_or_else(|| "none".to_owned()),
            )];
            let offset = clock.offset().unwrap_or_default().as_seconds_f64();
            writer.gauges("shop_time_offset_seconds", help, &[(zone, offset)])?;
        }

        if self.queues.is_empty() {
            return Ok(());
        }

        self.encode_queues(writer)
    }

    fn encode_queues(&self, writer: &mut MetricWriter<'_>) -> fmt::Result {
        let per_queue = |value: fn(&QueueState) -> u64| -> Vec<(Labels, f64)> {
            self.queues
                .iter()
                .map(|queue| (vec![("queue", queue.name.clone())], value(queue) as f64))
                .collect()
        };

        writer.gauges(
            "queue_messages",
            "Messages in a queue",
            &per_queue(|queue| queue.messages.unwrap_or(0)),
        )?;
        let help = "Expired messages whose dead-lettering is not confirmed: all messages of the queue, less ready and \
                    unacked ones";
        writer.gauges(
            "queue_letters_held",
            help,
            &per_queue(QueueState::awaiting_dead_lettering),
        )?;
        writer.gauges(
            "queue_consumers",
            "Consumers of a queue",
            &per_queue(|queue| queue.consumers),
        )
    }
}

/// Encodes metrics, each with all its values.
pub(super) struct MetricWriter<'a>(pub(super) DescriptorEncoder<'a>);

impl MetricWriter<'_> {
    fn counter(&mut self, name: &str, help: &str, value: u64) -> fmt::Result {
        ConstCounter::new(value).encode(self.0.encode_descriptor(name, help, None, MetricType::Counter)?)
    }

    fn gauge(&mut self, name: &str, help: &str, value: f64) -> fmt::Result {
        ConstGauge::new(value).encode(self.0.encode_descriptor(name, help, None, MetricType::Gauge)?)
    }

    pub(super) fn gauges(&mut self, name: &str, help: &str, values: &[(Labels, f64)]) -> fmt::Result {
        let mut metric = self.0.encode_descriptor(name, help, None, MetricType::Gauge)?;

        for (labels, value) in values {
            ConstGauge::new(*value).encode(metric.encode_family(labels)?)?;
        }
        Ok(())
    }
}

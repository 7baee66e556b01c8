use std::sync::Arc;

use broker::{Broker, Publisher};
use order::{Lanes, Shard, TimeoutKind};
use store::orders::Actor;
use support::boxed;
use tokio::task::{JoinError, JoinSet};
use tokio_util::sync::CancellationToken;
use trace::Throttle;

use super::batch_processor::{BatchProcessor, Limits};
use super::due_buffer::DueBuffer;
use super::follow_up_publisher::FollowUpPublisher;
use super::follow_ups::GATEWAY_ORDERS_MAX;
use super::number_lookup::NumberLookup;
use super::outbox_writer::OutboxWriter;
use super::pipeline::Pipeline;
use super::pipeline_settings::PipelineSettings;
use super::ready_check::ReadyCheck;
use super::receipt_log::ReceiptLog;
use crate::call::retry_until::RetryUntil;
use crate::gateway::gateway_queries::GATEWAY_TIME_MAX;
use crate::gateway::gateways::Gateways;
use crate::resolve::gateway_bypass::GatewayBypass;
use crate::resolve::handler::{Context, Handler};
use crate::resolve::order_source::OrderSource;
use crate::resolve::resolver::Resolver;
use crate::resolve::shared_store::SharedStore;
use crate::resolve::shared_timers::SharedTimers;

/// Consumes the due queues with several pipelines and settles the orders and timers that arrive there.
pub struct Worker {
    broker: Broker,
    store: SharedStore,
    timers: SharedTimers,
    lanes: Lanes,
    gateways: Gateways,
    settings: PipelineSettings,
    /// Shared by the pipelines of `store`.
    ready_check: ReadyCheck,
}

/// Maximum number of orders in a batch of a pipeline that queries gateways. Such batches stay in memory for long.
const GATEWAY_BATCH_ORDERS_MAX: usize = 1024;

/// Maximum prefetch of a pipeline that queries gateways. Our own messages have at most [`GATEWAY_ORDERS_MAX`] orders,
/// and a batch takes at most [`GATEWAY_TIME_MAX`]. So every message is acknowledged within RabbitMQ's timeout of
/// 30 minutes (<https://www.rabbitmq.com/docs/consumers#acknowledgement-timeout>).
const GATEWAY_PREFETCH_MESSAGES: u16 = 64;

const _: () = assert!(GATEWAY_ORDERS_MAX * GATEWAY_PREFETCH_MESSAGES as usize <= 4 * GATEWAY_BATCH_ORDERS_MAX);

/// Maximum prefetch of a pipeline that queries gateways, after the broker's `consumer_timeout` has turned out to be
/// shorter than 30 minutes. This many messages fit into one batch.
const GATEWAY_PREFETCH_REDUCED: u16 = 16;

const _: () = assert!(GATEWAY_ORDERS_MAX * GATEWAY_PREFETCH_REDUCED as usize <= GATEWAY_BATCH_ORDERS_MAX);

impl Worker {
    /// Creates a worker that consumes nothing until [`Worker::run`] is called.
    #[must_use]
    pub fn new(
        broker: Broker,
        store: SharedStore,
        timers: SharedTimers,
        lanes: Lanes,
        gateways: Gateways,
        settings: PipelineSettings,
    ) -> Self {
        Self {
            broker,
            store,
            timers,
            lanes,
            gateways,
            settings,
            ready_check: ReadyCheck::default(),
        }
    }

    /// Runs all pipelines until `shutdown`. Each then finishes its current batch; a batch that waits for a gateway
    /// returns to the queue. Failures of servers are retried and never end the worker. Fails if a pipeline panicked.
    /// The other pipelines are stopped then, and the broker delivers all unacknowledged messages again.
    #[boxed]
    pub async fn run(self, shutdown: CancellationToken) -> Result<(), JoinError> {
        let retry_until = RetryUntil::until_shutdown(shutdown, self.gateways.metrics.waits.clone());

        let mut tasks = JoinSet::new();
        for kind in TimeoutKind::ALL {
            for pipeline in self.pipelines(kind, &retry_until) {
                tasks.spawn(pipeline.run());
            }
        }

        while let Some(result) = tasks.join_next().await {
            result?;
        }
        Ok(())
    }

    /// Returns all pipelines for one kind of timeout.
    fn pipelines(&self, kind: TimeoutKind, retry_until: &RetryUntil) -> Vec<Pipeline> {
        let (count, handler) = match kind {
            TimeoutKind::Payment => (self.settings.pipelines, self.payment_handler()),
            TimeoutKind::Gateway => (
                self.settings.gateway_pipelines,
                Arc::new(self.resolver(OrderSource::GatewayQueue)) as _,
            ),
            TimeoutKind::Timer => (self.settings.timer_pipelines, Arc::new(self.timers.clone()) as _),
        };
        if count == 0 {
            return Vec::new();
        }

        let ready_check = match kind {
            TimeoutKind::Payment | TimeoutKind::Gateway => self.ready_check.clone(),
            TimeoutKind::Timer => ReadyCheck::default(),
        };
        let new_pipeline = |shard, buffer| Pipeline {
            broker: self.broker.clone(),
            shard,
            is_foreign: false,
            ready_check: ready_check.clone(),
            receipts: ReceiptLog::new(self.gateways.step_log()),
            processor: self.processor(kind, shard, Arc::clone(&handler), buffer, retry_until),
        };

        let shards = self.lanes.shards();
        let new_buffer = || DueBuffer::new(self.gateways.metrics.held_orders.clone());
        let mut pipelines = Vec::new();

        // Pipelines are assigned to the shards in turn, at least one each. Those of a shard share its buffer.
        let buffers: Vec<(Shard, DueBuffer)> = shards.iter().map(|shard| (shard, new_buffer())).collect();
        for (shard, buffer) in buffers.iter().cycle().take(count.max(shards.count())) {
            pipelines.push(new_pipeline(*shard, buffer.clone()));
        }

        // Foreign publishers have separate queues, because they may set priorities, with which their messages would
        // overtake Overdue's own. One pipeline per shard is enough: their batches are as large as ours.
        for shard in shards.iter() {
            pipelines.push(Pipeline {
                is_foreign: true,
                ..new_pipeline(shard, new_buffer())
            });
        }

        pipelines
    }

    fn payment_handler(&self) -> Arc<dyn Handler> {
        Arc::new(GatewayBypass::new(
            self.resolver(OrderSource::PaymentQueue),
            self.resolver(OrderSource::GatewayQueue),
            self.gateways.clone(),
        ))
    }

    fn resolver(&self, source: OrderSource) -> Resolver {
        Resolver::new(&self.store, &self.gateways, source, self.settings.unknown)
    }

    fn processor(
        &self,
        kind: TimeoutKind,
        shard: Shard,
        handler: Arc<dyn Handler>,
        buffer: DueBuffer,
        retry_until: &RetryUntil,
    ) -> BatchProcessor {
        let publisher = Publisher::new(self.broker.clone(), Publisher::SHARED, self.settings.confirm_timeout);
        BatchProcessor {
            kind,
            handler,
            publisher: FollowUpPublisher::new(publisher, self.lanes.clone(), shard, self.gateways.step_log()),
            outbox: OutboxWriter::new(self.store.clone(), self.gateways.metrics.clone()),
            numbers: NumberLookup {
                store: self.store.clone(),
                unknown: self.settings.unknown,
                warnings: Throttle::default(),
            },
            buffer,
            limits: self.limits(kind),
            context: Context {
                by: Actor::on_timeout("worker"),
                trace: None,
                retry_until: retry_until.clone(),
                gateway_time_max: GATEWAY_TIME_MAX,
            },
            metrics: self.gateways.metrics.clone(),
            clock: None,
        }
    }

    fn limits(&self, kind: TimeoutKind) -> Limits {
        let settings = &self.settings;
        let limits = Limits {
            orders_max: settings.batch_orders_max,
            prefetch_max: settings.prefetch_messages,
            prefetch_reduced: settings.prefetch_messages,
            window: settings.window,
            margin: self.lanes.margin(),
            renew_idle_after: settings.renew_idle_after,
            batch_time_max: settings.batch_time_max,
        };

        match kind {
            TimeoutKind::Payment | TimeoutKind::Timer => limits,
            TimeoutKind::Gateway => Limits {
                orders_max: limits.orders_max.min(GATEWAY_BATCH_ORDERS_MAX),
                prefetch_max: limits.prefetch_max.min(GATEWAY_PREFETCH_MESSAGES),
                prefetch_reduced: limits.prefetch_max.min(GATEWAY_PREFETCH_REDUCED),
                ..limits
            },
        }
    }
}

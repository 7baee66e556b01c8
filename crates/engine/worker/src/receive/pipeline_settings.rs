use std::time::Duration;

use broker::Publisher;
use order::COALESCE_WINDOW;

use crate::resolve::unknown_orders::UnknownOrders;

/// Number of a worker's pipelines, and their limits.
#[derive(Debug, Clone)]
pub struct PipelineSettings {
    /// Number of pipelines that settle orders, each with its own consumer. The pipelines are spread over the
    /// shards, and their number is raised if a shard would have none. Each shard also gets one pipeline for messages of
    /// foreign publishers.
    pub pipelines: usize,
    /// Number of additional pipelines that query gateways.
    pub gateway_pipelines: usize,
    /// Number of additional pipelines that fire timers. In a burst, a single pipeline would use only half of the
    /// database's capacity.
    pub timer_pipelines: usize,
    /// Number of orders at which a batch is complete.
    pub batch_orders_max: usize,
    /// Prefetch of each pipeline: the number of unacknowledged messages that the broker may send.
    pub prefetch_messages: u16,
    /// Time that the broker has to confirm the follow-up messages of a batch.
    pub confirm_timeout: Duration,
    /// Orders that return to a lane may share a message if they are due within this time of each other.
    pub window: Duration,
    /// Time without a message after which the subscription is renewed. A broker can lose a consumer without notice, for
    /// example if a queue is deleted and declared again while a message is unacknowledged.
    pub renew_idle_after: Duration,
    /// Handling of orders that are missing from the order store.
    pub unknown: UnknownOrders,
    /// Time for which a batch is retried while a server is unavailable. After it the batch returns to the queue, and
    /// consuming stops until the order store responds. It must be shorter than RabbitMQ's acknowledgement timeout of
    /// 30 minutes (<https://www.rabbitmq.com/docs/consumers#acknowledgement-timeout>).
    pub batch_time_max: Duration,
}

impl Default for PipelineSettings {
    fn default() -> Self {
        Self {
            pipelines: 2,
            gateway_pipelines: 2,
            timer_pipelines: 2,
            batch_orders_max: 4096,
            prefetch_messages: 4096,
            confirm_timeout: Publisher::CONFIRM_TIMEOUT,
            window: COALESCE_WINDOW,
            renew_idle_after: Duration::from_secs(30),
            unknown: UnknownOrders::default(),
            batch_time_max: Duration::from_mins(15),
        }
    }
}

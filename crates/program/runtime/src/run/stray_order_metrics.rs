//! Metric of new orders that a shop file takes for neither waiting nor paid.

use std::time::Duration;

use database::Client;
use dry_run::StrayOrders;
use periodic::{LoopName, Next, Periodic, Progress, Schedule, Warning};
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use store::StoreError;

use crate::order_location::OrderLocation;

/// The pause after a count is `REST_FACTOR` times its duration, because the shop's table may lack a fitting index.
const REST_FACTOR: u32 = 100;
const PAUSE_MIN: Duration = Duration::from_secs(20);
const PAUSE_MAX: Duration = Duration::from_mins(10);

#[derive(Default)]
pub(super) struct StrayOrderMetrics(Family<[(&'static str, String); 1], Gauge>);

impl StrayOrderMetrics {
    pub(super) fn register(registry: &mut Registry) -> Self {
        let metrics = Self::default();
        metrics.set(None);

        let help = "Length of an unusual run of new orders in the shop's table of which none is waiting or paid";
        registry.register("shop_orders_not_waiting", help, metrics.0.clone());
        metrics
    }

    fn set(&self, run: Option<StrayOrders>) {
        let (statuses, count) = run.map_or(("none".to_owned(), 0), |run| (run.statuses, run.count));
        // The encoder does not escape label values.
        let label = statuses.replace(['"', '\\'], "'").replace(char::is_control, " ");

        self.0.clear();
        self.0
            .get_or_create(&[("statuses", label)])
            .set(count.try_into().unwrap_or(i64::MAX));
    }
}

/// Loop that updates the metric. After an error it keeps its value, so that an alert stays.
pub(super) struct StrayOrderCount {
    pub(super) metrics: StrayOrderMetrics,
    pub(super) client: Client,
    pub(super) orders: OrderLocation,
}

impl Periodic for StrayOrderCount {
    type Error = StoreError;

    fn schedule(&self) -> Schedule {
        Schedule::new(LoopName::StrayOrderMetrics, PAUSE_MIN)
            .rest_factor(REST_FACTOR)
            .pause_max(PAUSE_MAX)
    }

    async fn round(&mut self, _: &Progress) -> Result<Next, StoreError> {
        let Some(tables) = self.orders.tables() else {
            return Ok(Next::Done);
        };

        self.metrics.set(StrayOrders::find(&self.client, tables).await?);
        Ok(Next::Scheduled)
    }

    fn warn(error: &StoreError, warning: Warning) {
        tracing::warn!(%error, more = warning.more, "cannot read the statuses of the shop's new orders");
    }
}

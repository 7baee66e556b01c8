//! Metrics of paid orders for which the gateway has no payment.
//!
//! They are an early warning. If a shop update changes the format of its trade numbers, Overdue queries the wrong
//! trades, and would close a paid order as soon as a payment notification is lost.

use std::sync::atomic::AtomicU64;
use std::time::Duration;

use database::Client;
use dry_run::{PaymentTally, recorded_payments};
use periodic::{LoopName, Next, Periodic, Progress, Schedule, Warning};
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use store::StoreError;

use crate::order_location::OrderLocation;

/// The pause after a count is `REST_FACTOR` times its duration, because a view may lack a fitting index.
const REST_FACTOR: u32 = 50;
const PAUSE_MIN: Duration = Duration::from_secs(10);

type Labels = [(&'static str, String); 1];

#[derive(Default)]
pub(super) struct PaidOrderMetrics {
    missing: Family<Labels, Gauge>,
    ratio: Family<Labels, Gauge<f64, AtomicU64>>,
}

impl PaidOrderMetrics {
    pub(super) fn register(registry: &mut Registry) -> Self {
        let metrics = Self::default();
        metrics.set(&PaymentTally::default());

        let help = "Recent paid orders for which the gateway has no payment; gateway none: orders without a trade";
        registry.register("paid_orders_without_payment", help, metrics.missing.clone());
        let help = "Share of recent paid orders without a payment, from 0 to 1";
        registry.register("paid_orders_without_payment_ratio", help, metrics.ratio.clone());
        metrics
    }

    fn set(&self, tally: &PaymentTally) {
        self.missing.clear();
        self.ratio.clear();

        let gateways = tally.gateways.iter().map(|(gateway, share)| (gateway.as_str(), share));
        for (gateway, share) in gateways.chain([("none", &tally.without_trade)]) {
            let labels = [("gateway", gateway.to_owned())];
            self.missing.get_or_create(&labels).set(share.missing.into());
            self.ratio.get_or_create(&labels).set(share.ratio());
        }
    }
}

/// Loop that updates the metrics. After an error they keep their values, so that an alert stays.
pub(super) struct PaidOrderCount {
    pub(super) metrics: PaidOrderMetrics,
    pub(super) client: Client,
    pub(super) orders: OrderLocation,
}

impl Periodic for PaidOrderCount {
    type Error = StoreError;

    fn schedule(&self) -> Schedule {
        Schedule::new(LoopName::PaidOrderMetrics, PAUSE_MIN).rest_factor(REST_FACTOR)
    }

    async fn round(&mut self, _: &Progress) -> Result<Next, StoreError> {
        let tally = recorded_payments(&self.client, self.orders.tables(), None).await?;
        self.metrics.set(&tally);
        Ok(Next::Scheduled)
    }

    fn warn(error: &StoreError, warning: Warning) {
        tracing::warn!(%error, more = warning.more, "cannot count the paid orders without a payment");
    }
}

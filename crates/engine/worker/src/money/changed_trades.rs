//! Notifications that only name a trade. The resolver then queries and settles its orders, as it does for the sweep.

use std::time::{Duration, Instant};

use order::{Attempts, OrderId, RetryReason};
use shop_types::GatewayName;
use store::money::Trades;
use store::monitoring::OrderStep;
use store::orders::Actor;
use tokio_util::sync::CancellationToken;

use super::notification_outcome::{NotificationError, NotificationOutcome};
use crate::call::retry_until::RetryUntil;
use crate::gateway::gateway_client::GatewayClient;
use crate::gateway::gateways::Gateways;
use crate::outcome::OrderOutcome;
use crate::resolve::handler::Context;
use crate::resolve::order_source::OrderSource;
use crate::resolve::resolver::Resolver;
use crate::resolve::shared_store::SharedStore;
use crate::resolve::unknown_orders::UnknownOrders;

/// Time limit for queries and retries. After it, the gateway gets an error, and repeats the notification.
const TIME_MAX: Duration = Duration::from_secs(8);

/// `ChangedTrades` settles the orders of trades that a gateway reports as changed.
#[derive(Clone)]
pub(super) struct ChangedTrades {
    trades: Trades,
    resolver: Resolver,
    retry_until: RetryUntil,
}

impl ChangedTrades {
    pub(super) fn new(store: &SharedStore, gateways: &Gateways, trades: Trades) -> Self {
        Self {
            trades,
            resolver: Resolver::new(store, gateways, OrderSource::Notification, UnknownOrders::default()),
            retry_until: RetryUntil::until_shutdown(CancellationToken::new(), gateways.metrics.waits.clone()),
        }
    }

    /// Settles the orders that have recorded one of these numbers. Other trades of the account, such as subscriptions,
    /// cause no call and leave no record.
    pub(super) async fn settle(
        &self,
        client: &GatewayClient,
        trade_numbers: &[String],
        may_be_paid: bool,
    ) -> Result<NotificationOutcome, NotificationError> {
        let arrived = Instant::now();
        let gateway = GatewayName(&client.name).current();
        if may_be_paid {
            self.trades.reopen(gateway, trade_numbers).await?;
        }

        let ids = self.trades.orders_with_open(gateway, trade_numbers).await?;
        if ids.is_empty() {
            return Ok(NotificationOutcome::Nothing);
        }

        for id in &ids {
            let detail = format!("{} has changed", trade_numbers.join(", "));
            client.log_step_at(OrderStep::Notified, arrived, id, &detail);
        }
        self.settle_orders(&ids).await
    }

    async fn settle_orders(&self, ids: &[OrderId]) -> Result<NotificationOutcome, NotificationError> {
        let due = ids.iter().map(|id| (id.clone(), Attempts::default())).collect();
        let context = Context {
            by: Actor::on_timeout("notification"),
            trace: None,
            retry_until: self.retry_until.within(TIME_MAX),
            gateway_time_max: TIME_MAX,
        };

        let Ok(settled) = self.resolver.settle(&due, &context).await else {
            let problem = "the order store does not respond".to_owned();
            return Err(NotificationError::Later(ids[0].clone(), problem));
        };

        for (id, outcome) in settled.outcomes {
            let problem = match outcome {
                OrderOutcome::Deferred(why) | OrderOutcome::Retried(RetryReason::Unclear(why)) => why,
                OrderOutcome::ReloadLater { .. } => "the order cannot be read or changed yet".to_owned(),
                _ => continue,
            };
            return Err(NotificationError::Later(id, problem));
        }
        Ok(NotificationOutcome::Queried)
    }
}

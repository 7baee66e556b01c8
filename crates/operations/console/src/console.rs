//! State that all requests of the console share.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use axum::extract::State;
use broker::{Broker, Management, Topology};
use database::{Client, SqlxPool};
use helpdesk::{AttentionPage, Helpdesk};
use order::Lanes;
use order_actions::{Deadlines, Decisions};
use reconcile::OrderSource;
use shop_orders::ShopService;
use store::monitoring::Totals;
use time::OffsetDateTime;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use worker::OrderChecker;

use crate::access::Access;
use crate::queries::{Results, StatementProgress};
use crate::query_cache::QueryCache;
use crate::rejection_limiter::RejectionLimiter;
use crate::report_cache::ReportCache;
use crate::snapshot::{Queues, Snapshots};

/// Connections and settings that the console needs from its process.
pub struct Context {
    /// Connections of tokio-postgres, for the tables of the crate `store`.
    pub client: Client,
    /// Connections of sqlx, for orders and timers, because the crates `shop` and `outbox` use that driver.
    pub pool: SqlxPool,
    /// Broker to which parked messages are published again. `None` means that none is configured.
    pub broker: Option<Broker>,
    /// Queues to show.
    pub topology: Topology,
    /// Management API and its virtual host. AMQP alone returns fewer details about queues.
    pub management: Option<(Management, String)>,
    /// Maximum time until the broker confirms a message.
    pub confirm_timeout: Duration,
    /// Extends and closes orders.
    pub deadlines: Deadlines,
    /// Accepts and returns payments.
    pub decisions: Decisions,
    /// True if [`CheckRunner::order_checker`] can query a gateway.
    pub has_gateways: bool,
    /// Name of the shop's own service or database, if the orders are stored there.
    pub shop: Option<String>,
    /// Service of the shop, if it has the orders. It lists the pending ones.
    pub service: Option<Arc<ShopService>>,
    /// Finds orders and explains their state.
    pub helpdesk: Helpdesk,
    /// Reads the order to which an unknown payment is assigned.
    pub orders: Arc<dyn OrderSource>,
    /// Lanes, from which an order's next steps are predicted.
    pub lanes: Lanes,
    /// Runs `doctor`, `audit` and `watch`.
    pub checks: Arc<dyn CheckRunner>,
    /// Users and the proxy that may name them.
    pub access: Access,
    /// Actions that continue after their response was sent. The process waits for them before it exits.
    pub tasks: TaskTracker,
    /// Cancelled when the process is to stop.
    pub shutdown: CancellationToken,
}

/// Runs the checks that the command line also has. An error is a sentence for the operator.
#[async_trait]
pub trait CheckRunner: Send + Sync {
    /// Returns the report of `overdue doctor` as JSON: `findings`, each with `object`, `problem` and `advice`, and
    /// `unchecked`.
    async fn doctor(&self) -> Result<String, String>;

    /// Returns the report of `overdue audit` as JSON: `clean`, `orders` and `checks`, each with `name`, `rule`,
    /// `violations` and `examples`.
    async fn audit(&self) -> Result<String, String>;

    /// Returns the report of `overdue watch`, or `None` if the deployment has never watched.
    async fn watch(&self) -> Result<Option<dry_run::Report>, String>;

    /// Returns a checker that only queries, for a process that settles no orders.
    async fn order_checker(&self) -> Result<OrderChecker, String>;
}

/// Extractor of the [`Console`], for handlers.
pub(crate) type ConsoleState = State<Arc<Console>>;

/// State that all requests share.
pub(crate) struct Console {
    pub(crate) context: Context,
    pub(crate) snapshots: Arc<Snapshots>,
    pub(crate) rejection_limiter: RejectionLimiter,
    pub(crate) watch_report: ReportCache,
    /// Totals of the charts by length of interval, with the database's time at which they were read.
    pub(crate) totals: QueryCache<Duration, (Vec<Totals>, OffsetDateTime)>,
    /// First items that need attention. The key is the number of all items, so that list and count change together.
    pub(crate) attention: QueryCache<Option<i64>, AttentionPage>,
    /// Results of today and of 30 days, by the starts of these periods.
    pub(crate) results: QueryCache<[OffsetDateTime; 2], [Results; 2]>,
    pub(crate) statements: QueryCache<(), Vec<StatementProgress>>,
    /// Held while the payments are listed.
    pub(crate) payment_list: tokio::sync::Mutex<()>,
    pub(crate) warnings: trace::Throttle,
}

impl Console {
    pub(crate) fn new(mut context: Context) -> Self {
        // Only the snapshots use the management API, so it moves there.
        let queues = match (context.management.take(), &context.broker) {
            (Some((management, vhost)), _) => Queues::Management(management, vhost),
            (None, Some(broker)) => Queues::Amqp {
                broker: Box::new(broker.clone()),
                topology: Box::new(context.topology.clone()),
            },
            (None, None) => Queues::NotConfigured,
        };

        Self {
            snapshots: Arc::new(Snapshots::new(context.helpdesk.clone(), queues)),
            context,
            rejection_limiter: RejectionLimiter::default(),
            watch_report: ReportCache::default(),
            // The totals of a month take the database a quarter of a second.
            totals: QueryCache::new(Duration::from_mins(1)),
            attention: QueryCache::new(Duration::from_secs(5)),
            results: QueryCache::new(Duration::from_secs(10)),
            statements: QueryCache::new(Duration::from_secs(15)),
            payment_list: tokio::sync::Mutex::default(),
            warnings: trace::Throttle::default(),
        }
    }

    /// Returns a handle to the database, for the tables of `store`.
    pub(crate) fn client(&self) -> Client {
        self.context.client.clone()
    }

    /// Returns true if this process can query the gateway about an order.
    pub(crate) fn can_query(&self) -> bool {
        self.context.deadlines.checker.is_some() || self.context.has_gateways
    }

    /// Returns true if the orders are stored in the shop's own service or database.
    pub(crate) fn has_remote_orders(&self) -> bool {
        self.context.shop.is_some()
    }

    /// Corrects the statuses of unclassified orders, which are stored as cancelled. Each pair is an ID and its status.
    pub(crate) async fn mark_unclassified(&self, orders: Vec<(&str, &mut String)>) -> Result<(), store::StoreError> {
        if !self.has_remote_orders() {
            return Ok(());
        }

        let ids: Vec<&str> = orders.iter().map(|(id, _)| *id).collect();
        let unclassified = store::orders::remote::unclassified_among(&self.context.client, &ids).await?;

        for (_, status) in orders.into_iter().filter(|(id, _)| unclassified.contains(*id)) {
            shop_types::ShopStatus::Unclassified.as_str().clone_into(status);
        }
        Ok(())
    }
}

//! Input of an examination.

use std::sync::Arc;
use std::time::Duration;

use connector::Connector;
use database::{Client, DatabaseError, DatabaseUrl, PoolSettings, Purpose, SqlxConnection, SqlxPool};
use shop_orders::ShopService;
use store::money::LatePaymentRule;
use store::orders::OrderStore;
use store::orders::order_location::OrderLocation;
use worker::Gateways;

/// A deployment as the settings of this process describe it.
pub struct Deployment<'a> {
    /// Client of Overdue's database, which most checks share.
    pub client: Client,
    /// URL of the same database, for checks that need separate connections.
    pub database_url: DatabaseUrl,
    /// Statement timeout of those connections.
    pub statement_timeout: Duration,
    /// Access to the orders.
    pub orders: Orders<'a>,
    /// The configured payment gateways.
    pub gateways: &'a Gateways,
    /// Gateway of orders without a row in `payments`, if this process configures one.
    pub default_gateway: Option<&'a str>,
    /// True if a file of webhook endpoints is configured.
    pub has_endpoints: bool,
    /// True if reminders are configured.
    pub has_reminders: bool,
    /// True if settled orders are deleted after some time.
    pub has_retention: bool,
    /// The configured rule for late payments.
    pub late_payments: LatePaymentRule,
    /// Formats a rule for late payments as an operator would configure it.
    pub describe_rule: fn(LatePaymentRule) -> String,
}

/// Access to the orders of a deployment.
pub struct Orders<'a> {
    /// The location that this process would register.
    pub location: OrderLocation,
    /// The order store for that location.
    pub store: Arc<dyn OrderStore>,
    /// The shop's service, if it has the orders.
    pub service: Option<Arc<ShopService>>,
    /// The shop's database, if it has the orders.
    pub tables: Option<&'a dyn Connector>,
}

impl Deployment<'_> {
    pub(crate) fn new_client(&self, connections_max: usize, purpose: Purpose) -> Result<Client, DatabaseError> {
        Client::new(&self.database_url, &self.pool_settings(connections_max, purpose))
    }

    pub(crate) async fn connect_sqlx(&self) -> Result<SqlxConnection, DatabaseError> {
        let pool = SqlxPool::new(&self.database_url, &self.pool_settings(1, Purpose::Shop))?;
        pool.get().await
    }

    fn pool_settings(&self, connections_max: usize, purpose: Purpose) -> PoolSettings {
        PoolSettings {
            connections_max,
            statement_timeout: self.statement_timeout,
            purpose,
        }
    }
}

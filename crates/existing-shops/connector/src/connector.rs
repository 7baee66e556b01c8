//! The connector trait, and the settings that its callers need.

use std::collections::{HashMap, HashSet};

use async_trait::async_trait;
use order::OrderId;
use shop_types::{CreationRange, Listing, MissedPayment, Recording, Revision, Trade};
use support::finding::Finding;
use time::{Duration, OffsetDateTime};

use crate::comparison::{CompareRequest, Comparison};
use crate::error::ConnectorError;
use crate::hook_test::{HookTestReport, HookTestRequest};
use crate::key_search::{KeyMatches, NumberMatches};
use crate::report::Report;
use crate::results::{CloseResult, Lookup};
use crate::sample::{OrderTraits, Sample, SampleDetail};
use crate::search::{FoundOrders, OrderFeed, TablePart};

/// Access to the orders in a shop's database. Every returned time is from the clock of that database.
#[async_trait]
pub trait Connector: Send + Sync + 'static {
    /// Returns the settings, without connecting.
    fn profile(&self) -> &Profile;

    /// Checks that the database accepts changes and has the table of orders.
    async fn ready(&self) -> Result<OffsetDateTime, ConnectorError>;

    /// Loads these orders and those that share a trade with them. Orders that do not exist are left out.
    async fn load(&self, ids: &[OrderId]) -> Result<(OffsetDateTime, HashMap<OrderId, Lookup>), ConnectorError>;

    /// Returns the trades of these orders, and of the orders that share them.
    async fn trades(&self, ids: &[OrderId]) -> Result<Vec<(OrderId, Trade)>, ConnectorError>;

    /// Returns the trade number or transaction ID that the shop has recorded, for each order that has one.
    async fn paid_with(&self, ids: &[OrderId]) -> Result<HashMap<OrderId, String>, ConnectorError>;

    /// Returns the number that customers see, for each order that has one.
    async fn numbers(&self, ids: &[OrderId]) -> Result<HashMap<OrderId, String>, ConnectorError>;

    /// Finds the orders that have one of these values as a key, up to `orders_max` per key and value.
    async fn find(&self, values: &[String], orders_max: usize) -> Result<KeyMatches, ConnectorError>;

    /// Returns the names from the shop's messages that are order numbers, each with the orders that have it. A name is
    /// a number if the shop file has `published_as = "number"`, or if the type of `id` rules it out.
    async fn orders_numbered(&self, names: &[OrderId]) -> Result<NumberMatches, ConnectorError>;

    /// Returns the orders that must close together with an order of this revision, including itself.
    fn group(&self, revision: &Revision) -> Vec<OrderId>;

    /// Closes the orders that still have the given revision and pass the guard, with the same result as closing them
    /// one after another. All orders of a group must be given. Failing orders are isolated, and an error means that
    /// none was closed. Fails if there is a [`Profile::close_hook`].
    async fn close(
        &self,
        orders: &[(OrderId, Revision)],
        guard: Option<&dyn CloseGuard>,
    ) -> Result<(OffsetDateTime, HashMap<OrderId, CloseResult>), ConnectorError>;

    /// Records a payment for all waiting orders of its trade, or for none. After an error, the result is unknown.
    /// Fails without [`Profile::records_payments`].
    async fn record_payment(&self, payment: &MissedPayment) -> Result<Recording, ConnectorError>;

    /// Returns those of these orders whose payment would be [`Recording::Excluded`], because they or an order that
    /// shares a trade with them wait and do not meet `only`. No row is locked or changed.
    async fn excluded_among(&self, ids: &[OrderId]) -> Result<Vec<OrderId>, ConnectorError>;

    /// Opens a feed of new orders at an [`OrderFeed::position`], or else at the end of the table.
    async fn new_orders(&self, position: Option<&str>) -> Result<Box<dyn OrderFeed>, ConnectorError>;

    /// Returns the waiting orders in the part of the table after `previous`, or in the first part.
    async fn waiting_after(&self, previous: Option<&TablePart>) -> Result<TablePart, ConnectorError>;

    /// Returns the waiting ones among any number of orders and the newest rows of the table, in batches.
    async fn waiting_with_newest(&self, ids: Vec<OrderId>) -> Result<Vec<FoundOrders>, ConnectorError>;

    /// Returns those of these orders that still wait.
    async fn still_waiting(&self, ids: &[OrderId]) -> Result<FoundOrders, ConnectorError>;

    /// Returns those of these orders that are paid.
    async fn paid_among(&self, ids: &[OrderId]) -> Result<Vec<OrderId>, ConnectorError>;

    /// Returns the first part of the orders of any status that were created in this range, or the part at a position
    /// from [`Listing::next`]. A part may be empty, or contain orders from outside the range.
    async fn list(&self, range: CreationRange, position: Option<&str>) -> Result<Listing, ConnectorError>;

    /// Lists these orders and those that share a trade with them. Unlike in [`Self::load`], no order blocks another.
    async fn list_linked(&self, ids: &[OrderId]) -> Result<Listing, ConnectorError>;

    /// Returns the negative age of the newest order, if all recent orders are dated in the future.
    async fn lag_of_future_orders(&self) -> Result<Option<Duration>, ConnectorError>;

    /// Returns the time zone that removes this lag, which was measured on an order up to `age_max` old.
    async fn zone_for_lag(&self, lag: Duration, age_max: Duration) -> Result<Option<String>, ConnectorError>;

    /// Reports missing tables, columns and privileges, without locking or changing rows.
    async fn examine(&self) -> Result<Vec<Finding>, ConnectorError>;

    /// Tests the setup by closing these orders, or else some waiting ones, and rolling back. `gateways` names the
    /// gateways that the caller can query.
    async fn check(&self, ids: &[OrderId], gateways: &[String]) -> Result<Report, ConnectorError>;

    /// As [`Self::check`], but chooses among these waiting orders, oldest first, instead of searching the table.
    async fn check_among(&self, waiting: &[OrderId], gateways: &[String]) -> Result<Report, ConnectorError>;

    /// Closes or pays orders and rolls back, waits until the shop does so itself, and compares the changes of both.
    async fn compare(&self, request: CompareRequest<'_>) -> Result<Comparison, ConnectorError>;

    /// Lets the hooks really close and pay the named orders, and checks the changes of each call.
    async fn test_hooks(&self, request: HookTestRequest<'_>) -> Result<HookTestReport, ConnectorError>;

    /// Returns the most recent orders with their statuses.
    async fn sample(&self, detail: SampleDetail) -> Result<Sample, ConnectorError>;

    /// Returns the traits of those of these orders that wait.
    async fn traits(&self, ids: &[OrderId]) -> Result<HashMap<OrderId, OrderTraits>, ConnectorError>;

    /// Returns the most recent paid orders.
    async fn newest_paid(&self, orders_max: usize) -> Result<Vec<OrderId>, ConnectorError>;
}

/// Last check before a close. A revision is not enough, because an order that is closed and reopened gets it back.
#[async_trait]
pub trait CloseGuard: Sync {
    /// Returns those of these orders that must stay open, or the reason why that is unknown. The shop's rows are locked
    /// during the call, so it needs a short time limit.
    async fn outdated_among(&self, ids: &[OrderId]) -> Result<HashSet<OrderId>, String>;
}

/// Settings of a connector.
#[derive(Debug, Clone, Default)]
pub struct Profile {
    /// Host, port and database, for messages.
    pub address: String,
    /// Table of orders with its database, such as `mall.oms_order`. Deployments store this value.
    pub table: String,
    /// Advice on turning off the shop's own timeout.
    pub own_timeout: Option<String>,
    /// True if the shop file has the condition `cancelled`.
    pub defines_cancelled: bool,
    /// True if the shop returns the stock whenever it ends an order itself.
    pub shop_returns_stock: bool,
    /// True if the shop file has `number`.
    pub has_numbers: bool,
    /// True if the shop file has `deadline` instead of `minutes`.
    pub has_deadline_column: bool,
    /// True if the shop file has `amount_minor` and `currency`.
    pub has_amounts: bool,
    /// True if orders can have trades at gateways.
    pub has_trades: bool,
    /// True if the file has `paid_with`.
    pub names_payments: bool,
    /// Gateways whose payments only the shop's tables decide.
    pub unqueried_gateways: Vec<String>,
    /// True if [`Connector::record_payment`] is configured.
    pub records_payments: bool,
    /// URL of a service that records missed payments instead.
    pub payment_service: Option<String>,
    /// URL of the hook that closes orders instead of [`Connector::close`].
    pub close_hook: Option<String>,
    /// URL of the hook that records missed payments instead of [`Connector::record_payment`].
    pub payment_hook: Option<String>,
    /// True if a failed call of [`Self::close_hook`] leaves no changes behind.
    pub is_close_atomic: bool,
    /// True if a failed call of [`Self::payment_hook`] leaves no changes behind.
    pub is_payment_atomic: bool,
    /// True if the shop backdates orders on purpose.
    pub backdates: bool,
    /// `time_zone` of the shop file: an offset such as `+08:00`, or a name.
    pub time_zone: Option<String>,
    /// Fingerprint of the settings that determine an order's time of creation. Deployments store this value.
    pub clock_settings: String,
    /// Hash of the shop file, without its comments and layout.
    pub file_fingerprint: String,
}

impl Profile {
    /// Returns true unless the shop file lists the trade's gateway as unqueried.
    #[must_use]
    pub fn queries(&self, trade: &Trade) -> bool {
        !self.unqueried_gateways.contains(&trade.gateway)
    }
}

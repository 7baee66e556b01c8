//! Implementation of the connector interface.

use std::collections::HashMap;
use std::sync::Arc;

use async_trait::async_trait;
use connector::{
    CloseGuard, CloseResult, CompareRequest, Comparison, Connector, ConnectorError, FoundOrders, HookTestReport,
    HookTestRequest, KeyMatches, Lookup, NumberMatches, OrderFeed, OrderTraits, Profile, Report, Sample, SampleDetail,
    TablePart,
};
use order::OrderId;
use shop_file::{Due, PaymentRecord, ShopFile, TimeZone};
use shop_types::{CreationRange, Listing, MissedPayment, Recording, Revision, Trade};
use support::finding::Finding;
use time::{Duration, OffsetDateTime};

use crate::check::Candidates;
use crate::database::Database;
use crate::driver::Driver;
use crate::orders::{
    GroupState, excluded_with_siblings, ids_meeting, newest_ids, paid_with, read, sample, trades, traits, values_of,
};
use crate::search::NewOrders;
use crate::settle::{Closer, record_payment};

/// Connector for the orders that a shop file describes.
pub struct SqlConnector {
    profile: Profile,
    database: Arc<Database>,
    closer: Closer,
}

impl SqlConnector {
    /// Returns a connector, which connects when it is first used.
    pub fn new(file: ShopFile, driver: impl Driver) -> Self {
        let profile = profile(&file, &driver);
        let database = Arc::new(Database::new(file, Box::new(driver)));

        Self {
            profile,
            closer: Closer::new(Arc::clone(&database)),
            database,
        }
    }
}

fn profile(file: &ShopFile, driver: &impl Driver) -> Profile {
    let orders = &file.orders;
    let zone = file.time_zone.as_ref().map_or("", TimeZone::as_str);

    Profile {
        address: driver.address().to_owned(),
        table: driver.qualified_table(file),
        own_timeout: file.own_timeout.clone(),
        defines_cancelled: orders.cancelled.is_some(),
        shop_returns_stock: file.shop_returns_stock,
        has_numbers: orders.number.is_some(),
        has_deadline_column: matches!(orders.due, Due::Deadline(_)),
        has_amounts: orders.amount.is_some(),
        has_trades: orders.trades.is_some(),
        names_payments: orders.paid_with.is_some(),
        unqueried_gateways: orders.unqueried_gateways.clone(),
        records_payments: file.payment.statements().is_some(),
        payment_service: match &file.payment {
            PaymentRecord::Service(url) => Some(url.clone()),
            PaymentRecord::Event | PaymentRecord::Statements(_) | PaymentRecord::Hook(_) => None,
        },
        close_hook: file.close.hook().map(str::to_owned),
        payment_hook: file.payment.hook().map(str::to_owned),
        is_close_atomic: file.is_close_atomic,
        is_payment_atomic: file.is_payment_atomic,
        backdates: orders.is_backdated,
        time_zone: file.time_zone.as_ref().map(|zone| zone.as_str().to_owned()),
        file_fingerprint: file.fingerprint.clone(),
        clock_settings: format!(
            "time_zone={zone} backdated={} created={}",
            orders.is_backdated, orders.created.text
        ),
    }
}

#[async_trait]
impl Connector for SqlConnector {
    fn profile(&self) -> &Profile {
        &self.profile
    }

    async fn ready(&self) -> Result<OffsetDateTime, ConnectorError> {
        Ok(self.database.ready().await?)
    }

    async fn load(&self, ids: &[OrderId]) -> Result<(OffsetDateTime, HashMap<OrderId, Lookup>), ConnectorError> {
        let snapshot = self
            .database
            .read_at_primary(async |connection, schema| {
                // The server's clock decides whether an order is due, and may just have been set back.
                connection.forget_clock();
                read(connection, schema, ids).await
            })
            .await?;

        Ok((snapshot.now, snapshot.orders()))
    }

    async fn trades(&self, ids: &[OrderId]) -> Result<Vec<(OrderId, Trade)>, ConnectorError> {
        Ok(self
            .database
            .read_at_primary(async |connection, schema| trades(connection, schema, ids).await)
            .await?)
    }

    async fn paid_with(&self, ids: &[OrderId]) -> Result<HashMap<OrderId, String>, ConnectorError> {
        if ids.is_empty() || self.database.file.orders.paid_with.is_none() {
            return Ok(HashMap::new());
        }

        Ok(self
            .database
            .read_at_primary(async |connection, schema| paid_with(connection, schema, ids).await)
            .await?)
    }

    async fn numbers(&self, ids: &[OrderId]) -> Result<HashMap<OrderId, String>, ConnectorError> {
        let number = self.database.file.orders.number.as_ref();
        if ids.is_empty() || number.is_none() {
            return Ok(HashMap::new());
        }

        Ok(self
            .database
            .read_at_primary(async |connection, schema| values_of(connection, schema, number, ids).await)
            .await?)
    }

    async fn find(&self, values: &[String], orders_max: usize) -> Result<KeyMatches, ConnectorError> {
        Ok(self.database.find(values, orders_max).await?)
    }

    async fn orders_numbered(&self, names: &[OrderId]) -> Result<NumberMatches, ConnectorError> {
        Ok(self.database.orders_numbered(names).await?)
    }

    fn group(&self, revision: &Revision) -> Vec<OrderId> {
        GroupState::order_ids(revision)
    }

    async fn close(
        &self,
        orders: &[(OrderId, Revision)],
        guard: Option<&dyn CloseGuard>,
    ) -> Result<(OffsetDateTime, HashMap<OrderId, CloseResult>), ConnectorError> {
        Ok(self.closer.close(orders, guard).await?)
    }

    async fn record_payment(&self, payment: &MissedPayment) -> Result<Recording, ConnectorError> {
        Ok(record_payment(&self.database, payment).await?)
    }

    async fn excluded_among(&self, ids: &[OrderId]) -> Result<Vec<OrderId>, ConnectorError> {
        if ids.is_empty() || self.database.file.payment_condition().is_none() {
            return Ok(Vec::new());
        }

        Ok(self
            .database
            .read_at_primary(async |connection, schema| excluded_with_siblings(connection, schema, ids).await)
            .await?)
    }

    async fn new_orders(&self, position: Option<&str>) -> Result<Box<dyn OrderFeed>, ConnectorError> {
        let cursor = self.database.new_orders(position).await?;
        Ok(Box::new(Feed {
            database: Arc::clone(&self.database),
            cursor,
        }))
    }

    async fn waiting_after(&self, previous: Option<&TablePart>) -> Result<TablePart, ConnectorError> {
        Ok(self.database.waiting_after(previous).await?)
    }

    async fn waiting_with_newest(&self, ids: Vec<OrderId>) -> Result<Vec<FoundOrders>, ConnectorError> {
        Ok(self.database.waiting_with_newest(ids).await?)
    }

    async fn still_waiting(&self, ids: &[OrderId]) -> Result<FoundOrders, ConnectorError> {
        Ok(self.database.still_waiting(ids).await?)
    }

    async fn paid_among(&self, ids: &[OrderId]) -> Result<Vec<OrderId>, ConnectorError> {
        let reading = self.database.read_at_primary(async |connection, schema| {
            ids_meeting(connection, schema, &schema.file.orders.paid, ids).await
        });
        Ok(reading.await?)
    }

    async fn list(&self, range: CreationRange, position: Option<&str>) -> Result<Listing, ConnectorError> {
        Ok(self.database.list(range, position).await?)
    }

    async fn list_linked(&self, ids: &[OrderId]) -> Result<Listing, ConnectorError> {
        Ok(self.database.list_linked(ids).await?)
    }

    async fn lag_of_future_orders(&self) -> Result<Option<Duration>, ConnectorError> {
        Ok(self.database.lag_of_future_orders().await?)
    }

    async fn zone_for_lag(&self, lag: Duration, age_max: Duration) -> Result<Option<String>, ConnectorError> {
        Ok(self.database.zone_for_lag(lag, age_max).await?)
    }

    async fn examine(&self) -> Result<Vec<Finding>, ConnectorError> {
        Ok(self.database.examine().await?)
    }

    async fn check(&self, ids: &[OrderId], gateways: &[String]) -> Result<Report, ConnectorError> {
        let candidates = match ids {
            [] => Candidates::WholeTable,
            _ => Candidates::Named(ids),
        };
        Ok(self.database.check(candidates, gateways).await?)
    }

    async fn check_among(&self, waiting: &[OrderId], gateways: &[String]) -> Result<Report, ConnectorError> {
        Ok(self.database.check(Candidates::Waiting(waiting), gateways).await?)
    }

    async fn compare(&self, request: CompareRequest<'_>) -> Result<Comparison, ConnectorError> {
        Ok(crate::compare::compare(&self.database, request).await?)
    }

    async fn test_hooks(&self, request: HookTestRequest<'_>) -> Result<HookTestReport, ConnectorError> {
        Ok(crate::compare::test_hooks(&self.database, request).await?)
    }

    async fn sample(&self, detail: SampleDetail) -> Result<Sample, ConnectorError> {
        Ok(self
            .database
            .read_at_primary(async |connection, schema| sample(connection, schema, detail).await)
            .await?)
    }

    async fn traits(&self, ids: &[OrderId]) -> Result<HashMap<OrderId, OrderTraits>, ConnectorError> {
        Ok(self
            .database
            .read_at_primary(async |connection, schema| traits(connection, schema, ids).await)
            .await?)
    }

    async fn newest_paid(&self, orders_max: usize) -> Result<Vec<OrderId>, ConnectorError> {
        let reading = self.database.read_at_primary(async |connection, schema| {
            newest_ids(connection, schema, &schema.file.orders.paid.text, orders_max).await
        });
        Ok(reading.await?)
    }
}

struct Feed {
    database: Arc<Database>,
    cursor: NewOrders,
}

#[async_trait]
impl OrderFeed for Feed {
    async fn poll(&mut self) -> Result<FoundOrders, ConnectorError> {
        Ok(self.database.find_new(&mut self.cursor).await?)
    }

    fn has_ids(&self) -> bool {
        self.cursor.has_ids()
    }

    fn has_more(&self) -> bool {
        self.cursor.has_more()
    }

    fn position(&self) -> String {
        self.cursor.position()
    }
}

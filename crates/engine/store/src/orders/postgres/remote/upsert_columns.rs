//! Converts remote orders to the arrays that `upsert_orders.sql` takes.

use order::Deadline;
use shop_types::ShopOrder;
use time::OffsetDateTime;
use tokio_postgres::types::ToSql;

use crate::orders::postgres::settle::close;

/// Inserts and updates rows as the shop reports the orders.
pub(super) const UPSERT: &str = include_str!("upsert_orders.sql");

/// Maximum number of orders per call of `UPSERT`. An order whose deadline moves back is compared with all others.
pub(super) const ORDERS_MAX: usize = 256;

/// Parameters of [`UPSERT`], in their order. The fields before `payment_ids` have an element per order, and the others
/// one per payment.
#[derive(Default)]
pub(super) struct UpsertColumns<'a> {
    ids: Vec<&'a str>,
    statuses: Vec<&'static str>,
    deadlines: Vec<OffsetDateTime>,
    amounts: Vec<i64>,
    currencies: Vec<&'a str>,
    created_at: Vec<Option<OffsetDateTime>>,
    previous_deadlines: Vec<Option<OffsetDateTime>>,
    payment_ids: Vec<&'a str>,
    gateways: Vec<&'a str>,
    trade_nos: Vec<&'a str>,
    prepays: Vec<&'static str>,
    begun_at: Vec<Option<OffsetDateTime>>,
    order_statuses: Vec<&'static str>,
    order_deadlines: Vec<OffsetDateTime>,
    order_created_at: Vec<Option<OffsetDateTime>>,
}

impl<'a> UpsertColumns<'a> {
    pub(super) fn of(orders: &'a [ShopOrder]) -> Self {
        let mut columns = Self::default();
        for order in orders {
            columns.ids.push(order.id.as_str());
            columns.statuses.push(order.status.order_status().as_str());
            columns.deadlines.push(order.deadline.instant());
            columns.amounts.push(order.amount.minor);
            columns.currencies.push(order.amount.currency.as_str());
            columns.created_at.push(order.created_at);
            columns
                .previous_deadlines
                .push(order.safeguards.previous_deadline.map(Deadline::instant));

            for attempt in &order.attempts {
                columns.payment_ids.push(order.id.as_str());
                columns.gateways.push(attempt.trade.gateway.as_str());
                columns.trade_nos.push(attempt.trade.trade_no.as_str());
                columns.prepays.push(close::prepay_name(attempt.prepay));
                columns.begun_at.push(attempt.begun_at);
                columns.order_statuses.push(order.status.order_status().as_str());
                columns.order_deadlines.push(order.deadline.instant());
                columns.order_created_at.push(order.created_at);
            }
        }

        columns
    }

    pub(super) fn ids(&self) -> &[&'a str] {
        &self.ids
    }

    pub(super) fn parameters(&self) -> [&(dyn ToSql + Sync); 15] {
        [
            &self.ids,
            &self.statuses,
            &self.deadlines,
            &self.amounts,
            &self.currencies,
            &self.created_at,
            &self.previous_deadlines,
            &self.payment_ids,
            &self.gateways,
            &self.trade_nos,
            &self.prepays,
            &self.begun_at,
            &self.order_statuses,
            &self.order_deadlines,
            &self.order_created_at,
        ]
    }
}

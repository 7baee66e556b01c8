//! Figures for the report of a dry run, which compares what Overdue would have done with what the shop did. The shop's
//! job is its existing mechanism for closing unpaid orders. `groups.sql` defines the groups.

mod delays;
mod missed_by_shop;
mod separation;

use std::time::Duration;

use database::Client;
use database::driver::{IsolationLevel, Transaction};
use order::OrderId;
use postgres_from_row::FromRow;
use serde::Serialize;
use store::StoreError;
use store::mode::WatchRecords;
use time::OffsetDateTime;

pub use self::delays::Delays;
use self::delays::delays;
pub use self::missed_by_shop::{CurrencySum, CustomerWaits, MissedByShop};
pub use self::separation::Separation;
pub(crate) use self::separation::Trait;
use self::separation::{TraitRow, separations};

/// Decisions of the dry run compared with what the shop did.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub struct Comparison {
    /// Number of all orders that the dry run has seen.
    pub seen: i64,
    /// Orders that Overdue would have closed.
    pub would_close: OrderGroup,
    /// Times from their deadline to that close.
    pub close_delays: Option<Delays>,
    /// Times from deadline to close of only those orders that had a timeout and no trade, and were seen before their
    /// deadline. They show Overdue's own speed, without gateways and the sweep.
    pub direct_delays: Option<Delays>,
    /// Orders that the shop has closed, too.
    pub also_closed: OrderGroup,
    /// Times from their deadline to the shop's close.
    pub job_delays: Option<Delays>,
    /// Orders that Overdue would have closed, and that have been pending for longer than the shop's job takes.
    pub never_closed: OrderGroup,
    /// Orders of `never_closed` that were due no later than an order that the job has closed.
    pub spared: OrderGroup,
    /// Traits that set the spared orders apart from the closed ones.
    #[serde(skip)]
    pub separations: Vec<Separation>,
    /// Overdue orders that the shop closed before Overdue had decided.
    pub closed_first: OrderGroup,
    /// Overdue orders that the shop closed although the customer had paid before.
    pub closed_although_paid: OrderGroup,
    /// Overdue orders that the shop closed, and that were paid afterwards.
    pub paid_after_close: OrderGroup,
    /// Orders with a payment that had ended by their deadline, usually because the customer cancelled them.
    pub cancelled_with_payment: OrderGroup,
    /// Other closed orders with a payment. The records do not show which came first.
    pub paid_around_close: OrderGroup,
    /// Orders that Overdue would have closed, and that were paid afterwards.
    pub paid_afterwards: OrderGroup,
    /// Orders that are pending in the shop although their gateway has the money.
    pub missed_payments: OrderGroup,
    /// Payments that the shop did not record in time, whatever became of their orders.
    pub missed_by_shop: MissedByShop,
    /// Orders that came due without a message.
    pub without_timeout: OrderGroup,
    /// Orders that would need an operator.
    pub would_park: OrderGroup,
    /// Orders about which a gateway has given no usable response yet.
    pub unanswered: OrderGroup,
    /// Orders without a decision ten minutes after their deadline.
    pub undecided: OrderGroup,
    /// Responses of each gateway about orders that are paid in the shop.
    pub gateways: Vec<KnownTrades>,
}

/// Evidence that the trade numbers and the merchant account of a gateway are right.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, FromRow)]
pub struct KnownTrades {
    /// Name of the gateway.
    pub gateway: String,
    /// Number of orders that are paid in the shop and about which the gateway has responded. Orders that were paid at
    /// another gateway are left out.
    pub paid_orders: i64,
    /// Number of these orders for which the gateway has reported a trade.
    pub known: i64,
}

/// Orders with the same outcome.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub struct OrderGroup {
    /// Number of orders.
    pub count: i64,
    /// Orders with the latest deadlines, up to the requested number.
    pub orders: Vec<WatchedOrder>,
}

/// Order as the dry run has recorded it.
#[derive(Debug, Clone, Default, PartialEq, Serialize, FromRow)]
pub struct WatchedOrder {
    /// ID of the order.
    #[from_row(rename = "order_id")]
    pub id: String,
    /// Status in the shop, also `deleted` or `unknown`. `None` means that the order could not be read.
    pub status: Option<String>,
    /// Payment deadline.
    #[serde(with = "time::serde::rfc3339::option")]
    pub payment_deadline: Option<OffsetDateTime>,
    /// Time at which Overdue would have closed the order, or recorded its payment.
    #[serde(with = "time::serde::rfc3339::option")]
    pub decided_at: Option<OffsetDateTime>,
    /// Time at which the shop ended the order.
    #[serde(with = "time::serde::rfc3339::option")]
    pub ended_at: Option<OffsetDateTime>,
    /// Time of the payment, according to the gateway or else to the shop.
    #[serde(with = "time::serde::rfc3339::option")]
    #[from_row(rename = "paid")]
    pub paid_at: Option<OffsetDateTime>,
    /// Gateway that has the payment.
    pub gateway: Option<String>,
    /// Number of the trade that was paid.
    pub trade_no: Option<String>,
    /// Gateway's own number of the payment.
    pub transaction_id: Option<String>,
    /// Amount that was paid, in the smallest unit of the currency.
    pub amount_minor: Option<i64>,
    /// Currency of the amount.
    pub currency: Option<String>,
    /// Reason why the order cannot be settled.
    pub problem: Option<String>,
}

impl WatchedOrder {
    /// Returns the time from the deadline to the payment, or `None` unless the order was paid after its deadline.
    #[must_use]
    pub fn paid_late_by(&self) -> Option<Duration> {
        Duration::try_from(self.paid_at? - self.payment_deadline?).ok()
    }

    /// Returns the payment that the gateway has reported.
    #[must_use]
    pub fn amount(&self) -> Option<order::Money> {
        Some(order::Money {
            minor: self.amount_minor?,
            currency: self.currency.clone()?,
        })
    }
}

/// The `with` clause that sorts the watched orders into groups.
pub const GROUPS: &str = include_str!("groups.sql");

/// Columns of `groups.sql` that represent a group.
const GROUP_NAMES: [&str; 15] = [
    "would_close",
    "also_closed",
    "never_closed",
    "spared",
    "closed_first",
    "closed_although_paid",
    "paid_after_close",
    "cancelled_with_payment",
    "paid_around_close",
    "paid_afterwards",
    "missed_payments",
    "without_timeout",
    "would_park",
    "unanswered",
    "undecided",
];

/// Figures besides the sizes of the groups.
const FIGURES: &str = "count(*) as seen,
    percentile_disc('{0.5, 0.99, 1}'::float8[])
        within group (order by extract(epoch from decided_at - payment_deadline)::float8)
        filter (where would_close and is_due_in_watch) as close_delays,
    percentile_disc('{0.5, 0.99, 1}'::float8[])
        within group (order by extract(epoch from decided_at - payment_deadline)::float8)
        filter (where would_close and has_timeout and not has_trades and seen_at <= payment_deadline) as direct_delays,
    percentile_disc('{0.5, 0.99, 1}'::float8[])
        within group (order by extract(epoch from ended_at - payment_deadline)::float8)
        filter (where also_closed and is_due_in_watch) as job_delays";

/// Statement for [`KnownTrades`].
const KNOWN_TRADES: &str = "select gateway, count(*) as paid_orders, count(*) filter (where is_seen) as known
    from (select gateway, true as is_seen from watched where status = 'paid' and transaction_id is not null
          union all
          select t.gateway, bool_or(t.is_seen) from watched w join watched_trades t using (order_id)
          where w.status = 'paid' and w.transaction_id is null group by t.gateway, order_id) answer
    group by 1 order by 1";

/// Statement for [`TraitRow`]: the newest orders that the job has spared, and the newest that it has closed.
const TRAITS: &str = "(select order_id, true as is_spared, traits, due_amount_minor from grouped
     where spared and traits <> '{}' order by payment_deadline desc, order_id limit 5000)
    union all
    (select order_id, false, traits, due_amount_minor from watched
     where is_closed and was_due and traits <> '{}' order by payment_deadline desc limit 20000)";

/// Compares the orders that were due or active since this time, in one snapshot. Each group lists at most
/// `orders_max` of its orders.
pub async fn compare(
    client: &Client,
    records: WatchRecords,
    since: Option<OffsetDateTime>,
    orders_max: u32,
) -> Result<Comparison, StoreError> {
    // The connection leaves the pool, because the statements together may take longer than the time limit of a call.
    let mut connection = client.take().await?;
    let snapshot = connection
        .build_transaction()
        .isolation_level(IsolationLevel::RepeatableRead)
        .read_only(true)
        .start()
        .await?;
    snapshot.batch_execute("set local statement_timeout = '10min'").await?;

    let trades_query = records.query(&format!("{GROUPS} {KNOWN_TRADES}"));
    let trades = snapshot.query(&trades_query, &[&since]).await?;

    let missed_query = records.query(&format!("{GROUPS} {}", include_str!("missed_by_shop.sql")));
    let missed = snapshot.query(&missed_query, &[&since]).await?;

    // One row has the figures and the size of each group.
    let counts = GROUP_NAMES
        .map(|name| format!("count(*) filter (where {name}) as {name}"))
        .join(", ");
    let summary_query = records.query(&format!("{GROUPS} select {FIGURES}, {counts} from grouped"));
    let row = snapshot.query_one(&summary_query, &[&since]).await?;

    let group = async |name: &str| -> Result<OrderGroup, StoreError> {
        let count = row.try_get(name)?;
        let orders = if count > 0 {
            orders_of(&snapshot, records, name, since, orders_max).await?
        } else {
            Vec::new()
        };
        Ok(OrderGroup { count, orders })
    };

    let spared = group("spared").await?;
    let mut traits = Vec::new();
    if spared.count > 0 {
        for row in snapshot
            .query(&records.query(&format!("{GROUPS} {TRAITS}")), &[&since])
            .await?
        {
            traits.push(TraitRow::try_from_row(&row)?);
        }
    }

    Ok(Comparison {
        seen: row.try_get("seen")?,
        would_close: group("would_close").await?,
        close_delays: delays(&row, "close_delays")?,
        direct_delays: delays(&row, "direct_delays")?,
        also_closed: group("also_closed").await?,
        job_delays: delays(&row, "job_delays")?,
        never_closed: group("never_closed").await?,
        spared,
        separations: separations(&traits),
        closed_first: group("closed_first").await?,
        closed_although_paid: group("closed_although_paid").await?,
        paid_after_close: group("paid_after_close").await?,
        cancelled_with_payment: group("cancelled_with_payment").await?,
        paid_around_close: group("paid_around_close").await?,
        paid_afterwards: group("paid_afterwards").await?,
        missed_payments: group("missed_payments").await?,
        missed_by_shop: MissedByShop::from_rows(&missed)?,
        without_timeout: group("without_timeout").await?,
        would_park: group("would_park").await?,
        unanswered: group("unanswered").await?,
        undecided: group("undecided").await?,
        gateways: trades.iter().map(KnownTrades::try_from_row).collect::<Result<_, _>>()?,
    })
}

/// Returns the orders of a group that have the latest deadlines. `group` is one of `GROUP_NAMES`.
async fn orders_of(
    snapshot: &Transaction<'_>,
    records: WatchRecords,
    group: &str,
    since: Option<OffsetDateTime>,
    orders_max: u32,
) -> Result<Vec<WatchedOrder>, StoreError> {
    let list = format!(
        "{GROUPS} select *, coalesce(paid_at, case status when 'paid' then ended_at end) as paid from grouped
         where {group} order by payment_deadline desc nulls last, order_id limit $2"
    );

    snapshot
        .query(&records.query(&list), &[&since, &i64::from(orders_max)])
        .await?
        .iter()
        .map(|row| Ok(WatchedOrder::try_from_row(row)?))
        .collect()
}

/// Order that the dry run has seen.
#[derive(Debug, Clone, PartialEq, Eq, FromRow)]
pub struct SeenOrder {
    /// ID of the order.
    pub order_id: String,
    /// True if the order has had a timeout.
    pub has_timeout: bool,
    /// True if Overdue would not close the order, because a gateway has its payment or it needs an operator.
    pub stays_open: bool,
}

/// Returns the given orders that the dry run has seen.
pub async fn watched_among(client: &Client, ids: &[&OrderId]) -> Result<Vec<SeenOrder>, StoreError> {
    let ids: Vec<&str> = ids.iter().map(|id| id.as_str()).collect();
    let find =
        "select order_id, has_timeout, (transaction_id is not null or problem_kind = 'order') is true as stays_open
         from watched_orders where order_id = any($1)";

    Ok(client.query_as(find, &[&ids]).await?)
}

//! Records of a dry run (`watched_orders`, `watched_trades`), which the crate `dry-run` writes instead of changing
//! orders: each order as it was read, what Overdue would have done with it, and the responses of its gateways.

use std::collections::HashMap;

use database::{Arguments, Client};
use order::{Deadline, OrderId, OrderStatus};
use shop_types::ShopStatus;
use time::OffsetDateTime;

use crate::StoreError;
use crate::orders::{Blocker, BlockerKind, Payment, TradeFinding, TradeNote};
use crate::sql::{array_of, order_ids};

/// Tables of the dry run. The parameter `now` of its methods is the time of the order store, that is, of PostgreSQL or
/// the shop, because that clock decides about deadlines.
#[derive(Clone)]
pub struct WatchLog {
    pub(super) client: Client,
}

/// Order as it was just read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OrderReading {
    /// ID of the order.
    pub id: OrderId,
    /// Status and deadline. `None` means that the shop has no such order.
    pub state: Option<(ShopStatus, Deadline)>,
    /// True if a trade of the order may still bring in money.
    pub has_trades: bool,
}

/// Reason why orders were read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReadingCause {
    /// A message named the orders, which shows that they have a timeout.
    Message,
    /// Overdue read the orders without a message.
    Poll,
}

/// Whether Overdue could record a payment that the shop has missed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MissedPayments {
    /// Overdue could mark the order as paid.
    Recordable,
    /// The order would need an operator.
    Unrecordable,
}

/// Facts that the dry run has recorded about an order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WatchedState {
    /// Status that Overdue would have given the order.
    pub decision: Option<OrderStatus>,
    /// True if the gateways are to be queried although the order has ended in the shop, or Overdue would have ended it.
    pub needs_query: bool,
    /// True if a payment of the order is under way or authorized.
    pub is_under_way: bool,
    /// True if the order is overdue, and its traits are not recorded yet.
    pub needs_traits: bool,
    /// Time at which the dry run first saw the order.
    pub seen_at: OffsetDateTime,
    /// Trades about which a gateway has responded.
    pub trades: Vec<WatchedTrade>,
}

/// Responses of a gateway about a trade.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WatchedTrade {
    /// Name of the gateway.
    pub gateway: String,
    /// Number of the trade.
    pub trade_no: String,
    /// True if the gateway has reported the trade.
    pub is_seen: bool,
    /// Time since which the gateway has reported that it has no such trade.
    pub not_found_at: Option<OffsetDateTime>,
}

/// Start of a statement that locks the rows of the orders `$1` by ascending ID, which prevents deadlocks.
const LOCKED: &str = "with locked as materialized (
    select order_id from watched_orders where order_id = any($1) order by order_id for no key update)";

impl WatchLog {
    /// Returns the dry run log of this database.
    #[must_use]
    pub fn new(client: Client) -> Self {
        Self { client }
    }

    /// Records orders as they were read, and returns what is known about them. `orders` has each ID once.
    pub async fn record_readings(
        &self,
        orders: &[OrderReading],
        now: OffsetDateTime,
        cause: ReadingCause,
    ) -> Result<HashMap<OrderId, WatchedState>, StoreError> {
        let ids = array_of(orders, |order| order.id.as_str());
        let statuses = array_of(orders, |order| {
            order.state.map_or("unknown", |(status, _)| status.as_str())
        });
        let deadlines = array_of(orders, |order| order.state.map(|(_, deadline)| deadline.instant()));
        let has_trades = array_of(orders, |order| order.has_trades);
        let is_by_message = cause == ReadingCause::Message;

        let record = include_str!("record_readings.sql");
        let rows = self
            .client
            .query(
                record,
                &[&ids, &statuses, &deadlines, &has_trades, &now, &is_by_message],
            )
            .await?;

        let mut states: HashMap<OrderId, WatchedState> = HashMap::with_capacity(orders.len());
        for row in rows {
            let Ok(id) = OrderId::new(row.try_get("order_id")?) else {
                continue;
            };

            let decision = match row.try_get("decision")? {
                Some("pay") => Some(OrderStatus::Paid),
                Some(_) => Some(OrderStatus::Closed),
                None => None,
            };
            let state = states.entry(id).or_insert(WatchedState {
                decision,
                needs_query: row.try_get("needs_query")?,
                is_under_way: row.try_get("is_under_way")?,
                needs_traits: row.try_get("needs_traits")?,
                seen_at: row.try_get("seen_at")?,
                trades: Vec::new(),
            });

            if let Some(gateway) = row.try_get("gateway")? {
                state.trades.push(WatchedTrade {
                    gateway,
                    trade_no: row.try_get("trade_no")?,
                    is_seen: row.try_get("is_seen")?,
                    not_found_at: row.try_get("not_found_at")?,
                });
            }
        }

        Ok(states)
    }

    /// Records the amount and the hashed traits of each order.
    pub async fn record_traits(&self, orders: &[(&OrderId, Option<i64>, Vec<i32>)]) -> Result<(), StoreError> {
        let record = format!(
            "{LOCKED}
             update watched_orders w set due_amount_minor = amount, traits = string_to_array(hashes, ' ')::integer[]
             from locked join unnest($1::text[], $2::bigint[], $3::text[]) as found (id, amount, hashes)
                 on id = locked.order_id
             where w.order_id = locked.order_id and w.traits is null"
        );

        let ids = array_of(orders, |(id, ..)| id.as_str());
        let amounts = array_of(orders, |(_, amount, _)| *amount);
        let hashes = array_of(orders, |(.., hashes)| {
            hashes.iter().map(i32::to_string).collect::<Vec<_>>().join(" ")
        });
        self.client.execute(&record, &[&ids, &amounts, &hashes]).await?;
        Ok(())
    }

    /// Records that Overdue would close these orders. Returns those that had no decision yet.
    pub async fn record_closes(&self, ids: &[OrderId], now: OffsetDateTime) -> Result<Vec<OrderId>, StoreError> {
        let record = format!(
            "{LOCKED}
             update watched_orders w set decision = 'close', decided_at = $2, problem_kind = null, problem = null
             from locked where w.order_id = locked.order_id and w.decision is null
             returning w.order_id"
        );

        let ids: Vec<&str> = ids.iter().map(OrderId::as_str).collect();
        order_ids(&self.client.query(&record, &[&ids, &now]).await?, "order_id")
    }

    /// Records a payment that a gateway has reported. Returns true if it would pay its order.
    pub async fn record_payment(
        &self,
        payment: &Payment,
        now: OffsetDateTime,
        missed_payments: MissedPayments,
    ) -> Result<bool, StoreError> {
        let record = include_str!("record_payment.sql");
        let receipt = &payment.receipt;
        let is_recordable = missed_payments == MissedPayments::Recordable;
        let arguments: Arguments<'_> = &[
            &payment.id.as_str(),
            &payment.gateway,
            &payment.trade_no,
            &receipt.transaction_id,
            &receipt.paid_at,
            &receipt.amount.minor,
            &receipt.amount.currency,
            &now,
            &is_recordable,
        ];

        let rows = self.client.query(record, arguments).await?;
        match rows.first() {
            Some(row) => Ok(row.try_get("pays_order")?),
            None => Ok(false),
        }
    }

    /// Records responses about trades that are not paid. `notes` has each trade once.
    pub async fn record_notes(&self, notes: &[TradeNote], now: OffsetDateTime) -> Result<(), StoreError> {
        if notes.is_empty() {
            return Ok(());
        }

        let ids = array_of(notes, |note| note.id.as_str());
        let gateways = array_of(notes, |note| &note.gateway);
        let trade_nos = array_of(notes, |note| &note.trade_no);
        let findings = array_of(notes, |note| note.finding.as_str());
        let seen = array_of(notes, |note| note.exists);
        let under_way = array_of(notes, |note| note.finding == TradeFinding::UnderWay);

        let record = include_str!("record_notes.sql");
        self.client
            .execute(
                record,
                &[&ids, &gateways, &trade_nos, &findings, &seen, &now, &under_way],
            )
            .await?;
        Ok(())
    }

    /// Records the IDs that the shop may have stored for an order's payment instead of its transaction ID.
    pub async fn record_other_ids(&self, id: &OrderId, other_ids: &[String]) -> Result<(), StoreError> {
        let record = "update watched_orders set other_ids = $2 where order_id = $1";
        self.client.execute(record, &[&id.as_str(), &other_ids]).await?;
        Ok(())
    }

    /// Records that a gateway had a payment for this order, and has refunded it.
    pub async fn record_refunded(&self, id: &OrderId) -> Result<(), StoreError> {
        let statement = "update watched_orders set is_refunded = true where order_id = $1";
        self.client.execute(statement, &[&id.as_str()]).await?;
        Ok(())
    }

    /// Records why orders cannot be settled. The next decision about an order removes its blocker. A problem of the
    /// gateway does not replace one of the order, because the order would still be parked when the gateway is back.
    pub async fn record_blockers(&self, blockers: &[Blocker]) -> Result<(), StoreError> {
        if blockers.is_empty() {
            return Ok(());
        }

        let record = "insert into watched_orders as w (order_id, problem_kind, problem, problem_at, next_read_at)
            select distinct on (id collate \"C\") id, kind, left(problem, 1000), clock_timestamp(), clock_timestamp()
            from unnest($1::text[], $2::text[], $3::text[]) as blocker (id, kind, problem)
            order by id collate \"C\", kind = 'gateway'
            on conflict (order_id) do update
            set problem_kind = excluded.problem_kind, problem = excluded.problem, problem_at = excluded.problem_at
            where excluded.problem_kind = 'order' or w.problem_kind is distinct from 'order'";

        let ids = array_of(blockers, |blocker| blocker.id.as_str());
        let kinds = array_of(blockers, |blocker| match blocker.kind {
            BlockerKind::Order => "order",
            BlockerKind::Gateway => "gateway",
        });
        // The detail may come from a gateway, and PostgreSQL rejects NUL characters.
        let problems = array_of(blockers, |blocker| blocker.detail.replace('\0', ""));

        self.client.execute(record, &[&ids, &kinds, &problems]).await?;
        Ok(())
    }

    /// Returns the name of the default gateway by order ID, for the given orders whose ID is a valid trade number
    /// at that gateway.
    pub async fn default_gateways(&self, ids: &[&OrderId]) -> Result<HashMap<String, String>, StoreError> {
        if ids.is_empty() {
            return Ok(HashMap::new());
        }

        let ids: Vec<&str> = ids.iter().map(|id| id.as_str()).collect();
        let find = "select id, g.name from unnest($1::text[]) as id
                    join gateways g on g.is_default and id ~ coalesce(g.trade_nos, '')";

        let rows = self.client.query(find, &[&ids]).await?;
        rows.iter()
            .map(|row| Ok((row.try_get("id")?, row.try_get("name")?)))
            .collect()
    }
}

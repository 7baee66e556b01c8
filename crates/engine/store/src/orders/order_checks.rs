//! Records that the checks of an order share between processes: its timeout, the time of its last query, and the
//! payment that a query has found. `worker/src/check` makes the checks.

use std::time::Duration;

use async_trait::async_trait;
use database::Client;
use order::{Deadline, OrderId};
use postgres_from_row::FromRow;
use shop_types::ShopStatus;
use time::OffsetDateTime;

use super::order_store::{LoadedOrder, Reply, StoreResult};
use crate::StoreError;

/// Read access to orders that a check must not sync. A sync copies a remote order, and the sweep then closes it or
/// decides about its payments.
#[async_trait]
pub trait OrderPreview: Send + Sync {
    /// Returns an order as its location has it.
    async fn preview(&self, id: &OrderId) -> StoreResult<LoadedOrder>;

    /// Returns a remote order without a copy, if it is [old](OldLimits), missing or unreadable. `None` means that the
    /// order may be synced.
    async fn preview_if_old(&self, id: &OrderId) -> Result<Option<Reply<LoadedOrder>>, StoreError>;
}

/// Deadlines before which a remote order without a copy is not Overdue's to settle.
#[derive(Debug, Clone, Copy, FromRow)]
pub struct OldLimits {
    /// Limit for pending orders, until `overdue order close-old` lifts it.
    pending_before: Option<OffsetDateTime>,
    /// Limit for other orders, whose payments the shop has handled without Overdue.
    ended_before: OffsetDateTime,
}

impl OldLimits {
    /// Returns true if an order with this status, and this deadline as the shop states it, is old.
    #[must_use]
    pub fn is_old(&self, status: ShopStatus, deadline: Deadline) -> bool {
        match status {
            ShopStatus::Pending => self.pending_before.is_some_and(|at| deadline.is_past(at)),
            _ => deadline.is_past(self.ended_before),
        }
    }
}

/// State of an order's payment according to a check. If the trades of an order differ, the greatest state counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::EnumString, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum CheckedPayment {
    /// The order has no trade that Overdue can query.
    NoTrade,
    /// Every trade is closed, or was unpaid during this check.
    Unpaid,
    /// A trade was not queried, or its query had no result.
    Unknown,
    /// The customer is paying, or the payment is authorized or takes days.
    InProgress,
    /// The gateway has received money that does not pay the order.
    NotCredited,
    /// The order is paid, or the gateway has received its amount.
    Paid,
}

impl CheckedPayment {
    /// Returns the name in responses and in the database.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// Returns true if the gateway has received money.
    #[must_use]
    pub fn has_money(self) -> bool {
        matches!(self, Self::Paid | Self::NotCredited)
    }
}

/// Permission for one query of an order's trades.
#[derive(Debug, Clone, Copy, FromRow)]
pub struct QueryClaim {
    queried_at: OffsetDateTime,
}

/// The table `order_checks`.
#[derive(Clone)]
pub struct OrderChecks {
    client: Client,
}

impl OrderChecks {
    /// Minimum time between two queries for one order.
    pub const QUERY_INTERVAL: Duration = Duration::from_secs(5);

    /// Returns the checks in this database.
    #[must_use]
    pub fn new(client: Client) -> Self {
        Self { client }
    }

    /// Returns the limits for a remote order, or `None` if it has a copy.
    pub async fn old_limits(&self, id: &OrderId) -> Result<Option<OldLimits>, StoreError> {
        // The first search in a shop's table sets `old_before`. Until then, every overdue order will be old.
        let find = "select case when place is null then nullif(held_before, 'infinity')
                                when searched_to is null then coalesce(old_before, clock_timestamp())
                                else old_before end as pending_before,
                           greatest(registered_at, '2000-01-01Z') as ended_before
                    from order_book where is_only and not exists (select from orders where id = $1)";

        Ok(self.client.query_as(find, &[&id.as_str()]).await?.pop())
    }

    /// Creates a timeout for a remote order, once per deadline. An order that has ended gets one that is due now, so
    /// that its trades are closed. Other orders get their timeouts from the transactions that change them.
    ///
    /// The check itself settles an order that is due. Its timeout is only a fallback, and waits for the shop's
    /// callback, because a worker would record a payment at once.
    pub async fn create_timeout(&self, id: &OrderId) -> Result<(), StoreError> {
        // `not exists` lets repeated calls pass without locking the row.
        let create = "
            with wanted as (
                select id, case when status::text = 'pending' then payment_deadline else '-infinity' end as deadline
                from orders where id = $1 and (select is_elsewhere from order_book where is_only)
            ),
            changed as (
                insert into order_checks as c (order_id, timeout_for)
                select id, deadline from wanted
                where not exists (select from order_checks where order_id = $1 and timeout_for = deadline)
                on conflict (order_id) do update
                set timeout_for = excluded.timeout_for, changed_at = excluded.changed_at
                where c.timeout_for is distinct from excluded.timeout_for
                returning order_id, timeout_for
            )
            insert into outbox (order_id, due_at)
            select order_id, case when timeout_for = '-infinity' then clock_timestamp()
                                  when timeout_for > clock_timestamp() then timeout_for
                                  else overdue_recordable_at(null, clock_timestamp()) end
            from changed";

        self.client.execute(create, &[&id.as_str()]).await?;
        Ok(())
    }

    /// Claims the next query of an order. Returns `None` if the last one is too recent.
    pub async fn claim_query(&self, id: &OrderId) -> Result<Option<QueryClaim>, StoreError> {
        // A throttled call locks no row. Of simultaneous claims, only the first finds `queried_at` unchanged. A time
        // far in the future is ignored, because the clock was set back.
        let claim = "
            with last as (select queried_at from order_checks where order_id = $1)
            insert into order_checks as c (order_id, queried_at)
            select $1, clock_timestamp()
            where not exists (select from last
                              where extract(epoch from clock_timestamp() - queried_at) between -60 and $2::float8)
            on conflict (order_id) do update
            set queried_at = excluded.queried_at, changed_at = excluded.changed_at
            where c.queried_at is not distinct from (select queried_at from last)
            returning queried_at";

        let interval_s = Self::QUERY_INTERVAL.as_secs_f64();
        Ok(self.client.query_as(claim, &[&id.as_str(), &interval_s]).await?.pop())
    }

    /// Has a worker compare the payments and orders of this order's group.
    pub async fn request_review(&self, id: &OrderId) -> Result<(), StoreError> {
        self.client
            .execute("select overdue_review_group($1)", &[&id.as_str()])
            .await?;
        Ok(())
    }

    /// Records whether a query has found money. A slow query that has found none leaves the result of a later one.
    pub async fn record_payment(
        &self,
        id: &OrderId,
        deadline: Deadline,
        claim: QueryClaim,
        payment: CheckedPayment,
    ) -> Result<(), StoreError> {
        let record = "update order_checks set payment = $2, payment_for = $3
                      where order_id = $1 and ($2::text is not null or (payment is not null and queried_at = $4))";

        let money = payment.has_money().then(|| payment.as_str());
        self.client
            .execute(record, &[&id.as_str(), &money, &deadline.instant(), &claim.queried_at])
            .await?;
        Ok(())
    }

    /// Returns the money that an earlier check has found for the order with this deadline.
    pub async fn found_payment(&self, id: &OrderId, deadline: Deadline) -> Result<Option<CheckedPayment>, StoreError> {
        let find = "select (select payment from order_checks where order_id = $1 and payment_for = $2)";

        let name: Option<String> = self
            .client
            .query_value(find, &[&id.as_str(), &deadline.instant()])
            .await?;
        Ok(name.and_then(|name| name.parse().ok()))
    }

    /// Returns true if an entry has a payment of the order. Its trade may be one that no check queries, as after
    /// `overdue payments assign`. For a pending order, only open entries count; the trade of a resolved one is stored.
    pub async fn has_payment_entry(&self, id: &OrderId, order: &LoadedOrder) -> Result<bool, StoreError> {
        // Older entries belong to an earlier order with this ID.
        let find = "select exists (select from refunds
                                   where order_id = $1 and transaction_id is not null
                                     and (state = 'needs_person' or not $2)
                                     and created_at >= coalesce($3::timestamptz, '-infinity'))";

        let is_pending = order.shop_status() == ShopStatus::Pending;
        let created_at = order.creation.map(|creation| creation.at);
        Ok(self
            .client
            .query_value(find, &[&id.as_str(), &is_pending, &created_at])
            .await?)
    }

    /// Returns true if the order has payments, and an operator has resolved the entry of each, so that none will pay
    /// it.
    pub async fn has_only_resolved_payments(&self, id: &OrderId) -> Result<bool, StoreError> {
        let find = "select bool_and(past.decision is not distinct from 'resolved') is true
                    from payments p join received_payments m using (trade_no),
                         overdue_payment_past(p.order_id, p.gateway, trade_no, m.transaction_id, null) past
                    where p.order_id = $1 and p.state <> 'closed'";
        Ok(self.client.query_value(find, &[&id.as_str()]).await?)
    }

    /// Returns true if a pending order with this deadline has time left, which a pause may preserve.
    pub async fn is_payable(&self, id: &OrderId, deadline: Deadline) -> Result<bool, StoreError> {
        let query = "select overdue_is_payable($1, $2)";
        Ok(self
            .client
            .query_value(query, &[&id.as_str(), &deadline.instant()])
            .await?)
    }

    /// Deletes some of the old rows. Returns true if there may be more.
    pub async fn delete_old(&self) -> Result<bool, StoreError> {
        const ROWS_MAX: u32 = 10_000;

        let delete = "delete from order_checks where order_id = any(array(
                          select order_id from order_checks
                          where changed_at < statement_timestamp() - interval '1 day'
                          order by changed_at limit $1 for update skip locked))";
        Ok(self.client.execute(delete, &[&i64::from(ROWS_MAX)]).await? == u64::from(ROWS_MAX))
    }
}

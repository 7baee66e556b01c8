use std::collections::HashMap;

use database::Client;
use order::{Deadline, OrderId, OrderStatus};
use time::OffsetDateTime;
use tokio_postgres::types::ToSql;

use super::{ORDERS_MAX, RemoteOrder, UPSERT, UpsertColumns};
use crate::{PageCursor, StoreError};

/// Record of the search for orders in the tables of a shop: its position, and the orders that it has found.
#[derive(Clone)]
pub struct ShopSearch {
    client: Client,
}

/// State of the search, as the last leader has left it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SearchState {
    /// Position of the search for new orders. `None` before the first search.
    pub position: Option<String>,
    /// Orders that were due before then and unknown to Overdue wait for a decision of the operator.
    pub old_before: Option<OffsetDateTime>,
    /// True if the shop's database has failed and not worked since.
    pub is_away: bool,
}

/// Failure of the shop's database.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShopOutage {
    /// Time of the first failure.
    pub since: OffsetDateTime,
    /// Newest error.
    pub problem: String,
}

/// Order that waits for its payment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PendingOrder {
    /// ID of the order.
    pub id: OrderId,
    /// Payment deadline.
    pub deadline: Deadline,
}

impl ShopSearch {
    /// Returns the record of this database.
    #[must_use]
    pub fn new(client: Client) -> Self {
        Self { client }
    }

    /// Returns the state of the search.
    pub async fn state(&self) -> Result<SearchState, StoreError> {
        let rows = self
            .query("select searched_to, old_before, shop_away_since is not null as is_away from order_book", &[])
            .await?;
        let Some(row) = rows.first() else { return Ok(SearchState::default()) };
        let (position, old_before) = (row.try_get("searched_to")?, row.try_get("old_before")?);
        Ok(SearchState { position, old_before, is_away: row.try_get("is_away")? })
    }

    /// Records that the shop's database fails, or works again.
    pub async fn record_outage(&self, problem: Option<&str>) -> Result<(), StoreError> {
        let record = "update order_book
                      set shop_problem = $1,
                          shop_away_since = case when $1 is not null then coalesce(shop_away_since, clock_timestamp()) end
                      where shop_problem is distinct from $1";
        self.query(record, &[&problem]).await.map(drop)
    }

    /// Returns the failure of the database with the shop's orders, or `None` if it works or there is none.
    pub async fn outage(&self) -> Result<Option<ShopOutage>, StoreError> {
        let find = "select shop_away_since, shop_problem from order_book where shop_away_since is not null";
        let rows = self.query(find, &[]).await?;
        let Some(row) = rows.first() else { return Ok(None) };
        let problem: Option<String> = row.try_get("shop_problem")?;
        Ok(Some(ShopOutage { since: row.try_get("shop_away_since")?, problem: problem.unwrap_or_default() }))
    }

    /// Begins the first search at this position. Orders that are overdue already stay open until the operator decides.
    pub async fn begin(&self, position: &str) -> Result<(), StoreError> {
        let begin = "update order_book set searched_to = $1, old_before = coalesce(old_before, clock_timestamp())
                     where searched_to is null";
        self.query(begin, &[&position]).await.map(drop)
    }

    /// Records orders that Overdue did not know, their timeouts, and the position of the search, all in one transaction.
    pub async fn record(&self, orders: &[RemoteOrder], position: Option<&str>) -> Result<(), StoreError> {
        let recorded = self.client.within(async |client| {
            let transaction = client.transaction().await?;
            for part in orders.chunks(ORDERS_MAX) {
                let columns = UpsertColumns::of(part);
                transaction.execute(&transaction.prepare_cached(UPSERT).await?, &columns.parameters()).await?;
                // Without `is true`, a plan that was made for few orders reads the whole index of pending orders.
                let arm = "insert into outbox (order_id, due_at)
                           select id, payment_deadline from orders where id = any($1) and (status = 'pending') is true";
                transaction.execute(&transaction.prepare_cached(arm).await?, &[&columns.ids()]).await?;
            }
            if let Some(position) = position {
                let advance = "update order_book set searched_to = $1 where searched_to is distinct from $1";
                transaction.execute(&transaction.prepare_cached(advance).await?, &[&position]).await?;
            }
            transaction.commit().await
        });
        Ok(recorded.await?)
    }

    /// Records how many orders wait for a decision of the operator.
    pub async fn record_old(&self, count: i64) -> Result<(), StoreError> {
        let set = "update order_book set old_orders = $1 where old_orders is distinct from $1";
        self.query(set, &[&count]).await.map(drop)
    }

    /// Returns status and deadline of those of these orders that Overdue knows.
    pub async fn known(&self, ids: &[&OrderId]) -> Result<HashMap<OrderId, (OrderStatus, Deadline)>, StoreError> {
        let ids: Vec<&str> = ids.iter().map(|id| id.as_str()).collect();
        let find = "select id, status::text as status, payment_deadline from orders where id = any($1)";
        let mut known = HashMap::new();
        for row in self.query(find, &[&ids]).await? {
            let deadline = Deadline::at(row.try_get("payment_deadline")?);
            let status = row.try_get::<_, &str>("status")?.parse();
            if let (Ok(id), Ok(status)) = (OrderId::new(row.try_get("id")?), status) {
                known.insert(id, (status, deadline));
            }
        }
        Ok(known)
    }

    /// Returns pending orders after this one, by their deadline, and the last of them if there may be more.
    pub async fn pending(
        &self,
        after: Option<&PageCursor>,
        orders_max: usize,
    ) -> Result<(Vec<PendingOrder>, Option<PageCursor>), StoreError> {
        let (deadline, id) = after.map_or(("-infinity", ""), |after| (&after.deadline, &after.id));
        let count_max = i64::try_from(orders_max).unwrap_or(i64::MAX);
        let find = "select id, greatest(least(payment_deadline, '9000-01-01Z'), '2000-01-01Z') as payment_deadline,
                           payment_deadline::text as exact
                    from orders
                    where status = 'pending' and (orders.payment_deadline, id) > ($1::text::timestamptz, $2)
                    order by orders.payment_deadline, id limit $3";
        let rows = self.query(find, &[&deadline, &id, &count_max]).await?;
        let next = match rows.last().filter(|_| rows.len() == orders_max) {
            Some(last) => Some(PageCursor { deadline: last.try_get("exact")?, id: last.try_get("id")? }),
            None => None,
        };
        Ok((pending_orders(&rows)?, next))
    }

    /// Returns the first pending orders that are due after one time and not after another, by their deadline.
    pub async fn due_between(
        &self,
        after: OffsetDateTime,
        until: OffsetDateTime,
        orders_max: usize,
    ) -> Result<Vec<PendingOrder>, StoreError> {
        let count_max = i64::try_from(orders_max).unwrap_or(i64::MAX);
        let find = "select id, payment_deadline from orders
                    where status = 'pending' and payment_deadline > $1 and payment_deadline <= $2
                    order by payment_deadline limit $3";
        pending_orders(&self.query(find, &[&after, &until, &count_max]).await?)
    }

    async fn query(
        &self,
        statement: &str,
        parameters: &[&(dyn ToSql + Sync)],
    ) -> Result<Vec<tokio_postgres::Row>, StoreError> {
        Ok(self.client.query(statement, parameters).await?)
    }
}

/// Returns the orders of rows with the columns `id` and `payment_deadline`.
pub(crate) fn pending_orders(rows: &[tokio_postgres::Row]) -> Result<Vec<PendingOrder>, StoreError> {
    let mut orders = Vec::with_capacity(rows.len());
    for row in rows {
        let deadline = Deadline::at(row.try_get("payment_deadline")?);
        orders.extend(OrderId::new(row.try_get("id")?).ok().map(|id| PendingOrder { id, deadline }));
    }
    Ok(orders)
}

//! Closes of remote orders that are under way (`shop_closes`). The shop's change and Overdue's record of it are
//! separate transactions, so the crate `shop-orders` notes each attempt first. After a crash, that shows whether
//! Overdue may have closed an order.
//!
//! The life of a row:
//!
//! 1. `begin` inserts it before the shop is called. For a hook, `HookCalls` takes this step and the next.
//! 2. If the order stays open, `abandon` deletes it.
//! 3. Once the close is in Overdue's `orders`, `finish` marks it. A minute later, it moves to `shop_rechecks`.
//!
//! After a crash, rows remain. `begun` returns them, so that the caller can record a close that it finds in the shop as
//! Overdue's own. `forget_failed` and `finish_ended` clear them once their attempt cannot be running.

use std::collections::HashMap;

use database::{Arguments, Client};
use order::{Deadline, OrderId};
use time::OffsetDateTime;

use crate::StoreError;
use crate::orders::CloseRequest;
use crate::sql::array_of;

/// Table of the closes that Overdue has started in a shop that does not remember them itself.
#[derive(Clone)]
pub struct BegunCloses {
    client: Client,
}

/// ID of one attempt to close orders, which `begin` creates.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Attempt(String);

/// Close that an attempt may have made.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BegunClose {
    /// Deadline on which the order closes.
    pub deadline: Deadline,
    /// True if the attempt's process may still be running, and record the close itself.
    pub may_run: bool,
    /// True if a call of the shop's hook may still close the order.
    pub is_held: bool,
}

/// Seconds after which an attempt has ended, or its process is dead.
const ATTEMPT_S: f64 = 30.0;

impl BegunCloses {
    /// Returns the table of this database.
    #[must_use]
    pub fn new(client: Client) -> Self {
        Self { client }
    }

    /// Records that an attempt to close these orders starts.
    pub async fn begin(&self, requests: &[CloseRequest]) -> Result<Attempt, StoreError> {
        let ids: Vec<&str> = requests.iter().map(|request| request.id.as_str()).collect();
        let deadlines: Vec<OffsetDateTime> = requests.iter().map(|request| request.deadline.instant()).collect();

        let begin = "with attempt as materialized (select gen_random_uuid() as id),
                     begun as (
                         insert into shop_closes (order_id, attempt, payment_deadline)
                         select begun.id, attempt.id, deadline
                         from attempt, unnest($1::text[], $2::timestamptz[]) as begun (id, deadline)
                     )
                     select id::text from attempt";

        Ok(Attempt(self.client.query_value(begin, &[&ids, &deadlines]).await?))
    }

    /// Records that an attempt has not closed these orders.
    pub async fn abandon(&self, attempt: &Attempt, ids: &[&OrderId]) -> Result<(), StoreError> {
        let delete = "delete from shop_closes where order_id = any($1) and attempt::text = $2";
        self.execute_for(delete, ids, &[&attempt.0]).await
    }

    /// Marks the closes of these orders as stored in Overdue's `orders`.
    pub async fn finish(&self, ids: &[&OrderId]) -> Result<(), StoreError> {
        let finish = "update shop_closes set recorded_at = clock_timestamp() where order_id = any($1)";
        self.execute_for(finish, ids, &[]).await
    }

    /// Runs a statement whose first argument is these IDs, unless there are none.
    async fn execute_for(&self, statement: &str, ids: &[&OrderId], more: Arguments<'_>) -> Result<(), StoreError> {
        if ids.is_empty() {
            return Ok(());
        }

        let ids = array_of(ids, |id| id.as_str());
        let first: Arguments<'_> = &[&ids];
        self.client.execute(statement, &[first, more].concat()).await?;
        Ok(())
    }

    /// Returns the given orders that an attempt may have closed.
    pub async fn begun(&self, ids: &[OrderId]) -> Result<HashMap<OrderId, BegunClose>, StoreError> {
        let ids: Vec<&str> = ids.iter().map(OrderId::as_str).collect();
        let find = "select order_id, max(s.payment_deadline) as deadline,
                           bool_or(coalesce(h.begun_at, s.begun_at) > clock_timestamp() - $2 * interval '1 second'
                                   and h.state is distinct from 'unfinished') as may_run,
                           bool_or(h.held_until > clock_timestamp()) is true as is_held
                    from shop_closes s left join hook_calls h using (order_id, attempt)
                    where order_id = any($1) and s.recorded_at is null group by order_id";

        let rows = self.client.query(find, &[&ids, &ATTEMPT_S]).await?;

        let mut closes = HashMap::new();
        for row in rows {
            let close = BegunClose {
                deadline: Deadline::at(row.try_get("deadline")?),
                may_run: row.try_get("may_run")?,
                is_held: row.try_get("is_held")?,
            };
            if let Ok(id) = OrderId::new(row.try_get("order_id")?) {
                closes.insert(id, close);
            }
        }

        Ok(closes)
    }

    /// Deletes the attempts to close these orders that are older than `ATTEMPT_S`. The caller passes orders that the
    /// shop does not report as closed, so these attempts have failed, unless a hook may still be running.
    pub async fn forget_failed(&self, ids: &[&OrderId]) -> Result<(), StoreError> {
        let delete = "delete from shop_closes s
                      where order_id = any($1) and recorded_at is null
                        and begun_at < clock_timestamp() - $2 * interval '1 second'
                        and not exists (select from hook_calls h
                                        where h.order_id = s.order_id and h.held_until > clock_timestamp() offset 0)";

        self.execute_for(delete, ids, &[&ATTEMPT_S]).await
    }

    /// Finishes the attempts that are older than `ATTEMPT_S` and whose order has ended in Overdue's `orders`.
    pub async fn finish_ended(&self) -> Result<(), StoreError> {
        let finish = "update shop_closes s set recorded_at = s.begun_at from orders o
                      where o.id = s.order_id and o.status <> 'pending' and s.recorded_at is null
                        and s.begun_at < clock_timestamp() - $1 * interval '1 second'";

        self.client.execute(finish, &[&ATTEMPT_S]).await?;
        Ok(())
    }

    /// Checks that this user may read and write the notes.
    ///
    /// # Errors
    /// [`StoreError::Misconfigured`] names a missing privilege.
    pub async fn ready(&self) -> Result<(), StoreError> {
        self.begun(&[]).await.map_err(StoreError::into_misconfigured)?;
        self.begin(&[]).await.map(drop).map_err(StoreError::into_misconfigured)
    }
}

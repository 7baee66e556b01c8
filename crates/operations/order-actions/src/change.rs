//! Writes the deadline of a prepared order. Within a caller's transaction, each change uses a savepoint.

use std::time::Duration;

use helpdesk::ActionError;
use order::{Deadline, OrderId};
use shop::OrderError;
use sqlx::{Connection as _, PgConnection, PgTransaction};
use store::orders::Actor;
use support::boxed;

use crate::deadlines::Deadlines;
use crate::error::ChangeError;

impl Deadlines {
    /// Moves the deadline to a later time, and returns it as it was stored.
    #[boxed]
    pub async fn extend(
        &self,
        connection: &mut PgConnection,
        id: &OrderId,
        to: Deadline,
        by: &Actor,
    ) -> Result<Deadline, ChangeError> {
        let mut transaction = connection.begin().await?;
        let deadline = shop::extend_in(&mut transaction, id, to, &by.reason, by.operator.as_ref()).await?;

        self.commit(transaction, id).await?;
        Ok(deadline)
    }

    /// Makes the order due now. It then closes like any due order, after a query to its gateway.
    #[boxed]
    pub async fn make_due(&self, connection: &mut PgConnection, id: &OrderId, by: &Actor) -> Result<(), ChangeError> {
        let mut transaction = connection.begin().await?;
        shop::make_due_in(&mut transaction, id, &by.reason, by.operator.as_ref()).await?;

        self.commit(transaction, id).await
    }

    /// Commits a change. A copy's deadline is also recorded as changed, or the next sync would restore the shop's.
    async fn commit(&self, mut transaction: PgTransaction<'_>, id: &OrderId) -> Result<(), ChangeError> {
        if !self.has_shop_file() {
            return Ok(transaction.commit().await?);
        }

        let result: String = sqlx::query_scalar("select overdue_keep_deadline($1)")
            .bind(id.as_str())
            .fetch_one(&mut *transaction)
            .await?;
        if result == "kept" {
            return Ok(transaction.commit().await?);
        }

        transaction.rollback().await?;
        Err(ChangeError::Rejected(if result == "older_process" {
            ActionError::OlderProcesses(store::pause::older_processes(&self.helpdesk.client).await?)
        } else {
            ActionError::CloseBegun
        }))
    }
}

/// Returns the deadline that gives an order this much more time. If the order came due during a pause, the time counts
/// from now.
pub async fn deadline_after(
    connection: &mut PgConnection,
    id: &OrderId,
    extension: Duration,
) -> Result<Deadline, OrderError> {
    let deadline = shop::show(connection, id).await?.payment_deadline;
    let start = deadline.max(database::read_clock(connection).await?);

    let end = extension.try_into().ok().and_then(|length| start.checked_add(length));
    end.map(Deadline::at).ok_or(OrderError::BadTimeout)
}

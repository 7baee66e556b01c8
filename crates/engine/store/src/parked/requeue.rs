//! Publishing parked messages again. Their rows stay locked meanwhile, so that no other operator publishes or drops
//! them.

use std::time::Duration;

use tokio_postgres::Row;

use super::filter::{IdRange, ParkedFilter, ParkedState, matching_page};
use crate::StoreError;
use crate::parked::{COLUMNS, ParkedRow, ParkedTable, parked_row};
use crate::sql::arguments;

/// Result of requeuing a batch of messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RequeuedBatch {
    /// Number of messages in the batch, published or not.
    pub seen: u64,
    /// ID of the last message.
    pub last: i64,
}

/// Time limit for publishing a batch, including the broker's confirms.
const PUBLISH_TIMEOUT: Duration = Duration::from_secs(60);

/// Maximum size of a batch. A single message may be larger.
const BATCH_BYTES_MAX: i64 = 8 * 1024 * 1024;

impl ParkedTable {
    /// Locks a batch of waiting messages that match the filter, passes them to `publish`, and marks those as requeued
    /// whose IDs it returns. Messages that another transaction has locked are skipped. Returns `None` if no message is
    /// left in the range.
    pub async fn requeue(
        &self,
        filter: &ParkedFilter,
        range: IdRange,
        count_max: i64,
        by: &str,
        publish: impl AsyncFnOnce(Vec<ParkedRow>) -> Vec<i64>,
    ) -> Result<Option<RequeuedBatch>, StoreError> {
        let parameters = filter.parameters(ParkedState::OnHold, &[range.after, range.until, count_max]);
        let client = self.client.clone().with_response_timeout(PUBLISH_TIMEOUT);

        let requeued = client.transaction(async |transaction| {
            // The transaction is idle while the broker confirms.
            let set_idle_timeout = format!(
                "set local idle_in_transaction_session_timeout = {}",
                PUBLISH_TIMEOUT.as_millis()
            );
            transaction.batch_execute(&set_idle_timeout).await?;

            let lock = format!(
                "select id, octet_length(body)::bigint as body_bytes from parked where {} for update skip locked",
                matching_page()
            );
            let locked_rows = transaction.query(&lock, &arguments(&parameters)).await?;
            let batch = ids_within_size_limit(&locked_rows)?;
            let Some(last) = batch.last().copied() else {
                return Ok(None);
            };

            let select = format!("select {COLUMNS} from parked where id = any($1) order by id");
            let rows = transaction.query(&select, &[&batch]).await?;
            let rows = rows.iter().map(parked_row).collect::<Result<Vec<_>, _>>()?;
            let seen = rows.len() as u64;

            let published = publish(rows).await;

            // The operator has corrected the cause, so a hook is called without its pause. This is committed with the
            // batch, and a worker that is faster looks again within 15 seconds.
            let resume = "update hook_calls set retry_at = null, postponed_since = null
                          where order_id = any(array(select unnest(orders) from parked where id = any($1)))";
            transaction.execute(resume, &[&published]).await?;

            // The time is that of the transaction's start, because a worker may have received the messages by now.
            let mark = "update parked set state = 'requeued', changed_at = greatest(now(), last_at),
                            changed_by = $2, note = null
                        where id = any($1)";
            transaction.execute(mark, &[&published, &by]).await?;
            Ok(Some(RequeuedBatch { seen, last }))
        });

        Ok(requeued.await?)
    }
}

/// Returns the IDs of the first rows whose bodies fit into a batch. The first row is always included.
fn ids_within_size_limit(rows: &[Row]) -> Result<Vec<i64>, tokio_postgres::Error> {
    let mut ids = Vec::new();
    let mut total_bytes = 0;

    for row in rows {
        total_bytes += row.try_get::<_, i64>("body_bytes")?;
        if total_bytes > BATCH_BYTES_MAX && !ids.is_empty() {
            break;
        }
        ids.push(row.try_get("id")?);
    }

    Ok(ids)
}

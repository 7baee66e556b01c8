//! Publishing parked messages again. Their rows stay locked meanwhile, so that no other operator publishes or drops
//! them.

use std::time::Duration;

use super::filter::{ParkedFilter, ParkedState, matching_page};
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
const PUBLISH_MAX: Duration = Duration::from_secs(60);

/// Maximum size of a batch. A single message may be larger.
const BYTES_MAX: i64 = 8 * 1024 * 1024;

impl ParkedTable {
    /// Locks a batch of waiting messages that match the filter, passes them to `publish`, and marks those as requeued
    /// whose IDs it returns. Messages that another transaction holds are skipped. The range is that of
    /// [`ParkedTable::page`]. Returns `None` if no message is left.
    pub async fn requeue(
        &self,
        filter: &ParkedFilter,
        (after, until): (i64, i64),
        count_max: i64,
        by: &str,
        publish: impl AsyncFnOnce(Vec<ParkedRow>) -> Vec<i64>,
    ) -> Result<Option<RequeuedBatch>, StoreError> {
        let matching = filter.columns(ParkedState::Held, &[after, until, count_max]);
        let client = self.client.clone().answering_within(PUBLISH_MAX);
        let requeued = client.transaction(async |transaction| {
            // The transaction is idle while the broker confirms.
            let idle = format!("set local idle_in_transaction_session_timeout = {}", PUBLISH_MAX.as_millis());
            transaction.batch_execute(&idle).await?;
            let lock = format!(
                "select id, octet_length(body)::bigint from parked where {} for update skip locked",
                matching_page()
            );
            let mut batch = Vec::new();
            let mut bytes = 0;
            for row in transaction.query(&lock, &arguments(&matching)).await? {
                let (id, size): (i64, i64) = (row.try_get(0)?, row.try_get(1)?);
                bytes += size;
                if bytes > BYTES_MAX && !batch.is_empty() {
                    break;
                }
                batch.push(id);
            }
            let Some(last) = batch.last().copied() else { return Ok(None) };
            let all = format!("select {COLUMNS} from parked where id = any($1) order by id");
            let rows = transaction.query(&all, &[&batch]).await?;
            let rows = rows.iter().map(parked_row).collect::<Result<Vec<_>, _>>()?;
            let seen = rows.len() as u64;
            let published = publish(rows).await;
            // The time is that of the transaction's start, because a worker may have received the messages by now.
            let mark = "update parked set state = 'requeued', changed_at = greatest(now(), last_at), changed_by = $2, note = null
                        where id = any($1)";
            transaction.execute(mark, &[&published, &by]).await?;
            Ok(Some(RequeuedBatch { seen, last }))
        });
        Ok(requeued.await?)
    }
}

//! Summaries of parked messages by reason. Requeued and dropped messages are not counted.

use postgres_from_row::FromRow;
use time::OffsetDateTime;

use super::ParkedTable;
use crate::StoreError;

/// Summary of the parked messages with the same reason.
#[derive(Debug, Clone, PartialEq, Eq, FromRow)]
pub struct ParkedGroup {
    /// Reason for parking.
    pub reason: String,
    /// Number of messages.
    pub messages: i64,
    /// Time at which the first message was parked.
    pub first_at: OffsetDateTime,
    /// Time at which the last message was parked.
    pub last_at: OffsetDateTime,
    /// Detail of the last message.
    pub detail: Option<String>,
    /// ID of the last message.
    pub last_id: i64,
}

impl ParkedTable {
    /// Groups the parked messages by reason, the largest group first.
    pub async fn groups(&self) -> Result<Vec<ParkedGroup>, StoreError> {
        let groups = "select reason, count(*) as messages, min(first_at) as first_at, max(last_at) as last_at,
                          (array_agg(detail order by last_at desc))[1] as detail, max(id) as last_id
                      from parked where state = 'held' group by reason order by messages desc, reason";
        Ok(self.client.replanning().query_as(groups, &[]).await?)
    }

    /// Groups the parked messages by reason, sorted by reason. Groups are counted up to `count_max + 1`, which means
    /// "more than `count_max`". The times are those of the rows with the lowest and the highest ID.
    pub async fn groups_up_to(&self, count_max: i64) -> Result<Vec<ParkedGroup>, StoreError> {
        let sql = include_str!("group_counts.sql");
        Ok(self.client.query_as(sql, &[&count_max.saturating_add(1)]).await?)
    }
}

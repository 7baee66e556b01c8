//! The check that the clocks of the database and of this process agree.

use database::Client;
use order::{ClocksDiffer, compare_clocks};
use time::OffsetDateTime;

use crate::StoreError;

/// Returns the clocks of the database and of this process if they differ so much that this process settles nothing.
pub async fn clock_difference(client: &Client) -> Result<Option<ClocksDiffer>, StoreError> {
    let now = client.query_value("select clock_timestamp()", &[]).await?;
    Ok(compare_clocks(now, OffsetDateTime::now_utc()).err())
}

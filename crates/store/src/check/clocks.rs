use database::Client;
use order::{ClocksDiffer, compare_clocks};
use time::OffsetDateTime;

use crate::StoreError;
use crate::sql::query_value;

/// Returns the clocks of the database and of this process if they differ so much that this process settles nothing.
///
/// # Errors
/// [`StoreError`] if the database cannot be queried.
pub async fn clock_difference(client: &Client) -> Result<Option<ClocksDiffer>, StoreError> {
    let now = query_value(client, "select clock_timestamp()", &[]).await?;
    Ok(compare_clocks(now, OffsetDateTime::now_utc()).err())
}

//! Queries that help to decide whether `time_zone` fits the times that the shop writes. A lag is the time by which
//! an order appears older than it is; it is negative for an order from the future.

use shop_file::{Query, TimeZone};
use time::Duration;

use crate::database::Database;
use crate::driver::{Connection, Fetch as _, SqlError};
use crate::orders::Columns;

/// Greatest difference between two time zones. A wrong zone cannot explain a greater lag.
pub(crate) const ZONE_DIFFERENCE_MAX: Duration = Duration::hours(26);

/// Time by which an order may be dated ahead without counting as from the future.
const FUTURE_TOLERANCE: Duration = Duration::minutes(10);

impl Database {
    /// Returns the lag of the newest order, if all recent orders claim to be from the future.
    pub(crate) async fn lag_of_future_orders(&self) -> Result<Option<Duration>, SqlError> {
        self.read_orders(async |connection, schema| {
            let orders = &self.file.orders;
            let created = schema.columns.created(&orders.created);
            let newest = format!(
                "select {created}\n from {}\n order by {}\n desc limit 10",
                orders.table.text, orders.id.text
            );
            let rows = Query::new(&newest).rows(connection).await?;
            let now = connection.clock().await?;

            let ages: Vec<Duration> = rows
                .iter()
                .filter_map(|row| row.at(0).instant())
                .map(|created_at| now - created_at)
                .filter(|age| age.abs() < ZONE_DIFFERENCE_MAX)
                .collect();
            if ages.iter().any(|age| *age >= -FUTURE_TOLERANCE) {
                return Ok(None);
            }

            Ok(ages.into_iter().min())
        })
        .await
    }

    /// Returns the `time_zone` that removes this lag, which was measured on an order up to `age_max` old.
    pub(crate) async fn zone_for_lag(&self, lag: Duration, age_max: Duration) -> Result<Option<String>, SqlError> {
        self.read_orders(async |connection, schema| zone_for_lag(connection, schema.columns, lag, age_max).await)
            .await
    }
}

/// Implements [`Database::zone_for_lag`]. Returns `None` if no zone fits, or if the column ignores the zone.
pub(crate) async fn zone_for_lag(
    connection: &mut Connection,
    columns: Columns,
    lag: Duration,
    age_max: Duration,
) -> Result<Option<String>, SqlError> {
    if !columns.has_local_times() {
        return Ok(None);
    }

    let row = Query::new(connection.dialect().select_offset_minutes())
        .row(connection)
        .await?;
    let session_offset = Duration::minutes(row.at(0).integer().unwrap_or_default());

    Ok(TimeZone::estimate(session_offset - lag, age_max).map(|zone| zone.as_str().to_owned()))
}

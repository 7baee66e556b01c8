//! Percentiles in the report of a dry run.

use database::driver::Row;
use serde::Serialize;
use store::StoreError;

/// Distribution of delays, in seconds.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
pub struct Delays {
    /// Median.
    pub p50_s: f64,
    /// 99th percentile.
    pub p99_s: f64,
    /// Longest delay.
    pub max_s: f64,
}

/// Reads a column with the three percentiles, which is null if nothing was measured.
pub(super) fn delays(row: &Row, column: &str) -> Result<Option<Delays>, StoreError> {
    Ok(match row.try_get::<_, Option<Vec<f64>>>(column)?.as_deref() {
        Some(&[p50_s, p99_s, max_s]) => Some(Delays { p50_s, p99_s, max_s }),
        _ => None,
    })
}

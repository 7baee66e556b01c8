//! Records of earlier watches, which `overdue_begin_watch` moves to the table `watch_history`.

/// Selection of a dry run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WatchRecords {
    /// The current or last dry run.
    Latest,
    /// The earlier dry run with this number.
    Earlier(i32),
}

impl WatchRecords {
    /// Rewrites a query of the dry run's tables to read these records, by shadowing each table with a CTE of the same
    /// name.
    pub fn query(self, query: &str) -> String {
        let Self::Earlier(number) = self else {
            return query.to_owned();
        };

        let tables = ["watch_mode", "watched_orders", "watched_trades"].map(|table| {
            format!(
                "{table} as materialized (
                     select r.* from watch_history h, jsonb_populate_record(null::{table}, h.record) r
                     where h.number = {number} and h.source = '{table}')"
            )
        });
        format!("with {} select * from ({query}) result", tables.join(", "))
    }
}

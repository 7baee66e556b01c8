//! The definition of an overdue order, which statements share.

use std::time::Duration;

/// Time after its deadline from which the metrics, the console and `overdue doctor` report an overdue order.
pub const REPORTING_GRACE: Duration = Duration::from_mins(1);

/// Start of a query, whose rest can then read from `overdue_orders` and `late_orders`.
pub const WITH_OVERDUE_ORDERS: &str = include_str!("overdue_orders.sql");

/// Prepends [`WITH_OVERDUE_ORDERS`] to a query at compile time.
macro_rules! with_overdue_orders {
    ($query:expr) => {
        concat!(
            include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/src/sql/overdue_orders.sql")),
            $query
        )
    };
}

pub(crate) use with_overdue_orders;

//! Names of Overdue's tables. Sessions check that row security hides no row of them, and that the search path finds no
//! other table in their place.

/// Overdue's tables. Those of orders and stock may be views over a shop's own.
pub const TABLES: [&str; 51] = [
    "api_requests",
    "checks",
    "close_totals",
    "deadline_changes",
    "freed_stock",
    "gateways",
    "group_reviews",
    "hook_calls",
    "idempotency_keys",
    "inventory",
    "minute_totals",
    "missing_stock",
    "operator_actions",
    "order_book",
    "order_checks",
    "order_items",
    "order_log",
    "order_options",
    "order_policy",
    "order_trail",
    "orders",
    "outbox",
    "overdue_migrations",
    "parked",
    "pauses",
    "payment_decisions",
    "payments",
    "probes",
    "process_minutes",
    "processes",
    "received_payments",
    "recovery_totals",
    "refunds",
    "registered_services",
    "reminders",
    "replaced_orders",
    "shop_closes",
    "shop_rechecks",
    "shop_sightings",
    "statement_days",
    "statement_differences",
    "timers",
    "trade_closes",
    "unconfirmed_calls",
    "unknown_payments",
    "unreserved_orders",
    "watch_history",
    "watch_mode",
    "watched_orders",
    "watched_trades",
    "webhook_endpoints",
];

/// Tables that a shop may replace by its own.
pub(crate) const SHOP_TABLES: [&str; 4] = ["inventory", "order_items", "order_log", "orders"];

#[cfg(test)]
mod tests {
    use super::*;

    /// Row security could hide the rows of an unlisted table without an error.
    #[test]
    fn every_table_of_the_migrations_is_listed() {
        let directory = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../migrations");
        let mut created = vec!["overdue_migrations".to_owned()];
        let entries = std::fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());

        for file in entries.filter(|path| path.is_file()) {
            let text = std::fs::read_to_string(file).unwrap();
            let tables = text.lines().filter_map(|line| line.strip_prefix("create table "));
            created.extend(tables.map(|rest| rest.split([' ', '(']).next().unwrap().to_owned()));
        }

        created.sort_unstable();
        assert_eq!(created, TABLES);
    }
}

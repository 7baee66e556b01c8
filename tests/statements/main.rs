//! The statements and SQL functions, case by case, on a real PostgreSQL. Each test has a database of its own and no
//! broker. Most have one case that acts, and others that differ from it in one thing.

mod accounts;
mod closing;
mod copies;
mod deleted_stock;
mod firing;
mod held_orders;
mod late_payments;
mod list_index;
mod loading;
mod monitoring;
mod order_lists;
mod order_triggers;
mod parked;
mod paying;
mod payment_triggers;
mod pruning;
mod refunding;
mod reminders;
mod remote_orders;
mod remote_statuses;
mod reopened_stock;
mod replaced_orders;
mod row_security;
mod rows;
mod sessions;
mod timer_functions;
mod trades;
mod transaction_use;
mod watch_groups;
mod watch_mode;
mod watch_records;

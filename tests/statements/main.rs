//! Tests of SQL statements and functions on a real PostgreSQL. Each test has its own database and no broker.
//!
//! Most tests insert one row that the statement must affect, and others that each differ from it in one condition.
//! The ID of a row names its case.

mod accounts;
mod closing;
mod copies;
mod decision_table;
mod deleted_stock;
mod firing;
mod follow_ups;
mod held_orders;
mod late_payments;
mod list_index;
mod loading;
mod monitoring;
mod order_lists;
mod order_triggers;
mod paid_orders;
mod parked;
mod paying;
mod payment_entries;
mod payment_facts;
mod payment_helpers;
mod payment_triggers;
mod pruning;
mod refunding;
mod released_refunds;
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

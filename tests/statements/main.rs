//! Tests of SQL statements and functions on a real PostgreSQL. Each test has its own database and no broker.
//!
//! Most tests insert one row that the statement must affect, and others that each differ from it in one condition.
//! The ID of a row names its case. `rows` has the shared helpers.
//!
//! Tables and values that many tests use:
//!
//! - `payments` has one row per trade, which is a payment attempt at a gateway. `ask_at` is the time of its next query.
//! - `refunds` has refunds (numbered `overdue-…`), and payments that wait for an operator (other prefixes).
//! - `order_book` has one row, with the location of the orders (`is_elsewhere` if they are remote), the time of the
//!   first start (`registered_at`) and the end of the dry run (`switched_at`).
//! - `outbox` has events, and timeouts (rows without an `event`).

mod accounts;
mod attention_actions;
mod attention_list;
mod backlog;
mod balance_period;
mod bursts;
mod closing;
mod copies;
mod daily_reconciliation;
mod decision_table;
mod deleted_stock;
mod early_queries;
mod entry_functions;
mod entry_operators;
mod entry_reviews;
mod firing;
mod follow_ups;
mod group_loading;
mod group_reviews;
mod held_orders;
mod large_indexes;
mod late_payments;
mod loading;
mod missed_payments;
mod monitoring;
mod order_lists;
mod order_triggers;
mod overdue_orders;
mod paid_orders;
mod parked;
mod pauses;
mod paying;
mod payment_entries;
mod payment_facts;
mod payment_helpers;
mod payment_inputs;
mod payment_list;
mod payment_outcomes;
mod payment_triggers;
mod pruning;
mod received_payments;
mod recovered_payments;
mod refunding;
mod released_refunds;
mod reminders;
mod remote_orders;
mod remote_statuses;
mod reopened_stock;
mod replaced_entries;
mod replaced_orders;
mod results;
mod returned_payments;
mod row_security;
mod rows;
mod sessions;
mod shop_catalog;
mod shop_rechecks;
mod stock_samples;
mod timer_functions;
mod trades;
mod transaction_use;
mod waiting_payments;
mod watch_early_queries;
mod watch_groups;
mod watch_mode;
mod watch_records;
mod withheld_payments;
mod wrong_clock;

//! Orders in a shop's own MySQL or MariaDB, which Overdue closes with the statements of a shop file.
//!
//! Each test starts its own server. The shared fixtures are in `support`; `support::mall` lists the sample orders that
//! most tests use.
//!
//! `tables/NAME.sql` has the schema and sample rows of a known shop. `tables/NAME.expected` lists the effects of
//! closing its due orders, with two kinds of lines:
//!
//! - `close 101 8850 alipay:2026…`: a due order, its amount and its trades.
//! - `oms_order 101 status 4`: table, primary key, column and new value. `now` means the time of the close, and a `+`
//!   before the key marks a new row.
//!
//! `released` has the shop files of earlier releases, which must keep producing the same results.

mod bulk_updates;
mod checks;
mod closes;
mod compare;
mod connections;
mod costs;
mod deadline_column;
mod demo;
mod dev;
mod drafts;
mod equivalence;
mod example_hooks;
mod extensions;
mod faults;
mod identity;
mod listing;
mod locks;
mod numbers;
mod order_states;
mod paid_orders;
mod payment_outcomes;
mod payments;
mod previews;
mod proxies;
mod recording;
mod reminders;
mod search;
mod select_only;
mod shop;
mod small_shop;
mod statements;
mod stripe;
mod support;
mod time_zones;
mod watch;
mod wechat_v2;

//! Loads orders, closes them at their deadline and records their payments, in PostgreSQL. The worker does this through
//! the interface [`orders::OrderStore`], which the crate `shop-orders` also implements for orders in the shop's own
//! database or service. A statement belongs here if it changes orders or money, or if several crates need it. Any other
//! is in the crate of its feature.
//!
//! Start with `orders/order_store.rs`, the interface. Then read `orders/postgres/settle`, which closes orders.
//!
//! | folder | topic |
//! | --- | --- |
//! | `orders` | the interface, its implementation in PostgreSQL, and rows about remote orders |
//! | `money` | gateways, trades and refunds |
//! | `reconciliation` | results of the comparison with the gateways' statements |
//! | `parked` | messages that wait for an operator |
//! | `mode` | whether the deployment watches or closes |
//! | `watch` | what Overdue would have done with orders during a dry run |
//! | `check` | the audit, and checks that several crates share |
//! | `pause` | periods in which no order closes by its deadline |
//! | `monitoring` | data for the console: processes, steps of orders, actions of operators |
//! | `registered_services`, `deployment_identity` | detection of a copied database, so that it uses no live service |
//! | `stopped_endpoints` | webhook endpoints that get no events |
//! | `sql` | errors, and helpers for all statements |
//!
//! These idioms recur in the SQL:
//!
//! - `offset 0` keeps PostgreSQL from turning a subquery into a join, so that it runs per row, by index.
//! - `(status = 'pending') is true` keeps the planner from scanning a partial index in place of a lookup by key.
//! - `collate "C"` and `collate "default"` select the indexes of Overdue's tables and of a shop's tables, respectively.
//! - `order_book` has a single row (`is_only`) with facts about the deployment.
//! - `split_part(gateway, '@', 1)` is a gateway's name without the suffix of a replaced merchant account.
//!   `overdue_provider` also drops the name of an account. It is for transaction IDs, never for trade numbers alone.

pub mod check;
pub mod deployment_identity;
pub mod mode;
pub mod money;
pub mod monitoring;
pub mod orders;
pub mod parked;
pub mod pause;
pub mod reconciliation;
pub mod registered_services;
pub mod sql;
pub mod stopped_endpoints;
pub mod watch;

pub use sql::StoreError;

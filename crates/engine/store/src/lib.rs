//! Loads orders, closes them at their deadline and records their payments, in PostgreSQL. The worker does this through
//! the interface [`OrderStore`], which the crate `shop-orders` also implements for orders in the shop's own database or
//! service. Everything else that Overdue stores in its database is here, too.
//!
//! Start with `orders/order_store.rs`, the interface. Then read `orders/postgres/settle`, which closes orders.
//!
//! | folder | topic |
//! | --- | --- |
//! | `orders` | the interface, its implementation in PostgreSQL, and rows about remote orders |
//! | `timers` | deadlines without an order |
//! | `reminders` | reminders before the deadline |
//! | `money` | gateways, trades and refunds |
//! | `reconciliation` | results of the comparison with the gateways' statements |
//! | `search` | finds orders and payments by any of their numbers |
//! | `parked` | messages that wait for an operator |
//! | `attention` | open problems from all of these, for the list of what needs an operator |
//! | `mode` | whether the deployment watches or closes |
//! | `watch` | what Overdue would have done with orders during a dry run |
//! | `check` | checks for doctor, audit and metrics |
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

mod attention;
mod check;
mod deployment_identity;
mod mode;
mod money;
mod monitoring;
mod orders;
mod parked;
mod pause;
mod reconciliation;
mod registered_services;
mod reminders;
mod search;
mod sql;
mod stopped_endpoints;
mod timers;
mod watch;

pub use attention::*;
pub use check::*;
pub use database::ServerTime;
pub use deployment_identity::{DeploymentIdentity, Neighbour, SchemaId};
pub use mode::*;
pub use money::*;
pub use monitoring::*;
pub use orders::*;
pub use parked::*;
pub use pause::*;
pub use reconciliation::*;
pub use registered_services::{ServiceKind, claim_registrations, register_services, registered_service_names};
pub use reminders::{DueReminder, ReminderAction, ReminderSearch, Reminders};
pub use search::{MatchedField, OrphanPayment, OrphanState, RecordMatches, search_records};
pub use sql::{REPORTING_GRACE, StoreError, WATCHING};
pub use stopped_endpoints::{StoppedEndpoint, StoppedEndpoints};
pub use timers::*;
pub use watch::*;

//! Small order service for shops without one, for the demo, and as an example. It does not use RabbitMQ: it writes
//! timeouts into the outbox.
//!
//! Each change starts a transaction on the caller's connection. Functions that end with `_in` use the caller's
//! transaction instead, which cannot continue after an error.
//!
//! Start with `create.rs`, then read `pay.rs`, `cancel.rs` and `deadline.rs`. `show.rs`, `timeline.rs`, `search.rs` and
//! `summary.rs` only read; `view.rs` has the types that they return.

mod cancel;
mod create;
mod deadline;
mod error;
mod log;
mod options;
mod pay;
mod payment_decision;
mod reopen;
mod requests;
mod search;
mod show;
mod stock;
mod summary;
mod timeline;
mod trade;
mod view;
mod view_locks;
mod waiting_payment;

pub use cancel::{cancel, cancel_in};
pub use create::{NewOrder, Order, create, create_in, create_unscheduled, create_with, create_with_in};
pub use deadline::{extend, extend_in, make_due, make_due_in};
pub use error::OrderError;
pub use options::{OrderOptions, set_options};
pub use pay::{pay, pay_in};
pub use payment_decision::{
    PaymentDecision, accept_or_keep, accept_payment, accept_payment_in, accept_rest, accept_rest_in, keep_payment,
    return_payment, return_payment_in, waiting_payment,
};
pub use reopen::reopen;
pub use requests::{Change, Claim, Request, abandon_request, claim_request, delete_old_requests, finish_request};
pub use search::{OrderLine, orders_like, overdue_orders};
pub use show::{show, stored_id};
pub use sqlx::{Error as SqlError, PgConnection};
pub use stock::{Stock, add_stock, stock};
pub use summary::{Counts, Lateness, Summary, TimerSummary, counts, revived, summary, timer_summary};
pub use timeline::timeline;
pub use trade::{begin_prepay, expect_payment, prepay_created, write_off_trades};
pub use view::{Item, LogRow, OrderView, PaymentView, TimelineEntry};

//! Handles money that arrives without a query: `notifications` records payments that a gateway reports, and the
//! `refunder` returns those that are surplus. The `gate` reads the current facts before each refund and each decision
//! of an operator, and `entry_review` keeps the entries current.

mod changed_trades;
mod entry_review;
mod funds;
pub(crate) mod gate;
pub(crate) mod notification_outcome;
pub(crate) mod notifications;
mod notified_trade;
mod parsed_notification;
mod payment_follower;
mod refund_confirmations;
mod refund_notification;
pub(crate) mod refunder;

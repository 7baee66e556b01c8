//! Handles money that arrives without a query: `notifications` records payments that a gateway reports, and the
//! `refunder` returns payments that are still `surplus`. `entry_review` keeps the entries for an operator current.

mod changed_trades;
mod entry_review;
pub(crate) mod notification_outcome;
pub(crate) mod notifications;
mod notified_trade;
mod parsed_notification;
mod payment_follower;
mod refund_confirmations;
mod refund_notification;
pub(crate) mod refunder;
mod surplus;

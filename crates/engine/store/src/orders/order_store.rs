//! The interface through which the worker settles orders. `orders` and `records` have the traits that every store
//! implements, and `capabilities` the optional ones. The other modules have the types of requests and replies.

mod blocker;
mod capabilities;
mod closing;
mod creation;
mod current_order;
mod early_query;
mod early_timeout;
mod orders;
mod page;
mod payment;
mod received_payment;
mod records;
mod reply;
mod trade_close;

pub use self::blocker::{Blocker, BlockerKind, BlockerLog};
pub use self::capabilities::{DirectClose, OrderCopies, OrderNumbers, StoreCapabilities};
pub use self::closing::{Actor, CloseRequest, ClosedOrder, Hold, LoadedOrder, RecordedTrade};
pub use self::creation::Creation;
pub use self::current_order::{CurrentOrder, PaidWith};
pub use self::early_query::EarlyQuery;
pub use self::early_timeout::EarlyTimeout;
pub use self::orders::Orders;
pub use self::page::{OverduePage, PageCursor, PageRequest};
pub use self::payment::{Payment, PaymentOutcome, TradeFinding, TradeNote};
pub use self::received_payment::{Mismatch, ReceivedPayment, UnmatchedPayment};
pub use self::records::{PaymentRecords, TimeoutRecords};
pub use self::reply::{ItemReply, Reply, StoreResult};
pub use self::trade_close::{TradeClose, TradeCloseLog};

/// Everything that a worker needs to settle orders, wherever they are. The pipelines, the HTTP API, notifications and
/// the sweep use orders only through it.
///
/// The interface names no type of a database, so that the worker can be tested with a fake. It is used as `dyn`,
/// because a type parameter would spread through the whole worker and save only one indirect call per batch.
pub trait OrderStore: Orders + PaymentRecords + TimeoutRecords {}

impl<T: Orders + PaymentRecords + TimeoutRecords> OrderStore for T {}

//! Orders: the interface [`OrderStore`], its implementation in PostgreSQL (`postgres`), and what surrounds them, such
//! as the registered location of the orders, the check of a shop's own tables, repairs of stock, the deletion of old
//! orders, and the lock by which one process leads the sweep.
//!
//! Start with `order_store.rs`, then read `postgres/mod.rs`.

pub mod backlog;
mod column_types;
pub mod held_orders;
pub mod history;
pub mod order_checks;
pub mod order_list;
pub mod order_location;
mod order_store;
mod postgres;
pub mod pruning;
pub mod stock_repairs;
pub mod sweep_lock;
mod sync_apart;

pub use self::column_types::unfit_columns;
pub use self::order_store::{
    Actor, Blocker, BlockerKind, BlockerLog, CloseRequest, ClosedOrder, Creation, CurrentOrder, DirectClose,
    EarlyQuery, EarlyTimeout, Hold, ItemReply, LoadedOrder, Mismatch, OrderCopies, OrderNumbers, OrderStore, Orders,
    OverduePage, PageCursor, PageRequest, PaidWith, Payment, PaymentOutcome, PaymentRecords, ReceivedPayment,
    RecordedTrade, Reply, StoreCapabilities, StoreResult, TimeoutRecords, TradeClose, TradeCloseLog, TradeFinding,
    TradeNote, UnmatchedPayment,
};
pub use self::postgres::{PostgresStore, order_statements, remote};
pub use self::sync_apart::sync_apart;

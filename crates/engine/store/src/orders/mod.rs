//! Orders: the interface [`OrderStore`], its implementation in PostgreSQL (`postgres`), and what surrounds them, such
//! as the registered location of the orders, the check of a shop's own tables, repairs of stock, the deletion of old
//! orders, the console's lists, and the lock by which one process leads the sweep.
//!
//! Start with `order_store.rs`, then read `postgres/mod.rs`.

mod backlog;
mod column_types;
mod held_orders;
mod history;
mod list;
mod order_checks;
mod order_location;
mod order_store;
mod postgres;
mod pruning;
mod stock_repairs;
mod sweep_lock;
mod sync_apart;

pub use self::backlog::{Backlog, BacklogState};
pub use self::column_types::unfit_columns;
pub use self::held_orders::{OrderStock, close_held_orders, close_held_shop_orders, held_at_switch};
pub use self::history::{IdPage, OrderHistory, OrderRecord};
pub use self::list::{
    DeadlineState, ListRequest, ListedOrder, OrderFilter, OrderList, PARKED_ORDERS_MAX, deadline_states, list_orders,
};
pub use self::order_checks::{CheckedPayment, OldLimits, OrderChecks, OrderPreview, QueryClaim};
pub use self::order_location::{
    LocationConflict, LocationReset, OrderLocation, order_location_conflict, register_order_location,
    registered_order_location, reset_order_location, set_function_search_paths,
};
pub use self::order_store::{
    Actor, Blocker, BlockerKind, BlockerLog, CloseRequest, ClosedOrder, Creation, CurrentOrder, DirectClose,
    EarlyQuery, EarlyTimeout, Hold, ItemReply, LoadedOrder, Mismatch, OrderCopies, OrderStore, Orders, OverduePage,
    PageCursor, PageRequest, PaidWith, Payment, PaymentOutcome, PaymentRecords, ReceivedPayment, RecordedTrade, Reply,
    StoreCapabilities, StoreResult, TimeoutRecords, TradeClose, TradeCloseLog, TradeFinding, TradeNote,
    UnmatchedPayment,
};
pub(crate) use self::postgres::pending_orders;
pub use self::postgres::{
    Attempt, BegunClose, BegunCloses, CallEnd, CopiedOrder, HookCalls, HookClaim, KnownOrder, LastCall, OvertakenCall,
    PendingOrder, PostgresStore, RemoteOrderTable, RemoteTrade, ReusedIds, SearchState, ShopClock, ShopOutage,
    ShopRecheck, ShopRechecks, ShopSearch, Sighting, SightingContext, Sightings, StatusChange, TradeCloses,
    known_orders, order_statements, unclassified_among,
};
pub use self::pruning::{PruneReport, Pruning, keeps_settled_orders};
pub use self::stock_repairs::{
    MissingStock, missing_stock, return_freed_stock, settle_reopened_stock, tidy_unreserved_orders,
};
pub(crate) use self::sweep_lock::sweep_lock_holders;
pub use self::sweep_lock::{SweepLock, has_sweep_leader};
pub use self::sync_apart::sync_apart;

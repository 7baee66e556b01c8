//! Search for orders in the tables of a shop, which sends no messages about them. One process searches at a time.
//!
//! - `new_orders` polls for new rows. While orders arrive, it finds each within a second after its commit.
//! - `table_reading` reads the whole table in parts, and finds what `new_orders` misses: carts that become orders
//!   later, reopened orders, changed deadlines, and IDs that are used again.
//! - `pending_orders` finds the orders that the shop has paid or cancelled, so that their open trades are closed.
//! - `rechecks` reads orders that do not wait: new ones, unclassified ones, and those that Overdue has closed.

mod hook_review;
mod intake;
mod new_orders;
mod pending_orders;
mod poll_pace;
mod rechecks;
mod run;
mod table_reading;
mod trade_numbers;

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use connector::Connector;
use database::Client;
use periodic::Warning;
use store::StoreError;
use store::orders::remote::{HookCalls, ShopRechecks, ShopSearch, TradeCloses};
use store::watch::WatchLog;
use time::OffsetDateTime;
use trace::Throttle;

use self::intake::Intake;
use self::trade_numbers::TradeNumbers;
use crate::tables::Deadlines;
use crate::{RemoteStore, TableBackend};

/// Search for orders in the tables of a shop.
pub struct OrderSearch {
    intake: Intake,
    trade_closes: TradeCloses,
    hook_calls: HookCalls,
    /// True if the whole table was read since the poll last started. Until then, rows from an interruption may be
    /// unseen.
    has_read_table: AtomicBool,
    warnings: Throttle,
}

/// Pause of the search, as a multiple of the time that its queries took. It limits the load on the shop's database.
/// `new_orders` uses half of it, and only after a slow poll.
const PAUSE_FACTOR: u32 = 200;

/// Time between two attempts to reach a server that is unavailable.
const RETRY_EVERY: Duration = Duration::from_millis(500);

impl OrderSearch {
    /// Returns a search that starts with [`OrderSearch::run`]. `client` connects to Overdue's own database.
    #[must_use]
    pub fn new(connector: Arc<dyn Connector>, client: &Client) -> Self {
        let shop = TableBackend::new(Arc::clone(&connector), client.clone());
        let store = RemoteStore::new(
            Arc::new(shop),
            store::orders::remote::RemoteOrderTable::new(client.clone()),
        );
        let deadlines = Deadlines::new(Arc::clone(&connector), client.clone());
        let trades = TradeNumbers::new(Arc::clone(&connector), client.clone());
        let intake = Intake {
            connector,
            trades,
            deadlines,
            store,
            search: ShopSearch::new(client.clone()),
            rechecks: ShopRechecks::new(client.clone()),
            has_rechecks: Arc::default(),
            watch: None,
        };

        Self {
            intake,
            hook_calls: HookCalls::new(client.clone()),
            trade_closes: TradeCloses::new(client.clone()),
            has_read_table: AtomicBool::new(false),
            warnings: Throttle::default(),
        }
    }

    /// Makes the search write the orders that it finds into the log of a dry run, instead of Overdue's table. Orders
    /// that are due at `arm_from` or later get a timeout.
    #[must_use]
    pub fn watching(mut self, log: WatchLog, arm_from: OffsetDateTime) -> Self {
        self.intake.trades.watch = Some(log.clone());
        self.intake.watch = Some((log, arm_from));
        self
    }
}

fn warn_of_interruption(error: &StoreError, warning: Warning) {
    tracing::warn!(%error, more = warning.more, "the search for orders of the shop is interrupted");
}

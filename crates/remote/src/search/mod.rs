//! Search for orders in the tables of a shop, which sends no messages about them. One process searches at a time.
//!
//! - `new_orders` polls for new rows twice a second. It finds an order within a second after its commit.
//! - `table_reading` reads the whole table in parts, and finds what `new_orders` misses: carts that become orders
//!   later, reopened orders, changed deadlines, and IDs that are used again.
//! - `pending_orders` finds the orders that the shop has paid or cancelled, so that their open trades are closed.
//! - `rechecks` reads orders that do not wait: new ones, unclassified ones, and those that Overdue has closed.

mod intake;
mod new_orders;
mod pending_orders;
mod rechecks;
mod table_reading;
mod trade_numbers;

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use connector::Connector;
use database::Client;
use store::{ShopRechecks, ShopSearch, StoreError, TradeCloses, WatchLog};
use time::OffsetDateTime;
use tokio::sync::Notify;
use trace::Throttle;

use self::intake::Intake;
use self::trade_numbers::TradeNumbers;
use crate::tables::Deadlines;
use crate::{RemoteStore, TableBackend};

/// Search for orders in the tables of a shop.
pub struct OrderSearch {
    intake: Intake,
    trade_closes: TradeCloses,
    is_leader: Box<dyn Fn() -> bool + Send + Sync>,
    /// True if the whole table was read since the poll last started. Until then, rows from an interruption may be
    /// unseen.
    has_read_table: AtomicBool,
    warnings: Throttle,
}

/// Pause of the search, as a multiple of the time that its queries took. It limits the load on the shop's database.
/// `new_orders` uses half of it, and only after a slow poll.
const PAUSE_FACTOR: u32 = 200;

/// Time between two attempts to become the leader, or to reach a server that is unavailable.
const RETRY_EVERY: Duration = Duration::from_millis(500);

impl OrderSearch {
    /// Returns a search that starts with [`OrderSearch::run`]. It works while `is_leader` returns true. `client`
    /// connects to Overdue's own database.
    #[must_use]
    pub fn new(
        connector: Arc<dyn Connector>,
        client: &Client,
        is_leader: impl Fn() -> bool + Send + Sync + 'static,
    ) -> Self {
        let shop = TableBackend::new(Arc::clone(&connector), client.clone());
        let store = RemoteStore::new(Arc::new(shop), store::RemoteOrderTable::new(client.clone()));
        let deadlines = Deadlines::new(Arc::clone(&connector), client.clone());
        let trades = TradeNumbers::new(Arc::clone(&connector), client.clone());
        let intake = Intake {
            connector,
            trades,
            deadlines,
            store,
            search: ShopSearch::new(client.clone()),
            rechecks: ShopRechecks::new(client.clone()),
            has_rechecks: Notify::new(),
            watch: None,
        };

        Self {
            intake,
            trade_closes: TradeCloses::new(client.clone()),
            is_leader: Box::new(is_leader),
            has_read_table: AtomicBool::new(false),
            warnings: Throttle::default(),
        }
    }

    /// Makes the search write the orders that it finds into the log of a watch, instead of Overdue's table. Orders that
    /// are due at `arm_from` or later get a timeout.
    #[must_use]
    pub fn watching(mut self, log: WatchLog, arm_from: OffsetDateTime) -> Self {
        self.intake.watch = Some((log, arm_from));
        self
    }

    /// Searches until the future is dropped.
    pub async fn run(self) {
        // During a watch, known orders are not checked here, because `watch/src/follower.rs` reloads them.
        let check_known = async {
            if self.intake.watch.is_none() {
                tokio::join!(Box::pin(self.check_pending_orders()), Box::pin(self.recheck_orders()));
            }
        };

        // The futures are boxed, because together they overflow the stack of a build without optimisation.
        tokio::join!(
            Box::pin(self.find_new_orders()),
            Box::pin(self.read_table()),
            Box::pin(check_known)
        );
    }

    async fn wait_until_leader(&self) {
        while !(self.is_leader)() {
            tokio::time::sleep(RETRY_EVERY).await;
        }
    }

    /// Reports a failure, and waits before the next attempt.
    async fn log_and_back_off(&self, error: &StoreError) {
        if let Some(more) = self.warnings.lets_through(&error.to_string()) {
            tracing::warn!(%error, more, "the search for orders of the shop is interrupted");
        }

        tokio::time::sleep(RETRY_EVERY).await;
    }
}

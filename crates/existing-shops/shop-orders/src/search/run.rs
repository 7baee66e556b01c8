//! Starts the loops of the search.

use periodic::Runner;
use support::boxed;

use super::OrderSearch;
use super::new_orders::NewOrders;
use super::pending_orders::PendingOrders;
use super::rechecks::Rechecks;
use super::table_reading::TableReading;

impl OrderSearch {
    /// Searches while this process leads the sweep, until shutdown.
    #[boxed]
    pub async fn run(self, runner: &Runner) {
        // During a dry run, orders are not read again here, because `dry-run/src/follower.rs` reloads them.
        let recheck = async {
            if self.intake.watch.is_none() {
                runner.run(Rechecks(&self)).await;
            }
        };

        tokio::join!(
            runner.run(NewOrders::new(&self)),
            runner.run(TableReading::new(&self)),
            runner.run(PendingOrders(&self)),
            recheck
        );
    }
}

//! Starts the loops of the search.

use periodic::Runner;

use super::OrderSearch;
use super::new_orders::NewOrders;
use super::pending_orders::PendingOrders;
use super::rechecks::Rechecks;
use super::table_reading::TableReading;

impl OrderSearch {
    /// Searches while this process leads the sweep, until shutdown.
    pub async fn run(self, runner: &Runner) {
        // During a dry run, known orders are not checked here, because `watch/src/follower.rs` reloads them.
        let check_known = async {
            if self.intake.watch.is_none() {
                tokio::join!(runner.run(PendingOrders(&self)), runner.run(Rechecks(&self)));
            }
        };

        tokio::join!(
            runner.run(NewOrders::new(&self)),
            runner.run(TableReading::new(&self)),
            check_known
        );
    }
}

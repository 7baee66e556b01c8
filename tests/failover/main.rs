//! Failover to a PostgreSQL standby, to other RabbitMQ nodes, or to a backup. Prints a table with the recovery time and
//! the losses of each scenario.
//!
//! `make test-failover` runs all scenarios, and `make test-all` those of the standby. Both kill the private servers
//! of `make up`.

mod backup;
mod broker;
mod standby;

use std::fmt::Write as _;
use std::pin::Pin;
use std::time::Duration;

use tests::restore_servers_on_panic;

/// The result of a scenario.
pub(crate) struct Outcome {
    /// From the failure, or from when the servers were back, to the next order that closed.
    pub(crate) recovery_time: Duration,
    /// Orders whose creation was confirmed.
    pub(crate) orders: usize,
    /// Confirmed orders that are missing from the database afterwards.
    pub(crate) lost_orders: usize,
    /// Text for the last column of the table.
    pub(crate) remarks: String,
}

struct Scenario {
    name: &'static str,
    runs_by_default: bool,
    run: fn() -> Pin<Box<dyn Future<Output = Outcome>>>,
}

const SCENARIOS: [Scenario; 6] = [
    Scenario {
        name: "PostgreSQL: primary killed, synchronous standby promoted",
        runs_by_default: true,
        run: || Box::pin(standby::synchronous()),
    },
    Scenario {
        name: "PostgreSQL: primary killed, standby three seconds behind",
        runs_by_default: true,
        run: || Box::pin(standby::behind()),
    },
    Scenario {
        name: "PostgreSQL: restored from a backup of three seconds ago",
        runs_by_default: false,
        run: || Box::pin(backup::database_restored()),
    },
    Scenario {
        name: "RabbitMQ: lost with all that waited in it",
        runs_by_default: false,
        run: || Box::pin(backup::broker_lost()),
    },
    Scenario {
        name: "RabbitMQ: one node of three killed",
        runs_by_default: false,
        run: || Box::pin(broker::node_killed()),
    },
    Scenario {
        name: "RabbitMQ: two nodes of three killed, then started",
        runs_by_default: false,
        run: || Box::pin(broker::quorum_lost()),
    },
];

impl Scenario {
    fn is_selected(&self) -> bool {
        match std::env::var("OVERDUE_FAILOVER_ONLY") {
            Ok(filter) if !filter.is_empty() => self.name.contains(&filter),
            _ => self.runs_by_default || std::env::var("OVERDUE_TEST_FAILOVER").is_ok(),
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_keep_closing_after_failover() {
    let mut table = format!(
        "{:58} {:>9} {:>7} {:>5}  remarks\n",
        "failure", "next close", "orders", "gone"
    );

    for Scenario { name, run, .. } in SCENARIOS.into_iter().filter(Scenario::is_selected) {
        println!("{name} ...");
        let Outcome {
            recovery_time,
            orders,
            lost_orders,
            remarks,
        } = restore_servers_on_panic(run()).await;
        let _ = writeln!(
            table,
            "{name:58} {:>8.2} s {orders:>7} {lost_orders:>5}  {remarks}",
            recovery_time.as_secs_f64()
        );
    }

    println!("\n{table}");
}

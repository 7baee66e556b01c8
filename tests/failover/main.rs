//! Failover to a PostgreSQL standby, to other RabbitMQ nodes, or to a backup. Prints a table with the recovery time and
//! the losses of each scenario.
//!
//! The test kills the private servers of `make up`. `OVERDUE_FAILOVER_ONLY` selects scenarios by parts of their names,
//! separated by commas.

mod backup;
mod broker;
mod standby;

use std::fmt::Write as _;
use std::pin::Pin;
use std::time::Duration;

use tests::{restore_servers_on_panic, selected_scenarios};

/// The result of a scenario.
pub(crate) struct ScenarioOutcome {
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
    run: fn() -> Pin<Box<dyn Future<Output = ScenarioOutcome>>>,
}

const SCENARIOS: [Scenario; 7] = [
    Scenario {
        name: "PostgreSQL: primary killed, synchronous standby promoted",
        run: || Box::pin(standby::synchronous()),
    },
    Scenario {
        name: "PostgreSQL: primary killed, standby three seconds behind",
        run: || Box::pin(standby::behind()),
    },
    Scenario {
        name: "PostgreSQL: restored from a backup of three seconds ago",
        run: || Box::pin(backup::database_restored()),
    },
    Scenario {
        name: "RabbitMQ: lost with all that waited in it",
        run: || Box::pin(backup::broker_lost()),
    },
    Scenario {
        name: "RabbitMQ: one node of three killed",
        run: || Box::pin(broker::node_killed()),
    },
    Scenario {
        name: "RabbitMQ: two nodes of three killed, then started",
        run: || Box::pin(broker::quorum_lost()),
    },
    Scenario {
        name: "RabbitMQ: leader killed, its successor elected late",
        run: || Box::pin(broker::late_election()),
    },
];

impl Scenario {
    fn is_selected(&self) -> bool {
        let names = SCENARIOS.map(|scenario| scenario.name);
        selected_scenarios("OVERDUE_FAILOVER_ONLY", &names).is_none_or(|selected| selected.contains(&self.name))
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_keep_closing_after_failover() {
    let mut table = format!(
        "{:58} {:>9} {:>7} {:>5}  remarks\n",
        "failure", "next close", "orders", "gone"
    );

    for Scenario { name, run } in SCENARIOS.into_iter().filter(Scenario::is_selected) {
        println!("{name} ...");
        let ScenarioOutcome {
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

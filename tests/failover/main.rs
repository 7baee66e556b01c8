//! A server fails and another takes over: the standby of PostgreSQL, the other nodes of RabbitMQ, or a backup. The table says how long
//! it took until the next order closed, what was lost, and what became of it.
//!
//! `make test-failover` does all of it. `make test-all` does what concerns the standby. The servers are the private ones of `make up`.

mod backup;
mod broker;
mod standby;

use std::fmt::Write as _;
use std::pin::Pin;
use std::time::Duration;

use tests::with_servers_put_back;

/// What came of a failure.
pub(crate) struct Outcome {
    /// From the failure, or from when the servers were back, to the next order that closed.
    pub(crate) recovered: Duration,
    /// Orders whose creation was confirmed.
    pub(crate) orders: usize,
    /// Those that the database does not know any more.
    pub(crate) gone: usize,
    /// What else there is to say.
    pub(crate) remarks: String,
}

type Scenario = (&'static str, bool, fn() -> Pin<Box<dyn Future<Output = Outcome>>>);

/// Each with its name, and whether `make test-all` has it.
const SCENARIOS: [Scenario; 6] = [
    ("PostgreSQL: primary killed, synchronous standby promoted", true, || {
        Box::pin(standby::synchronous())
    }),
    ("PostgreSQL: primary killed, standby three seconds behind", true, || {
        Box::pin(standby::behind())
    }),
    ("PostgreSQL: restored from a backup of three seconds ago", false, || {
        Box::pin(backup::database_restored())
    }),
    ("RabbitMQ: lost with all that waited in it", false, || {
        Box::pin(backup::broker_lost())
    }),
    ("RabbitMQ: one node of three killed", false, || {
        Box::pin(broker::node_killed())
    }),
    ("RabbitMQ: two nodes of three killed, then started", false, || {
        Box::pin(broker::quorum_lost())
    }),
];

#[tokio::test(flavor = "multi_thread")]
async fn another_server_takes_over_and_what_is_lost_is_known() {
    let all = std::env::var("OVERDUE_TEST_FAILOVER").is_ok();
    let only = std::env::var("OVERDUE_FAILOVER_ONLY").unwrap_or_default();
    let mut table = format!(
        "{:58} {:>9} {:>7} {:>5}  what became of it\n",
        "failure", "next close", "orders", "gone"
    );
    for (name, _, run) in SCENARIOS.iter().filter(|(name, always, _)| {
        if only.is_empty() {
            all || *always
        } else {
            name.contains(&only)
        }
    }) {
        println!("{name} ...");
        let Outcome {
            recovered,
            orders,
            gone,
            remarks,
        } = with_servers_put_back(run()).await;
        let _ = writeln!(
            table,
            "{name:58} {:>8.2} s {orders:>7} {gone:>5}  {remarks}",
            recovered.as_secs_f64()
        );
    }
    println!("\n{table}");
}

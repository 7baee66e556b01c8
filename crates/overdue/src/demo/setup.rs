//! Checks that the demo can run on these servers and does no harm there.

use std::time::Duration;

use broker::Broker;
use database::Client;
use store::{HEARTBEAT_EVERY, Mode, ProcessRow, Processes};

use super::args::Args;
use crate::failure::Failure;
use crate::output::print;
use crate::servers;

/// Regular expression for the IDs of the orders of all demos in Overdue's tables.
const ORDERS: &str = "^demo-[0-9a-f]{12}-[0-9]+$";

/// Roles that must not run in other processes, because only the demo's own roles have its lanes and the settings
/// of its payment gateways.
const EXCLUSIVE_ROLES: [&str; 3] = ["relay", "worker", "sweep"];

/// Advice if a server of the user is not set or cannot be reached.
const SERVER_ADVICE: &str =
    "Set both OVERDUE_DATABASE_URL and OVERDUE_AMQP_URL, or neither: the demo then starts temporary servers.";

/// Checks that both servers run on this machine and that no other process works there, and migrates the database.
pub(super) async fn check(args: &Args) -> Result<Broker, Failure> {
    let advise = |failure: Failure| failure.with_advice(SERVER_ADVICE);
    let address = args.database.url().map_err(advise)?;
    let broker = servers::unprobed_broker(&args.broker, "demo").map_err(advise)?;
    refuse_other_machine(args, address.is_local(), &address.address())?;
    refuse_other_machine(args, broker.is_local(), broker.address())?;
    let mut database = servers::database(&args.database).await.map_err(advise)?;
    broker.probe().await.map_err(Failure::from).map_err(advise)?;
    database::migrate(&mut database).await?;
    // Dropping the connection releases the lock of the migration.
    drop(database);
    let client = servers::single_client(&args.database)?;
    refuse_other_processes(&client).await?;
    refuse_watch(&client).await?;
    // A demo that was killed leaves open trades behind, at simulated gateways that ended with it. They are marked as
    // ended, so that this demo's worker does not query them.
    shop::write_off_trades(&mut *servers::database(&args.database).await?, ORDERS).await?;
    Ok(broker)
}

/// Fails for a server on another machine, because the demo must not write thousands of orders into a production
/// database by mistake.
pub(super) fn refuse_other_machine(args: &Args, is_local: bool, address: &str) -> Result<(), Failure> {
    match is_local || args.anywhere {
        true => Ok(()),
        false => Err(Failure::settings(format!(
            "{address} is not on this machine, and the demo writes thousands of orders there: confirm with --anywhere"
        ))),
    }
}

/// Fails if this database watches the orders of a shop, because the demo would end the watch and close them.
async fn refuse_watch(client: &Client) -> Result<(), Failure> {
    let watch = store::watch_period(client)
        .await?
        .filter(|period| period.mode() == Mode::Watching);
    let has_shop = store::registered_order_location(client).await?.is_some();
    if !watch.is_some_and(|watch| watch.by_command || has_shop) {
        return Ok(());
    }
    let advice = "Overdue watches a shop on this database: use a separate database and virtual host for the demo";
    Err(Failure::settings(advice))
}

/// Fails if other processes settle the orders of this database.
async fn refuse_other_processes(client: &Client) -> Result<(), Failure> {
    let processes = Processes::new(client.clone());
    let settling = async || -> Result<Vec<ProcessRow>, Failure> {
        let settles = |process: &ProcessRow| EXCLUSIVE_ROLES.iter().any(|role| process.serves(role));
        Ok(processes.all().await?.into_iter().filter(settles).collect())
    };
    let before = settling().await?;
    if before.is_empty() {
        return Ok(());
    }
    // The row of a killed process stays for a while. A process that is alive updates its row with each heartbeat.
    print("another process of Overdue used this database a moment ago; checking whether it still runs");
    tokio::time::sleep(HEARTBEAT_EVERY + Duration::from_secs(1)).await;
    let is_alive = |process: &ProcessRow| {
        !before
            .iter()
            .any(|earlier| earlier.heartbeat.id == process.heartbeat.id && earlier.seen_at == process.seen_at)
    };
    let Some(process) = settling().await?.into_iter().find(is_alive) else {
        return Ok(());
    };
    let (pid, host, roles) = (
        process.heartbeat.pid,
        process.heartbeat.host,
        process.heartbeat.roles.join(", "),
    );
    Err(Failure::settings(format!(
        "process {pid} on {host} runs the roles {roles} on this database, and would settle the demo's orders without \
         its payment gateways: stop it (`kill {pid}`), or use a separate database and virtual host for the demo"
    )))
}

//! Connects to the servers of the demo, and runs the checks of [`preflight`] on them.

use broker::Broker;
use demo::preflight;
use runtime::servers;
use settings::failure::Failure;
use terminal::output::print;

use super::args::Args;
use super::failure::failure;

/// Advice if a server of the user is not set or cannot be reached.
const SERVER_ADVICE: &str =
    "Set both OVERDUE_DATABASE_URL and OVERDUE_AMQP_URL, or neither: the demo then starts temporary servers.";

/// Checks that both servers run on this machine and that no other process works there, and migrates the database.
pub(super) async fn prepare_servers(args: &Args) -> Result<Broker, Failure> {
    let advise = |failure: Failure| failure.with_advice(SERVER_ADVICE);
    let address = args.database.url().map_err(advise)?;
    let broker = servers::unprobed_broker(&args.broker, "demo").map_err(advise)?;

    reject_other_machine(args, address.is_local(), &address.address())?;
    reject_other_machine(args, broker.is_local(), broker.address())?;

    let mut database = servers::database(&args.database).await.map_err(advise)?;
    broker.probe().await.map_err(Failure::from).map_err(advise)?;
    database::migrate(&mut database).await?;
    // Dropping the connection releases the lock of the migration.
    drop(database);

    let client = servers::single_client(&args.database)?;
    let processes = preflight::competing_processes(&client).await.map_err(failure)?;
    if !processes.is_empty() {
        print("another process of Overdue used this database a moment ago; checking whether it still runs");
        preflight::reject_running_processes(&client, &processes)
            .await
            .map_err(failure)?;
    }
    preflight::reject_watch(&client).await.map_err(failure)?;

    preflight::write_off_old_trades(&mut servers::database(&args.database).await?)
        .await
        .map_err(failure)?;
    Ok(broker)
}

/// Fails for a server on another machine, because the demo must not write thousands of orders into a production
/// database by mistake.
pub(super) fn reject_other_machine(args: &Args, is_local: bool, address: &str) -> Result<(), Failure> {
    if is_local || args.anywhere {
        return Ok(());
    }

    Err(Failure::settings(format!(
        "{address} is not on this machine, and the demo writes thousands of orders there: confirm with --anywhere"
    )))
}

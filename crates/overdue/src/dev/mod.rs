//! `overdue dev`: runs all roles on private servers, whose data stays in a directory. It takes the settings of
//! `overdue run`, except for the URLs of the servers.

mod args;
mod directory;
mod summary;
mod variables;

use anyhow::Context as _;
use doctor::ownership;
use local_servers::{Profile, Servers, State};
use tokio_util::sync::CancellationToken;

use self::args::Action;
pub(crate) use self::args::Args;
use runtime::run::{self, Roles, retry_during_short_outage, watch_signals};
use runtime::servers;
use runtime::telemetry::log_panics;
use settings::failure::Failure;
use terminal::output::print;

use self::directory::{DataDirectory, Ready};
use crate::private_servers::PrivateServers;

pub(crate) async fn run(args: Args) -> Result<(), Failure> {
    match args.action {
        None => start(args).await,
        Some(Action::Env) => print_env(&args).await,
    }
}

async fn start(mut args: Args) -> Result<(), Failure> {
    log_panics();
    exclude_other_deployment(&args)?;
    complete_settings(&mut args)?;

    let programs = args.programs.find(&args.data_dir)?;
    let directory = DataDirectory::lock(&args.data_dir).await?;
    let shutdown = CancellationToken::new();
    watch_signals(&shutdown)?;

    let servers = PrivateServers::persistent(&directory.path, &programs).await?;
    let outcome = serve(args, &directory, &servers.state, &shutdown).await;

    print(format_args!(
        "Stopping PostgreSQL and RabbitMQ; the data stays in {}",
        directory.path.display()
    ));
    let _ = directory.write_instance(None);
    servers.stop().await?;
    outcome
}

/// Keeps the settings of another deployment out. A shell that has the URL of another server may also have the gateway
/// keys, webhooks and shop of production, so none of its settings is used.
fn exclude_other_deployment(args: &Args) -> Result<(), Failure> {
    if let Some(flag) = &args.given.server_flag {
        return Err(Failure::settings(format!(
            "`overdue dev` starts its own servers: remove {flag}, or use `overdue run` with yours"
        )));
    }

    // An unreadable directory is reported when it is locked or its servers start.
    let own_servers = Servers::at(&args.data_dir, Profile::Development)
        .and_then(|servers| servers.state())
        .unwrap_or(None);
    match args.given.other_server(own_servers.as_ref()) {
        None => Ok(()),
        // An ignored variable could be the one that points the shop file to a copy of its database.
        Some(variable) if args.close => Err(Failure::settings(format!(
            "{variable} names the server of another deployment: use --close in a new shell, or run `unset {}`",
            variables::inherited().join(" ")
        ))),
        Some(_) => Err(variables::restart_without_inherited()),
    }
}

/// Chooses mode and address, and reports mistakes in settings and files before the servers take seconds to start.
fn complete_settings(args: &mut Args) -> Result<(), Failure> {
    let run::Args { roles, http, lanes, .. } = &mut args.run;
    if args.close && roles.mode.watch {
        return Err(Failure::settings(
            "--close contradicts --watch (OVERDUE_WATCH): remove one of them",
        ));
    }

    roles.mode.watch_first = roles.shop.is_set() && !args.close;
    http.listen_locally_by_default();

    roles.shop.tables()?;
    roles.shop.service()?;
    roles.webhooks.topology(&lanes.lanes())?;
    roles.check()
}

/// Runs the roles on the private servers until `shutdown`.
async fn serve(
    mut args: Args,
    directory: &DataDirectory,
    state: &State,
    shutdown: &CancellationToken,
) -> Result<(), Failure> {
    args.run.roles.database.set_url(state.database_url());
    args.run.roles.broker.set_url(state.amqp_url());
    args.run.http.management.set_url(state.management_url());
    let run = &args.run;

    let starting = async {
        retry_during_short_outage(|| prepare_servers(run)).await?;
        Roles::start(&run.only, &run.roles, &run.http, &run.lanes, None, shutdown)
            .await
            .map_err(|failure| failure.with_advice(FRESH_START_ADVICE))
    };
    let roles = match shutdown.run_until_cancelled(starting).await {
        None => return Ok(()),
        Some(Err(failure)) if failure.is_stop() => return Ok(()),
        Some(result) => result?,
    };

    let address = roles.address.context("the HTTP server has no address")?;
    let summary = summary::summary(&args, roles.mode, address, state.ports);
    directory.write_instance(Some(Ready {
        summary: summary.clone(),
        exports: args.given.exports(state, address),
    }))?;
    print(format_args!("\n{summary}\n\nPress Ctrl-C to stop."));

    run::supervise(roles, run, shutdown).await
}

/// Advice after a failed start. Errors suggest commands that need the servers, but these stop with `overdue dev`.
const FRESH_START_ADVICE: &str =
    "If the data is from a start with other settings, delete the data directory, or choose another with --data-dir.";

/// Creates or upgrades the schema and the topology.
async fn prepare_servers(run: &run::Args) -> Result<(), Failure> {
    let database = &run.roles.database;
    let mut connection = servers::database(database).await?;
    database::migrate(&mut connection).await?;
    connection.discard();
    database::build_large_indexes(&mut *servers::database(database).await?).await?;

    let topology = run.roles.webhooks.topology(&run.lanes.lanes())?;
    let broker = servers::broker(&run.roles.broker, "dev").await?;
    broker::declare(&topology, &broker).await?;
    ownership::mark(&servers::single_client(database)?, &broker, &topology).await?;
    Ok(())
}

/// Prints shell commands that replace the shell's settings by those of the running `overdue dev`.
async fn print_env(args: &Args) -> Result<(), Failure> {
    let ready = directory::wait_until_ready(&args.data_dir).await?;

    for name in variables::inherited() {
        print(format_args!("unset {name}"));
    }
    print(ready.exports.trim_end());
    Ok(())
}

//! `overdue-local-servers DIRECTORY COMMAND`: manages the servers for tests. `scripts/local` calls it, and describes
//! the commands. It is a separate program so that `make up` need not wait for the build of Overdue.

#![expect(clippy::print_stdout, reason = "scripts read the output")]

use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context as _, Result, bail};
use overdue_local_servers::{Ports, Profile, Search, Server, Servers, State, shell_quote, write_private};

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();

    run(&arguments).unwrap_or_else(|error| {
        eprintln!("error: {error:#}");
        ExitCode::FAILURE
    })
}

fn run(arguments: &[&str]) -> Result<ExitCode> {
    let [directory, command @ ..] = arguments else {
        bail!("run this program through scripts/local")
    };
    let servers = Servers::at(Path::new(directory), Profile::Tests)?;

    let folder_from_env = |variable| {
        std::env::var_os(variable)
            .filter(|folder| !folder.is_empty())
            .map(PathBuf::from)
    };
    let search = Search::new(
        servers.directory(),
        folder_from_env("OVERDUE_PG_BIN"),
        folder_from_env("OVERDUE_RABBITMQ_BIN"),
    );

    match command {
        ["status"] => return print_status(&servers),
        ["missing"] => print_missing_packages(&search)?,
        ["postgres-bin"] => println!("{}", search.programs()?.postgres.display()),
        ["rabbitmq-bin"] => println!("{}", search.programs()?.rabbitmq.display()),
        ["sql", statement] => servers.execute(&search.programs()?, &state(&servers)?, statement)?,
        ["rabbitmqctl", arguments @ ..] => {
            let error = servers
                .rabbitmqctl(&search.programs()?, &state(&servers)?)?
                .args(arguments)
                .exec();
            bail!("cannot run rabbitmqctl: {error}");
        }
        _ => start_or_stop(&servers, &search, command)?,
    }

    Ok(ExitCode::SUCCESS)
}

fn start_or_stop(servers: &Servers, search: &Search, command: &[&str]) -> Result<()> {
    let _lock = servers.lock()?;
    let (running, stopped): (Vec<_>, Vec<_>) = Server::ALL
        .into_iter()
        .partition(|&server| servers.process_id(server).is_some());

    match command {
        ["up"] => {
            let programs = search.programs()?;
            stopped.iter().for_each(|server| eprintln!("starting {server}"));
            write_env(servers.directory(), &servers.start(&programs)?)?;
        }
        ["down"] => {
            running.iter().for_each(|server| eprintln!("stopping {server}"));
            servers.stop_all()?;
        }
        ["stop-postgres"] => servers.stop(Server::Postgres)?,
        ["stop-rabbitmq"] => servers.stop(Server::RabbitMq)?,
        ["kill-postgres"] => servers.kill(Server::Postgres),
        ["kill-rabbitmq"] => servers.kill(Server::RabbitMq),
        ["standby-up"] => println!("{}", servers.start_standby(&search.programs()?, &state(servers)?)?),
        ["standby-down"] => servers.delete_standby()?,
        _ => bail!("unknown command; `scripts/local help` lists the commands"),
    }

    Ok(())
}

fn state(servers: &Servers) -> Result<State> {
    servers
        .state()?
        .context("the servers are not created yet; make up creates and starts them")
}

/// Prints the state of each server. The exit code is 1 if one of them is down.
fn print_status(servers: &Servers) -> Result<ExitCode> {
    let Ports {
        postgres,
        amqp,
        amqps,
        management,
        ..
    } = state(servers)?.ports;
    let addresses = [
        (Server::Postgres, format!("127.0.0.1:{postgres}")),
        (
            Server::RabbitMq,
            format!("127.0.0.1:{amqp}, TLS {amqps}, management http://127.0.0.1:{management}"),
        ),
    ];

    let mut code = ExitCode::SUCCESS;
    for (server, address) in addresses {
        let name = server.to_string();
        if let Some(id) = servers.process_id(server) {
            println!("{name:11} up    {address} (process {id})");
        } else {
            println!("{name:11} down");
            code = ExitCode::FAILURE;
        }
    }

    println!("settings    {}", servers.directory().join("env").display());
    Ok(code)
}

fn print_missing_packages(search: &Search) -> Result<()> {
    for server in Server::ALL {
        if search.find(server)?.is_none() {
            println!("{}", server.package());
        }
    }

    Ok(())
}

/// Writes the file `env`, with the variables that Overdue and its tests need to connect.
fn write_env(directory: &Path, state: &State) -> Result<()> {
    let State {
        ports: Ports { postgres, amqps, .. },
        pg_password,
        mq_password,
    } = state;
    let tls = directory.join("tls").display().to_string();
    let database = format!("postgres://overdue:{pg_password}@localhost:{postgres}/overdue");

    let variables = [
        ("OVERDUE_DATABASE_URL", state.database_url()),
        ("OVERDUE_AMQP_URL", state.amqp_url()),
        ("OVERDUE_MANAGEMENT_URL", state.management_url()),
        (
            "OVERDUE_TEST_TLS_DATABASE_URL",
            format!("{database}?sslmode=verify-full&sslrootcert={tls}/ca.pem"),
        ),
        (
            "OVERDUE_TEST_TLS_AMQP_URL",
            format!("amqps://overdue:{mq_password}@localhost:{amqps}/overdue"),
        ),
        ("OVERDUE_TEST_TLS_CA_FILE", format!("{tls}/ca.pem")),
        ("OVERDUE_TEST_TLS_CLIENT_CERT_FILE", format!("{tls}/client.pem")),
        ("OVERDUE_TEST_TLS_CLIENT_KEY_FILE", format!("{tls}/client.key")),
    ];

    let lines = variables.map(|(name, value)| format!("{name}={}\n", shell_quote(&value)));
    write_private(&directory.join("env"), lines.concat())
}

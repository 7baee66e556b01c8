//! `overdue`: closes unpaid orders when their payment deadline passes.

mod cli;
mod commands;
mod copied_database;
mod demo;
mod doctor;
mod failure;
mod gateways;
mod log_filter;
mod order_location;
mod output;
mod ownership;
mod renewed_gateway;
mod run;
mod servers;
mod settings;
mod telemetry;
mod vectors;
mod watch_report;

use std::process::ExitCode;

use crate::cli::{Cli, Command};
use crate::settings::{CommandLine, LogFormat};

#[tokio::main]
async fn main() -> ExitCode {
    let CommandLine { settings: cli, exposed_flags } = settings::parse_command_line::<Cli>();
    if cli.log.format == LogFormat::Json {
        output::print_json_lines();
    }
    // rustls needs the process to choose a provider before the first TLS connection.
    let _ = rustls::crypto::ring::default_provider().install_default();
    // Clients must know the authorities when they are created, and telemetry creates the first one.
    let ignored = if cli.command.uses_servers() { cli.authorities.install() } else { Ok(Vec::new()) };
    let ignored = match ignored {
        Ok(ignored) => ignored,
        Err(failure) => return failure.report(),
    };
    let telemetry = match telemetry::init(&cli.log, matches!(cli.command, Command::Demo(_))) {
        Ok(telemetry) => telemetry,
        Err(failure) => return failure.report(),
    };
    for flag in exposed_flags {
        tracing::warn!(
            flag,
            "a secret on the command line can be read by every user of this machine: set its variable, or name a file that holds it"
        );
    }
    for reason in ignored {
        tracing::warn!(reason, "a certificate in the file of authorities (--ca-file, OVERDUE_CA_FILE) is ignored");
    }
    let outcome = cli.command.run().await;
    telemetry.finish();
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => failure.report(),
    }
}

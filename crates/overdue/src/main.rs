//! `overdue`: closes unpaid orders when their payment deadline passes.

// The future of a command nests more deeply than the default allows.
#![recursion_limit = "256"]

mod cli;
mod commands;
mod demo;
mod dev;
mod help;
mod private_servers;

use std::process::ExitCode;

use runtime::telemetry;
use settings::failure::Failure;
use settings::installed::{self, Invocation};
use settings::{CommandLine, LogFormat};
use terminal::output;

use crate::cli::{Cli, Command};

#[tokio::main]
async fn main() -> ExitCode {
    match execute().await {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => failure.report(),
    }
}

async fn execute() -> Result<(), Failure> {
    let CommandLine {
        settings: cli,
        exposed_flags,
        definition,
        matches,
    } = settings::parse_command_line::<Cli>(help::as_requested);
    if cli.log.format == LogFormat::Json {
        output::print_json_lines();
    }

    let invocation = Invocation::new(&definition, &matches, &cli.settings_dir, cli.command.shop_file());
    if cli.command.uses_installed_settings() {
        installed::apply(&invocation)?;
    }

    // rustls needs the process to choose a provider before the first TLS connection.
    let _ = network::tls::provider().install_default();

    // The company's CA certificates are installed before telemetry, because an HTTP client reads them when it
    // is created, and telemetry creates the first client. `ignored` has a reason for each unusable certificate.
    let ignored = if cli.command.uses_servers() {
        cli.ca_certificates.install()?
    } else {
        Vec::new()
    };
    let is_interactive = matches!(cli.command, Command::Demo(_) | Command::Dev(_));
    let telemetry = telemetry::init(&cli.log, is_interactive)?;

    for flag in exposed_flags {
        let advice = "set its variable, or name a file that holds it";
        tracing::warn!(
            flag,
            "a secret on the command line can be read by every user of this machine: {advice}"
        );
    }
    for reason in ignored {
        tracing::warn!(
            reason,
            "a certificate in the CA file (--ca-file, OVERDUE_CA_FILE) is ignored"
        );
    }

    let outcome = cli.command.run(&invocation).await;
    telemetry.finish();
    outcome
}

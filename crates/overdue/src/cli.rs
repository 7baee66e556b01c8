//! The command line: all subcommands with their help texts, and the function that runs each.

use std::path::{Path, PathBuf};

use clap::builder::styling::{AnsiColor, Styles};
use clap::{CommandFactory, Parser, Subcommand};
use runtime::run;
use settings::env::{self, ArgExt as _};
use settings::failure::{EXIT_CODES, Failure};
use settings::installed::Invocation;
use settings::{CaSettings, LogSettings, SETTINGS_DIR};

use crate::commands::{
    attention, audit, console_password, doctor, effective_settings, gateway, healthcheck, late_payments, manual,
    migrate, notify, order, parked, pause, payments, prune, publish, reconcile, refunds, shop, stock, timer, topology,
    vectors, watch, webhook,
};
use crate::private_servers::supervisor;
use crate::{demo, dev, help};

/// Help text on where to find the manual pages that messages refer to.
const MANUAL: &str = "Manual:
  Start with docs/README.md. The folder is in the repository, in /usr/share/doc/overdue of the
  Debian package and of the image, and in doc/ of the archive.";

/// Closes unpaid orders when their payment deadline passes, and fires timers.
#[derive(Debug, Parser)]
#[command(name = "overdue", version, after_help = format!("{EXIT_CODES}\n\n{MANUAL}"))]
#[command(styles = Styles::styled().header(AnsiColor::Green.on_default()).usage(AnsiColor::Green.on_default()))]
pub(crate) struct Cli {
    #[command(flatten)]
    pub(crate) log: LogSettings,
    #[command(flatten)]
    pub(crate) ca_certificates: CaSettings,
    #[arg(long, variable = env::OVERDUE_SETTINGS_DIR, global = true, hide = true, default_value = SETTINGS_DIR)]
    pub(crate) settings_dir: PathBuf,
    #[command(subcommand)]
    pub(crate) command: Command,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Run Overdue with a private PostgreSQL and RabbitMQ, for development
    Dev(Box<dev::Args>),
    /// Install or upgrade Overdue on this machine, or apply changed settings. Needs root, and the package or archive
    Setup(Box<installer::Args>),
    /// Print the effective settings and their sources, without secrets
    Settings(Box<effective_settings::Args>),
    /// Apply the database schema of this version
    Migrate(migrate::Args),
    /// Create, verify or print the exchanges, queues and bindings that Overdue needs in RabbitMQ
    #[command(subcommand)]
    Topology(topology::Args),
    /// Run Overdue's roles (relay, worker, sweep and others) until SIGTERM or SIGINT; a second signal ends the process
    /// immediately
    Run(Box<run::Args>),
    /// Print the OpenAPI description of the HTTP API
    Openapi,
    /// Create, find, check or change an order, or decide about its payment
    #[command(subcommand)]
    Order(Box<order::Args>),
    /// Arm, cancel, print or list timers
    #[command(subcommand)]
    Timer(timer::Args),
    /// List, stop or resume webhook endpoints
    #[command(subcommand)]
    Webhook(webhook::Args),
    /// Add stock for a SKU
    #[command(subcommand)]
    Stock(stock::Args),
    /// Publish order IDs into a lane (a delay queue) until they are due. Needs RabbitMQ, but no database
    Publish(publish::Args),
    /// List, requeue or drop parked messages: those that Overdue could not process or deliver
    #[command(subcommand)]
    Parked(Box<parked::Args>),
    /// List or export the received payments with their outcomes, and assign or dismiss unknown ones
    #[command(subcommand)]
    Payments(payments::Args),
    /// Compare the gateways' statements with the orders, and change nothing; exit 1 for a difference, and 5 if the
    /// comparison is incomplete. Works without an installation
    Reconcile(Box<reconcile::Args>),
    /// List the problems that need attention, with advice and commands; the oldest money comes first
    Attention(Box<attention::Args>),
    /// List refunds, and retry or resolve those that need attention
    #[command(subcommand)]
    Refunds(refunds::Args),
    /// Print the rule for payments that arrive after the close, or change it for all running processes
    LatePayments(late_payments::Args),
    /// Delete orders that were settled longer ago than OVERDUE_KEEP_ORDERS, or count them with --dry-run
    Prune(prune::Args),
    /// List, change or verify the payment gateways that all processes share
    #[command(subcommand)]
    Gateway(gateway::Args),
    /// Create and test a shop file, verify the shop's order service, or reset the registered
    /// location of orders
    #[command(subcommand, alias = "book")]
    Shop(Box<shop::Args>),
    /// Report the problems of this deployment, each with advice; exit 1 if there are any
    Doctor(Box<doctor::Args>),
    /// Check that orders, payments, stock and messages match; exit 1 if a rule is broken
    Audit(audit::Args),
    /// Run `attention`, `doctor` and `audit`, and pass their findings to a command if they have changed
    Notify(notify::Args),
    /// Start a dry run, or report what Overdue would have done during it; exit 1 if something blocks going live
    Watch(Box<watch::Args>),
    /// End the dry run, so that Overdue closes orders. Shows what will close; exit 1 if there are blockers
    GoLive(Box<watch::go_live::Args>),
    /// Stop closing orders by their deadline, in all processes, for example while customers cannot pay
    Pause(pause::PauseArgs),
    /// End the pause, and give pending orders the time back that they lost
    Resume(pause::ResumeArgs),
    /// Print test vectors (JSON) for publishers, services and receivers in other languages
    Vectors(vectors::Args),
    /// Check that the process on this machine is alive; exit 1 if not. For containers without a shell
    Healthcheck(healthcheck::Args),
    /// Print a completion script for a shell
    Completions(manual::CompletionsArgs),
    /// Write the man pages
    Man(manual::ManArgs),
    /// Read a password from standard input, and print its hash for the console's users file
    ConsolePassword,
    /// Simulate a shop whose orders are paid, cancelled or closed. Without URLs, it starts temporary servers
    Demo(demo::Args),
    /// Run the servers of `dev` or `demo` until standard input closes
    #[command(name = supervisor::COMMAND, hide = true)]
    Supervisor(supervisor::Args),
}

impl Command {
    /// Returns true if the command connects to servers, so that `main` must install the CA certificates.
    /// `healthcheck` does not count, because it only calls a local process, without TLS.
    pub(crate) fn uses_servers(&self) -> bool {
        !matches!(
            self,
            Self::Openapi
                | Self::Vectors(_)
                | Self::Healthcheck(_)
                | Self::Completions(_)
                | Self::Man(_)
                | Self::ConsolePassword
                | Self::Supervisor(_)
        )
    }

    /// Returns true if the installed settings are the command's defaults. `dev`, `demo` and `shop test-hook` must not
    /// touch that deployment, `setup` and `settings` read the files themselves, and `notify` leaves that to its checks.
    pub(crate) fn uses_installed_settings(&self) -> bool {
        match self {
            Self::Dev(_) | Self::Demo(_) | Self::Setup(_) | Self::Settings(_) | Self::Notify(_) => false,
            Self::Shop(args) => !matches!(**args, shop::Args::TestHook { .. }),
            _ => self.uses_servers(),
        }
    }

    /// Returns the shop file that the command has as a positional argument.
    pub(crate) fn shop_file(&self) -> Option<&Path> {
        let Self::Shop(args) = self else { return None };

        match &**args {
            shop::Args::Check { file, .. } | shop::Args::Compare { file, .. } | shop::Args::TestHook { file, .. } => {
                Some(file)
            }
            shop::Args::Init { .. } | shop::Args::Service(_) => None,
        }
    }

    pub(crate) async fn run(self, invocation: &Invocation) -> Result<(), Failure> {
        match self {
            Self::Dev(args) => dev::run(*args).await,
            Self::Setup(args) => installer::run(&args, invocation).await,
            Self::Settings(args) => effective_settings::run(&args, invocation, Cli::command()),
            Self::Migrate(args) => migrate::run(&args).await,
            Self::Topology(args) => topology::run(args).await,
            Self::Run(args) => run::run(&args, invocation).await,
            Self::Openapi => manual::print_openapi(),
            Self::Order(args) => order::run(*args).await,
            Self::Timer(args) => timer::run(args).await,
            Self::Webhook(args) => webhook::run(args).await,
            Self::Stock(args) => stock::run(args).await,
            Self::Publish(args) => publish::run(args).await,
            Self::Parked(args) => parked::run(*args).await,
            Self::Payments(args) => payments::run(args).await,
            Self::Reconcile(args) => reconcile::run(&args).await,
            Self::Attention(args) => attention::run(&args).await,
            Self::Refunds(args) => refunds::run(args).await,
            Self::LatePayments(args) => late_payments::run(&args).await,
            Self::Prune(args) => prune::run(&args).await,
            Self::Gateway(args) => gateway::run(args).await,
            Self::Shop(args) => shop::run(*args).await,
            Self::Doctor(args) => doctor::run(&args, invocation).await,
            Self::Audit(args) => audit::run(&args).await,
            Self::Notify(args) => notify::run(&args, invocation).await,
            Self::Watch(args) => watch::run(&args).await,
            Self::GoLive(args) => watch::go_live::run(&args).await,
            Self::Pause(args) => pause::pause(&args).await,
            Self::Resume(args) => pause::resume(&args).await,
            Self::Vectors(args) => vectors::run(&args),
            Self::Healthcheck(args) => healthcheck::run(&args).await,
            Self::Completions(args) => manual::print_completions(&args, help::complete(Cli::command())),
            Self::Man(args) => manual::write_pages(&args, help::complete(Cli::command())),
            Self::ConsolePassword => console_password::run(),
            Self::Demo(args) => demo::run(args).await,
            Self::Supervisor(args) => Ok(supervisor::run(args)?),
        }
    }
}

#[cfg(test)]
mod variable_tests;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn book_is_an_alias_of_shop() {
        for arguments in [["verify", "--json"], ["forget", "--cancel-pending"]] {
            let parse = |name| Cli::try_parse_from(["overdue", name].into_iter().chain(arguments)).unwrap();

            assert_eq!(format!("{:?}", parse("book")), format!("{:?}", parse("shop")));
        }
    }
}

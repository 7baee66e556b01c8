//! The supervisor: a hidden command that runs the private servers until its standard input closes.

use std::path::PathBuf;

use anyhow::{Context as _, Result};
use local_servers::{Profile, Programs, Servers};
use terminal::output::print;
use tokio::signal::unix::{SignalKind, signal};

/// Name of the command.
pub(crate) const COMMAND: &str = "supervise-servers";

/// Result of the start, which the supervisor prints as one line of JSON.
pub(super) type Report = Result<(), String>;

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Folder of PostgreSQL's programs
    postgres: PathBuf,
    /// Folder of RabbitMQ's programs
    rabbitmq: PathBuf,
    #[command(flatten)]
    data: Data,
}

/// Location and lifetime of the servers' data.
#[derive(Debug, clap::Args)]
pub(super) struct Data {
    /// Data directory
    pub(super) directory: PathBuf,
    /// Delete the directory at the end
    #[arg(long)]
    pub(super) temporary: bool,
}

pub(crate) fn run(args: Args) -> Result<()> {
    let Args {
        postgres,
        rabbitmq,
        data,
    } = args;

    // `pkill overdue` also signals this process, which must wait until its parent has finished.
    let _ignored = [SignalKind::terminate(), SignalKind::interrupt(), SignalKind::hangup()].map(signal);

    // The lock makes a new supervisor wait while that of a killed parent is still stopping the servers.
    let servers = data.servers()?;
    let _lock = servers.lock()?;

    let started = servers.start(&Programs { postgres, rabbitmq });
    let report: Report = started.map(drop).map_err(|error| format!("{error:#}"));
    print(serde_json::to_string(&report)?);

    // Blocks until the parent closes the pipe or exits.
    let _ = std::io::copy(&mut std::io::stdin(), &mut std::io::sink());
    data.shut_down()
}

impl Data {
    pub(super) fn servers(&self) -> Result<Servers> {
        Servers::at(&self.directory, Profile::Development)
    }

    /// Stops the servers, and deletes temporary data.
    pub(super) fn shut_down(&self) -> Result<()> {
        let servers = self.servers()?;
        if !self.temporary {
            return servers.stop_all();
        }

        // A graceful shutdown of RabbitMQ takes seconds, to save data that is deleted next.
        servers.kill(local_servers::Server::RabbitMq);
        servers.stop_all()?;
        std::fs::remove_dir_all(&self.directory).with_context(|| format!("cannot delete {}", self.directory.display()))
    }
}

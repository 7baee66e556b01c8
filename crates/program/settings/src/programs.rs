//! Folders of the server programs that `overdue dev` and `overdue demo` start. `env.rs` describes the variables.

use std::path::{Path, PathBuf};

use clap::Args;
use local_servers::{Programs, Search};

use crate::env::{self, ArgExt as _};
use crate::failure::Failure;

/// Locations of the programs of PostgreSQL and RabbitMQ, for private servers.
#[derive(Debug, Clone, Args)]
pub struct ProgramSettings {
    #[arg(long, variable = env::OVERDUE_PG_BIN, value_name = "FOLDER")]
    pg_bin: Option<PathBuf>,
    #[arg(long, variable = env::OVERDUE_RABBITMQ_BIN, value_name = "FOLDER")]
    rabbitmq_bin: Option<PathBuf>,
}

impl ProgramSettings {
    /// Finds the programs for a data directory. The error for a missing server has the command that installs it.
    pub fn find(&self, directory: &Path) -> Result<Programs, Failure> {
        Search::new(directory, self.pg_bin.clone(), self.rabbitmq_bin.clone())
            .programs()
            .map_err(Failure::settings)
    }
}

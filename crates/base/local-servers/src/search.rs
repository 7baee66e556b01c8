//! Finds the programs of PostgreSQL and RabbitMQ: in a folder that the user names, in the folder of the last start, on
//! `PATH`, and where packages put them.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, bail, ensure};

use crate::install::{self, CONDA_PREFIX};
use crate::server::Server;
use crate::{files, process};

/// Oldest major version of PostgreSQL that Overdue supports.
const POSTGRES_MIN: u32 = 15;

/// Folders in which packages put the programs.
const PACKAGE_FOLDERS: [&str; 9] = [
    // Debian, Fedora, and PostgreSQL's own RPMs
    "/usr/lib/postgresql/*/bin",
    "/usr/lib/rabbitmq/bin",
    "/usr/pgsql-*/bin",
    // Homebrew on Apple silicon, on Intel, and on Linux
    "/opt/homebrew/opt/postgresql*/bin",
    "/opt/homebrew/opt/rabbitmq/sbin",
    "/usr/local/opt/postgresql*/bin",
    "/usr/local/opt/rabbitmq/sbin",
    "/home/linuxbrew/.linuxbrew/opt/postgresql*/bin",
    "/home/linuxbrew/.linuxbrew/opt/rabbitmq/sbin",
];

/// File in the data directory that lists the folders of the last start. They take precedence over `PATH`, because
/// another version of a server may be unable to open the data.
const LAST_USED: &str = "programs";

/// Folders with the programs of both servers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Programs {
    /// Folder with `postgres`, `initdb` and `psql`.
    pub postgres: PathBuf,
    /// Folder with `rabbitmq-server` and `rabbitmqctl`.
    pub rabbitmq: PathBuf,
}

/// A search for the programs that can run the servers of one data directory.
#[derive(Debug)]
pub struct Search {
    directory: PathBuf,
    named_postgres: Option<PathBuf>,
    named_rabbitmq: Option<PathBuf>,
    folders: Vec<PathBuf>,
}

impl Search {
    /// Prepares a search for a data directory, which need not exist. A server whose folder is given is looked for only
    /// there.
    pub fn new(directory: &Path, postgres: Option<PathBuf>, rabbitmq: Option<PathBuf>) -> Self {
        let path = std::env::var_os("PATH").unwrap_or_default();
        let mut folders: Vec<PathBuf> = std::env::split_paths(&path).collect();
        folders.extend(PACKAGE_FOLDERS.into_iter().flat_map(newest_first));
        folders.extend(process::output(Command::new("pg_config").arg("--bindir")).map(PathBuf::from));

        // A development build also finds the servers that `make` has installed into its clone.
        #[cfg(debug_assertions)]
        let clone = Path::new(env!("CARGO_MANIFEST_DIR"))
            .ancestors()
            .nth(3)
            .map(Path::to_owned);
        #[cfg(not(debug_assertions))]
        let clone = None;
        folders.extend(
            clone
                .into_iter()
                .chain(std::env::home_dir())
                .map(|base| base.join(CONDA_PREFIX).join("bin")),
        );

        Self {
            directory: directory.to_owned(),
            named_postgres: postgres,
            named_rabbitmq: rabbitmq,
            folders,
        }
    }

    /// Returns the folders of both servers.
    ///
    /// # Errors
    /// If a server is missing. The message has the command that installs it.
    pub fn programs(&self) -> Result<Programs> {
        let (missing, names): (&[Server], _) = match (self.find(Server::Postgres)?, self.find(Server::RabbitMq)?) {
            (Some(postgres), Some(rabbitmq)) => return Ok(Programs { postgres, rabbitmq }),
            (None, Some(_)) => (&[Server::Postgres], format!("PostgreSQL {POSTGRES_MIN} or later is")),
            (Some(_), None) => (&[Server::RabbitMq], "RabbitMQ is".to_owned()),
            (None, None) => (
                &Server::ALL,
                format!("PostgreSQL {POSTGRES_MIN} or later and RabbitMQ are"),
            ),
        };

        bail!(
            "{names} not installed. {}\nFor servers in another folder, set OVERDUE_PG_BIN and OVERDUE_RABBITMQ_BIN.",
            install::advice(missing)
        )
    }

    /// Returns the folder of a server, or `None` if it is not installed.
    ///
    /// # Errors
    /// If the folder that the user named lacks it, or if the data needs a version that is not installed.
    pub fn find(&self, server: Server) -> Result<Option<PathBuf>> {
        match server {
            Server::Postgres => self.find_postgres(),
            Server::RabbitMq => self.find_rabbitmq(),
        }
    }

    fn find_postgres(&self) -> Result<Option<PathBuf>> {
        let data_version: Option<u32> = std::fs::read_to_string(self.directory.join("postgres/data/PG_VERSION"))
            .ok()
            .and_then(|text| text.trim().parse().ok());
        let is_compatible = |version| match data_version {
            Some(required) => version == required,
            None => version >= POSTGRES_MIN,
        };

        let candidates = match &self.named_postgres {
            Some(named) => vec![std::path::absolute(named)?],
            None => self.candidates(Server::Postgres),
        };
        let found = candidates
            .into_iter()
            .find(|folder| postgres_version(folder).is_some_and(is_compatible));

        match (found, data_version, &self.named_postgres) {
            (None, Some(version), _) => bail!(
                "the data in {} needs PostgreSQL {version}: install it and name its folder in OVERDUE_PG_BIN, or \
                 delete the directory to start again",
                self.directory.display()
            ),
            (None, None, Some(named)) => bail!(
                "OVERDUE_PG_BIN: {} lacks postgres, initdb or psql of PostgreSQL {POSTGRES_MIN} or later: name their \
                 folder, or leave the setting out. {}",
                named.display(),
                install::advice(&[Server::Postgres])
            ),
            (found, ..) => Ok(found),
        }
    }

    fn find_rabbitmq(&self) -> Result<Option<PathBuf>> {
        let Some(named) = &self.named_rabbitmq else {
            return Ok(self
                .candidates(Server::RabbitMq)
                .iter()
                .find_map(|folder| rabbitmq_folder(folder)));
        };

        let found = rabbitmq_folder(&std::path::absolute(named)?);
        ensure!(
            found.is_some(),
            "OVERDUE_RABBITMQ_BIN: {} lacks rabbitmq-server: name its folder, or leave the setting out. {}",
            named.display(),
            install::advice(&[Server::RabbitMq])
        );

        Ok(found)
    }

    fn candidates(&self, server: Server) -> Vec<PathBuf> {
        let last_used = std::fs::read_to_string(self.directory.join(LAST_USED)).unwrap_or_default();
        let last_used = last_used
            .lines()
            .find_map(|line| line.strip_prefix(&format!("{server}=")));

        let folders = last_used.map(PathBuf::from).into_iter().chain(self.folders.clone());
        folders.filter(|folder| folder.is_absolute()).collect()
    }
}

impl Programs {
    /// Records that these programs run the servers of a data directory.
    pub(crate) fn remember(&self, directory: &Path) -> Result<()> {
        let postgres = self.postgres.display();
        let rabbitmq = self.rabbitmq.display();
        let text = format!("{}={postgres}\n{}={rabbitmq}\n", Server::Postgres, Server::RabbitMq);

        files::write_private(&directory.join(LAST_USED), text)
    }
}

/// Returns a `PATH` on which RabbitMQ finds its own Erlang first. conda-forge has it in the same folder, and Homebrew
/// in a package next to RabbitMQ's.
pub(crate) fn erlang_path(rabbitmq: &Path) -> Result<std::ffi::OsString> {
    let mut folders = vec![rabbitmq.to_owned()];
    if let Some(packages) = rabbitmq.ancestors().nth(2).filter(|folder| folder.ends_with("opt")) {
        folders.extend(newest_first(&format!("{}/erlang*/bin", packages.display())));
    }
    folders.extend(std::env::split_paths(&std::env::var_os("PATH").unwrap_or_default()));

    std::env::join_paths(folders).with_context(|| format!("{} cannot be put on PATH", rabbitmq.display()))
}

/// Returns the folders that match a pattern, highest version first.
fn newest_first(pattern: &str) -> Vec<PathBuf> {
    let mut folders: Vec<PathBuf> = glob::glob(pattern).into_iter().flatten().flatten().collect();
    folders.reverse();
    folders
}

/// Returns the major version of the server in this folder. Folders with only the client have none.
fn postgres_version(folder: &Path) -> Option<u32> {
    if !["postgres", "initdb", "psql"]
        .iter()
        .all(|program| folder.join(program).is_file())
    {
        return None;
    }

    // For example "postgres (PostgreSQL) 15.18 (Debian 15.18-0+deb12u1)".
    let output = process::output(Command::new(folder.join("postgres")).arg("--version")).ok()?;
    output
        .split(|character: char| !character.is_ascii_digit())
        .find_map(|number| number.parse().ok())
}

/// Returns the folder with RabbitMQ's start script, if this one has the command. In `/usr/sbin`, Debian and Fedora have
/// only a wrapper, which switches to the account and the files of the system service.
fn rabbitmq_folder(folder: &Path) -> Option<PathBuf> {
    let has_command = |folder: &Path| folder.join("rabbitmq-server").is_file();
    if !has_command(folder) {
        return None;
    }

    let behind_wrapper = folder.with_file_name("lib/rabbitmq/bin");
    if has_command(&behind_wrapper) {
        Some(behind_wrapper)
    } else {
        Some(folder.to_owned())
    }
}

#[cfg(test)]
mod tests;

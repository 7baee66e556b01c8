//! Ports and passwords, which are chosen at the first start and stored in the file `state`.

use std::collections::HashMap;
use std::io::ErrorKind;
use std::path::Path;

use anyhow::{Context as _, Result};
use data_encoding::HEXLOWER;

use crate::files;

/// Addresses and credentials of the servers. User, database and virtual host are all named `overdue`.
pub struct State {
    /// Ports on 127.0.0.1.
    pub ports: Ports,
    /// Password for PostgreSQL.
    pub pg_password: String,
    /// Password for RabbitMQ.
    pub mq_password: String,
}

/// Ports of the servers.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Ports {
    /// PostgreSQL.
    pub postgres: u16,
    /// RabbitMQ without TLS.
    pub amqp: u16,
    /// RabbitMQ with TLS, if the profile has it.
    pub amqps: u16,
    /// RabbitMQ's management API.
    pub management: u16,
    /// Erlang's distribution protocol, which `rabbitmqctl` uses.
    pub distribution: u16,
    /// Erlang's port mapper daemon.
    pub epmd: u16,
}

impl State {
    /// Returns new passwords, and no ports yet.
    pub(crate) fn new() -> Result<Self> {
        Ok(Self {
            ports: Ports::default(),
            pg_password: random_hex()?,
            mq_password: random_hex()?,
        })
    }

    /// Reads the file, or returns `None` if it does not exist.
    pub(crate) fn read(path: &Path) -> Result<Option<Self>> {
        let text = match std::fs::read_to_string(path) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            text => text.with_context(|| format!("cannot read {}", path.display()))?,
        };

        let damaged = || {
            format!(
                "{} is damaged: restore it, or delete its directory to start again",
                path.display()
            )
        };
        Self::parse(&text).with_context(damaged).map(Some)
    }

    fn parse(text: &str) -> Option<Self> {
        let values: HashMap<&str, &str> = text.lines().filter_map(|line| line.split_once('=')).collect();
        let value = |name| values.get(name).map(|&value| value.to_owned());
        let port = |name| value(name)?.parse().ok();

        let ports = Ports {
            postgres: port("pg_port")?,
            amqp: port("amqp_port")?,
            amqps: port("amqps_port")?,
            management: port("management_port")?,
            distribution: port("dist_port")?,
            epmd: port("epmd_port")?,
        };

        Some(Self {
            ports,
            pg_password: value("pg_password")?,
            mq_password: value("mq_password")?,
        })
    }

    pub(crate) fn write(&self, path: &Path) -> Result<()> {
        let Self {
            ports,
            pg_password,
            mq_password,
        } = self;
        let Ports {
            postgres,
            amqp,
            amqps,
            management,
            distribution,
            epmd,
        } = ports;
        let text = format!(
            "pg_port={postgres}\npg_password={pg_password}\namqp_port={amqp}\namqps_port={amqps}\n\
             management_port={management}\ndist_port={distribution}\nepmd_port={epmd}\nmq_password={mq_password}\n"
        );

        files::write_private(path, text)
    }

    /// Returns the URL of the database.
    pub fn database_url(&self) -> String {
        format!(
            "postgres://overdue:{}@127.0.0.1:{}/overdue?sslmode=disable",
            self.pg_password, self.ports.postgres
        )
    }

    /// Returns the URL of the virtual host.
    pub fn amqp_url(&self) -> String {
        format!(
            "amqp://overdue:{}@127.0.0.1:{}/overdue",
            self.mq_password, self.ports.amqp
        )
    }

    /// Returns the URL of RabbitMQ's management API.
    pub fn management_url(&self) -> String {
        format!(
            "http://overdue:{}@127.0.0.1:{}",
            self.mq_password, self.ports.management
        )
    }
}

/// Returns 128 random bits in hexadecimal.
pub fn random_hex() -> Result<String> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes)?;
    Ok(HEXLOWER.encode(&bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    const RELEASED_FILE: &str = "pg_port=20001\npg_password=aa\namqp_port=20002\namqps_port=20003\n\
                                 management_port=20004\ndist_port=20005\nepmd_port=20006\nmq_password=bb\n";

    #[test]
    fn the_released_file_format_is_read_and_written() {
        let file = tempfile::NamedTempFile::new().unwrap();

        let state = State::parse(RELEASED_FILE).unwrap();
        state.write(file.path()).unwrap();

        assert_eq!(state.amqp_url(), "amqp://overdue:bb@127.0.0.1:20002/overdue");
        assert_eq!(std::fs::read_to_string(file.path()).unwrap(), RELEASED_FILE);
    }

    #[test]
    fn a_damaged_file_is_an_error() {
        let file = tempfile::NamedTempFile::new().unwrap();

        let error = State::read(file.path()).err().unwrap();

        assert!(error.to_string().contains("is damaged"), "{error}");
    }
}

//! Both servers of a data directory.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result};

use crate::ports::PortReservation;
use crate::postgres::{self, Postgres};
use crate::rabbitmq::{self, RabbitMq};
use crate::search::Programs;
use crate::server::{Profile, Server};
use crate::state::{Ports, State};
use crate::{certificates, files, process};

/// The servers of a data directory. They run until they are stopped, even if this process exits. Hold [`Servers::lock`]
/// while you start or stop them.
pub struct Servers {
    directory: PathBuf,
    certificates: Option<PathBuf>,
    postgres: Postgres,
    standby: Postgres,
    rabbitmq: RabbitMq,
}

impl Servers {
    /// Returns the servers of a directory, which need not exist.
    ///
    /// # Errors
    /// If the path cannot be made absolute.
    pub fn at(directory: &Path, profile: Profile) -> Result<Self> {
        let directory = directory.canonicalize().or_else(|_| std::path::absolute(directory))?;

        Ok(Self {
            certificates: (profile == Profile::Tests).then(|| directory.join("tls")),
            postgres: Postgres {
                folder: directory.join("postgres"),
            },
            standby: Postgres {
                folder: directory.join("standby"),
            },
            rabbitmq: RabbitMq {
                folder: directory.join("rabbitmq"),
            },
            directory,
        })
    }

    /// Returns the absolute path of the directory.
    pub fn directory(&self) -> &Path {
        &self.directory
    }

    /// Waits for the exclusive lock for starting and stopping the servers, and holds it until the file is closed.
    ///
    /// # Errors
    /// If the directory does not exist or cannot be written.
    pub fn lock(&self) -> Result<File> {
        let file = files::append(&self.directory.join("lock"))?;
        file.lock()
            .with_context(|| format!("cannot lock {}", self.directory.display()))?;

        Ok(file)
    }

    /// Returns the ports and passwords, or `None` before the first start.
    ///
    /// # Errors
    /// If their file cannot be read.
    pub fn state(&self) -> Result<Option<State>> {
        State::read(&self.directory.join("state"))
    }

    /// Returns the ID of a server's process, if it runs.
    pub fn process_id(&self, server: Server) -> Option<u32> {
        match server {
            Server::Postgres => self.postgres.process_id(),
            Server::RabbitMq => self.rabbitmq.process_id(),
        }
    }

    /// Starts the servers that do not run, and waits until both accept connections. The first start creates their data.
    ///
    /// # Errors
    /// If a server does not start, with the end of its log. The other server may be running then.
    pub fn start(&self, programs: &Programs) -> Result<State> {
        let (state, _reservation) = self.prepare()?;

        let rabbitmq_settings = rabbitmq::Settings {
            programs: &programs.rabbitmq,
            ports: state.ports,
            password: &state.mq_password,
            certificates: self.certificates.as_deref(),
        };
        std::thread::scope(|scope| {
            let rabbitmq = scope.spawn(|| self.rabbitmq.start(&rabbitmq_settings));
            self.postgres.start(&self.postgres_settings(programs, &state))?;
            rabbitmq.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        })?;

        programs.remember(&self.directory)?;
        Ok(state)
    }

    /// Starts PostgreSQL alone, as [`Self::start`] does.
    ///
    /// # Errors
    /// If it does not start, with the end of its log.
    pub fn start_postgres(&self, programs: &Programs) -> Result<State> {
        let (state, _reservation) = self.prepare()?;

        self.postgres.start(&self.postgres_settings(programs, &state))?;
        Ok(state)
    }

    /// Stops both servers and keeps their data. A standby is deleted.
    ///
    /// # Errors
    /// If PostgreSQL does not stop.
    pub fn stop_all(&self) -> Result<()> {
        self.rabbitmq.stop();
        self.postgres.stop()?;
        self.standby.delete()
    }

    /// Stops one server gracefully.
    ///
    /// # Errors
    /// If PostgreSQL does not stop.
    pub fn stop(&self, server: Server) -> Result<()> {
        match server {
            Server::Postgres => self.postgres.stop()?,
            Server::RabbitMq => self.rabbitmq.stop(),
        }

        Ok(())
    }

    /// Kills a server, as a crash would.
    pub fn kill(&self, server: Server) {
        if let Some(id) = self.process_id(server) {
            process::kill_with_children(id);
        }
    }

    /// Starts a new hot standby of PostgreSQL, and returns its port.
    ///
    /// # Errors
    /// If the primary cannot be copied, or the copy does not start.
    pub fn start_standby(&self, programs: &Programs, state: &State) -> Result<u16> {
        let mut reservation = PortReservation::new(state.ports);
        let port = reservation.any()?;

        self.standby
            .start_standby(&self.postgres_settings(programs, state), port)?;
        Ok(port)
    }

    /// Stops the standby and deletes its data.
    ///
    /// # Errors
    /// If it does not stop.
    pub fn delete_standby(&self) -> Result<()> {
        self.standby.delete()
    }

    /// Runs an SQL statement as the superuser.
    ///
    /// # Errors
    /// If it fails.
    pub fn execute(&self, programs: &Programs, state: &State, statement: &str) -> Result<()> {
        self.postgres_settings(programs, state).query(statement).map(drop)
    }

    /// Returns a command that runs `rabbitmqctl` for the private node.
    ///
    /// # Errors
    /// If the folder of the programs cannot be put on `PATH`.
    pub fn rabbitmqctl(&self, programs: &Programs, state: &State) -> Result<Command> {
        self.rabbitmq.control(&programs.rabbitmq, state.ports)
    }

    /// Stores the ports, passwords and certificates for a start.
    fn prepare(&self) -> Result<(State, PortReservation)> {
        let mut state = match self.state()? {
            Some(state) => state,
            None => State::new()?,
        };
        let reservation = self.choose_ports(&mut state.ports)?;
        state.write(&self.directory.join("state"))?;

        if let Some(folder) = &self.certificates {
            certificates::create(folder)?;
        }

        Ok((state, reservation))
    }

    /// Gives free ports to the servers that do not run.
    fn choose_ports(&self, ports: &mut Ports) -> Result<PortReservation> {
        let mut reservation = PortReservation::new(*ports);

        if self.postgres.process_id().is_none() {
            ports.postgres = reservation.keep_or_replace(ports.postgres)?;
        }

        if self.rabbitmq.process_id().is_none() {
            // After a crash, the port mapper daemon still has its port.
            self.rabbitmq.stop();
            ports.amqp = reservation.keep_or_replace(ports.amqp)?;
            ports.amqps = reservation.keep_or_replace(ports.amqps)?;
            ports.management = reservation.keep_or_replace(ports.management)?;
            ports.distribution = reservation.keep_or_replace(ports.distribution)?;
            ports.epmd = reservation.keep_or_replace(ports.epmd)?;
        }

        Ok(reservation)
    }

    fn postgres_settings<'a>(&'a self, programs: &'a Programs, state: &'a State) -> postgres::Settings<'a> {
        postgres::Settings {
            programs: &programs.postgres,
            port: state.ports.postgres,
            password: &state.pg_password,
            certificates: self.certificates.as_deref(),
        }
    }
}

//! A private PostgreSQL cluster.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, ensure};
use sysinfo::Signal;

use crate::account::Account;
use crate::ports::is_open;
use crate::process::{self, START_MAX};
use crate::state::random_hex;
use crate::{certificates, files, scram};

/// Settings of the profile for tests and benchmarks.
const TEST_SETTINGS: &str = "\
max_connections = 400
shared_buffers = 512MB
max_wal_size = 4GB
checkpoint_timeout = 15min
ssl = on
ssl_ca_file = 'ca.pem'
ssl_cert_file = 'server.pem'
ssl_key_file = 'server.key'
";

/// A cluster in a folder with `data` and `log`.
pub(crate) struct Postgres {
    pub(crate) folder: PathBuf,
}

/// Settings with which a cluster starts.
pub(crate) struct Settings<'a> {
    pub(crate) programs: &'a Path,
    pub(crate) port: u16,
    pub(crate) password: &'a str,
    /// Folder of the certificates, which only the profile for tests has.
    pub(crate) certificates: Option<&'a Path>,
}

impl Postgres {
    /// Returns the ID of the server's process, if it runs.
    pub(crate) fn process_id(&self) -> Option<u32> {
        process::find(&self.data().join("postmaster.pid"), &self.data())
    }

    /// Creates and starts the cluster as far as necessary, and waits until the database `overdue` accepts connections.
    pub(crate) fn start(&self, settings: &Settings<'_>) -> Result<()> {
        // A running server may be in the middle of its start or its shutdown.
        let is_stopped_or_ready = process::wait_until(START_MAX, || self.process_id().is_none() || settings.is_ready());
        ensure!(
            is_stopped_or_ready,
            "PostgreSQL runs, but accepts no connection; {}",
            files::log_tail(&self.log())
        );

        if self.process_id().is_none() {
            let account = self.account(settings)?;
            if !self.data().exists() {
                self.create(settings, &account)?;
            }
            self.launch(settings, &account)?;
        }

        let existing = settings.query("select 1 from pg_database where datname = 'overdue'")?;
        if existing.is_empty() {
            settings.query("create database overdue")?;
        }

        Ok(())
    }

    /// Replaces this cluster by a hot standby of `primary`, and starts it on this port.
    pub(crate) fn start_standby(&self, primary: &Settings<'_>, port: u16) -> Result<()> {
        self.delete()?;
        let account = self.account(primary)?;

        let mut backup = account.command(&primary.programs.join("pg_basebackup"));
        backup
            .args([
                "--write-recovery-conf",
                "--wal-method=stream",
                "--checkpoint=fast",
                "-D",
            ])
            .arg(self.data());
        process::output(primary.log_in(&mut backup))?;

        self.launch(&Settings { port, ..*primary }, &account)
    }

    /// Stops the server with a fast shutdown, which disconnects its clients.
    pub(crate) fn stop(&self) -> Result<()> {
        let Some(id) = self.process_id() else { return Ok(()) };

        let has_stopped = process::stop(id, Signal::Interrupt);
        ensure!(
            has_stopped,
            "PostgreSQL (process {id}) does not stop; {}",
            files::log_tail(&self.log())
        );

        Ok(())
    }

    /// Stops the server and deletes its folder.
    pub(crate) fn delete(&self) -> Result<()> {
        self.stop()?;
        files::remove_dir(&self.folder)
    }

    fn account(&self, settings: &Settings<'_>) -> Result<Account> {
        files::create_private_dir(&self.folder)?;
        Account::choose(&self.folder, settings.programs)
    }

    /// Creates the data under another name first, so that an interrupted start leaves no incomplete cluster.
    fn create(&self, settings: &Settings<'_>, account: &Account) -> Result<()> {
        // `initdb` inherits this lock, so that the next start waits for an `initdb` whose parent was killed.
        let log = files::append(&self.log())?;
        log.lock()?;

        let draft = self.folder.join("data.new");
        files::remove_dir(&draft)?;

        let password_file = self.folder.join("password");
        files::write_private(
            &password_file,
            scram::verifier(settings.password, random_hex()?.as_bytes()),
        )?;
        account.own(&password_file)?;

        let mut initdb = account.command(&settings.programs.join("initdb"));
        initdb.args([
            "--username=overdue",
            "--auth=scram-sha-256",
            "--encoding=UTF8",
            "--no-locale",
        ]);
        initdb.arg("--pwfile").arg(&password_file).arg("-D").arg(&draft);

        let status = process::spawn(&mut initdb, log)?.wait()?;
        ensure!(
            status.success(),
            "cannot create PostgreSQL's data; {}",
            files::log_tail(&self.log())
        );

        std::fs::remove_file(password_file)?;
        Ok(std::fs::rename(draft, self.data())?)
    }

    fn launch(&self, settings: &Settings<'_>, account: &Account) -> Result<()> {
        self.configure(settings, account)?;

        // PostgreSQL would refuse to start if the ID of a crashed server now belongs to another process.
        let _ = std::fs::remove_file(self.data().join("postmaster.pid"));

        let mut postgres = account.command(&settings.programs.join("postgres"));
        let server = process::spawn(postgres.arg("-D").arg(self.data()), files::append(&self.log())?)?;
        let is_ready = process::wait_until_ready(server, || settings.is_ready());
        ensure!(is_ready, "PostgreSQL did not start; {}", files::log_tail(&self.log()));

        Ok(())
    }

    fn configure(&self, settings: &Settings<'_>, account: &Account) -> Result<()> {
        let mut configuration = format!(
            "# Overdue writes this file at each start. Change settings with ALTER SYSTEM.\n\
             listen_addresses = '127.0.0.1'\nport = {}\nunix_socket_directories = ''\nlog_lock_waits = on\n",
            settings.port
        );

        if let Some(folder) = settings.certificates {
            configuration += TEST_SETTINGS;
            for copy in certificates::copy_for_server(folder, &self.data())? {
                account.own(&copy)?;
            }
        }

        let path = self.data().join("postgresql.conf");
        files::write_private(&path, configuration)?;
        account.own(&path)
    }

    fn data(&self) -> PathBuf {
        self.folder.join("data")
    }

    fn log(&self) -> PathBuf {
        self.folder.join("log")
    }
}

impl Settings<'_> {
    /// Runs a statement as the superuser, and returns its rows.
    pub(crate) fn query(&self, statement: &str) -> Result<String> {
        let mut psql = process::command(self.programs.join("psql"));
        psql.args([
            "--no-psqlrc",
            "--quiet",
            "--no-align",
            "--tuples-only",
            "--dbname=postgres",
            "-c",
            statement,
        ]);

        process::output(self.log_in(&mut psql))
    }

    fn is_ready(&self) -> bool {
        is_open(self.port) && self.query("select 1").is_ok()
    }

    fn log_in<'c>(&self, client: &'c mut Command) -> &'c mut Command {
        client.args([
            "--host=127.0.0.1",
            "--username=overdue",
            "--no-password",
            &format!("--port={}", self.port),
        ]);
        client.envs([
            ("PGPASSWORD", self.password),
            ("PGSSLMODE", "disable"),
            ("PGCONNECT_TIMEOUT", "30"),
        ])
    }
}

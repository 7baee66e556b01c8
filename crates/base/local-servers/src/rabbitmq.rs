//! A private RabbitMQ node, with the configuration that Overdue recommends and a dedicated port mapper daemon.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, ensure};
use sysinfo::Signal;

use crate::ports::is_open;
use crate::process::{self, START_MAX};
use crate::search::erlang_path;
use crate::state::Ports;
use crate::{certificates, files, location};

/// Files from the repository, with their names in the node's folder. `conf.d` is read in the order of names.
const RECOMMENDED: [(&str, &str); 3] = [
    (
        "conf.d/10-project.conf",
        include_str!("../../../../rabbitmq/rabbitmq.conf"),
    ),
    ("advanced.config", include_str!("../../../../rabbitmq/advanced.config")),
    ("enabled_plugins", include_str!("../../../../rabbitmq/enabled_plugins")),
];

/// Variables that keep the node away from the files of an installed RabbitMQ, with their paths in the node's folder.
const LOCATIONS: [(&str, &str); 6] = [
    ("RABBITMQ_CONFIG_FILE", "none"),
    ("RABBITMQ_CONFIG_FILES", "conf.d"),
    ("RABBITMQ_ADVANCED_CONFIG_FILE", "advanced.config"),
    ("RABBITMQ_ENABLED_PLUGINS_FILE", "enabled_plugins"),
    ("RABBITMQ_MNESIA_BASE", "data"),
    ("RABBITMQ_LOG_BASE", "log"),
];

/// Name of a new node. It need not be unique, because no other node uses its port mapper daemon.
const NODE: &str = "overdue@localhost";

/// A node in a folder with its configuration, `data` and `log`.
pub(crate) struct RabbitMq {
    pub(crate) folder: PathBuf,
}

/// Settings with which a node starts.
pub(crate) struct Settings<'a> {
    pub(crate) programs: &'a Path,
    pub(crate) ports: Ports,
    pub(crate) password: &'a str,
    /// Folder of the certificates, which only the profile for tests has.
    pub(crate) certificates: Option<&'a Path>,
}

impl RabbitMq {
    /// Returns the ID of the server's process, if it runs.
    pub(crate) fn process_id(&self) -> Option<u32> {
        process::find(&self.folder.join("pid"), &self.home())
    }

    /// Starts the node unless it runs, and waits until it accepts connections.
    pub(crate) fn start(&self, settings: &Settings<'_>) -> Result<()> {
        // A running server may be in the middle of its start or its shutdown.
        let is_stopped_or_ready = process::wait_until(START_MAX, || self.process_id().is_none() || settings.is_ready());
        ensure!(
            is_stopped_or_ready,
            "RabbitMQ runs, but accepts no connection; {}",
            files::log_tail(&self.log())
        );

        // An interrupted first start may leave data that RabbitMQ cannot open, and that no client has used.
        let first_start = self.folder.join("first-start");
        if self.process_id().is_none() {
            files::create_private_dir(&self.folder)?;
            let alias = location::prepare(&self.folder)?;
            if first_start.exists() || !self.data().exists() {
                files::write_private(&first_start, "")?;
                files::remove_dir(&self.data())?;
            }

            self.configure(settings, &alias)?;
            self.launch(settings, &alias)?;
        }

        if first_start.exists() {
            std::fs::remove_file(first_start)?;
        }

        Ok(())
    }

    /// Stops the node, and its port mapper daemon, which also outlives a crash.
    pub(crate) fn stop(&self) {
        if let Some(id) = self.process_id()
            && !process::stop(id, Signal::Term)
        {
            process::kill_with_children(id);
        }

        // The node is still there if the file with its process ID was deleted.
        process::kill_daemon("beam.smp", &self.home());
        process::kill_daemon("epmd", &self.home());
        location::remove_link(&self.folder);
    }

    /// Returns `rabbitmqctl` for this node.
    pub(crate) fn control(&self, programs: &Path, ports: Ports) -> Result<Command> {
        let mut command = self.command(programs, "rabbitmqctl", ports)?;
        command.args(["--node", &self.node_name()]);
        Ok(command)
    }

    fn configure(&self, settings: &Settings<'_>, alias: &Path) -> Result<()> {
        for name in ["home", "log", "conf.d"] {
            files::create_private_dir(&self.folder.join(name))?;
        }
        for (name, content) in RECOMMENDED {
            files::write_private(&self.folder.join(name), content)?;
        }

        if let Some(folder) = settings.certificates {
            certificates::copy_for_server(folder, &self.folder)?;
        }

        files::write_private(&self.folder.join("conf.d/20-local.conf"), settings.configuration(alias))
    }

    fn launch(&self, settings: &Settings<'_>, alias: &Path) -> Result<()> {
        let mut command = self.command(settings.programs, "rabbitmq-server", settings.ports)?;
        command.current_dir("/");
        command.envs(LOCATIONS.map(|(variable, name)| (variable, alias.join(name))));
        command.env("RABBITMQ_NODENAME", self.node_name());
        command.env("RABBITMQ_DIST_PORT", settings.ports.distribution.to_string());
        command.env(
            "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS",
            "-kernel inet_dist_use_interface {127,0,0,1}",
        );

        // The variable makes the start script become the server, so that both have one process ID. The argument has no
        // effect except that `process_id` recognizes it.
        command
            .env("RUNNING_UNDER_SYSTEMD", "1")
            .arg("-overdue")
            .arg(self.home());

        let server = process::spawn(&mut command, File::create(self.log())?)?;
        std::fs::write(self.folder.join("pid"), format!("{}\n", server.id()))?;

        let is_ready = process::wait_until_ready(server, || settings.is_ready());
        ensure!(is_ready, "RabbitMQ did not start; {}", files::log_tail(&self.log()));

        Ok(())
    }

    fn command(&self, programs: &Path, name: &str, ports: Ports) -> Result<Command> {
        let mut command = process::command(programs.join(name));
        command.env("PATH", erlang_path(programs)?);
        command.env("HOME", self.home());
        command.env("RABBITMQ_CONF_ENV_FILE", "/dev/null");
        command.env("ERL_EPMD_ADDRESS", "127.0.0.1");
        command.env("ERL_EPMD_PORT", ports.epmd.to_string());
        Ok(command)
    }

    /// Returns the name of the node. RabbitMQ stores data in a folder of that name, and opens it under no other.
    fn node_name(&self) -> String {
        let entries = std::fs::read_dir(self.data()).into_iter().flatten().flatten();

        entries
            .filter_map(|entry| entry.file_name().into_string().ok())
            .find(|name| name.ends_with("@localhost"))
            .unwrap_or_else(|| NODE.to_owned())
    }

    fn data(&self) -> PathBuf {
        self.folder.join("data")
    }

    fn home(&self) -> PathBuf {
        self.folder.join("home")
    }

    fn log(&self) -> PathBuf {
        self.folder.join("log/console.log")
    }
}

impl Settings<'_> {
    fn configuration(&self, folder: &Path) -> String {
        let Ports {
            amqp,
            amqps,
            management,
            ..
        } = self.ports;
        let folder = folder.display();

        let common = format!(
            "listeners.tcp.local = 127.0.0.1:{amqp}\n\
             management.tcp.ip = 127.0.0.1\n\
             management.tcp.port = {management}\n\
             default_vhost = overdue\n\
             default_user = overdue\n\
             default_pass = {}\n",
            self.password
        );

        match self.certificates {
            // A temporary directory may have less free space than the limit that suits production.
            None => format!("{common}disk_free_limit.absolute = 50MB\n"),
            Some(_) => format!(
                "{common}listeners.ssl.local = 127.0.0.1:{amqps}\n\
                 ssl_options.cacertfile = {folder}/ca.pem\n\
                 ssl_options.certfile = {folder}/server.pem\n\
                 ssl_options.keyfile = {folder}/server.key\n\
                 ssl_options.verify = verify_peer\n\
                 ssl_options.fail_if_no_peer_cert = false\n"
            ),
        }
    }

    fn is_ready(&self) -> bool {
        let Ports {
            amqp,
            amqps,
            management,
            ..
        } = self.ports;

        is_open(amqp) && is_open(management) && (self.certificates.is_none() || is_open(amqps))
    }
}

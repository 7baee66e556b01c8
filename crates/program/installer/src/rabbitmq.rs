//! Virtual host, users and node settings on this machine's RabbitMQ, which `rabbitmqctl` manages. The node is never
//! restarted, because the shop may use it.

use std::path::Path;

use anyhow::{Context as _, Result, bail};
use broker::{BrokerError, BrokerUser};
use runtime::servers;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use settings::failure::Failure;
use settings::{Role, env, from_variables};

use crate::logins::{COMMANDS, DEPLOYMENT, MARK, Server};
use crate::steps::Steps;
use crate::{layout, program, versions};

/// Recommended node settings, by path.
const NODE_FILES: [(&str, &str); 2] = [
    (
        "/etc/rabbitmq/conf.d/50-overdue.conf",
        include_str!("../../../../rabbitmq/rabbitmq.conf"),
    ),
    (
        "/etc/rabbitmq/advanced.config",
        include_str!("../../../../rabbitmq/advanced.config"),
    ),
];

/// State of the node.
#[derive(Default)]
pub(crate) struct RabbitMq {
    status: Status,
    vhosts: Vec<Vhost>,
    definitions: Definitions,
}

#[derive(Default, Deserialize)]
struct Status {
    rabbitmq_version: String,
    listeners: Vec<Listener>,
    config_files: Vec<String>,
}

#[derive(Deserialize)]
struct Listener {
    protocol: String,
    port: u16,
}

#[derive(Deserialize)]
struct Vhost {
    name: String,
    description: Value,
}

#[derive(Default, Deserialize)]
struct Definitions {
    users: Vec<User>,
    permissions: Vec<Value>,
    queues: Vec<Queue>,
}

#[derive(Deserialize)]
struct User {
    name: String,
    tags: Vec<String>,
}

#[derive(Deserialize)]
struct Queue {
    vhost: String,
}

impl RabbitMq {
    /// Reads the state. Fails if the version is unsafe, or a virtual host or user that setup needs exists, but was not
    /// created by setup.
    pub(crate) fn inspect() -> Result<Self> {
        let status: Status = query(&["status", "--formatter=json"]).context(
            "cannot query RabbitMQ on this machine (if it does not run: `apt install rabbitmq-server`, `systemctl \
             start rabbitmq-server`, or name a virtual host with --amqp-url-file)",
        )?;
        versions::check_rabbitmq(&status.rabbitmq_version)?;

        let vhosts = query(&["list_vhosts", "name", "description", "--formatter=json"])?;
        let node = Self {
            status,
            vhosts,
            definitions: query(&["export_definitions", "-"])?,
        };

        let advice = "create a virtual host yourself, or choose the existing one, and name it with --amqp-url-file";
        if node.port().is_none() {
            bail!("RabbitMQ accepts no connections without TLS: {advice}");
        }
        if node
            .vhosts
            .iter()
            .any(|vhost| vhost.name == DEPLOYMENT && vhost.description != MARK)
        {
            bail!("RabbitMQ has a virtual host {DEPLOYMENT} that setup did not create: {advice}");
        }
        for name in logins().map(|(login, _)| user_of(login)) {
            if node.other_users().any(|user| user.name == name) {
                bail!("RabbitMQ has a user {name} that setup did not create: {advice}");
            }
        }

        Ok(node)
    }

    /// Creates the missing virtual host, users and node settings.
    pub(crate) async fn provision(&self, steps: &Steps) -> Result<(), Failure> {
        if !self.vhosts.iter().any(|vhost| vhost.name == DEPLOYMENT) {
            let add = || program::run("rabbitmqctl", &["add_vhost", DEPLOYMENT, "--description", MARK]);
            steps.change(format_args!("create the virtual host {DEPLOYMENT}"), add)?;
        }

        for (login, template) in logins() {
            match template {
                Some(template) => self.provision_user(steps, login, &template).await?,
                // The unit loads this file for every role, including those that do not read it.
                None => steps.write(&Server::RabbitMq.login_file(login), "\n", 0o600)?,
            }
        }

        Ok(self.configure_node(steps)?)
    }

    async fn provision_user(&self, steps: &Steps, login: &str, template: &BrokerUser) -> Result<(), Failure> {
        let user = user_of(login);
        let password = Server::RabbitMq.password(steps, login, &user, self.port().unwrap_or_default())?;

        let permission = template.permission(&user, DEPLOYMENT);
        if self.definitions.permissions.contains(&permission) && can_log_in(login).await? {
            return Ok(());
        }

        let tags: Vec<&str> = template.tags.split_terminator(',').chain([MARK]).collect();
        let definitions = json!({
            "users": [{ "name": user, "password": password, "tags": tags }],
            "permissions": [permission],
        });
        Ok(steps.change(format_args!("set up the RabbitMQ user {user}"), || import(&definitions))?)
    }

    /// Installs the recommended settings, unless the node is shared or has a custom configuration.
    fn configure_node(&self, steps: &Steps) -> Result<()> {
        let is_loaded = |path: &str| self.status.config_files.iter().any(|loaded| loaded == path);
        if NODE_FILES.iter().all(|(path, _)| is_loaded(path)) {
            return Ok(());
        }

        if self.is_shared() || self.has_other_configuration()? {
            steps.note(
                "RabbitMQ has other users or settings, so its configuration was left alone. Overdue works with the \
                 defaults; docs/operations/server.md#rabbitmq has the commands for the recommended settings",
            );
            return Ok(());
        }

        for (path, content) in NODE_FILES {
            steps.write(Path::new(path), content, 0o644)?;
        }
        steps.note("RabbitMQ loads the recommended settings at its next start: systemctl restart rabbitmq-server");
        Ok(())
    }

    /// Returns true if another application has virtual hosts, users or queues on the node.
    fn is_shared(&self) -> bool {
        let has_other_vhosts = self
            .vhosts
            .iter()
            .any(|vhost| vhost.name != "/" && vhost.name != DEPLOYMENT);
        let has_other_users = self.other_users().any(|user| user.name != "guest");
        let has_other_queues = self.definitions.queues.iter().any(|queue| queue.vhost != DEPLOYMENT);

        has_other_vhosts || has_other_users || has_other_queues
    }

    /// Returns true if the node has a configuration file that setup did not write.
    fn has_other_configuration(&self) -> Result<bool> {
        let mut files = layout::contents(Path::new("/etc/rabbitmq"))?;
        files.retain(|path| {
            path.extension()
                .is_some_and(|extension| extension == "conf" || extension == "config")
        });
        files.retain(|path| !path.ends_with("rabbitmq-env.conf"));
        files.extend(self.status.config_files.iter().map(Into::into));

        let is_ours = |content: Vec<u8>| NODE_FILES.iter().any(|(_, ours)| ours.as_bytes() == content);
        for path in &files {
            if !layout::read(path)?.is_some_and(is_ours) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn other_users(&self) -> impl Iterator<Item = &User> {
        self.definitions
            .users
            .iter()
            .filter(|user| !user.tags.iter().any(|tag| tag == MARK))
    }

    fn port(&self) -> Option<u16> {
        self.status
            .listeners
            .iter()
            .find(|listener| listener.protocol == "amqp")
            .map(|listener| listener.port)
    }
}

/// Returns each login with the template for its permissions, or with `None` if it does not use RabbitMQ.
fn logins() -> impl Iterator<Item = (&'static str, Option<BrokerUser>)> {
    let template_of = |name| broker::users().into_iter().find(|user| user.name == user_of(name));

    let roles = Role::ALL.map(|role| match role {
        Role::Console => (role.name(), template_of("operator")),
        _ => (role.name(), template_of(role.name())),
    });
    [(COMMANDS, template_of("operator"))].into_iter().chain(roles)
}

fn user_of(login: &str) -> String {
    format!("overdue-{login}")
}

/// Returns false if a login has no stored URL, or the node rejects it.
async fn can_log_in(login: &str) -> Result<bool, Failure> {
    let file = Server::RabbitMq.login_file(login);
    if !layout::exists(&file)? {
        return Ok(false);
    }

    let variables = [(env::OVERDUE_AMQP_URL_FILE.to_string(), file.display().to_string())].into();
    match servers::unprobed_broker(&from_variables(&variables)?, "setup")?
        .probe()
        .await
    {
        Ok(()) => Ok(true),
        Err(BrokerError::AccessRefused(_)) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

/// Imports definitions from a private file, because RabbitMQ 4.0.5 hangs if it reads them from standard input.
fn import(definitions: &Value) -> Result<String> {
    const FILE: &str = "/run/overdue-setup.json";
    local_servers::write_private(Path::new(FILE), definitions.to_string())?;

    let result = program::run("chown", &["rabbitmq", FILE])
        .and_then(|_| program::run("rabbitmqctl", &["import_definitions", FILE]));

    std::fs::remove_file(FILE)?;
    result
}

fn query<T: DeserializeOwned>(arguments: &[&str]) -> Result<T> {
    let output = program::run("rabbitmqctl", &[&["--silent"], arguments].concat())?;
    serde_json::from_str(&output).with_context(|| format!("cannot parse the output of rabbitmqctl {}", arguments[0]))
}

//! Logins that setup creates on PostgreSQL and RabbitMQ. Each is stored as a file with a URL. The file is written
//! before the password is set on the server, so that an interrupted run cannot lose the password.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use settings::SETTINGS_DIR;
use settings::env::{self, Variable};
use settings::installed::{AMQP_URL_FILE, DATABASE_URL_FILE};
use support::text;
use url::Url;

use crate::layout::{self, CREDENTIALS, LOGINS};
use crate::steps::Steps;

/// Name of the database and of the virtual host.
pub(crate) const DEPLOYMENT: &str = "overdue";

/// Comment or tag on the objects that setup has created, and therefore may change.
pub(crate) const MARK: &str = "overdue-setup";

/// Login that command-line tools use. The other logins have the names of their roles.
pub(crate) const COMMANDS: &str = "commands";

#[derive(Clone, Copy, PartialEq, Eq, strum::Display)]
pub(crate) enum Server {
    #[strum(to_string = "PostgreSQL")]
    PostgreSql,
    #[strum(to_string = "RabbitMQ")]
    RabbitMq,
}

impl Server {
    pub(crate) const ALL: [Self; 2] = [Self::PostgreSql, Self::RabbitMq];

    pub(crate) fn variable(self) -> Variable {
        match self {
            Self::PostgreSql => env::OVERDUE_DATABASE_URL,
            Self::RabbitMq => env::OVERDUE_AMQP_URL,
        }
    }

    /// Returns the file with the URL for commands. Roles use it too, unless setup manages the server.
    pub(crate) fn url_file(self) -> PathBuf {
        Path::new(SETTINGS_DIR).join(match self {
            Self::PostgreSql => DATABASE_URL_FILE,
            Self::RabbitMq => AMQP_URL_FILE,
        })
    }

    /// Returns the name under which systemd passes the URL to a role.
    pub(crate) fn credential(self) -> &'static str {
        match self {
            Self::PostgreSql => "database-url",
            Self::RabbitMq => "amqp-url",
        }
    }

    pub(crate) fn login_file(self, login: &str) -> PathBuf {
        Path::new(LOGINS).join(format!("{login}-{}", self.credential()))
    }

    /// Returns the password of a login, and stores a URL with a new one if the file is missing.
    pub(crate) fn password(self, steps: &Steps, login: &str, user: &str, port: u16) -> Result<String> {
        let path = self.login_file(login);
        let scheme = if self == Self::PostgreSql { "postgres" } else { "amqp" };

        let url = match read_url(&path)? {
            Some(url) => url,
            None => format!(
                "{scheme}://{user}:{}@127.0.0.1:{port}/{DEPLOYMENT}",
                local_servers::random_hex()?
            ),
        };
        let password = generated_password(&url).with_context(|| {
            format!(
                "{} was edited: delete it, so that setup creates a password",
                path.display()
            )
        })?;

        steps.write(&path, format!("{url}\n"), 0o600)?;
        if login == COMMANDS {
            steps.write(&self.url_file(), format!("{url}\n"), 0o600)?;
        }
        Ok(password)
    }
}

/// Creates the folders for the files with URLs.
pub(crate) fn create_folders(steps: &Steps) -> Result<()> {
    steps.create_folder(CREDENTIALS)?;
    steps.create_folder(LOGINS)
}

/// Returns the URL in a file, or `None` if there is no file.
pub(crate) fn read_url(path: &Path) -> Result<Option<String>> {
    if !layout::exists(path)? {
        return Ok(None);
    }

    let content = text::read(path).map_err(|error| anyhow::anyhow!("cannot read {}: {error}", path.display()))?;
    Ok(Some(text::bare(&content).to_owned()))
}

/// Returns the password of a URL if it needs no escaping in SQL and URLs.
fn generated_password(url: &str) -> Option<String> {
    let password = Url::parse(url).ok()?.password()?.to_owned();
    password
        .bytes()
        .all(|byte| byte.is_ascii_alphanumeric())
        .then_some(password)
}

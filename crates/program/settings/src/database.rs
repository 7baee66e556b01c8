//! Settings of the connections to Overdue's PostgreSQL database. `env.rs` describes the variables.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use database::{DatabaseUrl, PoolSettings, Purpose, STATEMENT_TIMEOUT};
use secrecy::SecretString;

use crate::duration::{HumanDuration, positive_up_to_a_day};
use crate::env::{self, ArgExt as _};
use crate::failure::Failure;
use crate::secret::{URL_ADVICE, bare_url, value_or_file};

/// Connection to Overdue's PostgreSQL.
#[derive(Debug, Clone, Args)]
#[expect(missing_docs, reason = "`env.rs` describes the flags")]
pub struct DatabaseSettings {
    #[arg(long, variable = env::OVERDUE_DATABASE_URL, hide_env_values = true, value_name = "URL")]
    database_url: Option<SecretString>,
    #[arg(long, variable = env::OVERDUE_DATABASE_URL_FILE, value_name = "FILE")]
    database_url_file: Option<PathBuf>,
    #[arg(long, variable = env::OVERDUE_STATEMENT_TIMEOUT, value_name = "DURATION")]
    #[arg(default_value_t = HumanDuration(STATEMENT_TIMEOUT), value_parser = positive_up_to_a_day)]
    pub statement_timeout: HumanDuration,
}

impl DatabaseSettings {
    /// Replaces the URL with that of a private server.
    pub fn set_url(&mut self, url: String) {
        self.database_url = Some(url.into());
        self.database_url_file = None;
    }

    /// Returns these settings with a statement timeout of `limit` at most.
    pub fn within(&self, limit: Duration) -> Self {
        Self {
            statement_timeout: HumanDuration(self.statement_timeout.0.min(limit)),
            ..self.clone()
        }
    }

    /// Returns the settings of a pool with this statement timeout.
    pub fn pool(&self, connections_max: usize, purpose: Purpose) -> PoolSettings {
        PoolSettings {
            connections_max,
            statement_timeout: self.statement_timeout.0,
            purpose,
        }
    }

    /// Returns true if the settings name a database.
    pub fn is_set(&self) -> bool {
        self.database_url.is_some() || self.database_url_file.is_some()
    }

    /// Returns the URL as it was given.
    pub fn url_text(&self) -> Result<Option<SecretString>, Failure> {
        let variables = [env::OVERDUE_DATABASE_URL, env::OVERDUE_DATABASE_URL_FILE];
        Ok(value_or_file(&self.database_url, &self.database_url_file, variables)?.map(bare_url))
    }

    /// Returns the URL of PostgreSQL, from its variable or its file.
    pub fn url(&self) -> Result<DatabaseUrl, Failure> {
        let Some(url) = self.url_text()? else {
            let message = "this command needs --database-url (OVERDUE_DATABASE_URL)";
            return Err(Failure::settings(message).with_advice(URL_ADVICE));
        };

        Ok(DatabaseUrl::parse(&url)?.with_source_file(self.database_url_file.clone()))
    }
}

//! Settings of the connections to RabbitMQ and to its management API. `env.rs` describes the variables.

use std::path::PathBuf;
use std::time::Duration;

use broker::{IdFields, Management, Publisher};
use clap::Args;
use secrecy::SecretString;

use crate::duration::{HumanDuration, positive_up_to_a_day};
use crate::env::{self, ArgExt as _};
use crate::failure::Failure;
use crate::secret::{URL_ADVICE, bare_url, value_or_file};

/// Connection to RabbitMQ.
#[derive(Debug, Clone, Args)]
#[expect(missing_docs, reason = "`env.rs` describes the flags")]
pub struct BrokerSettings {
    #[arg(long, variable = env::OVERDUE_AMQP_URL, hide_env_values = true, value_name = "URL")]
    amqp_url: Option<SecretString>,
    #[arg(long, variable = env::OVERDUE_AMQP_URL_FILE, value_name = "FILE")]
    pub amqp_url_file: Option<PathBuf>,
    #[arg(long, variable = env::OVERDUE_AMQP_CA_FILE, value_name = "FILE", hide = true)]
    pub amqp_ca_file: Option<PathBuf>,
    #[arg(long, variable = env::OVERDUE_ORDER_ID_FIELD, value_name = "NAME,...")]
    pub order_id_field: Option<IdFields>,
    /// Time that the broker may take to confirm a published message
    #[arg(long, hide = true, value_parser = positive_up_to_a_day)]
    #[arg(default_value_t = HumanDuration(Publisher::CONFIRM_TIMEOUT))]
    confirm_timeout: HumanDuration,
}

/// Connection to RabbitMQ's management API.
#[derive(Debug, Clone, Default, Args)]
pub struct ManagementSettings {
    #[arg(long, variable = env::OVERDUE_MANAGEMENT_URL, hide_env_values = true, value_name = "URL")]
    management_url: Option<SecretString>,
    #[arg(long, variable = env::OVERDUE_MANAGEMENT_URL_FILE, value_name = "FILE")]
    management_url_file: Option<PathBuf>,
}

impl BrokerSettings {
    /// Replaces the URL with that of a private server.
    pub fn set_url(&mut self, url: String) {
        self.amqp_url = Some(url.into());
        self.amqp_url_file = None;
    }

    /// Returns the URL of RabbitMQ, from its variable or its file.
    pub fn url(&self) -> Result<SecretString, Failure> {
        let variables = [env::OVERDUE_AMQP_URL, env::OVERDUE_AMQP_URL_FILE];
        let url = value_or_file(&self.amqp_url, &self.amqp_url_file, variables)?.map(bare_url);
        url.ok_or_else(|| Failure::settings("this command needs --amqp-url (OVERDUE_AMQP_URL)").with_advice(URL_ADVICE))
    }

    /// Returns true if the settings name a broker.
    pub fn is_set(&self) -> bool {
        self.amqp_url.is_some() || self.amqp_url_file.is_some()
    }

    /// Returns how long a publisher waits for RabbitMQ's confirm.
    pub fn confirm_timeout(&self) -> Duration {
        self.confirm_timeout.0
    }
}

impl ManagementSettings {
    /// Replaces the URL with that of a private server.
    pub fn set_url(&mut self, url: String) {
        self.management_url = Some(url.into());
        self.management_url_file = None;
    }

    /// Returns a client of the management API, if the settings name its URL.
    pub fn management(&self) -> Result<Option<Management>, Failure> {
        let variables = [env::OVERDUE_MANAGEMENT_URL, env::OVERDUE_MANAGEMENT_URL_FILE];
        let Some(url) = value_or_file(&self.management_url, &self.management_url_file, variables)? else {
            return Ok(None);
        };

        let management = Management::new(&bare_url(url))?;
        Ok(Some(management.with_url_file(self.management_url_file.clone())))
    }
}

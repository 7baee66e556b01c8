use std::path::PathBuf;
use std::time::Duration;

use broker::{IdFields, Management, Publisher};
use clap::Args;
use secrecy::SecretString;

use super::duration::{HumanDuration, positive_up_to_a_day};
use super::secret::url_or_file;
use crate::failure::Failure;

#[derive(Debug, Clone, Args)]
pub(crate) struct BrokerSettings {
    /// URL of RabbitMQ: `amqp://user:password@host:port/vhost`, or `amqps://`; commas separate several nodes. The roles
    /// sweep and api work without it
    #[arg(long, env = "OVERDUE_AMQP_URL", hide_env_values = true, value_name = "URL")]
    amqp_url: Option<SecretString>,
    /// File with the URL of RabbitMQ
    #[arg(long, env = "OVERDUE_AMQP_URL_FILE", value_name = "FILE")]
    amqp_url_file: Option<PathBuf>,
    /// File with certificates (PEM) of authorities that may sign the broker's certificate, in addition to those of the
    /// system. `--ca-file` applies to all servers, so this setting is not listed
    #[arg(long, env = "OVERDUE_AMQP_CA_FILE", value_name = "FILE", hide = true)]
    pub(crate) amqp_ca_file: Option<PathBuf>,
    /// Field that contains the order ID, if your services publish JSON objects of their own: a name (`orderId`) or a
    /// JSON pointer (`/data/orderId`); commas separate several
    #[arg(long, env = "OVERDUE_ORDER_ID_FIELD", value_name = "NAME,...")]
    pub(crate) order_id_field: Option<IdFields>,
    /// Time that the broker may take to confirm a published message
    #[arg(long, hide = true, default_value_t = HumanDuration(Publisher::CONFIRM_TIMEOUT), value_parser = positive_up_to_a_day)]
    confirm_timeout: HumanDuration,
}

#[derive(Debug, Clone, Default, Args)]
pub(crate) struct ManagementSettings {
    /// URL of RabbitMQ's management API (http or https), which reports bindings, policies, version, alarms and queue
    /// lengths. The user needs the tag `monitoring`
    #[arg(long, env = "OVERDUE_MANAGEMENT_URL", hide_env_values = true, value_name = "URL")]
    management_url: Option<SecretString>,
    /// File with the URL of RabbitMQ's management API
    #[arg(long, env = "OVERDUE_MANAGEMENT_URL_FILE", value_name = "FILE")]
    management_url_file: Option<PathBuf>,
}

impl BrokerSettings {
    pub(crate) fn url(&self) -> Result<SecretString, Failure> {
        let url = url_or_file("OVERDUE_AMQP_URL", self.amqp_url.as_ref(), self.amqp_url_file.as_ref())?;
        url.ok_or_else(|| Failure::settings("this command needs --amqp-url (OVERDUE_AMQP_URL)".to_owned()))
    }

    /// Returns the file from which the URL is read, if there is one.
    pub(crate) fn url_file(&self) -> Option<PathBuf> {
        self.amqp_url_file.clone()
    }

    /// Returns true if the settings name a broker.
    pub(crate) fn is_set(&self) -> bool {
        self.amqp_url.is_some() || self.amqp_url_file.is_some()
    }

    pub(crate) fn confirm_timeout(&self) -> Duration {
        self.confirm_timeout.0
    }
}

impl ManagementSettings {
    /// Returns a client of the management API, if the settings name its URL.
    pub(crate) fn management(&self) -> Result<Option<Management>, Failure> {
        let file = self.management_url_file.as_ref();
        let url = url_or_file("OVERDUE_MANAGEMENT_URL", self.management_url.as_ref(), file)?;
        Ok(url.as_ref().map(Management::new).transpose()?.map(|management| management.with_url_file(file.cloned())))
    }
}

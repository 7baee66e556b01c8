//! Settings for remote orders, which are stored either in the shop's database (described by a shop file) or in its
//! HTTP service. `env.rs` describes the variables.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::Args;
use connector::Connector;
use secrecy::SecretString;
use shop_orders::ShopServiceSettings;
use url::Url;

use crate::command_line::defaults;
use crate::env::{self, ArgExt as _};
use crate::failure::Failure;
use crate::secret::value_or_file;
use crate::service_url::service_url;
use crate::shop_database::ShopDatabaseSettings;
use crate::shop_hook::ShopHookSettings;

/// Service or database of the shop that stores the orders. Without it, orders are in Overdue's database.
#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "Orders in the shop")]
#[expect(missing_docs, reason = "`env.rs` describes the flags")]
pub struct ShopSettings {
    #[arg(long, variable = env::OVERDUE_SHOP_FILE, value_name = "FILE")]
    shop_file: Option<PathBuf>,
    #[command(flatten)]
    database: ShopDatabaseSettings,
    #[arg(long, variable = env::OVERDUE_SHOP_URL, value_name = "URL")]
    shop_url: Option<Url>,
    #[arg(long, variable = env::OVERDUE_SHOP_KEY_ID, default_value = "overdue", value_name = "NAME")]
    shop_key_id: String,
    #[arg(long, variable = env::OVERDUE_SHOP_SECRET, hide_env_values = true, value_name = "SECRET")]
    shop_secret: Option<SecretString>,
    #[arg(long, variable = env::OVERDUE_SHOP_SECRET_FILE, value_name = "FILE")]
    shop_secret_file: Option<PathBuf>,
    #[arg(long, variable = env::OVERDUE_SHOP_OLD_SECRET, hide_env_values = true, value_name = "SECRET")]
    shop_old_secret: Option<SecretString>,
    #[arg(long, variable = env::OVERDUE_SHOP_OLD_SECRET_FILE, value_name = "FILE")]
    shop_old_secret_file: Option<PathBuf>,
    #[command(flatten)]
    pub hook: ShopHookSettings,
    #[arg(long, variable = env::OVERDUE_SHOP_CALLS_IN_FLIGHT_MAX, value_name = "CALLS")]
    #[arg(default_value_t = 8, value_parser = clap::value_parser!(u16).range(1..))]
    shop_calls_in_flight_max: u16,
}

impl ShopSettings {
    /// Returns the settings for orders that this file describes, in this database.
    pub fn described_by(file: PathBuf, database: ShopDatabaseSettings) -> Result<Self, Failure> {
        Ok(Self {
            shop_file: Some(file),
            database,
            ..defaults()?
        })
    }

    /// Returns true if the orders are in the shop's database or service.
    pub fn is_set(&self) -> bool {
        self.shop_file.is_some() || self.shop_url.is_some()
    }

    /// Returns the shop's database as the shop file describes it, or `None` if no shop file is set.
    pub fn tables(&self) -> Result<Option<Arc<dyn Connector>>, Failure> {
        self.file()?.map(|file| self.database.connector(file)).transpose()
    }

    /// As [`Self::tables`], but the file needs only `[orders]`, and the connector can neither close nor pay.
    pub fn read_only_tables(&self) -> Result<Option<Arc<dyn Connector>>, Failure> {
        self.file()?
            .map(|file| self.database.read_only_connector(file))
            .transpose()
    }

    fn file(&self) -> Result<Option<&Path>, Failure> {
        let Some(file) = &self.shop_file else { return Ok(None) };
        if self.shop_url.is_some() {
            let message =
                "OVERDUE_SHOP_FILE and OVERDUE_SHOP_URL are both set: orders are either in a database or in a service";
            return Err(Failure::settings(message));
        }

        Ok(Some(file))
    }

    /// Returns the maximum number of concurrent calls to the shop's service or hooks.
    pub fn calls_in_flight_max(&self) -> usize {
        self.shop_calls_in_flight_max.into()
    }

    /// Returns the settings of the shop's order service, or `None` if no such service is set.
    pub fn service(&self) -> Result<Option<ShopServiceSettings>, Failure> {
        let (url, secret) = match (&self.shop_url, self.secret()?) {
            (None, None) => return Ok(None),
            (Some(url), Some(secret)) => (url, secret),
            _ => {
                let advice = "orders in a service of the shop need both OVERDUE_SHOP_URL and OVERDUE_SHOP_SECRET";
                return Err(Failure::settings(advice));
            }
        };

        self.service_at(service_url(url, env::OVERDUE_SHOP_URL)?, secret)
            .map(Some)
    }

    /// Returns the settings of the HTTP service to which Overdue reports the payments of orders in the shop's tables.
    /// `url` comes from the section `payment` of the shop file.
    pub fn payment_service(&self, url: &str) -> Result<ShopServiceSettings, Failure> {
        const NAME: &str = "`url` under `payment` in the shop file";

        let parsed = url
            .parse()
            .map_err(|error| Failure::settings(format!("{NAME} is not valid: {error}")))?;
        let url = service_url(&parsed, NAME)?;

        let secret = self
            .secret()?
            .ok_or_else(|| Failure::settings(format!("{NAME} needs OVERDUE_SHOP_SECRET, which signs the requests")))?;
        self.service_at(url, secret)
    }

    fn secret(&self) -> Result<Option<SecretString>, Failure> {
        let variables = [env::OVERDUE_SHOP_SECRET, env::OVERDUE_SHOP_SECRET_FILE];
        value_or_file(&self.shop_secret, &self.shop_secret_file, variables)
    }

    fn service_at(&self, base_url: Url, secret: SecretString) -> Result<ShopServiceSettings, Failure> {
        let variables = [env::OVERDUE_SHOP_OLD_SECRET, env::OVERDUE_SHOP_OLD_SECRET_FILE];

        Ok(ShopServiceSettings {
            base_url,
            key_id: self.shop_key_id.clone(),
            secret,
            old_secret: value_or_file(&self.shop_old_secret, &self.shop_old_secret_file, variables)?,
            call_timeout: self.hook.call_timeout(),
            calls_in_flight_max: self.calls_in_flight_max(),
        })
    }
}

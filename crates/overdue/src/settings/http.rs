use std::net::SocketAddr;
use std::path::PathBuf;

use api::Token;
use clap::Args;
use database::DatabaseUrl;
use secrecy::SecretString;

use super::secret::{url_or_file, value_or_file};
use super::{ConsoleSettings, ManagementSettings};
use crate::failure::Failure;

/// HTTP server: health, metrics, orders, timers and the console.
#[derive(Debug, Clone, Default, Args)]
#[command(next_help_heading = "HTTP")]
pub(crate) struct HttpSettings {
    /// Address of the HTTP server. It serves /healthz, /readyz and /metrics; with the role `api` also orders and
    /// timers, with the role `console` also the web console. Default: no HTTP server
    #[arg(long, env = "OVERDUE_LISTEN", value_parser = address, value_name = "ADDRESS:PORT")]
    pub(crate) listen: Option<SocketAddr>,
    /// Permission to use another port if that of `listen` is in use.
    #[arg(skip)]
    pub(crate) allows_other_port: bool,
    /// Bearer token for requests under /orders and /timers, 16 bytes or more. Required if other machines can connect
    #[arg(long, env = "OVERDUE_API_TOKEN", hide_env_values = true, value_name = "TOKEN")]
    api_token: Option<SecretString>,
    /// File with the bearer token
    #[arg(long, env = "OVERDUE_API_TOKEN_FILE", value_name = "FILE")]
    api_token_file: Option<PathBuf>,
    /// URL of a read replica of the database, for read-only requests (GET). If an order is missing or overdue there,
    /// the primary is queried
    #[arg(long, env = "OVERDUE_READ_DATABASE_URL", hide_env_values = true, value_name = "URL")]
    read_database_url: Option<SecretString>,
    /// File with the URL of the read replica
    #[arg(long, env = "OVERDUE_READ_DATABASE_URL_FILE", value_name = "FILE")]
    read_database_url_file: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) management: ManagementSettings,
    #[command(flatten)]
    pub(crate) console: ConsoleSettings,
}

impl HttpSettings {
    /// Returns settings that serve HTTP without a token, at this address or at another port if that one is in use.
    pub(crate) fn preferring(address: SocketAddr, management: ManagementSettings) -> Self {
        Self { listen: Some(address), allows_other_port: true, management, ..Self::default() }
    }

    pub(crate) fn token(&self) -> Result<Option<Token>, Failure> {
        let token = value_or_file("OVERDUE_API_TOKEN", self.api_token.as_ref(), self.api_token_file.as_ref())?;
        let bad = |error| Failure::settings(format!("the bearer token (OVERDUE_API_TOKEN) {error}"));
        let token = token.as_ref().map(Token::new).transpose().map_err(bad)?;
        Ok(token.map(|token| token.kept_in(self.api_token_file.clone())))
    }

    pub(crate) fn read_database(&self) -> Result<Option<DatabaseUrl>, Failure> {
        let file = self.read_database_url_file.as_ref();
        let url = url_or_file("OVERDUE_READ_DATABASE_URL", self.read_database_url.as_ref(), file)?;
        Ok(url.as_ref().map(DatabaseUrl::parse).transpose()?.map(|url| url.kept_in(file.cloned())))
    }
}

/// Parses the address at which HTTP is served. `localhost` means 127.0.0.1.
pub(crate) fn address(text: &str) -> Result<SocketAddr, String> {
    let text = text.strip_prefix("localhost:").map_or_else(|| text.to_owned(), |port| format!("127.0.0.1:{port}"));
    let advice = "write an IP address and a port, such as 127.0.0.1:8080, or 0.0.0.0:8080 for all addresses";
    text.parse().map_err(|_| advice.to_owned())
}

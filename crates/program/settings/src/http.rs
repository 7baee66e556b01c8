//! Settings of the HTTP server. `env.rs` describes the variables.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;

use api::Token;
use clap::Args;
use database::DatabaseUrl;
use secrecy::SecretString;

use crate::env::{self, ArgExt as _};
use crate::failure::Failure;
use crate::secret::{bare_url, value_or_file};
use crate::{ConsoleSettings, ManagementSettings};

/// HTTP server: health, metrics, orders, timers and the console.
#[derive(Debug, Clone, Default, Args)]
#[command(next_help_heading = "HTTP")]
#[expect(missing_docs, reason = "`env.rs` describes the flags")]
pub struct HttpSettings {
    #[arg(long, variable = env::OVERDUE_LISTEN, value_parser = address, value_name = "ADDRESS:PORT")]
    pub listen: Option<SocketAddr>,
    /// True if another port may be used when that of `listen` is taken.
    #[arg(skip)]
    pub allows_other_port: bool,
    #[arg(long, variable = env::OVERDUE_API_TOKEN, hide_env_values = true, value_name = "TOKEN")]
    api_token: Option<SecretString>,
    #[arg(long, variable = env::OVERDUE_API_TOKEN_FILE, value_name = "FILE")]
    api_token_file: Option<PathBuf>,
    #[arg(long, variable = env::OVERDUE_READ_DATABASE_URL, hide_env_values = true, value_name = "URL")]
    read_database_url: Option<SecretString>,
    #[arg(long, variable = env::OVERDUE_READ_DATABASE_URL_FILE, value_name = "FILE")]
    read_database_url_file: Option<PathBuf>,
    #[command(flatten)]
    pub management: ManagementSettings,
    #[command(flatten)]
    pub console: ConsoleSettings,
}

impl HttpSettings {
    /// Address that `dev` and `demo` prefer.
    pub const LOCAL: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 8080);

    /// Without an address, serves HTTP at [`Self::LOCAL`], or at another port if that one is in use.
    pub fn listen_locally_by_default(&mut self) {
        self.allows_other_port = self.listen.is_none();
        self.listen.get_or_insert(Self::LOCAL);
    }

    /// Returns settings that serve HTTP without a token, at this address or at another port if that one is in use.
    pub fn preferring(address: SocketAddr, management: ManagementSettings) -> Self {
        Self {
            listen: Some(address),
            allows_other_port: true,
            management,
            ..Self::default()
        }
    }

    /// Returns the token of the HTTP API, if one is set.
    pub fn token(&self) -> Result<Option<Token>, Failure> {
        let variables = [env::OVERDUE_API_TOKEN, env::OVERDUE_API_TOKEN_FILE];
        let Some(secret) = value_or_file(&self.api_token, &self.api_token_file, variables)? else {
            return Ok(None);
        };

        let token = Token::new(&secret)
            .map_err(|error| Failure::settings(format!("the bearer token (OVERDUE_API_TOKEN) {error}")))?;
        Ok(Some(token.with_file(self.api_token_file.clone())))
    }

    /// Returns the URL of the database for reads, if one is set.
    pub fn read_database(&self) -> Result<Option<DatabaseUrl>, Failure> {
        let variables = [env::OVERDUE_READ_DATABASE_URL, env::OVERDUE_READ_DATABASE_URL_FILE];
        let Some(url) = value_or_file(&self.read_database_url, &self.read_database_url_file, variables)? else {
            return Ok(None);
        };

        let url = DatabaseUrl::parse(&bare_url(url))?;
        Ok(Some(url.with_source_file(self.read_database_url_file.clone())))
    }
}

/// Parses the address at which HTTP is served. `localhost` means 127.0.0.1.
pub fn address(text: &str) -> Result<SocketAddr, String> {
    let text = match text.strip_prefix("localhost:") {
        Some(port) => format!("127.0.0.1:{port}"),
        None => text.to_owned(),
    };

    let advice = "write an IP address and a port, such as 127.0.0.1:8080, or 0.0.0.0:8080 for all addresses";
    text.parse().map_err(|_| advice.to_owned())
}

//! URL of the shop's database. It may be the one that the shop's own driver uses.

use std::sync::Arc;

use database::{DatabaseUrl, ExternalDatabase};
use secrecy::{ExposeSecret as _, SecretString};

/// Address and login of the shop's database: `postgres://user:password@host:5432/database`.
#[derive(Clone)]
pub struct PostgresUrl(pub(crate) Arc<ExternalDatabase>);

impl PostgresUrl {
    /// Reads a URL and its certificates. The error does not contain the password.
    pub fn parse(url: &SecretString) -> Result<Self, String> {
        DatabaseUrl::parse(&url.expose_secret().trim().into())
            .and_then(ExternalDatabase::new)
            .map(|database| Self(Arc::new(database)))
            .map_err(|error| error.to_string())
    }

    /// Returns the first schema of the URL's search path.
    pub(crate) fn first_schema(&self) -> Option<&str> {
        let (_, path) = self
            .0
            .settings()
            .iter()
            .rfind(|(name, _)| name.eq_ignore_ascii_case("search_path"))?;

        path.split(',')
            .map(|schema| schema.trim_matches([' ', '"']))
            .find(|schema| *schema != "$user")
    }
}

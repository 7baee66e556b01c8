//! URL of the shop's database. It may be the one that the shop's own driver uses, which is translated to libpq's form.

use std::sync::Arc;

use database::{DatabaseUrl, ExternalDatabase};
use secrecy::{ExposeSecret as _, SecretString};

/// Parameters that only configure the pools, caches and character sets of other drivers, in lower case.
const IGNORED: &str = "
    pgbouncer pool pool_size pool_timeout connection_limit socket_timeout sockettimeout connecttimeout logintimeout
    tcpkeepalive statement_cache_size prepared_statements preparethreshold rewritebatchedinserts stringtype
    charset encoding client_encoding characterencoding useunicode serverversion applicationname";

/// Address and login of the shop's database: `postgres://user:password@host:5432/database`.
#[derive(Clone)]
pub struct PostgresUrl(pub(crate) Arc<ExternalDatabase>);

impl PostgresUrl {
    /// Reads a URL and its certificates. The error does not contain the password.
    pub fn parse(url: &SecretString) -> Result<Self, String> {
        DatabaseUrl::parse(&for_libpq(url.expose_secret().trim()).into())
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

/// Rewrites the scheme and the parameters of a URL for libpq.
fn for_libpq(url: &str) -> String {
    let Some((_, rest)) = url.split_once("://") else {
        return url.to_owned();
    };

    // A question mark in the login belongs to the password.
    let (login, rest) = rest.split_at(rest.find(['@', '/']).unwrap_or_default());
    let (address, query) = rest.split_once('?').unwrap_or((rest, ""));

    let has_ssl_mode = query.contains("sslmode=");
    let parameters: Vec<_> = query
        .split('&')
        .filter_map(|parameter| translate(parameter, has_ssl_mode))
        .collect();

    format!("postgres://{login}{address}?{}", parameters.join("&"))
}

/// Returns libpq's form of a parameter, or `None` if it has no effect. Unknown ones remain, and are rejected later.
fn translate(parameter: &str, has_ssl_mode: bool) -> Option<String> {
    let (name, value) = parameter.split_once('=').unwrap_or((parameter, ""));

    match (name.to_lowercase().as_str(), value) {
        ("schema", _) => Some(format!("search_path=%22{value}%22")),
        ("currentschema", _) => Some(format!("search_path={value}")),
        ("ssl", _) if has_ssl_mode => None,
        ("ssl", "true" | "1") => Some("sslmode=verify-full".to_owned()),
        ("ssl", "false" | "0") => Some("sslmode=disable".to_owned()),
        (name, _) if IGNORED.split_whitespace().any(|ignored| ignored == name) => None,
        _ => Some(parameter.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_of_other_drivers_are_translated() {
        for (url, expected) in [
            (
                "jdbc:postgresql://db/s?user=u&currentSchema=a,b&ssl=true",
                "db/s?user=u&search_path=a,b&sslmode=verify-full",
            ),
            (
                "postgresql://u@db/s?schema=Shop&pgbouncer=true",
                "u@db/s?search_path=%22Shop%22",
            ),
            (
                "postgresql+psycopg://u:a?b&pool@db/s?sslmode=require&ssl=false",
                "u:a?b&pool@db/s?sslmode=require",
            ),
        ] {
            assert_eq!(for_libpq(url), format!("postgres://{expected}"));
        }
    }

    #[test]
    fn an_unknown_parameter_is_rejected_without_the_password() {
        let error = PostgresUrl::parse(&"postgres://u:secret@db/shop?sslfactory=x".into())
            .err()
            .unwrap();
        assert!(error.contains("sslfactory") && !error.contains("secret"), "{error}");
    }
}

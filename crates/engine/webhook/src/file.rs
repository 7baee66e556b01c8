//! Configuration file of the endpoints. They are not stored in the database, because any user who can write a URL
//! there could have requests sent from inside the network.

use std::collections::HashSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use secrecy::SecretString;
use serde::Deserialize;
use support::text;
use url::Url;

use crate::endpoint::{BadEndpoint, Endpoint};
use crate::signing::Key;

/// Reason why the configuration file is not valid. The messages contain no keys.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct BadFile(String);

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Document {
    #[serde(default)]
    endpoint: Vec<Entry>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Entry {
    name: String,
    url: String,
    types: Vec<String>,
    #[serde(default)]
    keys: Vec<String>,
    #[serde(default)]
    key_files: Vec<PathBuf>,
    timeout_s: Option<u64>,
    concurrency: Option<u16>,
    per_second: Option<u32>,
    #[serde(default)]
    allow_private: bool,
    #[serde(default)]
    ids_by_source: bool,
    content_type: Option<String>,
}

/// Reads the endpoints from a TOML file. Each has a table `[[endpoint]]` with `name`, `url`, `types`, and `keys` or
/// `key_files`. The settings `timeout_s`, `concurrency`, `per_second`, `allow_private`, `ids_by_source` and
/// `content_type` are optional.
pub fn read_endpoints(path: &Path) -> Result<Vec<Endpoint>, BadFile> {
    let text = text::read(path).map_err(|error| BadFile(format!("cannot read {}: {error}", path.display())))?;
    let document: Document = toml::from_str(&text).map_err(|error| syntax_error(path, &text, &error))?;

    let mut names = HashSet::new();
    let mut endpoints = Vec::with_capacity(document.endpoint.len());
    for entry in document.endpoint {
        let name = entry.name.clone();
        if !names.insert(name.clone()) {
            return Err(BadFile(format!("two endpoints have the name {name}")));
        }

        let invalid = |mistake| BadFile(without_keys(&format!("endpoint {name}: {mistake}")));
        endpoints.push(to_endpoint(entry).map_err(invalid)?);
    }

    Ok(endpoints)
}

/// Describes a TOML error. Its own `Display` is not used, because it quotes the line, which may contain a key.
fn syntax_error(path: &Path, content: &str, error: &toml::de::Error) -> BadFile {
    let line = error.span().map_or(1, |span| text::line_at(content, span.start));
    let message = if error.message().contains("map, expected a sequence") {
        "write [[endpoint]] with two brackets".to_owned()
    } else {
        without_quoted_text(error.message())
    };

    BadFile(format!("{} is not valid: line {line}: {message}", path.display()))
}

fn to_endpoint(entry: Entry) -> Result<Endpoint, String> {
    let mut secrets: Vec<SecretString> = entry.keys.into_iter().map(SecretString::from).collect();
    for path in entry.key_files {
        let text = text::read(&path).map_err(|error| format!("cannot read the key in {}: {error}", path.display()))?;
        secrets.push(text.into());
    }

    let mut keys = Vec::new();
    for (number, secret) in (1..).zip(&secrets) {
        let key = Key::parse(secret).map_err(|error| format!("key {number}: {error}"))?;
        keys.push(key);
    }

    let url = Url::parse(&entry.url).map_err(|error| BadEndpoint::BadUrl(error.to_string()).to_string())?;
    let endpoint = Endpoint {
        name: entry.name,
        url,
        types: entry.types,
        keys,
        timeout: entry.timeout_s.map_or(Endpoint::TIMEOUT, Duration::from_secs),
        concurrency: entry.concurrency.unwrap_or(Endpoint::CONCURRENCY),
        per_second: entry.per_second.unwrap_or(0),
        allows_private: entry.allow_private,
        ids_by_source: entry.ids_by_source,
        content_type: entry.content_type,
    };

    endpoint.check().map_err(|error| error.to_string())?;
    Ok(endpoint)
}

/// Shortens each key in an error message to its prefix, because one may have been written in place of a path or a type.
fn without_keys(message: &str) -> String {
    shorten_after("whsec_", &shorten_after("whsk_", message))
}

/// Replaces the Base64 text after each occurrence of `prefix` by `…`.
fn shorten_after(prefix: &str, message: &str) -> String {
    let mut parts = message.split(prefix);
    let mut shortened = parts.next().unwrap_or_default().to_owned();

    for part in parts {
        let rest = part.trim_start_matches(|c: char| c.is_ascii_alphanumeric() || matches!(c, '+' | '/' | '='));
        shortened.push_str(prefix);
        if rest.len() < part.len() {
            shortened.push('…');
        }
        shortened.push_str(rest);
    }

    shortened
}

/// Removes quoted values from an error message, because one may be a key that was written into the wrong setting.
fn without_quoted_text(message: &str) -> String {
    match (message.find('"'), message.rfind('"')) {
        (Some(first), Some(last)) if first < last => format!("{}\"…\"{}", &message[..first], &message[last + 1..]),
        _ => message.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn endpoints(text: &str) -> Result<Vec<Endpoint>, String> {
        let path = std::env::temp_dir().join(format!("overdue-endpoints-{}-{}", std::process::id(), text.len()));
        std::fs::write(&path, text).unwrap();
        let read = read_endpoints(&path);
        std::fs::remove_file(&path).unwrap();
        read.map_err(|error| error.to_string())
    }

    const KEY: &str = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw";

    /// Returns a file with one endpoint, which has these lines in addition to its name, URL and types.
    fn file_with(lines: &str) -> String {
        format!("[[endpoint]]\nname = \"crm\"\nurl = \"https://crm.example/hooks\"\ntypes = [\"order.*\"]\n{lines}\n")
    }

    #[test]
    fn endpoints_get_default_limits() {
        let parsed = endpoints(&file_with(&format!("keys = [\"{KEY}\"]"))).unwrap();

        assert_eq!(parsed.len(), 1);
        assert_eq!(parsed[0].name, "crm");
        assert_eq!(parsed[0].concurrency, 16);
    }

    #[test]
    fn empty_file_has_no_endpoints() {
        assert_eq!(endpoints("").unwrap().len(), 0);
    }

    #[test]
    fn errors_name_the_mistake_without_revealing_keys() {
        for (text, fragment) in [
            (file_with(""), "the endpoint has 0 keys"),
            (file_with("keys = [\"hunter2\"]"), "key 1: a key begins with whsec_"),
            (
                file_with(&format!("keys = [\"{KEY}\", \"{KEY}\", \"{KEY}\"]")),
                "the endpoint has 3 keys",
            ),
            (
                file_with(&format!("keys = [\"{KEY}\"]\nurls = 1")),
                "line 6: unknown field `urls`",
            ),
            (
                file_with("keys = \"hunter2\""),
                "line 5: invalid type: string \"…\", expected a sequence",
            ),
            (
                file_with(&format!("keys = [\"{KEY}\"]\ntimeout_s = \"{KEY}\"")),
                "line 6: invalid type: string \"…\", expected u64",
            ),
            (
                file_with(&format!("key_files = [\"{KEY}\"]")),
                "endpoint crm: cannot read the key in whsec_…: ",
            ),
            (
                file_with(&format!("keys = [\"{KEY}\"]")).replace("order.*", KEY),
                "\"whsec_…\" is not a valid event type",
            ),
            (
                file_with("key_files = [\"whsk_hunter2\"]"),
                "endpoint crm: cannot read the key in whsk_…: ",
            ),
            (
                file_with("key_files = [\"/nowhere/key\"]"),
                "endpoint crm: cannot read the key in /nowhere/key",
            ),
            (
                file_with(&format!("keys = [\"{KEY}\"]\ntimeout_s = 31")),
                "timeout must be",
            ),
            (
                file_with(&format!("keys = [\"{KEY}\"]\ncontent_type = \"json\"")),
                "content_type must be",
            ),
            (
                format!("{0}{0}", file_with(&format!("keys = [\"{KEY}\"]"))),
                "two endpoints have the name crm",
            ),
            ("endpoint = 1".to_owned(), "line 1"),
            (
                file_with("").replace("[[endpoint]]", "[endpoint]"),
                "write [[endpoint]] with two brackets",
            ),
            (
                file_with("key_files = [\"whsec_a+b/hunter2=\"]"),
                "cannot read the key in whsec_…: ",
            ),
            (file_with("keys = [\"a\"]"), "a key begins with whsec_ (shared"),
            (file_with("'a\"b' = 1"), "unknown field `a\"b`"),
        ] {
            let Err(message) = endpoints(&text) else {
                panic!("{text} was read")
            };
            assert!(
                message.contains(fragment) && !message.contains("hunter2") && !message.contains(KEY),
                "{text}: {message}"
            );
        }
    }
}

//! The URL parameter `options`, which holds settings of the session.

use crate::host::{Host, HostName};

/// Parses the parameter `options`: `-c name=value`, `-cname=value` and `--name=value`, separated by spaces. A backslash
/// escapes the next character.
pub(super) fn session_settings(options: &str, hosts: &[Host]) -> Result<Vec<(String, String)>, String> {
    let mut words = split_words(options).into_iter();
    let mut settings = Vec::new();
    while let Some(word) = words.next() {
        if let Some(("endpoint" | "project", endpoint)) = word.split_once('=') {
            check_endpoint(endpoint, hosts)?;
            continue;
        }

        let setting = if word == "-c" {
            words.next()
        } else {
            word.strip_prefix("--")
                .or_else(|| word.strip_prefix("-c"))
                .map(str::to_owned)
        };
        let Some((name, value)) = setting.as_deref().and_then(|setting| setting.split_once('=')) else {
            return Err(format!(
                "options: {word:?} does not have the form -c name=value or --name=value"
            ));
        };

        // The server reads `--statement-timeout` as `statement_timeout`, too.
        settings.push((name.replace('-', "_"), value.to_owned()));
    }

    Ok(settings)
}

/// Checks that the hosts belong to this endpoint of Neon. The option is then redundant, because both drivers send the
/// host's name in the TLS handshake.
fn check_endpoint(endpoint: &str, hosts: &[Host]) -> Result<(), String> {
    let is_endpoint = |host: &Host| match &host.name {
        HostName::Tcp(name) => name
            .split_once('.')
            .is_some_and(|(label, _)| label.trim_end_matches("-pooler") == endpoint.trim_end_matches("-pooler")),
        HostName::Unix(_) => false,
    };

    if hosts.iter().all(is_endpoint) {
        return Ok(());
    }
    Err(format!(
        "options: the host is not that of the endpoint; use the host name that begins with {endpoint}"
    ))
}

/// Splits at whitespace that is not escaped with a backslash.
fn split_words(options: &str) -> Vec<String> {
    let mut words = Vec::new();
    let mut word = String::new();

    let mut characters = options.chars();
    while let Some(character) = characters.next() {
        match character {
            '\\' => word.extend(characters.next()),
            blank if blank.is_whitespace() => words.push(std::mem::take(&mut word)),
            other => word.push(other),
        }
    }
    words.push(word);

    words.retain(|word| !word.is_empty());
    words
}

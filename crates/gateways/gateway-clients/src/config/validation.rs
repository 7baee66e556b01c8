//! Checks that the configurations of all gateways share.

use std::fmt::Display;
use std::path::Path;

use support::text;

/// A missing or invalid setting. The message names its variable, and contains no secret.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct ConfigError(String);

impl ConfigError {
    pub(super) fn new(message: impl Display) -> Self {
        Self(message.to_string())
    }
}

/// Fails if a setting seems to hold a key instead of its path, so that no later error prints the key.
pub fn check_is_path(name: impl Display, file: &Path) -> Result<(), ConfigError> {
    let text = file.to_string_lossy();
    let is_api_key = text.len() >= 32 && (text.starts_with("whsec_") || !text.contains(['/', '.']));
    let is_rsa_key = text.len() > 300 || text.contains("-----BEGIN");

    if (is_api_key || is_rsa_key) && !file.exists() {
        return Err(ConfigError::new(format!(
            "{name} must be a path: save the key in a file, and name that"
        )));
    }
    Ok(())
}

/// Returns an ID, or a list of IDs, that `gateway` needs.
pub(super) fn required_id(gateway: &str, value: &Option<String>, variable: &str) -> Result<String, ConfigError> {
    // U+FF0C is the full-width comma of Chinese keyboards.
    let is_blank = |text: &str| text.split([',', '\u{ff0c}']).all(|part| part.trim().is_empty());

    match value.as_deref() {
        None => Err(ConfigError::new(format!("{gateway} needs {variable} as well"))),
        Some(value) if is_blank(value) => Err(ConfigError::new(format!("{variable} is blank"))),
        Some(value) => Ok(text::bare(value).to_owned()),
    }
}

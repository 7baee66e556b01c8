//! Keys that sign the requests to a shop's hook.

use std::path::{Path, PathBuf};
use std::time::Duration;

use parking_lot::Mutex;
use secrecy::{ExposeSecret as _, SecretString};
use support::reloadable::{ReloadOptions, Reloadable};
use support::text;
use webhook::{Key, Signer};

/// One key, or two during a rotation.
///
/// Unlike other secrets, the file is read before a request and not after a rejection, because a request to a hook is
/// never repeated without reading the order again.
pub struct HookKeys {
    keys: Reloadable<ParsedKeys>,
    file: Option<PathBuf>,
    /// Current problem of the file, so that it is logged once.
    problem: Mutex<Option<String>>,
}

struct ParsedKeys {
    text: SecretString,
    signer: Signer,
}

/// Minimum time between two reads of the file.
const READ_INTERVAL: Duration = Duration::from_secs(1);

impl HookKeys {
    /// Parses keys that are separated by whitespace or commas. If they come from a `file`, changes of it take effect.
    /// An error contains nothing of the keys.
    pub fn new(keys: &SecretString, file: Option<&Path>) -> Result<Self, String> {
        let options = ReloadOptions {
            read_interval: READ_INTERVAL,
            on_change: Some(|| tracing::info!("the hook's key file has changed: requests are signed with its keys")),
            ..ReloadOptions::default()
        };

        Ok(Self {
            keys: Reloadable::with_options(ParsedKeys::parse(keys.expose_secret())?, options),
            // A pipe can be read only once.
            file: file.filter(|file| file.is_file()).map(Path::to_owned),
            problem: Mutex::new(None),
        })
    }

    /// Returns the header `webhook-signature`, with one signature per key.
    pub(crate) fn signature(&self, id: &str, timestamp: i64, body: &[u8]) -> String {
        let used = self.keys.current();
        let changed = self.keys.reload(&used, |used| self.read_changed(used));

        changed.unwrap_or(used).signer.signature(id, timestamp, body)
    }

    /// Returns the keys in the file, unless they are unchanged or invalid.
    fn read_changed(&self, used: &ParsedKeys) -> Option<ParsedKeys> {
        let file = self.file.as_deref()?;
        let keys = text::read_again(file)
            .ok_or_else(|| "it is missing or unreadable".to_owned())
            .and_then(|content| ParsedKeys::parse(&content));

        let previous = std::mem::replace(&mut *self.problem.lock(), keys.as_ref().err().cloned());
        if let Err(error) = &keys
            && previous.as_ref() != Some(error)
        {
            let file = file.display();
            tracing::warn!(%file, %error, "cannot use the hook's key file: the previous keys stay in use");
        }

        keys.ok()
            .filter(|keys| keys.text.expose_secret() != used.text.expose_secret())
    }
}

impl ParsedKeys {
    fn parse(content: &str) -> Result<Self, String> {
        let content = text::bare(content);
        let keys: Vec<Key> = content
            .split(|character: char| character.is_whitespace() || character == ',')
            .filter(|word| !word.is_empty())
            .map(|word| Key::parse(&word.into()).map_err(|error| error.to_string()))
            .collect::<Result<_, _>>()?;

        match keys.len() {
            1 | 2 => Ok(Self {
                text: content.into(),
                signer: Signer::new(keys),
            }),
            count => Err(format!("it has {count} keys, but needs one, or two during a rotation")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn count_signatures(pattern: &str) -> Result<usize, String> {
        let content = pattern.replace("KEY", "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw");
        let keys = HookKeys::new(&content.into(), None)?;

        Ok(keys.signature("id", 1, b"{}").split(' ').count())
    }

    #[test]
    fn one_or_two_keys_sign() {
        assert_eq!(count_signatures(" KEY\n"), Ok(1));
        for pattern in ["KEY KEY", "KEY,KEY", "\"KEY, KEY\"", "KEY\r\n\r\nKEY\r\n"] {
            assert_eq!(count_signatures(pattern), Ok(2), "{pattern}");
        }

        for pattern in [" ", ",", "KEY KEY KEY", "KEY password", "KEYKEY"] {
            assert!(count_signatures(pattern).is_err(), "{pattern}");
        }
    }
}

//! The bearer token with which `auth.rs` compares requests. A token in a file can be changed without a restart.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use secrecy::{ExposeSecret, SecretString};
use sha2::{Digest, Sha256};
use subtle::ConstantTimeEq;
use support::reloadable::{ReloadOptions, Reloadable};
use support::text;

/// Bearer token for the order service. Only its hash is kept in memory.
#[derive(Clone)]
pub struct Token {
    hash: Arc<Reloadable<Hash>>,
    /// File that contains the token, if there is one.
    file: Option<PathBuf>,
}

type Hash = [u8; 32];

/// Minimum time between two reads of the file, however many wrong tokens arrive.
const READ_INTERVAL: Duration = Duration::from_secs(1);

/// Reason why a token is invalid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum BadToken {
    /// The token is shorter than [`Token::BYTES_MIN`].
    #[error("must have {} bytes or more", Token::BYTES_MIN)]
    TooShort,
    /// The token contains a character that clients cannot send in a header, at this position (from 1).
    #[error("has a space, a line end or another character at position {0} that clients cannot send in a header")]
    Unsendable(usize),
}

impl Token {
    /// Minimum length of a token in bytes.
    pub const BYTES_MIN: usize = 16;

    /// Creates a token from at least [`Token::BYTES_MIN`] visible ASCII characters.
    pub fn new(token: &SecretString) -> Result<Self, BadToken> {
        let first_read_at = Some(Instant::now());
        let options = ReloadOptions {
            read_interval: READ_INTERVAL,
            first_read_at,
            ..ReloadOptions::default()
        };

        Ok(Self {
            hash: Arc::new(Reloadable::with_options(hash(token.expose_secret())?, options)),
            file: None,
        })
    }

    /// Adds the file that contains the token. The file is read again when a client presents another token, because the
    /// token may have been changed.
    #[must_use]
    pub fn with_file(self, file: Option<PathBuf>) -> Self {
        Self { file, ..self }
    }

    /// Returns true if the client presented this token. Hashes are compared in constant time, so that the duration
    /// reveals nothing.
    pub(crate) fn matches(&self, presented: &[u8]) -> bool {
        let presented = Sha256::digest(presented);
        let is_presented = |hash: &Hash| hash.ct_eq(&presented).into();

        let current = self.hash.current();
        if is_presented(&current) {
            return true;
        }

        let reloaded = self.hash.reload(&current, |_| self.read_hash());
        reloaded.is_some_and(|hash| is_presented(&hash))
    }

    /// Returns the hash of the token in the file, if there is a file with a valid token.
    fn read_hash(&self) -> Option<Hash> {
        let content = text::read_again(self.file.as_ref()?)?;
        hash(text::without_line_end(&content)).ok()
    }
}

/// Validates a token and returns its SHA-256 hash.
fn hash(token: &str) -> Result<Hash, BadToken> {
    if let Some(position) = token.bytes().position(|byte| !byte.is_ascii_graphic()) {
        return Err(BadToken::Unsendable(position + 1));
    }
    if token.len() < Token::BYTES_MIN {
        return Err(BadToken::TooShort);
    }

    Ok(Sha256::digest(token).into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_exact_token_is_accepted() {
        let token = Token::new(&"correct-horse-battery".into()).ok().unwrap();

        assert!(token.matches(b"correct-horse-battery"));
        assert!(!token.matches(b"correct-horse-batterz"));
        assert!(!token.matches(b""));
        assert!(!token.matches(b"correct-horse-battery "));
    }

    #[test]
    fn short_or_unsendable_tokens_are_rejected() {
        assert_eq!(Token::new(&"short".into()).err(), Some(BadToken::TooShort));

        for (text, position) in [
            ("correct horse battery", 8),
            ("correct-horse-battery\n", 22),
            ("kör-ect-horse-battery", 2),
        ] {
            assert_eq!(
                Token::new(&text.into()).err(),
                Some(BadToken::Unsendable(position)),
                "{text:?}"
            );
        }
    }

    #[test]
    fn a_new_token_in_the_file_replaces_the_old_one() {
        let file = std::env::temp_dir().join(format!("overdue-token-{}", std::process::id()));
        std::fs::write(&file, "the-token-of-today\n").unwrap();
        let hash = Arc::new(Reloadable::new(hash("the-token-of-yesterday").unwrap()));
        let token = Token {
            hash,
            file: Some(file.clone()),
        };

        let accepts_new = token.matches(b"the-token-of-today");
        let accepts_old = token.matches(b"the-token-of-yesterday");
        std::fs::remove_file(file).unwrap();

        assert!(accepts_new);
        assert!(!accepts_old);
    }
}

//! The TOML file that lists the users of the console: names, roles and passwords.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use argon2::PasswordHash;
use serde::Deserialize;
use sha2::{Digest, Sha256};
use support::text;

/// Minimum length of a password, in characters.
pub const PASSWORD_CHARACTERS_MIN: usize = 8;

/// Maximum length of a user name.
pub(crate) const NAME_BYTES_MAX: usize = 64;

/// Permissions of a user.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// May see everything and change nothing.
    Look,
    /// May also run actions.
    Act,
}

#[derive(PartialEq, Eq)]
pub(crate) struct User {
    pub(crate) role: Role,
    /// Users without a password can only log in through a trusted proxy.
    pub(crate) password: Option<Password>,
}

#[derive(PartialEq, Eq)]
pub(crate) enum Password {
    /// Hash that `overdue console-password` prints.
    Argon2(String),
    /// Digest of the password in a `password_file`. A slow hash would protect nothing, because that file contains the
    /// password in plain text.
    Sha256([u8; 32]),
}

/// Reason why a file of users cannot be used.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct InvalidUsers(pub(crate) String);

/// Table of one user in the file.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Entry {
    role: Role,
    password: Option<String>,
    password_file: Option<PathBuf>,
}

impl Role {
    /// Returns the role as the file and the database write it.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Look => "look",
            Self::Act => "act",
        }
    }
}

impl Password {
    pub(crate) fn digest_of(text: &str) -> Self {
        Self::Sha256(Sha256::digest(text).into())
    }
}

/// Parses the content of a file, and reads the files of passwords that it names.
pub(crate) fn parse(text: &str) -> Result<BTreeMap<String, User>, InvalidUsers> {
    // The error's `Display` would quote the line, which may contain a password.
    let entries: BTreeMap<String, Entry> = toml::from_str(text).map_err(|error| {
        let line = error.span().map(|span| text::line_at(text, span.start));
        let location = line.map_or(String::new(), |line| format!("line {line}: "));
        InvalidUsers(format!("{location}{}", error.message()))
    })?;

    if entries.is_empty() {
        return Err(InvalidUsers(
            "the file lists no users; docs/operations/console.md has an example".to_owned(),
        ));
    }

    let mut users = BTreeMap::new();
    for (name, entry) in entries {
        let user = parse_user(&name, entry).map_err(InvalidUsers)?;
        users.insert(name, user);
    }
    Ok(users)
}

fn parse_user(name: &str, entry: Entry) -> Result<User, String> {
    if name.is_empty() || name.len() > NAME_BYTES_MAX || name.contains(':') || name.chars().any(char::is_control) {
        return Err(format!(
            "a user name must have 1 to {NAME_BYTES_MAX} bytes, without colons and control characters: {name:?}"
        ));
    }

    let password = match (entry.password, entry.password_file) {
        (Some(_), Some(_)) => return Err(format!("{name} has both `password` and `password_file`: remove one")),
        (Some(hash), None) if PasswordHash::new(&hash).is_err() => {
            return Err(format!(
                "the password of {name} is not a hash: create one with `overdue console-password`"
            ));
        }
        (Some(hash), None) => Some(Password::Argon2(hash)),
        (None, Some(file)) => Some(
            read_password(&file)
                .map_err(|reason| format!("cannot use {}, the `password_file` of {name}: {reason}", file.display()))?,
        ),
        (None, None) => None,
    };

    Ok(User {
        role: entry.role,
        password,
    })
}

fn read_password(file: &Path) -> Result<Password, String> {
    // The file is read again after each wrong password, and a pipe would block then.
    if !file.metadata().map_err(|error| error.to_string())?.is_file() {
        return Err("it is not a regular file".to_owned());
    }

    let text = text::read(file).map_err(|error| error.to_string())?;
    let password = text::without_line_end(&text);
    if password.contains('\n') || password.chars().count() < PASSWORD_CHARACTERS_MIN {
        return Err(format!(
            "it must contain one line of at least {PASSWORD_CHARACTERS_MIN} characters"
        ));
    }

    // Otherwise the hash itself would be the password, and hashes are not kept secret.
    if password.starts_with("$argon2") {
        return Err("it contains a hash; put the password itself there, or the hash into `password`".to_owned());
    }

    Ok(Password::digest_of(password))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn error_of(text: &str) -> String {
        parse(text).err().unwrap().to_string()
    }

    #[test]
    fn parse_errors_name_the_cause_but_no_password() {
        assert!(error_of("").contains("lists no users"));
        assert!(error_of("[alice]\nrole = \"act\"\npassword = \"hunter2\"").contains("not a hash"));
        assert!(error_of("[alice]\nrole = \"root\"").contains("line 2"));
        assert!(error_of("[alice]\nrole = \"act\"\npasword = \"x\"").contains("line 3"));
        assert!(error_of("[\"a:b\"]\nrole = \"look\"").contains("colon"));

        let leak = error_of("[alice]\nrole = \"act\"\npassword = hunter2");
        assert!(leak.contains("line 3") && !leak.contains("hunter2"), "{leak}");
    }

    #[test]
    fn invalid_password_file_is_reported_with_the_cause() {
        let file = std::env::temp_dir().join(format!("overdue-unfit-password-{}", std::process::id()));
        let users = format!("[alice]\nrole = \"act\"\npassword_file = '{}'\n", file.display());
        assert!(error_of(&users).contains("No such file"));
        assert!(error_of(&format!("{users}password = \"x\"")).contains("both"));

        for (content, cause) in [
            ("", "at least 8"),
            ("short\n", "at least 8"),
            ("two long\nlines here", "one line"),
            ("$argon2id$v=19", "hash"),
        ] {
            std::fs::write(&file, content).unwrap();
            let error = error_of(&users);
            assert!(
                error.contains(cause) && error.contains("`password_file` of alice"),
                "{error}"
            );
        }

        std::fs::remove_file(&file).unwrap();
    }
}

//! Secrets that are set either directly or as the path of a file, such as `OVERDUE_AMQP_URL` and
//! `OVERDUE_AMQP_URL_FILE`.

use std::path::{Path, PathBuf};

use gateway_clients::config::check_is_path;
use secrecy::{ExposeSecret, SecretString};
use support::text;

use crate::env::Variable;
use crate::failure::Failure;

/// Advice if the URL of a server is not set.
pub(crate) const URL_ADVICE: &str = concat!(
    "To use the settings of `overdue setup`, run the command as root, without URLs or another shop.\n",
    r#"To connect to a running `overdue dev`, run: eval "$(overdue dev env)""#,
);

/// Returns the secret, or the content of the file that holds it, without a trailing newline. The last argument has the
/// variables of the secret and of its file, for error messages.
pub(crate) fn value_or_file(
    value: &Option<SecretString>,
    file: &Option<PathBuf>,
    [name, file_name]: [Variable; 2],
) -> Result<Option<SecretString>, Failure> {
    match (value, file) {
        (Some(_), Some(_)) => Err(Failure::settings(format!(
            "{name} and {file_name} are both set: set only one of them"
        ))),
        (Some(value), None) => Ok(Some(text::without_line_end(value.expose_secret()).into())),
        (None, Some(file)) => read(file_name, file).map(Some),
        (None, None) => Ok(None),
    }
}

/// Returns the URL without whitespace and quotes around it.
pub(crate) fn bare_url(url: SecretString) -> SecretString {
    text::bare(url.expose_secret()).into()
}

fn read(name: Variable, file: &Path) -> Result<SecretString, Failure> {
    check_is_path(name, file)?;

    let unreadable = |reason: &str| Failure::settings(format!("{name}: cannot read {}: {reason}", file.display()));
    let content = text::read(file).map_err(|error| unreadable(&error.to_string()))?;

    match text::without_line_end(&content) {
        "" => Err(unreadable("the file is empty")),
        value => Ok(value.into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::env;

    const TOKEN: [Variable; 2] = [env::OVERDUE_API_TOKEN, env::OVERDUE_API_TOKEN_FILE];

    fn value_from_file(content: &[u8]) -> Result<String, String> {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, content).unwrap();

        value_or_file(&None, &Some(file.path().to_owned()), TOKEN)
            .map(|value| value.unwrap().expose_secret().to_owned())
            .map_err(|failure| failure.to_string())
    }

    #[test]
    fn trailing_newline_of_a_file_is_removed() {
        assert_eq!(value_from_file(b"secret").unwrap(), "secret");
        assert_eq!(value_from_file(b"secret\n").unwrap(), "secret");
        assert_eq!(value_from_file(b"secret\r\n").unwrap(), "secret");
        assert_eq!(
            value_from_file(b"two\nlines \n").unwrap(),
            "two\nlines ",
            "only one line end is removed"
        );
    }

    #[test]
    fn empty_or_binary_file_is_rejected() {
        assert!(value_from_file(b"\n").unwrap_err().contains("OVERDUE_API_TOKEN_FILE"));
        assert!(value_from_file(&[0xff; 30]).unwrap_err().contains("neither UTF-8"));
    }

    #[test]
    fn setting_both_value_and_file_is_rejected() {
        let both = value_or_file(&Some("secret".into()), &Some("file".into()), TOKEN);

        assert!(both.unwrap_err().to_string().contains("OVERDUE_API_TOKEN_FILE"));
    }

    #[test]
    fn error_for_a_missing_file_names_its_path() {
        let missing = value_or_file(&None, &Some("/nowhere/file".into()), TOKEN);

        assert!(missing.unwrap_err().to_string().contains("/nowhere/file"));
    }
}

//! `overdue console-password`: hashes a password for the console's users file.

use std::io::{BufRead, BufReader, IsTerminal, Write, stderr, stdin};

use console::PASSWORD_CHARACTERS_MIN;
use settings::failure::Failure;
use support::text;
use terminal::output::print;

/// Reads a password from standard input and prints its hash for the file of users.
pub(crate) fn run() -> Result<(), Failure> {
    if stdin().is_terminal() {
        let _ = write!(stderr(), "Password (visible as you type; use a pipe to hide it): ");
    }

    let mut password = String::new();
    text::decoded(stdin().lock())
        .and_then(|input| BufReader::new(input).read_line(&mut password))
        .map_err(|error| anyhow::anyhow!("cannot read the password: {error}"))?;

    let password = text::without_line_end(&password);
    if password.chars().count() < PASSWORD_CHARACTERS_MIN {
        return Err(Failure::settings(format!(
            "the password must have at least {PASSWORD_CHARACTERS_MIN} characters"
        )));
    }

    let hash =
        console::hash_password(password).map_err(|error| anyhow::anyhow!("cannot hash the password: {error}"))?;
    print(hash);
    Ok(())
}

//! File operations whose errors name the path.

use std::fs::{self, DirBuilder, File};
use std::io::{ErrorKind, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::Path;

use anyhow::{Context as _, Result};

/// Number of lines of a log that an error message quotes.
const QUOTED_LINES: usize = 15;

/// Replaces a file atomically. Only its owner can read it.
///
/// # Errors
/// If the file cannot be written.
pub fn write_private(path: &Path, content: impl AsRef<[u8]>) -> Result<()> {
    let draft = path.with_added_extension("new");
    let write = || {
        let _ = fs::remove_file(&draft);
        let mut file = File::options().write(true).create_new(true).mode(0o600).open(&draft)?;
        file.write_all(content.as_ref())?;
        file.sync_all()?;
        fs::rename(&draft, path)
    };

    write().with_context(|| format!("cannot write {}", path.display()))
}

/// Quotes a value, so that a POSIX shell expands nothing in it.
pub fn shell_quote(value: &str) -> String {
    format!("'{}'", value.replace('\'', r"'\''"))
}

/// Creates a directory that only its owner can enter, unless it exists.
pub(crate) fn create_private_dir(path: &Path) -> Result<()> {
    DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(path)
        .with_context(|| format!("cannot create {}", path.display()))
}

/// Deletes a directory with its content, if it exists.
pub(crate) fn remove_dir(path: &Path) -> Result<()> {
    match fs::remove_dir_all(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        removed => removed.with_context(|| format!("cannot delete {}", path.display())),
    }
}

/// Opens a file for appending, and creates it if necessary.
pub(crate) fn append(path: &Path) -> Result<File> {
    File::options()
        .create(true)
        .append(true)
        .open(path)
        .with_context(|| format!("cannot open {}", path.display()))
}

/// Returns the path and the last lines of a log, for an error message.
pub(crate) fn log_tail(path: &Path) -> String {
    let bytes = fs::read(path).unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes);
    let lines: Vec<&str> = text.lines().filter(|line| !line.trim().is_empty()).collect();

    format!(
        "{} ends with:\n{}",
        path.display(),
        lines[lines.len().saturating_sub(QUOTED_LINES)..].join("\n")
    )
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    #[test]
    fn a_shell_reads_a_quoted_value_unchanged() {
        let value = "it's $(echo a) `echo b` \\ \"商店\"\n*";
        let script = format!("printf %s {}", shell_quote(value));

        let output = Command::new("sh").args(["-c", &script]).output().unwrap();

        assert_eq!(String::from_utf8(output.stdout).unwrap(), value);
    }
}

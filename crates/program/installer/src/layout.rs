//! Files and folders of an installation. `deploy/systemd` and docs/operations/server.md name them too.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use anyhow::{Result, anyhow, bail};
use settings::installed::{EnvFile, SETTINGS_FILE, Variables};
use settings::{Role, SETTINGS_DIR};

pub(crate) const PROGRAM: &str = "/usr/bin/overdue";
pub(crate) const UNIT: &str = "/usr/lib/systemd/system/overdue@.service";

/// Folder with the shop file and keys, which the roles read as members of [`GROUP`].
pub(crate) const CREDENTIALS: &str = "/etc/overdue/credentials";
pub(crate) const GROUP: &str = "overdue-credentials";

/// Folder with the passwords that setup has generated, which only root can read.
pub(crate) const LOGINS: &str = "/etc/overdue/logins";

/// Users of the console, which setup creates.
pub(crate) const CONSOLE_USERS: &str = "/etc/overdue/credentials/console-users.toml";

/// Script that `overdue-notify.service` runs.
pub(crate) const NOTIFY_SCRIPT: &str = "/etc/overdue/notify";

/// Record of the files with which the last complete run started the services.
pub(crate) const APPLIED: &str = "/var/lib/overdue/applied";

/// Returns the file with the settings of all roles.
pub(crate) fn settings_file() -> PathBuf {
    Path::new(SETTINGS_DIR).join(SETTINGS_FILE)
}

/// Returns the file with the settings of one role.
pub(crate) fn role_file(role: Role) -> PathBuf {
    Path::new(SETTINGS_DIR).join(role.name()).with_extension("env")
}

/// Returns the variables of a settings file, which may be missing. Fails if systemd would skip one.
pub(crate) fn variables(path: &Path) -> Result<Variables> {
    let file = if_present(path, EnvFile::read(path))?.unwrap_or_default();

    if let Some(problem) = file.problems.first() {
        bail!("{problem}");
    }
    Ok(file.variables)
}

/// Returns the paths below a folder in a fixed order, without following links.
pub(crate) fn contents(folder: &Path) -> Result<Vec<PathBuf>> {
    let entries = folder.read_dir().and_then(Iterator::collect::<io::Result<Vec<_>>>);

    let mut paths = Vec::new();
    for entry in if_present(folder, entries)?.unwrap_or_default() {
        let path = entry.path();
        if if_present(&path, entry.file_type())?.is_some_and(|kind| kind.is_dir()) {
            paths.extend(contents(&path)?);
        }
        paths.push(path);
    }

    paths.sort();
    Ok(paths)
}

/// Returns true if the path exists. Unlike [`Path::exists`], this fails if that cannot be determined.
pub(crate) fn exists(path: impl AsRef<Path>) -> Result<bool> {
    Ok(metadata(path.as_ref())?.is_some())
}

/// Returns the metadata of a file, or `None` if it is missing.
pub(crate) fn metadata(path: &Path) -> Result<Option<fs::Metadata>> {
    if_present(path, path.metadata())
}

/// Returns the content of a file, or `None` if it is missing.
pub(crate) fn read(path: &Path) -> Result<Option<Vec<u8>>> {
    if_present(path, fs::read(path))
}

fn if_present<T>(path: &Path, result: io::Result<T>) -> Result<Option<T>> {
    match result {
        Ok(value) => Ok(Some(value)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(anyhow!("cannot read {}: {error}", path.display())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unreadable_path_does_not_count_as_missing() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("link");
        assert!(!exists(&path).unwrap());
        assert!(contents(&path).unwrap().is_empty());

        // A link to itself is unreadable even for root.
        std::os::unix::fs::symlink(&path, &path).unwrap();

        for error in [
            exists(&path).err(),
            read(&path).err(),
            contents(&path).err(),
            variables(&path).err(),
        ] {
            let message = error.unwrap().to_string();
            assert!(message.contains("link: ") && message.contains("os error"), "{message}");
        }
    }
}

//! Files and folders of an installation. `deploy/systemd` and docs/server.md name them too.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail};

use crate::installed::{EnvFile, SETTINGS_FILE, Variables};
use crate::settings::{Role, SETTINGS_DIR};

pub(super) const PROGRAM: &str = "/usr/bin/overdue";
pub(super) const UNIT: &str = "/usr/lib/systemd/system/overdue@.service";

/// Additions to the unit. The name sorts before `override.conf`, so that `systemctl edit` wins.
pub(super) const DROP_IN: &str = "/etc/systemd/system/overdue@.service.d/10-setup.conf";

/// Folder with the shop file and keys, which the roles read as members of [`GROUP`].
pub(super) const CREDENTIALS: &str = "/etc/overdue/credentials";
pub(super) const GROUP: &str = "overdue-credentials";

/// Folder with the passwords that setup has generated, which only root can read.
pub(super) const LOGINS: &str = "/etc/overdue/logins";

/// Users of the console, which setup creates.
pub(super) const CONSOLE_USERS: &str = "/etc/overdue/credentials/console-users.toml";

/// Script that `overdue-notify.service` runs.
pub(super) const NOTIFY_SCRIPT: &str = "/etc/overdue/notify";

/// Record of the files with which the last complete run started the services.
pub(super) const APPLIED: &str = "/var/lib/overdue/applied";

/// Returns the file with the settings of all roles.
pub(super) fn settings_file() -> PathBuf {
    Path::new(SETTINGS_DIR).join(SETTINGS_FILE)
}

/// Returns the file with the settings of one role.
pub(super) fn role_file(role: Role) -> PathBuf {
    Path::new(SETTINGS_DIR).join(role.name()).with_extension("env")
}

/// Returns the variables of a settings file, which may be missing. Fails if systemd would skip one.
pub(super) fn variables(path: &Path) -> anyhow::Result<Variables> {
    let file = match EnvFile::read(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => EnvFile::default(),
        file => file.with_context(|| format!("cannot read {}", path.display()))?,
    };

    if let Some(problem) = file.problems.first() {
        bail!("{problem}");
    }
    Ok(file.variables)
}

/// Returns the paths below a folder in a fixed order, without following links.
pub(super) fn contents(folder: &Path) -> Vec<PathBuf> {
    let mut paths = Vec::new();
    for entry in folder.read_dir().into_iter().flatten().flatten() {
        paths.push(entry.path());
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            paths.extend(contents(&entry.path()));
        }
    }

    paths.sort();
    paths
}

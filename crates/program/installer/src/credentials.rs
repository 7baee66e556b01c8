//! Stores secrets in the credentials folder, and sets their permissions.
//!
//! The services read the folder through a Unix group instead of systemd's `LoadCredential`. A file therefore has the
//! same path for services and commands, and a renewed key needs no restart.

use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown};
use std::path::Path;

use anyhow::{Context as _, Result};
use settings::env;
use support::text;

use crate::layout::{self, CREDENTIALS, GROUP};
use crate::plan::Plan;
use crate::steps::Steps;
use crate::{logins, program};

/// Mode of folders. With the setgid bit, new files get the folder's group.
const FOLDER_MODE: u32 = 0o2750;

/// User ID and group ID of root.
const ROOT: u32 = 0;

/// Exit code of `getent` for an unknown name.
const GETENT_NOT_FOUND: i32 = 2;

/// Creates the folders and the settings file, and stores the files that were given as arguments.
pub(crate) fn store(steps: &Steps, plan: &Plan) -> Result<()> {
    logins::create_folders(steps)?;
    if !layout::exists(layout::settings_file())? {
        steps.write(&layout::settings_file(), "", 0o640)?;
    }

    // This precedes the database's URL, after which an interrupted installation does not count as new.
    if plan.enables_reconciliation {
        steps.set(&layout::settings_file(), env::OVERDUE_RECONCILE, "true")?;
    }

    for (path, content) in &plan.files {
        // The installed copy may have edits that the given file lacks.
        if let Some(previous) = layout::read(path)?.filter(|previous| previous != content) {
            steps.write(&path.with_added_extension("previous"), previous, 0o600)?;
        }

        let mode = if is_private(path, content, plan) { 0o600 } else { 0o640 };
        steps.write(path, content, mode)?;
    }

    for (variable, path) in &plan.additions {
        steps.set(&layout::settings_file(), *variable, &path.display().to_string())?;
    }
    Ok(())
}

/// Lets the roles, and no other user, read the folder.
pub(crate) fn protect(steps: &Steps, plan: &Plan) -> Result<()> {
    if group_id()?.is_none() {
        let create = || program::run("systemd-sysusers", &["--inline", &format!("g {GROUP} -")]);
        steps.change(format_args!("create the system group {GROUP}"), create)?;
    }
    let group = group_id()?;

    // The folder itself becomes readable last, after its private files are protected.
    let paths = layout::contents(Path::new(CREDENTIALS))?
        .into_iter()
        .filter(|path| !path.is_symlink());
    for path in paths.chain([CREDENTIALS.into()]) {
        if layout::metadata(&path)?.is_none_or(|found| !found.is_file()) {
            share(steps, &path, group, FOLDER_MODE)?;
        } else if is_private(&path, &text::read_bytes(&path)?, plan) {
            hide(steps, &path, group)?;
        } else {
            share(steps, &path, group, 0o640)?;
        }
    }
    Ok(())
}

/// Gives a file or folder to root and the services' group, with this mode.
fn share(steps: &Steps, path: &Path, group: Option<u32>, mode: u32) -> Result<()> {
    if let Some(file) = layout::metadata(path)? {
        let has_service_group = Some(file.gid()) == group;
        if file.uid() == ROOT && has_service_group && file.mode() & 0o7777 == mode {
            return Ok(());
        }

        if file.uid() != ROOT || (file.gid() != ROOT && !has_service_group) {
            steps.note(format!(
                "{} had another owner or group; its readers must join the group {GROUP}",
                path.display()
            ));
        }
    }

    steps.change(
        format_args!("let only root and the services read {}", path.display()),
        || {
            chown(path, Some(ROOT), group)?;
            Ok(fs::set_permissions(path, Permissions::from_mode(mode))?)
        },
    )
}

/// Removes the services' permissions for a file. If it belongs to another group, that group keeps its permissions.
fn hide(steps: &Steps, path: &Path, group: Option<u32>) -> Result<()> {
    let file = path.metadata()?;

    // The services can reach the file as "others", and also through the group if it is theirs.
    let service_bits = if Some(file.gid()) == group { 0o077 } else { 0o007 };
    if file.mode() & service_bits == 0 {
        return Ok(());
    }

    let permissions = Permissions::from_mode(file.mode() & !service_bits);
    let restrict = || Ok(fs::set_permissions(path, permissions)?);
    steps.change(format_args!("hide {} from the services", path.display()), restrict)
}

/// Returns true if the services must not read this file: it contains a URL, such as the login for commands or its
/// backup, and no setting names it.
fn is_private(path: &Path, content: &[u8], plan: &Plan) -> bool {
    let content = String::from_utf8_lossy(content);
    let scheme = text::bare(&content).split_once("://").map(|(scheme, _)| scheme);

    let is_url = scheme.is_some_and(|scheme| scheme.bytes().all(|byte| byte.is_ascii_alphabetic()));
    is_url && !plan.named_files.iter().any(|named| named == path)
}

fn group_id() -> Result<Option<u32>> {
    let Some(entry) = program::look_up("getent", &["group", GROUP], GETENT_NOT_FOUND)? else {
        return Ok(None);
    };

    // The entry has the form `name:password:id:members`.
    let id = entry.split(':').nth(2).and_then(|id| id.parse().ok());
    id.map(Some)
        .with_context(|| format!("`getent group {GROUP}` prints no ID: correct /etc/group"))
}

//! The credentials folder. The roles read it through a group instead of `LoadCredential`, so that a path is the same
//! for services and commands, also inside other files, and a renewed key needs no restart.

use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown};
use std::path::Path;

use anyhow::Result;

use super::layout::{self, CREDENTIALS, GROUP, LOGINS};
use super::logins::Server;
use super::plan::Plan;
use super::program;
use super::steps::Steps;

/// Mode of folders. With the setgid bit, new files get the folder's group.
const FOLDER_MODE: u32 = 0o2750;

/// Creates the folders, and stores the files that were given as arguments.
pub(super) fn store(steps: &Steps, plan: &Plan) -> Result<()> {
    steps.create_folder(CREDENTIALS)?;
    steps.create_folder(LOGINS)?;
    if !layout::settings_file().exists() {
        steps.write(&layout::settings_file(), "", 0o640)?;
    }

    for (path, content) in &plan.files {
        // The installed copy may have edits that the given file lacks.
        if let Some(previous) = fs::read(path).ok().filter(|previous| previous != content) {
            steps.write(&path.with_added_extension("previous"), previous, 0o600)?;
        }
        steps.write(path, content, if is_private(path, plan) { 0o600 } else { 0o640 })?;
    }

    for (variable, path) in &plan.additions {
        steps.set(&layout::settings_file(), *variable, &path.display().to_string())?;
    }
    Ok(())
}

/// Lets the roles, and no other user, read the folder.
pub(super) fn protect(steps: &Steps, plan: &Plan) -> Result<()> {
    if group_id().is_none() {
        let create = || program::run("systemd-sysusers", &["--inline", &format!("g {GROUP} -")]);
        steps.change(format_args!("create the system group {GROUP}"), create)?;
    }
    let group = group_id();

    // The folder is opened last, when its private files are protected.
    let paths = layout::contents(Path::new(CREDENTIALS)).into_iter().filter(|path| !path.is_symlink());
    for path in paths.chain([CREDENTIALS.into()]) {
        let (mode, group, readers) = match path.is_file() {
            true if is_private(&path, plan) => (0o600, Some(0), "root"),
            true => (0o640, group, "root and the services"),
            false => (FOLDER_MODE, group, "root and the services"),
        };

        let present = path.metadata().map(|file| (file.uid(), Some(file.gid()), file.mode() & 0o7777));
        if present.ok() != Some((0, group, mode)) {
            steps.change(format_args!("let only {readers} read {}", path.display()), || {
                chown(&path, Some(0), group)?;
                Ok(fs::set_permissions(&path, Permissions::from_mode(mode))?)
            })?;
        }
    }
    Ok(())
}

/// Returns true for the URL of a server, including backups and the URLs of single roles, unless a setting names it.
fn is_private(path: &Path, plan: &Plan) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let is_url = Server::ALL.iter().any(|server| name.contains(server.credential()));
    is_url && !plan.named_files.iter().any(|named| named == path)
}

fn group_id() -> Option<u32> {
    program::run("getent", &["group", GROUP]).ok()?.split(':').nth(2)?.parse().ok()
}

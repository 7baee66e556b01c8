//! Checks that the services can open the files and sockets that the settings name. Opening them would prove nothing,
//! because setup runs as root and outside the systemd sandbox.

use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use clap::{Args as _, Command};
use gateway_clients::config::check_is_path;
use runtime::run;
use settings::failure::Failure;
use settings::installed::Variables;
use settings::{CaSettings, env};
use url::form_urlencoded;

use crate::layout::CREDENTIALS;

/// Folders that the sandbox hides.
const HIDDEN_FOLDERS: [&str; 5] = ["/home", "/root", "/run/user", "/tmp", "/var/tmp"];

/// Permission bits for users other than a file's owner and group.
const OTHERS_READ: u32 = 0o004;
const OTHERS_ENTER: u32 = 0o001;

/// Returns the files that these settings name. Fails if the services could not read one.
pub(crate) fn readable_files(variables: &Variables) -> Result<Vec<PathBuf>, Failure> {
    let command = CaSettings::augment_args(run::Args::augment_args(Command::new("run")));
    let command = settings::with_accounts(command, variables.keys());
    let mut files = Vec::new();

    for argument in command.get_arguments().filter(|argument| env::is_path(argument)) {
        let Some((name, value)) = env::name_of(argument).and_then(|name| variables.get_key_value(name)) else {
            continue;
        };

        for path in env::paths_in(argument, value) {
            check_is_path(name, &path)?;
            check_path(name, &path)?;
            files.push(path);
        }
    }
    Ok(files)
}

/// Fails if the services could not open a socket or certificate in the parameters of a URL.
pub(crate) fn check_url(label: &str, url: &str) -> Result<(), Failure> {
    let (_, parameters) = url.rsplit_once('?').unwrap_or_default();
    let values = form_urlencoded::parse(parameters.as_bytes()).map(|(_, value)| PathBuf::from(&*value));

    values
        .filter(|path| path.is_absolute() && path.exists())
        .try_for_each(|path| check_path(label, &path))
}

fn check_path(label: &str, path: &Path) -> Result<(), Failure> {
    if is_readable_by_services(path) {
        return Ok(());
    }

    let advice = if path.exists() && !path.is_file() {
        "connect to 127.0.0.1 instead of a socket".to_owned()
    } else {
        format!("put the file into {CREDENTIALS}, and write its full path")
    };
    Err(Failure::settings(format!(
        "{label}: the services cannot read {}; {advice}",
        path.display()
    )))
}

fn is_readable_by_services(path: &Path) -> bool {
    // systemd provides these files only to a running unit.
    if path.starts_with("/run/credentials") {
        return true;
    }
    if !path.is_absolute() {
        return false;
    }
    let Ok(real) = path.canonicalize() else {
        return false;
    };

    let allows = |path: &Path, bit: u32| path.metadata().is_ok_and(|metadata| metadata.mode() & bit != 0);
    let is_public = allows(&real, OTHERS_READ) && real.ancestors().skip(1).all(|folder| allows(folder, OTHERS_ENTER));
    let is_hidden = HIDDEN_FOLDERS
        .iter()
        .any(|folder| path.starts_with(folder) || real.starts_with(folder));

    !is_hidden && (is_public || real.starts_with(CREDENTIALS))
}

//! Finds the lines of the settings files that have no effect, for `run` and `doctor`.

use std::path::{Path, PathBuf};

use support::finding::{Code, Diagnosis, Finding};
use support::text;

use super::defaults::Invocation;
use super::env_file::{EnvFile, IgnoredLine};
use super::{SETTINGS_FILE, watch_typos};
use crate::failure::Failure;
use crate::{Role, env};

/// Adds a finding per ignored line.
pub fn add_findings(invocation: &Invocation, diagnosis: &mut Diagnosis) {
    for line in ignored_lines(invocation) {
        diagnosis.findings.push(Finding::new(
            Code::SettingIgnored,
            line.place,
            "has no effect",
            line.advice,
        ));
    }
}

/// Logs the ignored lines. Fails if the process would close orders although a line or variable asks for a dry run.
pub fn check_start(invocation: &Invocation, is_watching: bool) -> Result<(), Failure> {
    let lines = ignored_lines(invocation);
    for IgnoredLine { place, advice, .. } in &lines {
        tracing::warn!(place, advice, "a line of the settings has no effect");
    }

    let line = lines.iter().find(|line| line.asks_for_watch).map(ToString::to_string);
    let misspelled = env::current()
        .into_iter()
        .find(|(name, value)| watch_typos::is_variable(name, value))
        .map(|(name, _)| format!("the variable {} has no effect", text::escape(&name)));

    match line.or(misspelled) {
        Some(mistake) if !is_watching => Err(Failure::settings(format!(
            "{mistake}; Overdue does not start, because it would close orders: write OVERDUE_WATCH=true for a dry \
             run, or remove the setting"
        ))),
        _ => Ok(()),
    }
}

/// Returns the ignored lines of the deployment's files that this process can read.
fn ignored_lines(invocation: &Invocation) -> Vec<IgnoredLine> {
    let installed = || invocation.is_for_installation().then(|| invocation.folder.clone());
    let Some(folder) = unit_copies().or_else(installed) else {
        return Vec::new();
    };

    let role_files = Role::ALL.map(|role| Path::new(role.name()).with_extension("env"));
    let mut lines = Vec::new();
    for name in [PathBuf::from(SETTINGS_FILE)].into_iter().chain(role_files) {
        if let Ok(content) = std::fs::read(folder.join(&name)) {
            let file = EnvFile::parse(&content, &invocation.folder.join(name));
            lines.extend(file.ignored_lines(&invocation.known));
        }
    }

    lines
}

/// Returns the folder in which `overdue@.service` provides copies of its files, whose originals only root can read.
fn unit_copies() -> Option<PathBuf> {
    let folder = PathBuf::from(std::env::var_os("CREDENTIALS_DIRECTORY")?);
    folder.join(SETTINGS_FILE).exists().then_some(folder)
}

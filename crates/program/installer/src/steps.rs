//! `Steps` applies every change that setup makes to the machine, and prints it. `--dry-run` only prints it.

use std::cell::{Cell, RefCell};
use std::fmt::Display;
use std::fs::{self, DirBuilder, File, Permissions};
use std::io::Write as _;
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::Path;

use anyhow::{Result, anyhow};
use settings::env::Variable;
use settings::failure::Failure;
use terminal::output::print;

use crate::layout::{self, APPLIED};

#[derive(Default)]
pub(crate) struct Steps {
    pub(crate) is_dry_run: bool,
    has_changes: Cell<bool>,
    /// Requirements that `--dry-run` found unmet.
    blockers: RefCell<Vec<String>>,
    /// Tasks that are left to the operator.
    notes: RefCell<Vec<String>>,
}

impl Steps {
    pub(crate) fn new(is_dry_run: bool) -> Self {
        Self {
            is_dry_run,
            ..Self::default()
        }
    }

    /// Fails if a requirement is not met. `--dry-run` continues as on a new machine, and fails at its end.
    pub(crate) fn require<T: Default>(&self, state: Result<T>) -> Result<T, Failure> {
        state.or_else(|error| {
            let message = format!("{error:#}");
            if !self.is_dry_run {
                return Err(Failure::settings(message));
            }

            self.blockers.borrow_mut().push(message);
            Ok(T::default())
        })
    }

    /// Makes a change. `description` begins with a verb.
    pub(crate) fn change<T>(&self, description: impl Display, action: impl FnOnce() -> Result<T>) -> Result<()> {
        self.has_changes.set(true);
        if self.is_dry_run {
            print(format_args!("would {description}"));
            return Ok(());
        }

        // Delete the record of the last run first, so that the next run restarts the services after an interruption.
        if layout::exists(APPLIED)? {
            fs::remove_file(APPLIED)?;
        }

        print(format_args!("- {description}"));
        action()
            .map(drop)
            .map_err(|error| anyhow!("cannot {description}: {error:#}\nFix that, and run setup again."))
    }

    /// Creates a folder that only root can enter, unless it exists.
    pub(crate) fn create_folder(&self, path: &str) -> Result<()> {
        if layout::metadata(Path::new(path))?.is_some_and(|found| found.is_dir()) {
            return Ok(());
        }

        self.change(format_args!("create {path}"), || {
            Ok(DirBuilder::new().mode(0o700).create(path)?)
        })
    }

    /// Replaces a file atomically, unless it has this content.
    pub(crate) fn write(&self, path: &Path, content: impl AsRef<[u8]>, mode: u32) -> Result<()> {
        if layout::read(path)?.is_some_and(|current| current == content.as_ref()) {
            return Ok(());
        }

        self.change(format_args!("write {}", path.display()), || {
            write(path, content.as_ref(), mode)
        })
    }

    /// Sets a variable in a settings file. The line is appended, so that existing lines stay as they are.
    pub(crate) fn set(&self, path: &Path, variable: Variable, value: &str) -> Result<()> {
        if layout::variables(path)?
            .get(variable.name)
            .is_some_and(|current| current == value)
        {
            return Ok(());
        }

        self.change(format_args!("add {variable}={value} to {}", path.display()), || {
            let mut file = File::options().append(true).create(true).mode(0o640).open(path)?;
            file.write_all(format!("\n{variable}={value}\n").as_bytes())?;
            Ok(file.sync_all()?)
        })
    }

    /// Returns true if the last run was complete and had these inputs, and this one has changed nothing.
    pub(crate) fn is_applied(&self, inputs: &str) -> Result<bool> {
        let applied = layout::read(Path::new(APPLIED))?;
        Ok(!self.has_changes.get() && applied.as_deref() == Some(inputs.as_bytes()))
    }

    /// Records that the services run with these inputs.
    pub(crate) fn mark_applied(&self, inputs: &str) -> Result<()> {
        if self.is_dry_run {
            Ok(())
        } else {
            write(Path::new(APPLIED), inputs.as_bytes(), 0o600)
        }
    }

    pub(crate) fn note(&self, text: impl Into<String>) {
        self.notes.borrow_mut().push(text.into());
    }

    /// Prints the notes, and fails if a requirement is not met.
    pub(crate) fn finish(self) -> Result<(), Failure> {
        if !self.has_changes.get() {
            print("\nNothing needed to change.");
        }
        for note in self.notes.take() {
            print(format_args!("\nnote: {note}"));
        }

        match self.blockers.take().as_slice() {
            [] => Ok(()),
            blockers => Err(Failure::settings(format!(
                "setup would not start:\n- {}",
                blockers.join("\n- ")
            ))),
        }
    }
}

/// Writes a file and its folder with modes that do not depend on the umask.
fn write(path: &Path, content: &[u8], mode: u32) -> Result<()> {
    let folder = path.parent().unwrap_or(path);
    if !layout::exists(folder)? {
        fs::create_dir(folder)?;
        fs::set_permissions(folder, Permissions::from_mode(0o755))?;
    }

    let draft = path.with_added_extension("draft");
    local_servers::write_private(&draft, content)?;
    fs::set_permissions(&draft, Permissions::from_mode(mode))?;
    Ok(fs::rename(draft, path)?)
}

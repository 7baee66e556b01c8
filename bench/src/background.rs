use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

/// Processes that get only the CPU time that others leave, as if they had a machine of their own.
pub(crate) struct Background {
    group: PathBuf,
}

/// Error code for a process that does not exist.
const ESRCH: i32 = 3;

/// Places of the control groups for CPU time, in their first and second version.
const PARENTS: [&str; 2] = ["/sys/fs/cgroup/cpu", "/sys/fs/cgroup"];

impl Background {
    /// Puts these processes into the background. Their children follow.
    pub(crate) fn of(processes: &[u32]) -> Result<Self> {
        let parent = PARENTS
            .into_iter()
            .find(|parent| Path::new(parent).join("cgroup.procs").exists());
        let parent = Path::new(parent.context("there are no control groups")?);
        // In the second version, groups have only the controllers that their parent names. Without this one, `cpu.idle`
        // is missing.
        let _ = fs::write(parent.join("cgroup.subtree_control"), "+cpu");
        let group = parent.join(format!("overdue-bench-{}", std::process::id()));
        fs::create_dir_all(&group).with_context(|| group.display().to_string())?;
        let background = Self { group };
        background.set(true)?;
        for process in processes {
            match fs::write(background.group.join("cgroup.procs"), process.to_string()) {
                // A connection to the database has ended.
                Err(error) if error.raw_os_error() == Some(ESRCH) => {}
                written => written.context("cgroup.procs")?,
            }
        }
        Ok(background)
    }

    /// Lets the processes stay in the background, or share the cores equally with all others.
    pub(crate) fn set(&self, is_background: bool) -> Result<()> {
        let value = if is_background { "1" } else { "0" };
        fs::write(self.group.join("cpu.idle"), value).context("cpu.idle")
    }
}

impl Drop for Background {
    fn drop(&mut self) {
        let parent = self.group.parent().unwrap_or(Path::new("/")).join("cgroup.procs");
        // A server may start a process meanwhile.
        while fs::remove_dir(&self.group).is_err() {
            let processes = fs::read_to_string(self.group.join("cgroup.procs")).unwrap_or_default();
            if processes
                .lines()
                .filter(|process| fs::write(&parent, process).is_ok())
                .count()
                == 0
            {
                break;
            }
        }
    }
}

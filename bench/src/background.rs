use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

/// A cgroup whose processes get only idle CPU time. To all other processes, they seem to run on a separate machine.
pub(crate) struct Background {
    group: PathBuf,
}

/// Error code for a process that does not exist.
const ESRCH: i32 = 3;

/// Mount points of the CPU controller in cgroup v1 and v2.
const PARENTS: [&str; 2] = ["/sys/fs/cgroup/cpu", "/sys/fs/cgroup"];

impl Background {
    /// Moves these processes into the group. Their future children inherit it.
    pub(crate) fn of(processes: &[u32]) -> Result<Self> {
        let parent = PARENTS
            .into_iter()
            .map(Path::new)
            .find(|parent| parent.join("cgroup.procs").exists())
            .context("cgroups are not available")?;

        // In cgroup v2, `cpu.idle` exists only if the parent enables the CPU controller.
        let _ = fs::write(parent.join("cgroup.subtree_control"), "+cpu");
        let group = parent.join(format!("overdue-bench-{}", std::process::id()));
        fs::create_dir_all(&group).with_context(|| group.display().to_string())?;

        let background = Self { group };
        background.set_idle_priority(true)?;

        for process in processes {
            match fs::write(background.group.join("cgroup.procs"), process.to_string()) {
                // The process has exited, e.g. the backend of a closed database connection.
                Err(error) if error.raw_os_error() == Some(ESRCH) => {}
                result => result.context("cgroup.procs")?,
            }
        }
        Ok(background)
    }

    /// Switches between idle priority and an equal share of the cores.
    pub(crate) fn set_idle_priority(&self, is_idle: bool) -> Result<()> {
        let value = if is_idle { "1" } else { "0" };
        fs::write(self.group.join("cpu.idle"), value).context("cpu.idle")
    }
}

impl Drop for Background {
    fn drop(&mut self) {
        let parent = self.group.parent().unwrap_or(Path::new("/")).join("cgroup.procs");

        // Only an empty group can be removed, and a server may fork while its processes are moved out.
        while fs::remove_dir(&self.group).is_err() {
            let processes = fs::read_to_string(self.group.join("cgroup.procs")).unwrap_or_default();
            let mut moved_any = false;
            for process in processes.lines() {
                if fs::write(&parent, process).is_ok() {
                    moved_any = true;
                }
            }

            if !moved_any {
                break;
            }
        }
    }
}

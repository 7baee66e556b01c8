//! The system account that runs PostgreSQL, which refuses to run as root.

use std::os::unix::fs::lchown;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, Result, bail};

use crate::process;

/// Arguments of Linux's `setpriv` that let the account pass directories which only root may enter, such as `/root`.
const SEARCH_CAPABILITY: [&str; 4] = [
    "--clear-groups",
    "--inh-caps=+dac_read_search",
    "--ambient-caps=+dac_read_search",
    // PostgreSQL finds its own programs with access(2), which ignores capabilities without this bit.
    "--securebits=+no_setuid_fixup",
];

/// Account that runs PostgreSQL and owns its files.
pub(crate) enum Account {
    /// The user of this process.
    Current,
    /// `postgres` or `nobody`, in place of root.
    Unprivileged {
        user: u32,
        group: u32,
        needs_capability: bool,
    },
}

impl Account {
    /// Chooses an account that can reach the directory and the programs, and makes it the owner of the directory.
    pub(crate) fn choose(directory: &Path, programs: &Path) -> Result<Self> {
        if process::user_id() != Some(0) {
            return Ok(Self::Current);
        }

        let ids = ["postgres", "nobody"]
            .into_iter()
            .find_map(|name| look_up_id("-u", name).zip(look_up_id("-g", name)));
        let (user, group) = ids.context("PostgreSQL does not run as root: run this command as another user")?;

        for needs_capability in [false, true] {
            let account = Self::Unprivileged {
                user,
                group,
                needs_capability,
            };
            account.own(directory)?;

            let mut list_directories = account.command(Path::new("ls"));
            list_directories.arg(directory).arg(programs);
            if process::output(&mut list_directories).is_ok() {
                return Ok(account);
            }
        }

        bail!(
            "PostgreSQL does not run as root, and other users cannot reach {} or {}: run this command as another user, \
             or in a directory that all users may enter",
            directory.display(),
            programs.display()
        )
    }

    /// Makes the account the owner of a file.
    pub(crate) fn own(&self, path: &Path) -> Result<()> {
        let Self::Unprivileged { user, group, .. } = *self else {
            return Ok(());
        };

        lchown(path, Some(user), Some(group)).with_context(|| format!("cannot change the owner of {}", path.display()))
    }

    /// Returns a command that runs as this account.
    pub(crate) fn command(&self, program: &Path) -> Command {
        let mut command = process::command(program);
        match *self {
            Self::Current => {}
            Self::Unprivileged {
                user,
                group,
                needs_capability: false,
            } => {
                command.uid(user).gid(group);
            }
            Self::Unprivileged {
                user,
                group,
                needs_capability: true,
            } => {
                command = process::command("setpriv");
                command.args([format!("--reuid={user}"), format!("--regid={group}")]);
                command.args(SEARCH_CAPABILITY).arg(program);
            }
        }

        // The account may lack access to the current directory, and the user's locale may not be installed.
        command.current_dir("/").env("LC_ALL", "C");
        command
    }
}

/// Returns the user ID (`-u`) or group ID (`-g`) of an account, or `None` if the account does not exist.
fn look_up_id(flag: &str, name: &str) -> Option<u32> {
    let output = process::output(Command::new("id").args([flag, name])).ok()?;
    output.parse().ok()
}

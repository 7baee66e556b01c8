//! The settings that the systemd units of this machine use, and that commands fall back on. `env_file.rs` parses them,
//! `defaults.rs` decides which of them a command gets, and `ignored_lines.rs` reports mistakes.

mod defaults;
mod env_file;
mod ignored_lines;
mod watch_typos;

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::path::Path;

pub use self::defaults::{Invocation, apply};
pub use self::env_file::EnvFile;
pub use self::ignored_lines::{add_findings, check_start};
use crate::env;

/// Name of the file with the settings of all roles.
pub const SETTINGS_FILE: &str = "overdue.env";

/// File with the URL of PostgreSQL, relative to the settings folder. `overdue@.service` names it too.
pub const DATABASE_URL_FILE: &str = "credentials/database-url";

/// File with the URL of RabbitMQ, relative to the settings folder. `overdue@.service` names it too.
pub const AMQP_URL_FILE: &str = "credentials/amqp-url";

/// Values by the names of their variables.
pub type Variables = BTreeMap<String, String>;

/// Reads the settings in this folder, and adds the URL files that this user may read.
pub fn read(folder: &Path) -> io::Result<EnvFile> {
    let mut settings = EnvFile::read(&folder.join(SETTINGS_FILE))?;

    let urls = [
        (env::OVERDUE_DATABASE_URL_FILE, DATABASE_URL_FILE),
        (env::OVERDUE_AMQP_URL_FILE, AMQP_URL_FILE),
    ];
    for (variable, file) in urls {
        let path = folder.join(file);
        let is_set = settings
            .variables
            .keys()
            .any(|name| env::is_same_setting(name, variable.name));

        if !is_set && File::open(&path).is_ok() {
            settings
                .variables
                .insert(variable.to_string(), path.display().to_string());
        }
    }

    Ok(settings)
}

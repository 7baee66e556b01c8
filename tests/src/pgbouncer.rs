use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use tokio::process::Command;
use url::Url;

use crate::{Process, World, free_port};

/// A PgBouncer with default settings, in front of a world's database.
pub struct PgBouncer {
    /// The URL of the database through PgBouncer.
    pub url: String,
    process: Process,
    folder: PathBuf,
}

impl PgBouncer {
    /// Starts PgBouncer with this `pool_mode`.
    ///
    /// # Panics
    /// If it is not installed.
    pub async fn start(world: &World, pool_mode: &str) -> Self {
        let mut url: Url = world.database_url.parse().expect("a URL");
        let listen_port = free_port();

        let folder = std::env::temp_dir().join(format!("overdue-pgbouncer-{}-{pool_mode}", world.vhost));
        std::fs::create_dir_all(&folder).expect("a folder");
        let file = folder.join("pgbouncer.ini");
        std::fs::write(&file, configuration(&url, listen_port, pool_mode)).expect("a file");

        let mut command = Command::new(program());
        // PgBouncer cannot run as root.
        if std::fs::metadata("/proc/self").is_ok_and(|metadata| metadata.uid() == 0) {
            command.args(["-u", "nobody"]);
        }
        command.arg(&file);

        let process = Process::spawn(command, "pgbouncer");
        process.wait_for_log("process up").await;

        url.set_port(Some(listen_port)).expect("a port");
        Self {
            url: url.to_string(),
            process,
            folder,
        }
    }

    /// Kills PgBouncer and deletes its files.
    pub async fn stop(self) {
        self.process.kill().await;
        let _ = std::fs::remove_dir_all(self.folder);
    }
}

fn configuration(database: &Url, listen_port: u16, pool_mode: &str) -> String {
    let host = database.host_str().unwrap_or_default();
    let port = database.port().unwrap_or(5432);
    let user = database.username();
    let password = database.password().unwrap_or_default();

    format!(
        "[databases]
* = host={host} port={port} user={user} password={password}

[pgbouncer]
listen_addr = 127.0.0.1
listen_port = {listen_port}
unix_socket_dir =
auth_type = any
pool_mode = {pool_mode}
"
    )
}

fn program() -> &'static Path {
    let candidates = ["/usr/sbin/pgbouncer", "/usr/bin/pgbouncer", "/usr/local/bin/pgbouncer"].map(Path::new);
    candidates
        .into_iter()
        .find(|path| path.is_file())
        .expect("PgBouncer is missing: `make test-all` installs it")
}

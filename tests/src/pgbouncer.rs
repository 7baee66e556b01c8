use std::path::{Path, PathBuf};

use tokio::process::Command;
use url::Url;

use crate::{Process, World};

/// PgBouncer before this world's database, with the settings that it has by itself.
pub struct PgBouncer {
    /// `postgres://…` by way of it.
    pub url: String,
    process: Process,
    folder: PathBuf,
}

impl PgBouncer {
    /// Starts it with this `pool_mode`.
    ///
    /// # Panics
    /// If it is not installed.
    pub async fn start(world: &World, pool_mode: &str) -> Self {
        let mut url: Url = world.database_url.parse().expect("a URL");
        let [host, port] = [
            url.host_str().unwrap_or_default().to_owned(),
            url.port().unwrap_or(5432).to_string(),
        ];
        let (user, password) = (url.username().to_owned(), url.password().unwrap_or_default().to_owned());
        let free = std::net::TcpListener::bind("127.0.0.1:0").expect("a free port");
        let own_port = free.local_addr().expect("a port").port();
        drop(free);
        let folder = std::env::temp_dir().join(format!("overdue-pgbouncer-{}-{pool_mode}", world.vhost));
        std::fs::create_dir_all(&folder).expect("a folder");
        let settings = format!(
            "[databases]\n* = host={host} port={port} user={user} password={password}\n
             [pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = {own_port}\nunix_socket_dir =\nauth_type = any\npool_mode = {pool_mode}\n"
        );
        let file = folder.join("pgbouncer.ini");
        std::fs::write(&file, settings.replace("             ", "")).expect("a file");
        let mut command = Command::new(program());
        // It does not run as root.
        if std::fs::metadata("/proc/self").is_ok_and(|own| std::os::unix::fs::MetadataExt::uid(&own) == 0) {
            command.args(["-u", "nobody"]);
        }
        command.arg(&file);
        let process = Process::spawn(command, "pgbouncer");
        process.wait_for_log("process up").await;
        url.set_port(Some(own_port)).expect("a port");
        Self {
            url: url.to_string(),
            process,
            folder,
        }
    }

    /// Ends it.
    pub async fn stop(self) {
        self.process.kill().await;
        let _ = std::fs::remove_dir_all(self.folder);
    }
}

fn program() -> &'static Path {
    let places = ["/usr/sbin/pgbouncer", "/usr/bin/pgbouncer", "/usr/local/bin/pgbouncer"].map(Path::new);
    places
        .into_iter()
        .find(|path| path.is_file())
        .expect("PgBouncer is missing: `make test-all` installs it")
}

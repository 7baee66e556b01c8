//! Private MariaDB for the tables of the shop.

use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};

use tokio::net::UnixStream;
use tokio::process::{Child, Command};

use crate::error::DemoError;

/// MariaDB server in a temporary folder, which listens on a Unix-domain socket there. The server stops and the folder
/// is deleted when this process exits, even if it is killed.
pub struct PrivateMariaDb {
    folder: PathBuf,
    /// Shell that runs the script. Its standard input is open for as long as the server is needed.
    shell: Child,
}

/// Script that runs the server until its standard input closes, and then deletes the folder.
const SCRIPT: &str = include_str!("mariadb.sh");

/// Programs that the script needs.
const PROGRAMS: [&str; 3] = ["mariadbd", "mariadb-install-db", "my_print_defaults"];

/// Number of lines from the end of the server's log that an error quotes.
const LOG_LINES: usize = 5;

/// Time limit for the start. Creating the data takes some seconds.
const START_MAX: Duration = Duration::from_mins(1);

impl PrivateMariaDb {
    /// Starts a server with an empty database.
    pub async fn start() -> Result<Self, DemoError> {
        if let Some(program) = missing_program(&std::env::var("PATH").unwrap_or_default()) {
            return Err(DemoError::Settings(format!(
                "{program} is missing, but the shop's tables need it: install MariaDB (Debian: `sudo apt-get install \
                 mariadb-server-core mariadb-client-core`), or set OVERDUE_SHOP_DATABASE_URL to an empty MySQL or \
                 MariaDB database"
            )));
        }

        let folder = std::env::temp_dir().join(format!("overdue-mariadb-{}", uuid::Uuid::now_v7().simple()));
        let start_error =
            |error: std::io::Error| anyhow::anyhow!("cannot start MariaDB in {}: {error}", folder.display());

        // The user `root` of the server has no password, so others must not reach the socket.
        std::fs::DirBuilder::new()
            .mode(0o700)
            .create(&folder)
            .map_err(start_error)?;
        std::fs::write(folder.join("init.sql"), "create database mall;\n").map_err(start_error)?;

        let is_root = std::fs::metadata(&folder).map_err(start_error)?.uid() == 0;
        let mut command = Command::new("sh");
        command
            .args(["-c", SCRIPT, "mariadb"])
            .arg(&folder)
            .arg(if is_root { "--user=root" } else { "" });

        // The server gets a separate process group, so that Ctrl-C does not stop it: the demo needs the server until
        // the last orders are settled.
        command
            .process_group(0)
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        let shell = command.spawn().map_err(start_error)?;

        let server = Self { folder, shell };
        server.wait_until_ready().await?;
        Ok(server)
    }

    /// Returns the URL of the database.
    pub fn url(&self) -> String {
        format!(
            "mysql://root@localhost/mall?sslmode=disable&socket={}",
            self.socket().display()
        )
    }

    /// Stops the server and deletes its folder.
    pub async fn stop(mut self) {
        drop(self.shell.stdin.take());
        let _ = self.shell.wait().await;
    }

    fn socket(&self) -> PathBuf {
        self.folder.join("socket")
    }

    async fn wait_until_ready(&self) -> Result<(), DemoError> {
        let deadline = Instant::now() + START_MAX;
        while UnixStream::connect(self.socket()).await.is_err() {
            if self.folder.join("ended").exists() || Instant::now() > deadline {
                let log = std::fs::read_to_string(self.folder.join("log")).unwrap_or_default();
                let lines: Vec<&str> = log.lines().collect();
                let last = lines[lines.len().saturating_sub(LOG_LINES)..].join("\n");
                return Err(anyhow::anyhow!("MariaDB does not start:\n{last}").into());
            }

            tokio::time::sleep(Duration::from_millis(50)).await;
        }

        Ok(())
    }
}

/// Returns a program that is neither in the folders of `path` nor in /usr/sbin.
fn missing_program(path: &str) -> Option<&'static str> {
    let is_installed = |program: &str| {
        path.split(':')
            .chain(["/usr/sbin"])
            .any(|folder| Path::new(folder).join(program).exists())
    };

    PROGRAMS.into_iter().find(|program| !is_installed(program))
}

use std::collections::BTreeSet;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::{LazyLock, Mutex};

use sqlx::mysql::{MySqlConnectOptions, MySqlSslMode};
use sqlx::{AssertSqlSafe, ConnectOptions as _, MySqlConnection};
use tokio::net::TcpStream;
use tokio::process::Command;
use tokio::sync::OnceCell;

use crate::{Process, World, eventually};

/// Returns a port on which nothing listens. No port is returned twice, because its server may still be starting.
///
/// # Panics
/// If there is none.
#[must_use]
pub fn free_port() -> u16 {
    static RETURNED: Mutex<BTreeSet<u16>> = Mutex::new(BTreeSet::new());

    loop {
        let port = TcpListener::bind("127.0.0.1:0")
            .and_then(|listener| listener.local_addr())
            .expect("a port")
            .port();
        if RETURNED.lock().expect("no panic with the lock").insert(port) {
            return port;
        }
    }
}

/// Program of a server.
#[derive(Debug, Clone)]
pub enum MySqlKind {
    /// The installed MariaDB.
    MariaDb,
    /// Oracle's MySQL, with the path of its `mysqld`.
    MySql(String),
}

impl MySqlKind {
    /// Returns the kind that `OVERDUE_TEST_MYSQLD` selects: MySQL if it names a `mysqld`, otherwise MariaDB.
    #[must_use]
    pub fn selected() -> Self {
        let mysqld = std::env::var("OVERDUE_TEST_MYSQLD")
            .ok()
            .filter(|path| !path.is_empty());
        mysqld.map_or(Self::MariaDb, Self::MySql)
    }

    /// Returns the program that creates the data of a new server, with its options. The user `root` gets no password.
    fn installation(&self) -> (&str, &[&str]) {
        match self {
            Self::MariaDb => (
                "mariadb-install-db",
                &[
                    "--auth-root-authentication-method=normal",
                    "--skip-test-db",
                    "--innodb-log-file-size=8M",
                ],
            ),
            Self::MySql(mysqld) => (mysqld, &["--initialize-insecure", "--innodb-redo-log-capacity=8M"]),
        }
    }

    /// Returns the folder with the data of a new server. Creating them takes seconds, so they are kept with the build.
    async fn new_data(&self) -> PathBuf {
        static NEW_DATA: OnceCell<PathBuf> = OnceCell::const_new();
        let make = async || {
            let version = Command::new(self.server().0).arg("--version").output().await;
            let version = version.unwrap_or_else(|error| panic!("{self:?}: {error}: `make test-all` installs it"));
            let version = String::from_utf8_lossy(&version.stdout).into_owned();
            let (_, version) = version.split_once("Ver ").expect("a version");
            let version = version.trim().replace([' ', '/'], "-");
            let kept = crate::process::binary().with_file_name(format!("new-data-{version}"));
            if !kept.exists() {
                let new = std::env::temp_dir().join(format!("overdue-mysql-{}", std::process::id()));
                std::fs::create_dir_all(&new).expect("a folder");
                let made = command(self.installation(), &new)
                    .stdin(Stdio::null())
                    .output()
                    .await
                    .expect("it runs");
                assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
                let copied = kept.with_file_name(format!("new-data-{}", std::process::id()));
                copy(&new.join("data"), &copied).await;
                std::fs::remove_dir_all(&new).expect("the folder is there");
                // Another process may have been faster.
                let _ = std::fs::rename(copied, &kept);
            }
            kept
        };
        NEW_DATA.get_or_init(make).await.clone()
    }

    /// Returns the program of the server, with its options.
    fn server(&self) -> (&str, &[&str]) {
        match self {
            Self::MariaDb => ("mariadbd", &["--innodb-log-file-size=8M"]),
            // It would listen for a second protocol, on a port that others have as well.
            Self::MySql(mysqld) => (mysqld, &["--mysqlx=OFF", "--innodb-redo-log-capacity=8M"]),
        }
    }
}

/// A MariaDB or MySQL of its own.
pub struct MySqlServer {
    kind: MySqlKind,
    directory: PathBuf,
    /// Its port on 127.0.0.1. The user `root` has no password.
    pub port: u16,
    options: Vec<String>,
    process: Option<Process>,
}

impl MySqlServer {
    /// Starts a server without data, with these options.
    ///
    /// # Panics
    /// If its program is missing.
    pub async fn start(world: &World, kind: MySqlKind, options: &[&str]) -> Self {
        let directory = std::env::temp_dir().join(format!("overdue-mysql-{}", world.vhost));
        let options = options.iter().map(|&option| option.to_owned()).collect();
        let mut server = Self {
            kind,
            directory,
            port: free_port(),
            options,
            process: None,
        };
        std::fs::create_dir_all(&server.directory).expect("a folder");
        copy(&server.kind.new_data().await, &server.directory.join("data")).await;
        server.run(world).await;
        server
    }

    /// Starts the server, on the data that are there.
    ///
    /// # Panics
    /// If it does not respond.
    pub async fn run(&mut self, world: &World) {
        let mut command = command(self.kind.server(), &self.directory);
        let directory = self.directory.display();
        command
            .args(["--bind-address=127.0.0.1", &format!("--port={}", self.port)])
            .args([
                format!("--socket={directory}/socket"),
                format!("--pid-file={directory}/pid"),
            ])
            .args(&self.options);
        self.process = Some(world.start_command(command));
        let port = self.port;
        eventually("the server answers", async || {
            TcpStream::connect(("127.0.0.1", port)).await.is_ok()
        })
        .await;
    }

    /// Connects as `root`.
    ///
    /// # Panics
    /// If the server refuses it.
    pub async fn connect(&self, database: &str) -> MySqlConnection {
        let options = MySqlConnectOptions::new()
            .host("127.0.0.1")
            .port(self.port)
            .username("root")
            .database(database);
        // Some tests give the server ciphers that the driver lacks.
        let options = options.ssl_mode(MySqlSslMode::Disabled);
        // Filling a table takes seconds, and its statement is long.
        options
            .disable_statement_logging()
            .connect()
            .await
            .expect("a connection")
    }

    /// A transaction of somebody else in this database that locks the rows of a query until it is dropped.
    ///
    /// # Panics
    /// If it does not get a row.
    pub async fn lock_rows(&self, database: &str, query: &str) -> MySqlConnection {
        let mut connection = self.connect(database).await;
        let lock = sqlx::raw_sql(AssertSqlSafe(format!("begin; {query}")));
        let held = lock.fetch_all(&mut connection).await.expect("the query is valid");
        assert!(!held.is_empty(), "{query} has no rows");
        connection
    }

    /// Ends it as a crash would.
    ///
    /// # Panics
    /// If it does not run.
    pub async fn kill(&mut self) {
        self.process.take().expect("it runs").kill().await;
    }
}

impl Drop for MySqlServer {
    fn drop(&mut self) {
        drop(self.process.take());
        let _ = std::fs::remove_dir_all(&self.directory);
    }
}

async fn copy(from: &Path, to: &Path) {
    let copied = Command::new("cp").arg("--recursive").args([from, to]).status().await;
    assert!(
        copied.is_ok_and(|status| status.success()),
        "cannot copy {}",
        from.display()
    );
}

/// Returns the command for a program of a server that has this folder.
fn command((program, options): (&str, &[&str]), directory: &Path) -> Command {
    // Neither server runs as root unless it is told to.
    static IS_ROOT: LazyLock<bool> = LazyLock::new(|| {
        std::process::Command::new("id")
            .arg("-u")
            .output()
            .is_ok_and(|output| output.stdout.trim_ascii() == b"0")
    });
    let directory = directory.display();
    let mut command = Command::new(program);
    command
        .arg("--no-defaults")
        .args(options)
        .args(IS_ROOT.then_some("--user=root"));
    // A server that starts deletes temporary files of others in the same folder.
    command.args([format!("--datadir={directory}/data"), format!("--tmpdir={directory}")]);
    command
}

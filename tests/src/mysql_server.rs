//! A temporary MariaDB or MySQL server, for tests with a shop's own database.

use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::LazyLock;

use local_servers::PortReservation;
use parking_lot::Mutex;
use sqlx::mysql::{MySqlConnectOptions, MySqlSslMode};
use sqlx::{AssertSqlSafe, ConnectOptions as _, MySqlConnection};
use tokio::net::TcpStream;
use tokio::process::Command;
use tokio::sync::OnceCell;

use crate::{Process, World, eventually};

/// Returns a port on which nothing listens. No other test or outgoing connection gets it while this process runs.
///
/// # Panics
/// If no port is free.
#[must_use]
pub fn free_port() -> u16 {
    static RESERVED: LazyLock<Mutex<PortReservation>> = LazyLock::new(Mutex::default);

    RESERVED.lock().any().expect("a free port")
}

/// The server implementation to test against.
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
        match std::env::var("OVERDUE_TEST_MYSQLD") {
            Ok(path) if !path.is_empty() => Self::MySql(path),
            _ => Self::MariaDb,
        }
    }

    /// Returns the program that initializes a data directory, and its options. The user `root` gets no password.
    fn initializer(&self) -> (&str, &[&str]) {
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

    /// Returns an initialized data directory to copy. It takes seconds to create, so it is cached with the build.
    async fn template_data(&self) -> PathBuf {
        static TEMPLATE: OnceCell<PathBuf> = OnceCell::const_new();

        let find_or_create = async || {
            let version = self.version().await;
            let template = crate::process::binary().with_file_name(format!("new-data-{version}"));
            if !template.exists() {
                self.create_template(&template).await;
            }
            template
        };
        TEMPLATE.get_or_init(find_or_create).await.clone()
    }

    /// Returns the server's version, in a form that suits a file name.
    async fn version(&self) -> String {
        let (program, _) = self.server();
        let output = Command::new(program)
            .arg("--version")
            .output()
            .await
            .unwrap_or_else(|error| panic!("{self:?}: {error}: `make test-all` installs it"));

        let stdout = String::from_utf8_lossy(&output.stdout);
        let (_, version) = stdout.split_once("Ver ").expect("a version");
        version.trim().replace([' ', '/'], "-")
    }

    async fn create_template(&self, template: &Path) {
        let scratch = std::env::temp_dir().join(format!("overdue-mysql-{}", std::process::id()));
        std::fs::create_dir_all(&scratch).expect("a folder");

        let output = command(self.initializer(), &scratch)
            .stdin(Stdio::null())
            .output()
            .await
            .expect("the initializer runs");
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));

        let draft = template.with_file_name(format!("new-data-{}", std::process::id()));
        copy(&scratch.join("data"), &draft).await;
        std::fs::remove_dir_all(&scratch).expect("the folder can be deleted");

        // This fails if another process created the template first.
        let _ = std::fs::rename(draft, template);
    }

    /// Returns the server's program and its options.
    fn server(&self) -> (&str, &[&str]) {
        match self {
            Self::MariaDb => ("mariadbd", &["--innodb-log-file-size=8M"]),
            Self::MySql(mysqld) => (
                mysqld,
                &[
                    // The X Protocol listens on a fixed port, on which concurrent servers would collide.
                    "--mysqlx=OFF",
                    "--innodb-redo-log-capacity=8M",
                    // With the defaults of these two, each start fills hundreds of megabytes of memory.
                    "--innodb-log-buffer-size=4M",
                    "--performance-schema=OFF",
                ],
            ),
        }
    }
}

/// A running server. On drop, it is killed and its data is deleted.
pub struct MySqlServer {
    kind: MySqlKind,
    directory: PathBuf,
    /// The port on 127.0.0.1. The user `root` has no password.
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
        copy(&server.kind.template_data().await, &server.directory.join("data")).await;

        server.run(world).await;
        server
    }

    /// Starts the server on its existing data, e.g. after [`Self::kill`].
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
        eventually("the server accepts connections", async || {
            TcpStream::connect(("127.0.0.1", port)).await.is_ok()
        })
        .await;
    }

    /// Connects as `root`.
    ///
    /// # Panics
    /// If the connection fails.
    pub async fn connect(&self, database: &str) -> MySqlConnection {
        MySqlConnectOptions::new()
            .host("127.0.0.1")
            .port(self.port)
            .username("root")
            .database(database)
            // Some tests give the server ciphers that the driver lacks.
            .ssl_mode(MySqlSslMode::Disabled)
            // The long statements that fill tables would be logged as slow.
            .disable_statement_logging()
            .connect()
            .await
            .expect("a connection")
    }

    /// Runs a locking query in a new transaction. The rows stay locked until the returned connection is dropped.
    ///
    /// # Panics
    /// If the query returns no rows.
    pub async fn lock_rows(&self, database: &str, query: &str) -> MySqlConnection {
        let mut connection = self.connect(database).await;
        let rows = sqlx::raw_sql(AssertSqlSafe(format!("begin; {query}")))
            .fetch_all(&mut connection)
            .await
            .expect("the query is valid");

        assert!(!rows.is_empty(), "{query} has no rows");
        connection
    }

    /// Kills the server to simulate a crash.
    ///
    /// # Panics
    /// If the server is not running.
    pub async fn kill(&mut self) {
        self.process.take().expect("the server is running").kill().await;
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

/// Returns a command that runs a server or initializer with its files in `directory`.
fn command((program, options): (&str, &[&str]), directory: &Path) -> Command {
    // Both servers need an explicit option to run as root.
    static IS_ROOT: LazyLock<bool> = LazyLock::new(|| {
        std::process::Command::new("id")
            .arg("-u")
            .output()
            .is_ok_and(|output| output.stdout.trim_ascii() == b"0")
    });

    let directory = directory.display();
    let mut command = Command::new(program);
    command.arg("--no-defaults").args(options);
    if *IS_ROOT {
        command.arg("--user=root");
    }

    // A starting server deletes the temporary files of others, so each needs a separate `tmpdir`.
    command.args([format!("--datadir={directory}/data"), format!("--tmpdir={directory}")]);
    command
}

//! The main fixture: a known shop with its sample rows, its own MySQL or MariaDB server, and an editable shop file.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use connector::Connector;
use connector_mysql::MySqlUrl;
use database::Purpose;
use shop_file::ShopFile;
use shop_orders::{RemoteStore, TableBackend};
use sqlx::mysql::MySqlRow;
use sqlx::{AssertSqlSafe, Column as _, MySqlConnection, Row as _};
use store::orders::OrderStore;
use tests::{
    MySqlKind, MySqlServer, Process, World, eventually, read, remote_table, shop_file_text, shop_tables,
    split_off_payment,
};
use tokio::process::Command;

/// SQL for the current time as the shops store it, in the time zone of Shanghai.
pub(crate) const NOW: &str = "utc_timestamp() + interval 8 hour";

/// A shop's server and shop file. Both are removed on drop.
pub(crate) struct Shop {
    pub(crate) server: MySqlServer,
    pub(crate) name: &'static str,
    /// Folder with the file of the shop.
    folder: PathBuf,
}

impl Drop for Shop {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.folder);
    }
}

/// Edits that disable all gateway queries, for tests without a gateway. They preserve the line numbers.
const WITHOUT_GATEWAYS: [(&str, &str); 2] = [
    ("# unqueried_gateways", "unqueried_gateways"),
    (r#"["wallet", "mock"]"#, r#"["wallet", "mock", "wechat", "alipay"]"#),
];

/// Rows by table and primary key, with their columns.
pub(crate) type Tables = BTreeMap<(String, String), BTreeMap<String, Option<String>>>;

impl Shop {
    /// Opens a shop whose file has no `[payment]`; see [`Shop::enable_payments`].
    pub(crate) async fn open(world: &World, name: &'static str) -> Self {
        Self::open_with(world, name, &[]).await
    }

    /// Opens a shop whose server logs its statements for [`Shop::prepared_executions`].
    pub(crate) async fn open_with_log(world: &World, name: &'static str) -> Self {
        Self::open_with(world, name, &["--general-log", "--log-output=TABLE"]).await
    }

    /// Opens a shop whose server has these options.
    pub(crate) async fn open_with(world: &World, name: &'static str, options: &[&str]) -> Self {
        let folder = std::env::temp_dir().join(format!("overdue-{}-{name}", world.vhost));
        let shop = Self {
            server: MySqlServer::start(world, MySqlKind::selected(), options).await,
            name,
            folder,
        };
        shop.write_file(split_off_payment(&shop_file_text(name)).0, &WITHOUT_GATEWAYS);

        let mut connection = shop.connect("mysql").await;
        let create = format!("create database `{name}`");
        sqlx::raw_sql(AssertSqlSafe(create))
            .execute(&mut connection)
            .await
            .unwrap();
        shop.execute(&shop_tables(name)).await;
        shop
    }

    pub(crate) fn url(&self) -> String {
        format!("mysql://root@127.0.0.1:{}/{}", self.server.port, self.name)
    }

    pub(crate) async fn connect(&self, database: &str) -> MySqlConnection {
        self.server.connect(database).await
    }

    /// Runs statements as the shop.
    pub(crate) async fn execute(&self, statements: &str) {
        let mut connection = self.connect(self.name).await;
        sqlx::raw_sql(AssertSqlSafe(statements.to_owned()))
            .execute(&mut connection)
            .await
            .unwrap();
    }

    /// Creates the SQL function `call_count()`, which returns 1, then 2, and so on. A rollback does not reset it.
    pub(crate) async fn create_call_counter(&self) {
        self.execute(
            "set global log_bin_trust_function_creators = 1;
             create table calls (number int auto_increment primary key);
             create function call_count() returns int modifies sql data begin
                 insert into calls values ();
                 return last_insert_id();
             end",
        )
        .await;
    }

    /// Locks the rows of a query, as a customer does, until the result is dropped.
    pub(crate) async fn lock_rows(&self, query: &str) -> MySqlConnection {
        self.server.lock_rows(self.name, query).await
    }

    /// Waits until a transaction waits for a row that another one has locked.
    pub(crate) async fn wait_for_lock_waiter(&self) {
        eventually("a transaction waits", async || {
            self.server_counter("Innodb_row_lock_current_waits").await > 0
        })
        .await;
    }

    /// Returns a counter of the server. It is the sum over open and closed sessions, so a reading is discarded if a
    /// session was closing, which may count twice or not at all.
    pub(crate) async fn server_counter(&self, name: &str) -> u64 {
        let mut connection = self.connect(self.name).await;
        let sessions = "select concat(count(*), ' ', sum(id)) from information_schema.processlist";
        let query =
            format!("{sessions}; show global status like '{name}'; {sessions} where command not in ('Quit', 'Killed')");

        let mut value = 0;
        eventually("no session is closing", async || {
            let rows = sqlx::raw_sql(AssertSqlSafe(query.clone()))
                .fetch_all(&mut connection)
                .await
                .unwrap();

            // The columns of a counter are its name and its value.
            value = string_at(&rows[1], 1).unwrap().parse().unwrap();
            string_at(&rows[0], 0) == string_at(&rows[2], 0)
        })
        .await;
        value
    }

    /// Counts the executions of prepared statements that match this `like` pattern.
    pub(crate) async fn prepared_executions(&self, pattern: &str) -> usize {
        let query = "select 1 from mysql.general_log where command_type = 'Execute' and argument like";
        self.query_column(&format!("{query} '{pattern}'")).await.len()
    }

    /// Returns the first column of a query.
    pub(crate) async fn query_column(&self, query: &str) -> Vec<String> {
        let mut connection = self.connect(self.name).await;
        let rows = sqlx::raw_sql(AssertSqlSafe(query.to_owned()))
            .fetch_all(&mut connection)
            .await
            .unwrap();
        rows.iter().map(|row| string_at(row, 0).unwrap_or_default()).collect()
    }

    /// Returns all rows of all tables.
    pub(crate) async fn tables(&self) -> Tables {
        let names = self
            .query_column("select table_name from information_schema.tables where table_schema = database()")
            .await;

        let mut connection = self.connect(self.name).await;
        let mut tables = Tables::new();
        for name in names {
            let query = sqlx::raw_sql(AssertSqlSafe(format!("select * from `{name}`")));
            for row in query.fetch_all(&mut connection).await.unwrap() {
                let key = string_at(&row, 0).unwrap();
                let columns = row
                    .columns()
                    .iter()
                    .map(|column| (column.name().to_owned(), string_at(&row, column.ordinal())));
                tables.insert((name.clone(), key), columns.collect());
            }
        }
        tables
    }

    /// Returns the path of the shop file, which starts as a copy of the one that ships with Overdue.
    pub(crate) fn file_path(&self) -> String {
        self.folder.join(format!("{}.toml", self.name)).display().to_string()
    }

    pub(crate) fn file_text(&self) -> String {
        std::fs::read_to_string(self.file_path()).unwrap()
    }

    /// Applies `(from, to)` replacements to the shop file, and asserts that it then contains each `to`.
    pub(crate) fn edit_file(&self, changes: &[(&str, &str)]) {
        self.write_file(&self.file_text(), changes);

        for (_, to) in changes {
            assert!(self.file_text().contains(to), "{to}");
        }
    }

    /// Overwrites the shop file with `text`, after applying `(from, to)` replacements.
    pub(crate) fn write_file(&self, text: &str, changes: &[(&str, &str)]) {
        let mut edited = text.to_owned();
        for (from, to) in changes {
            edited = edited.replace(from, to);
        }

        std::fs::create_dir_all(&self.folder).unwrap();
        std::fs::write(self.file_path(), edited).unwrap();
    }

    /// Switches to the file of the release with this schema.
    pub(crate) fn use_released_file(&self, schema: u32) {
        self.write_file(
            &read(&format!("tests/shops/released/schema-{schema}/{}.toml", self.name)),
            &WITHOUT_GATEWAYS,
        );
    }

    /// Adds the section `[payment]` of the included file.
    pub(crate) fn enable_payments(&self) {
        let (_, section) = split_off_payment(&read(&format!("examples/shops/{}.toml", self.name)));
        self.write_file(&(self.file_text() + &section), &[]);
    }

    /// States in the file that the test backdates its orders.
    pub(crate) fn allow_backdating(&self) {
        self.edit_file(&[("[orders]", "[orders]\nbackdated = true")]);
    }

    /// Returns an `overdue` command that is configured for this shop.
    pub(crate) fn command(&self, world: &World, arguments: &[&str]) -> Command {
        let mut command = world.command(arguments);
        command
            .env("OVERDUE_SHOP_FILE", self.file_path())
            .env("OVERDUE_SHOP_DATABASE_URL", self.url());
        command
    }

    /// Starts `overdue run` for this shop, with these additional environment variables.
    pub(crate) fn start_overdue(&self, world: &World, settings: &[(&str, &str)]) -> Process {
        let mut command = self.command(world, &["run"]);
        command.envs(settings.iter().copied());
        world.start_command(command)
    }

    /// Returns a new connector with the current shop file. It shares no state with others, like a new process.
    pub(crate) fn connector(&self) -> Arc<dyn Connector> {
        self.connector_at(&self.url())
    }

    /// Returns a connector with another URL, for a different user or a proxy.
    pub(crate) fn connector_at(&self, url: &str) -> Arc<dyn Connector> {
        mysql_connector(ShopFile::read(self.file_path().as_ref(), None).unwrap(), url)
    }

    /// Returns a new order store with the current shop file.
    pub(crate) fn store(&self, world: &World) -> Arc<dyn OrderStore> {
        self.store_with_file(world, ShopFile::read(self.file_path().as_ref(), None).unwrap())
    }

    pub(crate) fn store_with_file(&self, world: &World, file: ShopFile) -> Arc<dyn OrderStore> {
        let client = world.client(4, Purpose::Settle);
        let tables = TableBackend::new(mysql_connector(file, &self.url()), client.clone());
        Arc::new(RemoteStore::new(Arc::new(tables), remote_table(client)))
    }
}

pub(crate) fn mysql_connector(file: ShopFile, url: &str) -> Arc<dyn Connector> {
    let url = MySqlUrl::parse(&url.to_owned().into()).unwrap();
    connector_mysql::connector(file, url, None)
}

fn string_at(row: &MySqlRow, column: usize) -> Option<String> {
    // The text protocol returns each value as its text.
    row.try_get_unchecked::<Option<Vec<u8>>, _>(column)
        .unwrap()
        .map(|bytes| String::from_utf8_lossy(&bytes).into_owned())
}

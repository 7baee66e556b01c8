use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use connector::{Connector, ConnectorError, OrderLookup, Outcome};
use database::Purpose;
use mysql::MySqlUrl;
use order::OrderId;
use remote::{RemoteStore, TableBackend};
use shop_file::ShopFile;
use sqlx::mysql::MySqlRow;
use sqlx::{AssertSqlSafe, Column as _, MySqlConnection, Row as _};
use store::{CloseRequest, ItemReply, OrderStore, RemoteOrderTable, Reply};
use tests::{MySqlKind, MySqlServer, Process, World, eventually, read, shop_file_text, shop_tables};
use tokio::process::Command;

/// Present time of the shops, which write that of Shanghai.
pub(crate) const NOW: &str = "utc_timestamp() + interval 8 hour";

/// Shop with its tables in a server of its own.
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

/// Lets the tables decide about payments at all gateways, for tests without one. No line moves.
const WITHOUT_GATEWAYS: [(&str, &str); 2] = [
    ("# unqueried_gateways", "unqueried_gateways"),
    (r#"["wallet", "mock"]"#, r#"["wallet", "mock", "wechat", "alipay"]"#),
];

/// Rows by table and primary key, with their columns.
pub(crate) type Tables = BTreeMap<(String, String), BTreeMap<String, Option<String>>>;

impl Shop {
    pub(crate) async fn open(world: &World, name: &'static str) -> Self {
        Self::open_with(world, name, &[]).await
    }

    /// Opens a shop whose server logs its statements for [`Shop::executions`].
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
        shop.describe(&shop_file_text(name), &WITHOUT_GATEWAYS);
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

    /// Creates a function `moment()` that returns 1, then 2, and so on. A rollback does not reset it.
    pub(crate) async fn create_moments(&self) {
        self.execute(
            "set global log_bin_trust_function_creators = 1;
             create table moments (number int auto_increment primary key);
             create function moment() returns int modifies sql data begin
                 insert into moments values ();
                 return last_insert_id();
             end",
        )
        .await;
    }

    /// Locks the rows of a query, as a customer does, until the result is dropped.
    pub(crate) async fn hold(&self, query: &str) -> MySqlConnection {
        self.server.hold(self.name, query).await
    }

    /// Waits until a transaction waits for a row that another one has locked.
    pub(crate) async fn until_a_transaction_waits(&self) {
        eventually("a transaction waits", async || {
            self.status("Innodb_row_lock_current_waits").await > 0
        })
        .await;
    }

    /// Returns a counter of the server.
    pub(crate) async fn status(&self, name: &str) -> u64 {
        let status = sqlx::raw_sql(AssertSqlSafe(format!("show global status like '{name}'")));
        text(&status.fetch_one(&mut self.connect(self.name).await).await.unwrap(), 1)
            .unwrap()
            .parse()
            .unwrap()
    }

    /// Returns how often prepared statements have run whose text is `like` this pattern.
    pub(crate) async fn executions(&self, pattern: &str) -> usize {
        let query = "select 1 from mysql.general_log where command_type = 'Execute' and argument like";
        self.texts(&format!("{query} '{pattern}'")).await.len()
    }

    /// Returns the first column of a query.
    pub(crate) async fn texts(&self, query: &str) -> Vec<String> {
        let mut connection = self.connect(self.name).await;
        let rows = sqlx::raw_sql(AssertSqlSafe(query.to_owned()))
            .fetch_all(&mut connection)
            .await
            .unwrap();
        rows.iter().map(|row| text(row, 0).unwrap_or_default()).collect()
    }

    /// Returns all rows of all tables.
    pub(crate) async fn tables(&self) -> Tables {
        let names = self
            .texts("select table_name from information_schema.tables where table_schema = database()")
            .await;
        let (mut connection, mut tables) = (self.connect(self.name).await, Tables::new());
        for name in names {
            let all = format!("select * from `{name}`");
            for row in sqlx::raw_sql(AssertSqlSafe(all))
                .fetch_all(&mut connection)
                .await
                .unwrap()
            {
                let columns = row
                    .columns()
                    .iter()
                    .map(|column| (column.name().to_owned(), text(&row, column.ordinal())));
                tables.insert((name.clone(), text(&row, 0).unwrap()), columns.collect());
            }
        }
        tables
    }

    /// Path of the file that describes the shop: the one that comes with Overdue, as far as a test has not changed it.
    pub(crate) fn file(&self) -> String {
        self.folder.join(format!("{}.toml", self.name)).display().to_string()
    }

    /// Replaces texts in the file of the shop.
    pub(crate) fn edit(&self, changes: &[(&str, &str)]) {
        self.describe(&std::fs::read_to_string(self.file()).unwrap(), changes);
        for (_, text) in changes {
            assert!(std::fs::read_to_string(self.file()).unwrap().contains(text), "{text}");
        }
    }

    pub(crate) fn describe(&self, text: &str, changes: &[(&str, &str)]) {
        let edited = changes
            .iter()
            .fold(text.to_owned(), |text, (from, to)| text.replace(from, to));
        std::fs::create_dir_all(&self.folder).unwrap();
        std::fs::write(self.file(), edited).unwrap();
    }

    /// Switches to the file of the first release with shop files.
    pub(crate) fn use_released_file(&self) {
        self.describe(
            &read(&format!("tests/shops/released/{}.toml", self.name)),
            &WITHOUT_GATEWAYS,
        );
    }

    /// States in the file that the test backdates its orders.
    pub(crate) fn allow_backdating(&self) {
        self.edit(&[("[orders]", "[orders]\nbackdated = true")]);
    }

    /// Returns a command of the program with the settings for this shop.
    pub(crate) fn command(&self, world: &World, arguments: &[&str]) -> Command {
        let mut command = world.command(arguments);
        command
            .env("OVERDUE_SHOP_FILE", self.file())
            .env("OVERDUE_SHOP_DATABASE_URL", self.url());
        command
    }

    /// Starts worker and others over this shop, with these settings.
    pub(crate) fn run(&self, world: &World, settings: &[(&str, &str)]) -> Process {
        let mut command = self.command(world, &["run"]);
        command.envs(settings.iter().copied());
        world.start_command(command)
    }

    /// Returns the database as a new process sees it, with the file that comes with Overdue.
    pub(crate) fn database(&self) -> Arc<dyn Connector> {
        self.database_at(&self.url())
    }

    /// Returns the same for another user, or behind a proxy.
    pub(crate) fn database_at(&self, url: &str) -> Arc<dyn Connector> {
        database(ShopFile::read(self.file().as_ref(), None).unwrap(), url)
    }

    /// Returns the order store of a process over this shop, with the file that comes with Overdue.
    pub(crate) fn store(&self, world: &World) -> Arc<dyn OrderStore> {
        self.store_by(world, ShopFile::read(self.file().as_ref(), None).unwrap())
    }

    pub(crate) fn store_by(&self, world: &World, file: ShopFile) -> Arc<dyn OrderStore> {
        let client = world.client(4, Purpose::Settle);
        let tables = TableBackend::new(database(file, &self.url()), client.clone());
        Arc::new(RemoteStore::new(Arc::new(tables), RemoteOrderTable::new(client)))
    }
}

pub(crate) fn database(file: ShopFile, url: &str) -> Arc<dyn Connector> {
    let url = MySqlUrl::parse(&url.to_owned().into()).unwrap();
    mysql::connector(file, url, None)
}

fn text(row: &MySqlRow, column: usize) -> Option<String> {
    // The text protocol returns each value as its text.
    row.try_get_unchecked::<Option<Vec<u8>>, _>(column)
        .unwrap()
        .map(|bytes| String::from_utf8_lossy(&bytes).into_owned())
}

/// Runs a command, and returns all that it prints.
pub(crate) async fn output_of(mut command: Command) -> String {
    let output = command.output().await.unwrap();
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

/// Waits until a query of Overdue's database counts so many rows. `rows` is the query after `from`.
pub(crate) async fn wait_for_rows(world: &World, count: i64, rows: &str) {
    let query = format!("select count(*) from {rows}");
    eventually(&format!("there are {count} of {rows}"), async || {
        world.number(&query).await == count
    })
    .await;
}

pub(crate) fn id(text: &str) -> OrderId {
    OrderId::new(text).unwrap()
}

/// Adds so many due orders to mall, with the IDs 1001, 1002 and so on, and a piece of the SKU 202 each.
pub(crate) async fn add_orders(shop: &Shop, count: u32) {
    let orders: Vec<String> = (1001..=1000 + count)
        .map(|id| format!("({id}, 1, '2026-01-05 10:00:00', 1, 0)"))
        .collect();
    shop.execute(&format!(
        "insert into oms_order (id, member_id, create_time, pay_amount, status) values {};
         insert into oms_order_item (order_id, product_sku_id, product_quantity)
             select id, 202, 1 from oms_order where id > 1000;
         update pms_sku_stock set lock_stock = {count} where id = 202",
        orders.join(", ")
    ))
    .await;
}

/// Loads orders, and returns requests to close them.
pub(crate) async fn load(store: &dyn OrderStore, ids: &[&str]) -> Vec<CloseRequest> {
    let ids: Vec<OrderId> = ids.iter().map(|text| id(text)).collect();
    let mut reply = store.load(&ids, None).await.unwrap();
    let request = |id: OrderId| match reply.items.remove(&id) {
        Some(ItemReply::Done(order)) => {
            let (deadline, revision) = (order.facts.deadline, order.revision);
            CloseRequest {
                id,
                deadline,
                revision,
                payments: Vec::new(),
                recheck: None,
            }
        }
        other => panic!("{id}: {other:?}"),
    };
    ids.into_iter().map(request).collect()
}

/// Returns what happened to an order.
pub(crate) fn reply_of<'a, T>(reply: &'a Reply<T>, text: &str) -> &'a ItemReply<T> {
    &reply.items[&id(text)]
}

/// Loads and closes orders, and returns their outcomes in the same order.
pub(crate) async fn close(database: &Arc<dyn Connector>, ids: &[OrderId]) -> Vec<Outcome> {
    try_close(database, ids).await.unwrap()
}

pub(crate) async fn try_close(database: &Arc<dyn Connector>, ids: &[OrderId]) -> Result<Vec<Outcome>, ConnectorError> {
    let (_, loaded) = database.load(ids).await.unwrap();
    let order = |id: &OrderId| match &loaded[id] {
        OrderLookup::Order(order) => (id.clone(), order.revision.clone()),
        other => panic!("{id}: {other:?}"),
    };
    let (_, results) = database.close(&ids.iter().map(order).collect::<Vec<_>>()).await?;
    Ok(ids.iter().map(|id| results[id].clone().unwrap()).collect())
}

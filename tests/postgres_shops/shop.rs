//! Test fixture: a small shop in the schema `Shop` of Overdue's own database, defined by `shop.sql` and `shop.toml`.
//! SKU 1 starts with a stock of 100, and each order takes two units.

use std::sync::Arc;

use connector::{CloseResult, Connector, ConnectorError, Report};
use connector_postgres::PostgresUrl;
use order::OrderId;
use shop_file::ShopFile;
use shop_types::ShopOrder;
use sqlx::{AssertSqlSafe, Connection as _, PgConnection, Row as _};
use tempfile::NamedTempFile;
use tests::{Process, World, eventually};
use tokio::process::Command;
use url::Url;

pub(crate) struct Shop {
    pub(crate) world: World,
    /// URL by which Overdue reaches the shop's tables.
    pub(crate) url: String,
    file: NamedTempFile,
}

impl Shop {
    /// Opens a shop with the unpaid orders 1 to 3, for tests without a process.
    pub(crate) async fn open() -> Self {
        let shop = Self::empty(World::without_broker().await).await;
        for id in 1..=3 {
            shop.place(id).await;
        }
        shop
    }

    pub(crate) async fn empty(world: World) -> Self {
        let shop = Self {
            url: world.database_url.clone(),
            world,
            file: NamedTempFile::new().unwrap(),
        };

        shop.execute(concat!("create schema \"Shop\";", include_str!("shop.sql")))
            .await;
        shop.write_file(include_str!("shop.toml"));
        shop
    }

    pub(crate) async fn finish(self) {
        let user = self.user();
        let count_users = format!("select count(*) from pg_roles where rolname = '{user}'");
        if self.world.query_i64(&count_users).await > 0 {
            self.execute(&format!("drop owned by {user} cascade; drop role {user}"))
                .await;
        }

        self.world.close().await;
    }

    /// Returns a role name that is unique to this test, because roles are shared by all databases.
    pub(crate) fn user(&self) -> String {
        format!("shop_user{}", self.file.path().file_name().unwrap().display())
            .replace('.', "_")
            .to_lowercase()
    }

    /// Lets the new user read and write the shop's tables. A role such as `pg_write_all_data` would also apply to the
    /// databases of other tests.
    pub(crate) async fn grant_all_tables(&self) {
        for objects in ["schema", "all tables in schema", "all sequences in schema"] {
            self.execute(&format!(r#"grant all on {objects} "Shop" to {}"#, self.user()))
                .await;
        }
    }

    /// Lets Overdue log in as a new user without privileges.
    pub(crate) async fn use_new_user(&mut self) {
        self.execute(&format!("create role {} login password 'secret'", self.user()))
            .await;

        let mut url = Url::parse(&self.url).unwrap();
        url.set_username(&self.user()).unwrap();
        url.set_password(Some("secret")).unwrap();
        self.url = url.into();
    }

    /// Places an order for two pieces of SKU 1.
    pub(crate) async fn place(&self, id: u32) {
        self.execute(&format!(
            r#"insert into "Order" (id) values ({id});
               insert into "OrderLine" values ({id}, 1, 2);
               update inventory set stock = stock - 2 where "skuId" = 1"#
        ))
        .await;
    }

    /// Runs statements as the shop, in one transaction.
    pub(crate) async fn execute(&self, statements: &str) {
        self.query_strings(statements).await;
    }

    /// Runs statements as the shop, in a transaction that remains open on the returned connection.
    pub(crate) async fn begin(&self, statements: &str) -> PgConnection {
        let mut connection = PgConnection::connect(&self.world.database_url).await.unwrap();
        run(
            &mut connection,
            &format!("set search_path = \"Shop\"; begin; {statements}"),
        )
        .await;
        connection
    }

    pub(crate) async fn query_strings(&self, query: &str) -> Vec<String> {
        let in_shop = format!("set local search_path = \"Shop\"; {query}");
        run(&mut *self.world.connection().await, &in_shop).await
    }

    /// Returns the status of each order and the stock of SKU 1, such as `EXPIRED UNPAID, stock 98`.
    pub(crate) async fn state(&self) -> String {
        let query = r#"
            select string_agg("orderStatus"::text, ' ' order by id)
                || ', stock ' || (select stock from inventory where "skuId" = 1)
            from "Order""#;
        self.query_strings(query).await.remove(0)
    }

    pub(crate) async fn wait_for_state(&self, expected: &str) {
        eventually(expected, async || self.state().await == expected).await;
    }

    /// Waits until `select … from {rows}` finds a row in Overdue's tables or in the catalog.
    pub(crate) async fn wait_for_row(&self, rows: &str) {
        eventually(rows, async || {
            self.world.query_i64(&format!("select count(*) from {rows}")).await > 0
        })
        .await;
    }

    /// Replaces a string in the shop file.
    pub(crate) fn edit_file(&self, from: &str, to: &str) {
        assert!(self.file_text().contains(from), "{from}");
        self.write_file(&self.file_text().replace(from, to));
    }

    /// Makes `token` the ID in the file.
    pub(crate) fn use_uuids(&self) {
        self.edit_file("id = \"id\"", "id = \"token\"");
        self.edit_file(r#"select "orderId""#, "select token");
        self.edit_file(
            r#"where "orderId" in"#,
            r#"join "Order" o on o.id = "orderId" where token in"#,
        );
        self.edit_file("values (:order_id,", "values (0,");
    }

    pub(crate) fn append_to_file(&self, text: &str) {
        self.write_file(&(self.file_text() + text + "\n"));
    }

    /// Adds a step that runs once per order.
    pub(crate) fn add_change(&self, change: &str) {
        self.append_to_file(&format!("[[close.step]]\nmust_change = [{change:?}]"));
    }

    pub(crate) fn write_file(&self, text: &str) {
        std::fs::write(&self.file, text).unwrap();
    }

    pub(crate) fn file_path(&self) -> &str {
        self.file.path().to_str().unwrap()
    }

    fn file_text(&self) -> String {
        std::fs::read_to_string(&self.file).unwrap()
    }

    pub(crate) fn parsed_url(&self) -> PostgresUrl {
        PostgresUrl::parse(&self.url.as_str().into()).unwrap()
    }

    pub(crate) fn connector(&self) -> Arc<dyn Connector> {
        connector_postgres::connector(
            ShopFile::parse("shop.toml", &self.file_text()).unwrap(),
            self.parsed_url(),
            None,
        )
    }

    pub(crate) async fn check(&self) -> Report {
        self.connector().check(&[], &[]).await.unwrap()
    }

    pub(crate) async fn close(&self, ids: &[&str]) -> Vec<CloseResult> {
        close(&*self.connector(), ids).await.unwrap()
    }

    pub(crate) fn command(&self, arguments: &[&str]) -> Command {
        let mut command = self.world.command(arguments);
        command
            .env("OVERDUE_SHOP_FILE", self.file.path())
            .env("OVERDUE_SHOP_DATABASE_URL", &self.url);
        command
    }

    /// Starts Overdue, and waits until it searches for orders.
    pub(crate) async fn start(&self, settings: Vec<(&str, String)>) -> Process {
        let mut command = self.command(&["run"]);
        command.envs(settings);

        let process = self.world.start_command(command);
        self.wait_for_row("order_book where searched_to is not null").await;
        process
    }
}

/// Runs statements, and returns the first column of all their rows.
pub(crate) async fn run(connection: &mut PgConnection, statements: &str) -> Vec<String> {
    let rows = sqlx::raw_sql(AssertSqlSafe(statements))
        .fetch_all(connection)
        .await
        .unwrap();
    rows.iter().map(|row| row.get_unchecked(0)).collect()
}

pub(crate) fn id(text: &str) -> OrderId {
    OrderId::new(text).unwrap()
}

pub(crate) async fn load(connector: &dyn Connector, order: &str) -> ShopOrder {
    let (_, mut found) = connector.load(&[id(order)]).await.unwrap();

    match found.remove(&id(order)) {
        Some(Ok(order)) => order,
        other => panic!("{order}: {other:?}"),
    }
}

/// Loads and closes orders, and returns their outcomes in the order of `ids`.
pub(crate) async fn close(connector: &dyn Connector, ids: &[&str]) -> Result<Vec<CloseResult>, ConnectorError> {
    let mut orders = Vec::new();
    for order in ids {
        orders.push((id(order), load(connector, order).await.revision));
    }

    let (_, results) = connector.close(&orders, None).await?;
    Ok(orders.iter().map(|(id, _)| results[id].clone()).collect())
}

/// Returns the problems in a report as text, which is empty if the check passed.
pub(crate) fn problems(report: &Report) -> String {
    report.errors().map(|finding| format!("{finding}\n")).collect()
}

/// Returns the problems and notes in a report as text.
pub(crate) fn findings(report: &Report) -> String {
    report
        .findings
        .iter()
        .map(|(_, finding)| format!("{finding}\n"))
        .collect()
}

/// Returns the statement that creates the trigger function `hook`.
pub(crate) fn trigger_function(body: &str) -> String {
    format!("create function hook() returns trigger language plpgsql as $$ begin {body}; return null; end $$;")
}

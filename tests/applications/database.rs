//! Databases of test shops.

use std::sync::atomic::{AtomicU32, Ordering};

use sqlx::{AssertSqlSafe, Connection as _, PgConnection};
use tests::{World, env, eventually};
use url::Url;

/// Database on the test server. Its name follows the pattern of `World`, so that the next run deletes any leftover.
pub(crate) struct Database {
    pub(crate) name: String,
    pub(crate) url: Url,
}

impl Database {
    /// Creates an empty database. A world must exist, because the first one deletes all databases with such names.
    pub(crate) async fn empty(_: &World) -> Self {
        Self::from_template("template0").await
    }

    /// Ends all sessions of this database, and copies it.
    pub(crate) async fn copy(&self) -> Self {
        execute_on_server(&format!(
            "select pg_terminate_backend(pid) from pg_stat_activity where datname = '{}' and usename = current_user",
            self.name
        ))
        .await;

        Self::from_template(&self.name).await
    }

    /// Ends all sessions of this database, and replaces it with a copy.
    pub(crate) async fn replace_with(&self, copy: Self) {
        execute_on_server(&format!("drop database {} with (force)", self.name)).await;
        execute_on_server(&format!("alter database {} rename to {}", copy.name, self.name)).await;
    }

    async fn from_template(template: &str) -> Self {
        // Starts high to avoid the numbers of worlds, which count from 1.
        static NUMBER: AtomicU32 = AtomicU32::new(1_000_000);
        let name = format!("t{}_{}", std::process::id(), NUMBER.fetch_add(1, Ordering::Relaxed));
        execute_on_server(&format!("create database {name} template {template}")).await;

        let mut url = Url::parse(&env("OVERDUE_DATABASE_URL")).unwrap();
        url.set_path(&name);
        Self { name, url }
    }

    /// Creates a user without privileges, named like the database, and returns its URL.
    pub(crate) async fn create_user(&self) -> Url {
        let name = &self.name;
        execute_on_server(&format!(
            "drop user if exists {name}; create user {name} password 'test'"
        ))
        .await;

        let mut url = self.url.clone();
        url.set_username(name).unwrap();
        url.set_password(Some("test")).unwrap();
        url
    }

    /// Lets the user of [`Self::create_user`] read the whole database.
    pub(crate) async fn grant_select_on_all_tables(&self) {
        let grant = format!("grant select on all tables in schema public to {}", self.name);
        self.execute(&grant).await;
    }

    /// Runs statements, and returns their session, which keeps its locks until it is dropped.
    pub(crate) async fn execute(&self, statements: &str) -> PgConnection {
        execute(self.url.as_str(), statements).await
    }

    /// Returns the first column of a query.
    pub(crate) async fn query_strings(&self, query: &str) -> Vec<String> {
        let mut connection = PgConnection::connect(self.url.as_str()).await.unwrap();
        sqlx::query_scalar(AssertSqlSafe(query))
            .fetch_all(&mut connection)
            .await
            .expect(query)
    }

    /// Waits until at least `count` sessions wait for a lock.
    pub(crate) async fn wait_for_blocked_sessions(&self, count: usize) {
        let query =
            "select query from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'";
        let are_blocked = async || self.query_strings(query).await.len() >= count;

        eventually(&format!("{count} sessions are blocked"), are_blocked).await;
    }

    /// Deletes the database and its user.
    pub(crate) async fn delete(self) {
        execute_on_server(&format!("drop database {} with (force)", self.name)).await;
        execute_on_server(&format!("drop user if exists {}", self.name)).await;
    }
}

async fn execute_on_server(statements: &str) {
    execute(&env("OVERDUE_DATABASE_URL"), statements).await;
}

async fn execute(url: &str, statements: &str) -> PgConnection {
    let mut connection = PgConnection::connect(url).await.unwrap();
    sqlx::raw_sql(AssertSqlSafe(statements))
        .execute(&mut connection)
        .await
        .expect(statements);
    connection
}

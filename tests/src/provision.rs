//! Creates and deletes the databases and virtual hosts of worlds.
//!
//! A world is named `t<process ID>_<count>`, so that a later process can recognize leftovers. It deletes the worlds of
//! failed tests, and reuses the virtual hosts of the others.
//!
//! Mutation testing (`make guards`) has several parallel *slots*, each of which runs one process per test. There, names
//! start with the slot, and all processes share one template database.

use std::fs::File;
use std::path::PathBuf;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU32, Ordering};

use broker::Topology;
use reqwest::Method;
use serde_json::json;
use sqlx::{AssertSqlSafe, Connection as _, PgConnection};
use tokio::sync::OnceCell;
use url::Url;

use crate::servers::{administer, install, with_path};
use crate::{databases, env, management, vhosts};

/// Number of virtual hosts that a process takes over. Even idle ones keep the broker busy.
const REUSED_MAX: usize = 12;

/// Returns the name of the slot of `make guards` in which this process runs.
fn slot() -> Option<String> {
    let folder = PathBuf::from(std::env::var_os("GUARDS_FOLDER")?);
    Some(folder.file_name()?.to_str()?.to_owned())
}

/// Returns the name of the database that the others are copied from.
fn template() -> String {
    if slot().is_some() {
        "guards_template".to_owned()
    } else {
        format!("{}0", name_prefix())
    }
}

/// Returns a name that no other world has.
pub(crate) fn new_name() -> String {
    static COUNT: AtomicU32 = AtomicU32::new(1);

    format!("{}{}", name_prefix(), COUNT.fetch_add(1, Ordering::Relaxed))
}

fn name_prefix() -> String {
    let slot = slot().map_or("t".to_owned(), |slot| slot + "_");
    format!("{slot}{}_", std::process::id())
}

/// Returns true if this process may reuse and delete leftovers. Only one process at a time may, because a reused
/// virtual host keeps its name, and still looks like a leftover to others.
fn owns_leftovers() -> bool {
    static LOCK: LazyLock<Option<File>> = LazyLock::new(|| {
        let url: Url = env("OVERDUE_DATABASE_URL").parse().expect("a URL");
        let name = format!("overdue-tests-{}.lock", url.port().unwrap_or_default());

        let file = File::create(std::env::temp_dir().join(name)).ok()?;
        file.try_lock().ok().map(|()| file)
    });

    LOCK.is_some()
}

/// Returns true if the process that created a world has exited. Must be called before this process creates one, because
/// an earlier process may have had the same ID.
fn is_left_over(name: &str) -> bool {
    if let Some(slot) = slot() {
        return name.starts_with(&format!("{slot}_"));
    }

    let Some((process, _)) = name.strip_prefix('t').and_then(|rest| rest.split_once('_')) else {
        return false;
    };
    process
        .parse()
        .is_ok_and(|id: u32| id == std::process::id() || (owns_leftovers() && !local_servers::is_running(id)))
}

/// Deletes the worlds of earlier runs and creates the template, once for the process.
pub(crate) async fn prepare_servers() {
    static PREPARED: OnceCell<()> = OnceCell::const_new();
    install();

    let prepare = async || {
        let mut admin = admin_connection().await;
        for name in database_names(&mut admin)
            .await
            .iter()
            .filter(|name| is_left_over(name))
        {
            // A test that has left its database may also have left limits or clients in its virtual host.
            let is_template = name.ends_with("_0");
            if slot().is_none() && !is_template {
                delete_vhost(name).await;
            }
            delete_database(name).await;
        }

        // One process at a time checks for the template. The lock is released when the connection closes.
        execute(&mut admin, "select pg_advisory_lock(4712)").await;
        if !database_names(&mut admin).await.contains(&template()) {
            create_template(&mut admin).await;
        }

        // A slot runs one test per process, which leaves nothing to reuse.
        if slot().is_none() {
            let mut connection = connect_to(&template()).await;
            let recorded = databases::record_clean_state(&mut connection).await;
            recorded.expect("the template can be read; its user must be a superuser");
            connection.close().await.expect("the template is free to be copied");
        }
    };
    PREPARED.get_or_init(prepare).await;
}

/// Migrates a new database and then renames it, so that a killed process never leaves an incomplete template.
async fn create_template(admin: &mut PgConnection) {
    let draft = new_name();
    execute(admin, &format!("create database {draft}")).await;

    let mut connection = connect_to(&draft).await;
    database::migrate(&mut connection).await.expect("the migrations apply");
    compact_catalogue(&mut connection).await;
    connection.close().await.expect("the template is free to be copied");

    execute(admin, &format!("alter database {draft} rename to {}", template())).await;
}

/// Rewrites the catalogue without the dead rows of the migrations, because every test copies it.
async fn compact_catalogue(template: &mut PgConnection) {
    let tables = "select string_agg(relname, ', ') from pg_class
                  where relnamespace = 'pg_catalog'::regnamespace and relkind = 'r' and not relisshared
                    and pg_relation_size(oid) > 0";
    let tables: String = sqlx::query_scalar(tables)
        .fetch_one(&mut *template)
        .await
        .expect("the catalogue");

    execute(template, &format!("vacuum full {tables}")).await;
}

/// Takes over the leftover virtual hosts that have the `reusable` topology, and deletes the others. Only the first call
/// of a process has an effect.
pub(crate) async fn prepare_broker(reusable: Option<&Topology>) {
    static PREPARED: OnceCell<()> = OnceCell::const_new();

    let prepare = async || {
        let mut reused = 0;
        for name in vhost_names().await.iter().filter(|name| is_left_over(name)) {
            // If an earlier process had the ID of this one, a new world could get the same name.
            if let Some(topology) = reusable
                && reused < REUSED_MAX
                && !name.starts_with(&name_prefix())
                && vhosts::take_over(name, topology).await
            {
                reused += 1;
            } else {
                delete_vhost(name).await;
            }
        }
    };
    PREPARED.get_or_init(prepare).await;
}

/// Creates an empty virtual host and returns its name.
pub(crate) async fn new_vhost() -> String {
    let name = new_name();
    management(Method::PUT, &["vhosts", &name], Some(json!({}))).await;

    let user = env("OVERDUE_AMQP_URL")
        .parse::<Url>()
        .expect("a URL")
        .username()
        .to_owned();
    let permissions = json!({ "configure": ".*", "write": ".*", "read": ".*" });
    management(Method::PUT, &["permissions", &name, &user], Some(permissions)).await;

    name
}

pub(crate) async fn delete_vhost(name: &str) {
    if vhost_names().await.iter().any(|vhost| vhost == name) {
        management(Method::DELETE, &["vhosts", name], None).await;
    }
}

async fn vhost_names() -> Vec<String> {
    let vhosts = management(Method::GET, &["vhosts"], None).await;
    vhosts
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(|vhost| vhost["name"].as_str().map(str::to_owned))
        .collect()
}

/// Provides an empty database with the schema under this name.
pub(crate) async fn open_database(name: &str) {
    if !databases::take(name).await {
        let create = format!("create database {name} template {}", template());
        administer(create).await.expect("the template can be copied");
    }
}

/// Returns a database to the pool, or drops it if it cannot be reused.
pub(crate) async fn close_database(name: &str) {
    let spare_name = new_name();
    if !databases::give_back(name, &spare_name).await {
        delete_database(name).await;
        delete_database(&spare_name).await;
    }
}

async fn delete_database(name: &str) {
    let drop = format!("drop database if exists {name} with (force)");
    administer(drop).await.expect("the database can be dropped");
}

async fn database_names(admin: &mut PgConnection) -> Vec<String> {
    let names = r"select datname from pg_database where datname ~ '^(t\d+_\d+|g\d+_\w+|guards_template)$'";
    sqlx::query_scalar(names).fetch_all(admin).await.expect("databases")
}

async fn admin_connection() -> PgConnection {
    PgConnection::connect(&env("OVERDUE_DATABASE_URL"))
        .await
        .expect("the database server is reachable")
}

async fn connect_to(database: &str) -> PgConnection {
    let url = with_path(&env("OVERDUE_DATABASE_URL"), database);
    PgConnection::connect(&url).await.expect(database)
}

pub(crate) async fn execute(connection: &mut PgConnection, statements: &str) {
    sqlx::raw_sql(AssertSqlSafe(statements))
        .execute(connection)
        .await
        .expect(statements);
}

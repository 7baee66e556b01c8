//! Connections to PostgreSQL and RabbitMQ, made from the settings. PostgreSQL has two drivers here: a "connection" or
//! "pool" belongs to sqlx, and a "client" is a pool of tokio-postgres. Functions named `migrated_…` also check the
//! schema.

use broker::Broker;
use database::{Client, Purpose, SqlxConnection, SqlxPool};
use settings::failure::{Failure, Kind};
use settings::{BrokerSettings, DatabaseSettings};
use store::mode::Mode;
use store::sql::WATCHING;

/// Probes the database, and returns a connection to it.
pub async fn database(settings: &DatabaseSettings) -> Result<SqlxConnection, Failure> {
    probe(settings).await?;
    Ok(pool(settings, 1, Purpose::Shop)?.get().await?)
}

/// Returns a connection to a database with the schema of this version.
pub async fn migrated_database(settings: &DatabaseSettings) -> Result<SqlxConnection, Failure> {
    let mut connection = database(settings).await?;
    check_schema(settings, &mut connection).await?;
    Ok(connection)
}

/// Returns a client with one connection, after a check that the database has the schema of this version.
pub async fn migrated_client(settings: &DatabaseSettings) -> Result<Client, Failure> {
    migrated_database(settings).await?;
    single_client(settings)
}

/// Returns a pool of sqlx for a database with the schema of this version. The connection that checked the schema stays
/// in it.
pub(crate) async fn migrated_pool(
    settings: &DatabaseSettings,
    connections_max: usize,
    purpose: Purpose,
) -> Result<SqlxPool, Failure> {
    probe(settings).await?;
    let pool = pool(settings, connections_max, purpose)?;
    check_schema(settings, &mut pool.get().await?).await?;
    Ok(pool)
}

/// Checks the schema, within a time limit, because sqlx does not notice that a server has vanished.
async fn check_schema(settings: &DatabaseSettings, connection: &mut SqlxConnection) -> Result<(), Failure> {
    tokio::time::timeout(2 * settings.statement_timeout.0, database::check(&mut *connection))
        .await
        .map_err(|_| Failure::outage("the database does not respond"))??;
    Ok(())
}

/// Tests the server with tokio-postgres before sqlx connects, because sqlx checks certificates less strictly: it trusts
/// the system's CAs even if the URL names others.
async fn probe(settings: &DatabaseSettings) -> Result<(), Failure> {
    Ok(single_client(settings)?.probe().await?)
}

/// Returns a pool of sqlx. It connects when a connection is first needed.
pub fn pool(settings: &DatabaseSettings, connections_max: usize, purpose: Purpose) -> Result<SqlxPool, Failure> {
    Ok(SqlxPool::new(
        &settings.url()?,
        &settings.pool(connections_max, purpose),
    )?)
}

/// Returns a pool of tokio-postgres. It connects when a connection is first needed.
pub fn client(settings: &DatabaseSettings, connections_max: usize, purpose: Purpose) -> Result<Client, Failure> {
    Ok(Client::new(&settings.url()?, &settings.pool(connections_max, purpose))?)
}

/// Returns a client with one connection, for commands and checks.
pub fn single_client(settings: &DatabaseSettings) -> Result<Client, Failure> {
    client(settings, 1, Purpose::Shop)
}

/// Fails if a column of orders, items or stock has a type that statements cannot use. The tables may be the shop's own.
pub async fn check_columns(client: &Client) -> Result<(), Failure> {
    let unfit = store::orders::unfit_columns(client).await?;
    if unfit.is_empty() {
        return Ok(());
    }

    let error = format!(
        "{}; docs/reference/own-tables.md lists the required columns",
        unfit.join("; ")
    );
    Err(Failure::new(Kind::Mismatch, error))
}

/// Fails during a dry run, in which Overdue changes no order and no stock.
pub async fn reject_watch(client: &Client) -> Result<(), Failure> {
    match Mode::of(client).await? {
        Mode::Watching => Err(Failure::negative(WATCHING)),
        Mode::Closing => Ok(()),
    }
}

/// Returns a broker, after a test connection to it.
pub async fn broker(settings: &BrokerSettings, name: &str) -> Result<Broker, Failure> {
    let broker = unprobed_broker(settings, name)?;
    broker.probe().await?;
    Ok(broker)
}

/// Returns a broker without connecting to it.
pub fn unprobed_broker(settings: &BrokerSettings, name: &str) -> Result<Broker, Failure> {
    let broker = Broker::new(&broker::BrokerSettings {
        url: settings.url()?,
        ca_file: settings.amqp_ca_file.clone(),
        name: format!("overdue {name}"),
        id_fields: settings.order_id_field.clone().unwrap_or_default(),
    })?;

    Ok(broker.with_url_file(settings.amqp_url_file.clone()))
}

use std::collections::HashMap;

use order::OrderId;
use sqlx::Connection as _;
use sqlx::mysql::MySqlConnection;
use time::OffsetDateTime;
use tokio::sync::OnceCell;

use super::bulk_updates::BulkUpdates;
use super::columns::{Columns, Schema};
use super::held_rows::HeldRows;
use super::load::{now, read};
use super::shop_order::LoadedShopOrder;
use super::turns::Turns;
use crate::connection::{Connections, ReadUrl, Server, ShopError, ShopFault, ShopUrl};
use crate::file::{BadShopFile, PaymentRecord, ShopFile};

/// `ShopDatabase` is the entry to this crate: the connections to a shop's database, and the shop file with the SQL for
/// its orders. Other files add the methods that close, pay, search and check.
pub struct ShopDatabase {
    pub(crate) file: ShopFile,
    address: String,
    /// Name of the database in the URL.
    database: String,
    pub(crate) connections: Connections,
    columns: OnceCell<Columns>,
    pub(super) bulk_updates: OnceCell<BulkUpdates>,
    pub(super) held_rows: HeldRows,
    pub(super) turns: Turns,
}

/// Maximum number of orders per transaction. A larger one would keep customers waiting for its locks.
pub(super) const TRANSACTION_ORDERS_MAX: usize = 32;

/// Seconds for which a statement waits for a row that a customer has locked. Other customers wait meanwhile for the
/// rows that the close has locked.
const LOCK_WAIT_S: u32 = 1;

impl ShopDatabase {
    /// Returns the database that the file describes, without connecting yet. `url` replaces the URL in the file.
    /// `read_again` supplies a new URL after a refused login.
    pub fn new(mut file: ShopFile, url: Option<ShopUrl>, read_again: Option<ReadUrl>) -> Result<Self, BadShopFile> {
        let url = file.url_or(url)?;
        file.time_zone = file.time_zone.or_else(|| url.time_zone.clone());
        let connections = Connections::new(url.clone(), read_again, file.time_zone.clone(), LOCK_WAIT_S);
        Ok(Self {
            file,
            address: url.address(),
            database: url.database,
            connections,
            columns: OnceCell::new(),
            bulk_updates: OnceCell::new(),
            held_rows: HeldRows::default(),
            turns: Turns::default(),
        })
    }

    /// Returns host, port and database, for messages.
    #[must_use]
    pub fn address(&self) -> &str {
        &self.address
    }

    /// Returns the table of orders with its database, as `mall.oms_order`.
    #[must_use]
    pub fn table(&self) -> String {
        let table = self.file.orders.table.text.replace('`', "");
        if table.contains('.') { table } else { format!("{}.{table}", self.database) }
    }

    /// Returns the file's advice on how to turn off the shop's own timeout.
    #[must_use]
    pub fn own_timeout(&self) -> Option<&str> {
        self.file.own_timeout.as_deref()
    }

    /// Returns true if the file has a query for trades at gateways.
    #[must_use]
    pub fn has_trades(&self) -> bool {
        self.file.orders.trades.is_some()
    }

    /// Returns the gateways that Overdue does not query, because the file leaves their payments to the shop's tables.
    #[must_use]
    pub fn unqueried_gateways(&self) -> &[String] {
        &self.file.orders.unqueried_gateways
    }

    /// Returns the URL of the service that records payments which the shop has missed, if the file names one.
    #[must_use]
    pub fn payment_service(&self) -> Option<&str> {
        match &self.file.payment {
            PaymentRecord::Service(url) => Some(url),
            _ => None,
        }
    }

    /// Checks that orders can be loaded and closed, as far as that does not depend on single orders. Returns the time
    /// of the database.
    pub async fn ready(&self) -> Result<OffsetDateTime, ShopError> {
        self.connections
            .call(async |connection| {
                if Server::read(connection).await?.is_read_only {
                    let text = format!("{} is read-only: name the primary server", self.address);
                    return Err(ShopError::new(ShopFault::Unreachable, text));
                }
                self.schema(connection).await?;
                now(connection).await
            })
            .await
    }

    /// Loads orders. Also returns the time of the database. Orders that do not exist are missing.
    pub async fn load(
        &self,
        ids: &[OrderId],
    ) -> Result<(OffsetDateTime, HashMap<OrderId, LoadedShopOrder>), ShopError> {
        let snapshot = self.read_at_primary(async |transaction, schema| read(transaction, schema, ids).await).await?;
        Ok((snapshot.now, snapshot.orders()))
    }

    /// Returns the schema. The types of the columns are read once.
    pub(crate) async fn schema(&self, connection: &mut MySqlConnection) -> Result<Schema<'_>, ShopError> {
        let columns = *self.columns.get_or_try_init(|| Columns::read(connection, &self.file)).await?;
        Ok(Schema { file: &self.file, columns })
    }

    /// Runs `read` in a transaction, so that a database proxy sends it to the primary server. Other queries may go to a
    /// replica, which does not have the newest orders yet.
    pub(crate) async fn read_at_primary<T>(
        &self,
        read: impl AsyncFnOnce(&mut MySqlConnection, Schema<'_>) -> Result<T, ShopError>,
    ) -> Result<T, ShopError> {
        let reading = self.connections.call(async |connection| {
            let schema = self.schema(connection).await?;
            let mut transaction = connection.begin().await?;
            let result = read(&mut transaction, schema).await?;
            transaction.commit().await?;
            Ok(result)
        });
        reading.await
    }
}

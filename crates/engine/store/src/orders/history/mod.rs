//! Orders of any status with every trade that they have had, for reconciliations. Nothing is locked or changed.

use database::Client;
use order::Money;
use postgres_from_row::FromRow;
use shop_types::{CreationRange, ShopStatus, Trade};
use time::OffsetDateTime;
use tokio_postgres::Row;

use crate::StoreError;

/// Maximum number of orders that one statement reads.
const PAGE_ROWS: u16 = 2048;

/// Read access to the orders, copies and trades in Overdue's database.
#[derive(Clone)]
pub struct OrderHistory {
    client: Client,
}

/// Part of a list of order IDs. It may be empty without being the last.
#[derive(Debug, FromRow)]
pub struct IdPage {
    /// IDs of the orders.
    pub ids: Vec<String>,
    /// ID after which the next page starts, unless this is the last.
    pub next: Option<String>,
}

/// Facts that Overdue's database has under one order ID.
#[derive(Debug)]
pub struct OrderRecord {
    /// ID of the order.
    pub id: String,
    /// Status in `orders`, if that has a row. The copy of an unclassified order is cancelled.
    pub status: Option<ShopStatus>,
    /// Amount to be paid, which a view may lack.
    pub amount: Option<Money>,
    /// Time of creation.
    pub created_at: Option<OffsetDateTime>,
    /// Payment deadline.
    pub deadline: Option<OffsetDateTime>,
    /// Time of the payment. A copy may have the time at which Overdue noticed it.
    pub paid_at: Option<OffsetDateTime>,
    /// Transaction that has paid the order.
    pub transaction_id: Option<String>,
    /// Default gateway, if it accepts the ID as a trade number.
    pub default_gateway: Option<String>,
    /// True if the order has a row in `payments`.
    pub has_attempts: bool,
    /// Trades of attempts and received payments. They may repeat.
    pub trades: Vec<Trade>,
    /// Trades that the latest dry run has seen. They may repeat.
    pub watched_trades: Vec<Trade>,
    /// Time at which that dry run first saw the ID.
    pub watched_since: Option<OffsetDateTime>,
}

impl OrderHistory {
    /// Returns a reader that uses these connections.
    #[must_use]
    pub fn new(client: &Client) -> Self {
        Self {
            client: client.replanning(),
        }
    }

    /// Returns a page of the orders or copies that may have been created in this range. `after` is empty at first.
    pub async fn page(&self, range: CreationRange, after: &str) -> Result<IdPage, StoreError> {
        self.id_page(include_str!("page.sql"), range, after).await
    }

    /// As [`Self::page`], for remote orders that have no copy because only a dry run has seen them.
    pub async fn watched_page(&self, range: CreationRange, after: &str) -> Result<IdPage, StoreError> {
        self.id_page(include_str!("watched_page.sql"), range, after).await
    }

    /// Returns these IDs and those of the orders that share recorded trades with them, each once.
    pub async fn linked(&self, ids: &[String]) -> Result<Vec<String>, StoreError> {
        Ok(self.client.query_value(include_str!("linked.sql"), &[&ids]).await?)
    }

    /// Returns a record for each ID, even for an unknown one.
    pub async fn read(&self, ids: &[String]) -> Result<Vec<OrderRecord>, StoreError> {
        let mut records = Vec::with_capacity(ids.len());

        for batch in ids.chunks(PAGE_ROWS.into()) {
            for row in self.client.query(include_str!("read.sql"), &[&batch]).await? {
                records.push(record(&row)?);
            }
        }

        Ok(records)
    }

    /// Returns the time before which ended orders may have lost their records.
    pub async fn pruned_before(&self) -> Result<Option<OffsetDateTime>, StoreError> {
        let select = "select max(pruned_before) from order_policy";
        Ok(self.client.query_value(select, &[]).await?)
    }

    async fn id_page(&self, select: &str, range: CreationRange, after: &str) -> Result<IdPage, StoreError> {
        let rows = i64::from(PAGE_ROWS);
        let row = self
            .client
            .query_one(select, &[&after, &range.since, &range.until, &rows])
            .await?;

        Ok(IdPage::try_from_row(&row)?)
    }
}

fn record(row: &Row) -> Result<OrderRecord, StoreError> {
    let gateways: Vec<String> = row.try_get("gateways")?;
    let trade_nos: Vec<String> = row.try_get("trade_nos")?;
    let are_watched: Vec<bool> = row.try_get("are_watched")?;

    let mut trades = Vec::new();
    let mut watched_trades = Vec::new();
    for ((gateway, trade_no), is_watched) in gateways.into_iter().zip(trade_nos).zip(are_watched) {
        let list = if is_watched { &mut watched_trades } else { &mut trades };
        list.push(Trade { gateway, trade_no });
    }

    let status: Option<&str> = row.try_get("status")?;
    let minor: Option<i64> = row.try_get("amount_minor")?;
    let currency: Option<String> = row.try_get("currency")?;

    Ok(OrderRecord {
        id: row.try_get("id")?,
        status: status.and_then(|status| status.parse().ok()),
        amount: minor.zip(currency).map(|(minor, currency)| Money { minor, currency }),
        created_at: row.try_get("created_at")?,
        deadline: row.try_get("deadline")?,
        paid_at: row.try_get("paid_at")?,
        transaction_id: row.try_get("transaction_id")?,
        default_gateway: row.try_get("default_gateway")?,
        has_attempts: row.try_get("has_attempts")?,
        trades,
        watched_trades,
        watched_since: row.try_get("watched_since")?,
    })
}

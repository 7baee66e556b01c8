//! Records a payment that the shop has missed in its tables, with the statements under `[payment]` in the shop file.

use order::{OrderId, OrderStatus};
use sqlx::Connection as _;
use sqlx::mysql::MySqlConnection;
use time::{OffsetDateTime, PrimitiveDateTime, UtcOffset};

use super::apply::{Settling, apply};
use super::columns::{Columns, Schema};
use super::database::ShopDatabase;
use super::load::{lock_orders, read};
use super::row_locks::Locking;
use super::runner::Runner;
use super::shop_order::ShopTrade;
use super::values::ORDER_ID;
use crate::connection::{ShopError, ShopFault};
use crate::file::PaymentRecord;
use crate::statement::Query;
use crate::value::{Row, Value};

/// Payment that a gateway has received.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShopPayment {
    /// Order that was paid.
    pub id: OrderId,
    /// Trade that was paid. All waiting orders of the trade are paid by it.
    pub trade: ShopTrade,
    /// Gateway's own number of the payment.
    pub transaction_id: String,
    /// Time of the payment. `None` stands for the present.
    pub paid_at: Option<OffsetDateTime>,
    /// Amount in the smallest unit of the currency.
    pub amount_minor: i64,
}

impl ShopDatabase {
    /// Returns true if the file has statements that record payments.
    #[must_use]
    pub fn records_payments(&self) -> bool {
        matches!(self.file.payment, PaymentRecord::Statements(_))
    }

    /// Records a payment by the statements of the file, for those orders of its trade that still wait, and returns
    /// them. After an error, the payment may or may not be recorded.
    pub async fn record_payment(&self, payment: &ShopPayment) -> Result<Vec<OrderId>, ShopError> {
        let PaymentRecord::Statements(settlement) = &self.file.payment else { return Ok(Vec::new()) };
        self.connections
            .call(async |connection| {
                let schema = self.schema(connection).await?;
                let mut transaction = connection.begin().await?;
                let ids = payment.lock_trade(&mut transaction, schema).await?;
                if !ids.is_empty() {
                    let values = payment.values(&mut transaction, schema.columns).await?;
                    let settling = Settling { settlement, payment: Some(&values) };
                    let mut runner = Runner { file: &self.file, locking: Locking::InTurn, bulk_updates: None };
                    apply(&mut transaction, schema, settling, &ids, &self.held_rows, &mut runner).await?;
                }
                transaction.commit().await.map_err(ShopError::of_commit)?;
                Ok(ids)
            })
            .await
    }
}

impl ShopPayment {
    /// Locks the paid order and the others of its trade, and returns those that still wait once they are locked.
    async fn lock_trade(
        &self,
        connection: &mut MySqlConnection,
        schema: Schema<'_>,
    ) -> Result<Vec<OrderId>, ShopError> {
        let trades = read(connection, schema, std::slice::from_ref(&self.id)).await?.trades;
        let mut ids: Vec<OrderId> =
            trades.into_iter().filter(|(_, trade)| *trade == self.trade).map(|(id, _)| id).collect();
        ids.push(self.id.clone());
        ids.sort_unstable();
        ids.dedup();
        let values: Vec<Value> = ids.iter().filter_map(|id| schema.columns.id(id)).collect();
        lock_orders(connection, schema.file, &values).await?;
        let rows = read(connection, schema, &ids).await?.rows;
        let waits = |id: &OrderId| matches!(rows.get(id), Some(Ok(row)) if row.status == OrderStatus::Pending);
        ids.retain(waits);
        Ok(ids)
    }

    /// Returns the values of the parameters. Times are in the session's time zone.
    pub(crate) async fn values(&self, connection: &mut MySqlConnection, columns: Columns) -> Result<Row, ShopError> {
        let paid_at = self.paid_at.unwrap_or_else(OffsetDateTime::now_utc).to_offset(UtcOffset::UTC);
        let paid_at = Value::DateTime(PrimitiveDateTime::new(paid_at.date(), paid_at.time()));
        let mut local = Query::new("select cast(convert_tz(");
        let rows =
            local.values(&[paid_at]).text(", '+00:00', @@session.time_zone) as datetime)").rows(connection).await?;
        let local = rows.first().map(|row| row.at(0).clone());
        let local =
            local.ok_or_else(|| ShopError::new(ShopFault::Unreachable, "the database returned no time".to_owned()))?;
        let text = |text: &str| Value::Text(text.to_owned());
        let values = [
            (ORDER_ID, columns.id(&self.id).unwrap_or(Value::Null)),
            ("gateway", text(&self.trade.gateway)),
            ("trade_no", text(&self.trade.trade_no)),
            ("transaction_id", text(&self.transaction_id)),
            ("paid_at", local),
            ("amount_minor", Value::Int(self.amount_minor)),
        ];
        Ok(Row(values.map(|(name, value)| (name.to_owned(), value)).to_vec()))
    }
}

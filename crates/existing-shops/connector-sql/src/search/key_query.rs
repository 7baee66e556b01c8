//! Queries that lead from a number to its orders, derived from the statements of the shop file.

use connector::OrderKey;
use shop_file::{Catalog, Query, ShopFile, Statement, Syntax, Value};

use crate::driver::{Connection, Dialect, ResultColumn, SqlError};
use crate::orders::{key_value, padded};

/// Maximum number of digits of a decimal in MySQL.
const DECIMAL_DIGITS_MAX: usize = 65;

/// Query for the IDs of all orders, each with its value of one key.
pub(crate) struct KeyQuery<'a> {
    pub(super) key: OrderKey,
    /// Statement of the file that defines the key.
    pub(crate) source: &'a Statement,
    file: &'a ShopFile,
}

impl<'a> KeyQuery<'a> {
    /// Returns `None` if the file lacks the key.
    pub(crate) fn new(file: &'a ShopFile, key: OrderKey) -> Option<Self> {
        let source = match key {
            OrderKey::Id => &file.orders.id,
            OrderKey::Number => file.orders.number.as_ref()?,
            OrderKey::Trade => file.orders.trades.as_ref()?,
            OrderKey::PaidWith => file.orders.paid_with.as_ref()?,
        };

        Some(Self { key, source, file })
    }

    /// Returns the query for the orders with one of these values, or `None` if the type of the key rules them all out.
    pub(crate) async fn matching(
        &self,
        connection: &mut Connection,
        texts: &[&str],
    ) -> Result<Option<Query>, SqlError> {
        let (mut query, key) = self.select();
        let columns = connection.describe(&query).await?;
        let values: Vec<Value> = texts
            .iter()
            .filter_map(|text| self.value(columns.last()?, text))
            .collect();
        if values.is_empty() {
            return Ok(None);
        }

        query
            .text(&format!(" where ({key}\n) in ("))
            .values(&padded(values))
            .text(")");
        Ok(Some(query))
    }

    /// Returns the query without a condition, and the expression of the key.
    fn select(&self) -> (Query, &str) {
        let id = &self.file.orders.id.text;
        let table = &self.file.orders.table.text;

        if self.key == OrderKey::Trade {
            let trades = self.source.for_orders_of(&format!("select {id}\n from {table}\n"));
            let sql = format!("select order_id, trade_no from ({trades}\n) all_trades");
            return (Query::new(&sql), "trade_no");
        }

        let key = &self.source.text;
        let sql = format!("select {id}\n as order_id, ({key}\n) as order_key from {table}\n");
        (Query::new(&sql), key)
    }

    /// Converts a text to the type of the column. MySQL would compare a string with a number as floating-point values,
    /// so that `12abc` equals 12, and long numbers equal their neighbours.
    fn value(&self, column: &ResultColumn, text: &str) -> Option<Value> {
        if matches!(column.type_name.as_str(), "DECIMAL" | "numeric") {
            let is_number =
                (1..=DECIMAL_DIGITS_MAX).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_digit());
            return is_number.then(|| Value::Decimal(text.to_owned()));
        }

        match key_value(column.kind, text)? {
            // PostgreSQL has no such integers, and would convert every row for the comparison.
            Value::Unsigned(_) if self.file.syntax == Syntax::Postgres => None,
            value => Some(value),
        }
    }

    /// Returns the `create index` for the key, if it is a column of the table of orders.
    pub(crate) fn create_index(&self, catalog: &Catalog, dialect: &dyn Dialect) -> Option<String> {
        let table = self.file.orders_table()?;
        let column = catalog.get(table)?.column(&self.source.column_name()?)?;

        Some(dialect.create_index(table, column))
    }
}

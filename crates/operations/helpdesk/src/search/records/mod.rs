//! Finds orders and payments in Overdue's database by any of their numbers, through indexes.

mod matches;

use std::str::FromStr;

use database::Client;
use database::driver::{Row, ToSql, Type};
use order::Money;
use store::StoreError;
use store::check::missing_transaction_index;
use store::orders::order_list::ListedOrder;
use store::reconciliation::IS_UNKNOWN;
use store::sql::bigint;

pub(crate) use self::matches::RecordMatches;
pub use self::matches::{MatchedField, OrphanPayment, OrphanState};

/// Settings under which the indexes are used whatever the statistics are.
const PREFER_INDEXES: &str = "set local enable_seqscan = off; set local enable_bitmapscan = on; set local jit = off";

/// Returns the records that have one of these numbers, up to `records_max` per number.
pub(crate) async fn search_records(
    client: &Client,
    numbers: &[String],
    records_max: usize,
) -> Result<RecordMatches, StoreError> {
    let mut found = RecordMatches {
        missing_index: missing_transaction_index(client).await?,
        ..RecordMatches::default()
    };

    for row in matching_rows(client, numbers, found.missing_index.is_none(), records_max).await? {
        match row.try_get("id")? {
            Some(id) => found.matches.push((id, code(&row, "field")?)),
            None => found.orphans.push(orphan(&row)?),
        }
    }

    let ids: Vec<&str> = found.matches.iter().map(|(id, _)| id.as_str()).collect();
    let rows = client.replanning().query(include_str!("orders.sql"), &[&ids]).await?;
    found.orders = rows.iter().map(ListedOrder::from_row).collect::<Result<_, _>>()?;

    Ok(found)
}

async fn matching_rows(
    client: &Client,
    numbers: &[String],
    has_transaction_index: bool,
    rows_max: usize,
) -> Result<Vec<Row>, StoreError> {
    let statement = format!(include_str!("matches.sql"), IS_UNKNOWN = IS_UNKNOWN);
    let rows_max = bigint(rows_max);

    let read = client.transaction(async |transaction| {
        transaction.batch_execute(PREFER_INDEXES).await?;

        let mut rows = Vec::new();
        for number in numbers {
            let arguments: [(&(dyn ToSql + Sync), Type); 3] = [
                (number, Type::TEXT),
                (&has_transaction_index, Type::BOOL),
                (&rows_max, Type::INT8),
            ];
            rows.extend(transaction.query_typed(&statement, &arguments).await?);
        }

        Ok(rows)
    });
    Ok(read.await?)
}

fn orphan(row: &Row) -> Result<OrphanPayment, StoreError> {
    let amount: Option<(i64, String)> = Option::zip(row.try_get("amount_minor")?, row.try_get("currency")?);

    Ok(OrphanPayment {
        gateway: row.try_get("gateway")?,
        reference: row.try_get("reference")?,
        amount: amount
            .map(|(minor, currency)| Money { minor, currency })
            .filter(Money::is_known),
        state: code(row, "orphan_state")?,
    })
}

fn code<T: FromStr>(row: &Row, column: &str) -> Result<T, StoreError> {
    let code: &str = row.try_get(column)?;
    code.parse()
        .map_err(|_| StoreError::Rejected(format!("unknown {column}: {code}")))
}

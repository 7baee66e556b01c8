//! Check of the column types of `orders`, `order_items` and `inventory`, which may be views over a shop's own tables.

use database::Client;
use postgres_from_row::FromRow;

use crate::StoreError;

/// Type that a column must have.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ColumnType {
    /// Text that is not padded with blanks, as a `char(n)` is.
    Id,
    Text,
    /// Text, or an enum with a label for each status.
    Status,
    Integer,
    Quantity,
    Instant,
}

/// Table, name and required type of each column.
const COLUMNS: [(&str, &str, ColumnType); 15] = [
    ("orders", "id", ColumnType::Id),
    ("orders", "status", ColumnType::Status),
    ("orders", "amount_minor", ColumnType::Integer),
    ("orders", "currency", ColumnType::Text),
    ("orders", "payment_deadline", ColumnType::Instant),
    ("orders", "created_at", ColumnType::Instant),
    ("orders", "paid_at", ColumnType::Instant),
    ("orders", "closed_at", ColumnType::Instant),
    ("orders", "transaction_id", ColumnType::Text),
    ("order_items", "order_id", ColumnType::Id),
    ("order_items", "sku_id", ColumnType::Text),
    ("order_items", "quantity", ColumnType::Quantity),
    ("inventory", "sku_id", ColumnType::Text),
    ("inventory", "available", ColumnType::Quantity),
    ("inventory", "reserved", ColumnType::Quantity),
];

const STATUSES: [&str; 4] = ["pending", "paid", "cancelled", "closed"];

const TEXT_ADVICE: &str = "text or varchar; a view can cast it (id::text), with an index on that expression";

#[derive(FromRow)]
struct Column {
    #[from_row(rename = "type")]
    type_name: String,
    /// Name of the type below a domain, or of the type itself.
    base: String,
    /// Labels of an enum.
    labels: Vec<String>,
}

/// Returns a sentence for each column of `orders`, `order_items` and `inventory` that is missing or has an unsuitable
/// type, with the type that it must have.
pub async fn unfit_columns(client: &Client) -> Result<Vec<String>, StoreError> {
    let mut found = std::collections::HashMap::new();
    for row in client.query(include_str!("column_types.sql"), &[]).await? {
        let column = Column::try_from_row(&row)?;
        found.insert(
            (row.try_get::<_, String>("relation")?, row.try_get::<_, String>("name")?),
            column,
        );
    }
    let column = |table: &str, name: &str| found.get(&(table.to_owned(), name.to_owned()));
    let mut unfit: Vec<String> = Vec::new();
    for (table, name, required) in COLUMNS {
        match column(table, name) {
            None => unfit.push(format!("{table}.{name} is missing")),
            Some(column) => {
                unfit.extend(advice(column, required).map(|advice| {
                    format!(
                        "{table}.{name} is of the type {}; it must be {advice}",
                        column.type_name
                    )
                }));
            }
        }
    }
    let fractional = |table, name| column(table, name).is_some_and(|column| column.base == "numeric");
    if fractional("order_items", "quantity") {
        let integers = ["available", "reserved"]
            .into_iter()
            .filter(|name| !fractional("inventory", name));
        unfit.extend(integers.map(|name| {
            format!("order_items.quantity is numeric and inventory.{name} is not: fractions would be lost; give both the same type")
        }));
    }
    Ok(unfit)
}

/// Returns the type that the column must have, or `None` if its type is suitable.
fn advice(column: &Column, required: ColumnType) -> Option<&'static str> {
    let text = matches!(column.base.as_str(), "text" | "varchar" | "bpchar");
    let integer = matches!(column.base.as_str(), "int2" | "int4" | "int8");
    let (fits, advice) = match required {
        ColumnType::Id => (text && column.base != "bpchar", TEXT_ADVICE),
        ColumnType::Text => (text, TEXT_ADVICE),
        ColumnType::Status => (
            text || STATUSES
                .iter()
                .all(|status| column.labels.iter().any(|label| label == status)),
            "text, varchar, or an enum with the labels pending, paid, cancelled and closed",
        ),
        ColumnType::Integer => (
            integer,
            "bigint, integer or smallint, in the smallest unit of the currency; a view can convert it ((amount * 100)::bigint)",
        ),
        ColumnType::Quantity => (
            integer || column.base == "numeric",
            "bigint, integer, smallint or numeric",
        ),
        ColumnType::Instant => (
            column.base == "timestamptz",
            "timestamptz; without a time zone the instant is ambiguous. Alter it (`using … at time zone 'UTC'`) or, if it is only read, convert it in a view",
        ),
    };
    (!fits).then_some(advice)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn column(base: &str, labels: &[&str]) -> Column {
        Column {
            type_name: base.to_owned(),
            base: base.to_owned(),
            labels: labels.iter().map(|label| (*label).to_owned()).collect(),
        }
    }

    #[test]
    fn an_unsuitable_column_gets_the_type_that_it_must_have() {
        assert_eq!(advice(&column("varchar", &[]), ColumnType::Text), None);
        assert_eq!(
            (
                advice(&column("bpchar", &[]), ColumnType::Text),
                advice(&column("varchar", &[]), ColumnType::Id)
            ),
            (None, None)
        );
        assert!(
            advice(&column("bpchar", &[]), ColumnType::Id)
                .unwrap()
                .contains("::text")
        );
        assert_eq!(advice(&column("int4", &[]), ColumnType::Integer), None);
        assert_eq!(advice(&column("numeric", &[]), ColumnType::Quantity), None);
        assert_eq!(
            advice(
                &column("order_state", &["closed", "paid", "cancelled", "pending", "lost"]),
                ColumnType::Status
            ),
            None
        );
        assert!(
            advice(&column("order_state", &["closed", "paid"]), ColumnType::Status)
                .unwrap()
                .contains("cancelled")
        );
        assert!(
            advice(&column("uuid", &[]), ColumnType::Text)
                .unwrap()
                .contains("::text")
        );
        assert!(
            advice(&column("numeric", &[]), ColumnType::Integer)
                .unwrap()
                .contains("smallest unit")
        );
        assert!(
            advice(&column("timestamp", &[]), ColumnType::Instant)
                .unwrap()
                .contains("timestamptz")
        );
    }
}

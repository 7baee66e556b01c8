//! Check of the column types of `orders`, `order_items` and `inventory`, which may be views over a shop's own tables.

use std::collections::HashMap;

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
    let rows = client.query(include_str!("column_types.sql"), &[]).await?;
    let mut columns: HashMap<(&str, &str), Column> = HashMap::new();
    for row in &rows {
        let key = (row.try_get("relation")?, row.try_get("name")?);
        columns.insert(key, Column::try_from_row(row)?);
    }

    let mut problems = Vec::new();
    for (table, name, required) in COLUMNS {
        let Some(column) = columns.get(&(table, name)) else {
            problems.push(format!("{table}.{name} is missing"));
            continue;
        };

        if let Some(advice) = advice(column, required) {
            let actual = &column.type_name;
            problems.push(format!("{table}.{name} is of the type {actual}; it must be {advice}"));
        }
    }

    let is_numeric = |table, name| {
        columns
            .get(&(table, name))
            .is_some_and(|column| column.base == "numeric")
    };
    for name in ["available", "reserved"] {
        if is_numeric("order_items", "quantity") && !is_numeric("inventory", name) {
            problems.push(format!(
                "order_items.quantity is numeric and inventory.{name} is not: fractions would be lost; give both the \
                 same type"
            ));
        }
    }

    Ok(problems)
}

/// Returns the type that the column must have, or `None` if its type is suitable.
fn advice(column: &Column, required: ColumnType) -> Option<&'static str> {
    let is_text = matches!(column.base.as_str(), "text" | "varchar" | "bpchar");
    let is_integer = matches!(column.base.as_str(), "int2" | "int4" | "int8");
    let has_status_labels = STATUSES
        .iter()
        .all(|status| column.labels.iter().any(|label| label == status));

    let (fits, advice) = match required {
        ColumnType::Id => (is_text && column.base != "bpchar", TEXT_ADVICE),
        ColumnType::Text => (is_text, TEXT_ADVICE),
        ColumnType::Status => (
            is_text || has_status_labels,
            "text, varchar, or an enum with the labels pending, paid, cancelled and closed",
        ),
        ColumnType::Integer => (
            is_integer,
            "bigint, integer or smallint, in the smallest unit of the currency; a view can convert it ((amount * \
             100)::bigint)",
        ),
        ColumnType::Quantity => (
            is_integer || column.base == "numeric",
            "bigint, integer, smallint or numeric",
        ),
        ColumnType::Instant => (
            column.base == "timestamptz",
            "timestamptz; without a time zone the instant is ambiguous. Alter it (`using … at time zone 'UTC'`) or, \
             if it is only read, convert it in a view",
        ),
    };

    if fits { None } else { Some(advice) }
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
    fn suitable_types_are_accepted() {
        let cases = [
            ("varchar", ColumnType::Text),
            ("bpchar", ColumnType::Text),
            ("varchar", ColumnType::Id),
            ("int4", ColumnType::Integer),
            ("numeric", ColumnType::Quantity),
        ];

        for (base, required) in cases {
            assert_eq!(advice(&column(base, &[]), required), None, "{base} as {required:?}");
        }
    }

    #[test]
    fn an_unsuitable_column_gets_the_type_that_it_must_have() {
        let advice_for = |base, required| advice(&column(base, &[]), required).unwrap();

        assert!(advice_for("bpchar", ColumnType::Id).contains("::text"));
        assert!(advice_for("uuid", ColumnType::Text).contains("::text"));
        assert!(advice_for("numeric", ColumnType::Integer).contains("smallest unit"));
        assert!(advice_for("timestamp", ColumnType::Instant).contains("timestamptz"));
    }

    #[test]
    fn a_status_enum_needs_a_label_for_each_status() {
        let complete = column("order_state", &["closed", "paid", "cancelled", "pending", "lost"]);
        assert_eq!(advice(&complete, ColumnType::Status), None);

        let incomplete = column("order_state", &["closed", "paid"]);
        assert!(advice(&incomplete, ColumnType::Status).unwrap().contains("cancelled"));
    }
}

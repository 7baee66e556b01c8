//! Writes SQL that repeats a change of the shop. It is only printed: one order shows neither where the values come from
//! nor under which conditions the shop makes the change.

use connector::RowChangeKind;
use shop_file::{Table, TableName};

use super::delta::{RowDelta, identity_columns};
use super::values::Period;
use crate::driver::Dialect;

/// Parts of the names of numeric columns that hold codes instead of quantities.
const CODE_WORDS: [&str; 9] = ["status", "state", "type", "is", "id", "deleted", "flag", "time", "at"];

/// Returns a statement for these columns of a row, or `None` if there are none.
pub(super) fn hint(
    name: &TableName,
    table: &Table,
    row: &RowDelta,
    columns: &[usize],
    period: Period,
    dialect: &dyn Dialect,
) -> Option<String> {
    if columns.is_empty() {
        return None;
    }

    let name = name.quoted(dialect.syntax());
    let literal = |value| literal(value, dialect);
    let column_name = |column: usize| dialect.syntax().quoted(&table.columns[column].name);
    let value = |column: usize| match row.new_value(column) {
        Some(time) if period.is_recent_time(time) => current_time_like(time, dialect),
        value => literal(value),
    };

    let key = identity_columns(table)
        .into_iter()
        .filter(|&column| row.old_value(column).is_some());
    let key: Vec<_> = key
        .map(|column| format!("{} = {}", column_name(column), literal(row.old_value(column))))
        .collect();
    let key = key.join(" and ");

    Some(match row.kind() {
        RowChangeKind::Deleted => format!("delete from {name} where {key}"),
        RowChangeKind::Added => {
            let given = columns
                .iter()
                .copied()
                .filter(|&column| !table.columns[column].is_generated_id);
            let (names, values): (Vec<_>, Vec<_>) = given.map(|column| (column_name(column), value(column))).unzip();
            format!(
                "insert into {name} ({}) values ({})",
                names.join(", "),
                values.join(", ")
            )
        }
        RowChangeKind::Changed => {
            let assignment = |&column: &usize| match increment(table, row, column, period) {
                Some(increment) => format!("{0} = {0} {increment}", column_name(column)),
                None => format!("{} = {}", column_name(column), value(column)),
            };
            format!(
                "update {name} set {} where {key}",
                columns.iter().map(assignment).collect::<Vec<_>>().join(", ")
            )
        }
    })
}

/// Returns the change of a quantity, such as `+ 2`.
fn increment(table: &Table, row: &RowDelta, column: usize, period: Period) -> Option<String> {
    let (old, new) = (row.old_value(column)?, row.new_value(column)?);
    let is_code = table.columns[column]
        .name
        .to_lowercase()
        .split('_')
        .any(|word| CODE_WORDS.contains(&word));
    if is_code || period.is_recent_time(new) {
        return None;
    }

    let difference = new.parse::<f64>().ok()? - old.parse::<f64>().ok()?;
    let decimals = new.split_once('.').map_or(0, |(_, fraction)| fraction.len());
    Some(format!(
        "{} {:.decimals$}",
        if difference < 0.0 { '-' } else { '+' },
        difference.abs()
    ))
}

fn current_time_like(time: &str, dialect: &dyn Dialect) -> String {
    match time.len() {
        10 => dialect.unix_time().to_owned(),
        13 => format!("{} * 1000", dialect.unix_time()),
        _ => "now()".to_owned(),
    }
}

fn literal(value: Option<&str>, dialect: &dyn Dialect) -> String {
    match value {
        None => "null".to_owned(),
        Some(text) if text.parse::<i32>().is_ok_and(|number| number.to_string() == text) => text.to_owned(),
        Some(text) => dialect.string(text),
    }
}

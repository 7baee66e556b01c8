//! Writes SQL that repeats a change of the shop. It is only printed: one order shows neither where the values come from
//! nor under which conditions the shop makes the change.

use connector::RowChangeKind;
use shop_file::{Table, TableName};

use super::delta::{RowDelta, identity_columns};
use super::values::Period;
use crate::driver::Dialect;

/// Parts of the names of numeric columns that hold codes instead of quantities.
const CODE_WORDS: [&str; 9] = ["status", "state", "type", "is", "id", "deleted", "flag", "time", "at"];

/// Digits of a current Unix time.
const UNIX_SECONDS_DIGITS: usize = 10;
const UNIX_MILLISECONDS_DIGITS: usize = 13;

/// Row that the shop has changed and the shop file has not. Columns are identified by their position in `table`.
pub(super) struct MissingChange<'a> {
    pub(super) name: &'a TableName,
    pub(super) table: &'a Table,
    pub(super) row: &'a RowDelta,
    pub(super) period: Period,
    pub(super) dialect: &'a dyn Dialect,
}

impl MissingChange<'_> {
    /// Returns a statement that repeats the change of these columns, or `None` if there are none.
    pub(super) fn to_sql(&self, columns: &[usize]) -> Option<String> {
        if columns.is_empty() {
            return None;
        }

        let table = self.name.quoted(self.dialect.syntax());
        let key = self.key_condition();

        Some(match self.row.kind() {
            RowChangeKind::Deleted => format!("delete from {table} where {key}"),
            RowChangeKind::Added => format!("insert into {table} {}", self.columns_and_values(columns)),
            RowChangeKind::Changed => {
                let assignments: Vec<_> = columns.iter().map(|&column| self.assignment(column)).collect();
                format!("update {table} set {} where {key}", assignments.join(", "))
            }
        })
    }

    fn key_condition(&self) -> String {
        let mut comparisons = Vec::new();
        for column in identity_columns(self.table) {
            if let Some(value) = self.row.old_value(column) {
                let value = literal(value, self.dialect);
                comparisons.push(format!("{} = {value}", self.column_name(column)));
            }
        }

        comparisons.join(" and ")
    }

    fn columns_and_values(&self, columns: &[usize]) -> String {
        let (names, values): (Vec<_>, Vec<_>) = columns
            .iter()
            .filter(|&&column| !self.table.columns[column].is_generated_id)
            .map(|&column| (self.column_name(column), self.new_value(column)))
            .unzip();

        format!("({}) values ({})", names.join(", "), values.join(", "))
    }

    fn assignment(&self, column: usize) -> String {
        let name = self.column_name(column);

        match self.increment(column) {
            Some(increment) => format!("{name} = {name} {increment}"),
            None => format!("{name} = {}", self.new_value(column)),
        }
    }

    /// Returns the change of a quantity, such as `+ 2`.
    fn increment(&self, column: usize) -> Option<String> {
        let old = self.row.old_value(column)?;
        let new = self.row.new_value(column)?;

        let name = self.table.columns[column].name.to_lowercase();
        let is_code = name.split('_').any(|word| CODE_WORDS.contains(&word));
        if is_code || self.period.is_recent_time(new) {
            return None;
        }

        let difference = new.parse::<f64>().ok()? - old.parse::<f64>().ok()?;
        let sign = if difference < 0.0 { '-' } else { '+' };
        let decimals = new.split_once('.').map_or(0, |(_, fraction)| fraction.len());

        Some(format!("{sign} {:.decimals$}", difference.abs()))
    }

    fn column_name(&self, column: usize) -> String {
        self.dialect.syntax().quoted(&self.table.columns[column].name)
    }

    fn new_value(&self, column: usize) -> String {
        match self.row.new_value(column) {
            Some(time) if self.period.is_recent_time(time) => current_time_like(time, self.dialect),
            Some(value) => literal(value, self.dialect),
            None => "null".to_owned(),
        }
    }
}

/// Returns the SQL for the current time, in the format of `time`.
fn current_time_like(time: &str, dialect: &dyn Dialect) -> String {
    match time.len() {
        UNIX_SECONDS_DIGITS => dialect.unix_time().to_owned(),
        UNIX_MILLISECONDS_DIGITS => format!("{} * 1000", dialect.unix_time()),
        _ => "now()".to_owned(),
    }
}

fn literal(value: &str, dialect: &dyn Dialect) -> String {
    let is_integer = value.parse::<i32>().is_ok_and(|number| number.to_string() == value);
    if is_integer {
        value.to_owned()
    } else {
        dialect.string(value)
    }
}

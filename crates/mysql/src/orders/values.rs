//! Values with which the statements of a close run. A step of the shop file queries rows, such as order items, and runs
//! each of its changes once per row, with the row's columns as parameters such as `:sku`.

use crate::connection::{HeldRow, ShopError, ShopFault};
use crate::file::{Change, Step};
use crate::statement::{ORDERS, Query};
use crate::value::{Row, Value};

/// Column and parameter with the ID of an order.
pub(super) const ORDER_ID: &str = "order_id";

/// Values of the parameters of a statement.
pub(crate) struct Values<'a> {
    pub(super) orders: &'a [Value],
    pub(super) row: Option<&'a Row>,
}

impl Values<'_> {
    /// Returns the value of a parameter: the IDs of the orders, or a column of the row.
    pub(crate) fn get(&self, name: &str) -> Option<&[Value]> {
        match name {
            ORDERS => Some(self.orders),
            name => self.row?.get(&name.to_lowercase()).map(std::slice::from_ref),
        }
    }
}

impl Change {
    /// Returns the statement with these values. Fails if a value is null, because `stock + null` would silently set the
    /// stock to null. `place` is the statement's file and line, for errors.
    pub(crate) fn query(&self, values: &Values<'_>, place: &str) -> Result<Query, ShopError> {
        let query = self.statement.query(|name| values.get(name));
        let query = query.map_err(|name| {
            ShopError::new(ShopFault::Misconfigured, format!("{place}: `rows` has no column {name} for `:{name}`"))
        })?;
        let mut named = self.statement.parameters();
        if let Some(name) = named.find(|name| values.get(name).is_some_and(|values| values.contains(&Value::Null))) {
            let text = format!("{place}: `:{name}` is null: leave such rows out of `rows`, or use coalesce there");
            return Err(ShopError::new(ShopFault::Refused, text));
        }
        Ok(query)
    }

    /// Fails if the statement has to match a row, but did not.
    pub(crate) fn check_matched(&self, matched: u64, query: &Query, place: &str) -> Result<(), ShopError> {
        if matched > 0 || !self.must_match {
            return Ok(());
        }
        let values: Vec<String> = query.arguments.iter().map(Value::to_string).collect();
        let text = format!("{place}: the statement matched no row, with the values {}", values.join(", "));
        Err(ShopError::new(ShopFault::Refused, text))
    }
}

/// Steps of a settlement, each with its rows.
pub(super) type StepRows<'a> = [(&'a Step, Vec<Row>)];

/// One run of a change. `row` has the values of its parameters, and `rows` are all rows of its step.
#[derive(Clone, Copy)]
pub(super) struct RowUpdate<'a> {
    pub(super) change: &'a Change,
    pub(super) row: &'a Row,
    pub(super) rows: &'a [Row],
}

impl<'a> RowUpdate<'a> {
    /// Returns all runs of these steps, in their order.
    pub(super) fn all(steps: &'a StepRows<'a>) -> Vec<Self> {
        let changes = steps.iter().flat_map(|(step, rows)| step.changes.iter().map(move |change| (change, rows)));
        let runs = |(change, rows): (&'a Change, &'a Vec<Row>)| {
            sorted(rows, change).into_iter().map(move |row| Self { change, row, rows })
        };
        changes.flat_map(runs).collect()
    }

    /// Identifies the table row that this run changes, by the line of the statement and the values in its condition.
    pub(super) fn target(self) -> HeldRow {
        let names = self.change.statement.condition_parameters();
        let values = names.map(|name| self.row.get(&name.to_lowercase()).map(Value::to_string).unwrap_or_default());
        (self.change.statement.line, values.collect())
    }

    /// Returns a query for the row that is changed, or `None` if the statement adds one.
    pub(super) fn select_target(self) -> Option<Query> {
        let values = Values { orders: &[], row: Some(self.row) };
        self.change.statement.rows_query("1", |name| values.get(name))
    }
}

/// Sorts rows by the values in the statement's condition. All transactions then lock SKUs in the same order, so that
/// none waits for another in a circle.
pub(super) fn sorted<'a>(rows: &'a [Row], change: &Change) -> Vec<&'a Row> {
    let names: Vec<String> = change.statement.condition_parameters().map(str::to_lowercase).collect();
    let mut rows: Vec<&Row> = rows.iter().collect();
    rows.sort_by(|one, other| {
        let values = |row: &'a Row| names.iter().map(|name| row.get(name).unwrap_or(&Value::Null));
        let differing = values(one).zip(values(other)).map(|(one, other)| one.order(other)).find(|order| order.is_ne());
        differing.unwrap_or(std::cmp::Ordering::Equal)
    });
    rows
}

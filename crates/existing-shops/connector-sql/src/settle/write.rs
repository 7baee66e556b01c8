//! Builds the statements that change rows, and checks how many rows they match.

use std::cmp::Ordering;
use std::collections::{BTreeMap, HashMap};

use connector::ErrorKind;
use order::OrderId;
use shop_file::{Change, KeyedUpdate, Operation, Parameters, Query, Row, Value};
use support::plural::counted;

use super::job::Job;
use crate::driver::{Cause, SqlError};
use crate::row_limits::{RowLimit, STEP_ROWS_MAX};

/// Maximum number of keys in a combined update.
const KEYS_MAX: usize = 128;

/// Statement that is queued for the server.
pub(super) struct Write<'a> {
    pub(super) operation: Operation,
    pub(super) change: &'a Change,
    pub(super) query: Query,
    /// Rows for which the statement runs: several for a combined update, none for `set`.
    pub(super) inputs: Vec<Input<'a>>,
    /// Orders that `set` changes.
    orders: Vec<Value>,
}

/// Row of a step, with its order.
#[derive(Clone)]
pub(super) struct Input<'a> {
    pub(super) order: &'a OrderId,
    pub(super) row: Row,
}

impl<'a> Write<'a> {
    /// Returns the update of the orders themselves.
    pub(super) fn set(job: Job<'a>, change: &'a Change, orders: Vec<Value>) -> Result<Self, SqlError> {
        let parameters = Parameters {
            orders: &orders,
            row: job.payment,
        };
        let query = bind(change, parameters)?;

        Ok(Self {
            operation: Operation::Set,
            change,
            query,
            inputs: Vec::new(),
            orders,
        })
    }

    /// Returns a change for one row.
    pub(super) fn single(operation: Operation, change: &'a Change, input: Input<'a>) -> Result<Self, SqlError> {
        let query = bind(change, Parameters::of(&input.row)).map_err(|mut error| {
            error.blame.orders = vec![input.order.clone()];
            error
        })?;

        Ok(Self {
            operation,
            change,
            query,
            inputs: vec![input],
            orders: Vec::new(),
        })
    }

    /// Merges the updates of single rows that differ only in their key, which takes the server a fifth of the time.
    /// Returns `None` if a key is not an integer.
    pub(super) fn combine(writes: &[Self], update: &KeyedUpdate, hint: &str) -> Option<Vec<Self>> {
        let first = writes.first()?;
        let mut combined = Vec::new();

        for group in combinable_groups(writes, update)? {
            for chunk in group.chunks(KEYS_MAX) {
                let keys: Vec<_> = chunk.iter().map(|keyed| Value::Int(keyed.key)).collect();
                let inputs: Vec<_> = chunk.iter().map(|keyed| keyed.input.clone()).collect();
                let query = update.query(&keys, hint, Parameters::of(&inputs[0].row))?;

                combined.push(Self {
                    operation: first.operation,
                    change: first.change,
                    query,
                    inputs,
                    orders: Vec::new(),
                });
            }
        }

        Some(combined)
    }

    /// Returns the parameters of a statement that is not combined.
    pub(super) fn parameters<'p>(&'p self, job: Job<'p>) -> Parameters<'p> {
        Parameters {
            orders: &self.orders,
            row: self.inputs.first().map(|input| &input.row).or(job.payment),
        }
    }

    /// Fails if the statement has matched the wrong number of rows.
    pub(super) fn check_matched(&self, matched: u64) -> Result<(), SqlError> {
        if self.operation == Operation::Set {
            return check_orders_matched(matched, self.orders.len() as u64);
        }
        if matched > STEP_ROWS_MAX as u64 {
            return Err(RowLimit::STEP.error());
        }
        if !self.change.must_match || matched >= self.inputs.len() as u64 {
            return Ok(());
        }

        Err(SqlError::rejected(self.describe_missing_row()).with_cause(Cause::NoMatch))
    }

    /// Names the table and the values by which the statement has searched for its row.
    fn describe_missing_row(&self) -> String {
        let statement = &self.change.statement;
        let mut text = "the statement matched no row".to_owned();
        if let [table] = statement.tables() {
            text += &format!(" of the table {}", table.name);
        }

        // A combined update does not show which of its rows is missing.
        let [input] = &self.inputs[..] else { return text };

        let mut values = Vec::new();
        for name in statement.condition_parameters().chain(statement.parameters()) {
            let value = input
                .row
                .get(&name.to_lowercase())
                .map(|value| format!("{name} = {value}"));
            values.extend(value.filter(|value| !values.contains(value)));
        }
        if !values.is_empty() {
            text += &format!(" for {}", values.join(", "));
        }

        text + ": the row is missing, or does not meet the statement's condition"
    }
}

/// Input of an update, with the primary key of the row that it changes.
struct KeyedInput<'w, 'a> {
    key: i64,
    input: &'w Input<'a>,
}

/// Groups the inputs that one statement can serve, in the order in which the statements must run.
///
/// `in (…)` changes a row once, even if its key is listed twice. So the nth use of each key goes into round n, which
/// also preserves the sequence of the updates of each row.
fn combinable_groups<'w, 'a>(writes: &'w [Write<'a>], update: &KeyedUpdate) -> Option<Vec<Vec<KeyedInput<'w, 'a>>>> {
    let mut uses_by_key: HashMap<i64, usize> = HashMap::new();
    let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();

    for input in writes.iter().flat_map(|write| &write.inputs) {
        let &Value::Int(key) = input.row.get(&update.key)?.untyped() else {
            return None;
        };

        let round = uses_by_key.entry(key).or_default();
        *round += 1;

        // `Value` is not `Ord`, so the other parameters are compared by their debug output.
        let parameters = Parameters::of(&input.row);
        let others: Vec<_> = update.other_parameters().map(|name| parameters.get(name)).collect();
        let group = (*round, format!("{others:?}"));

        groups.entry(group).or_default().push(KeyedInput { key, input });
    }

    Some(groups.into_values().collect())
}

/// Compares rows by the values in the statement's condition, so that all transactions lock SKUs in the same order.
pub(super) fn lock_order(change: &Change, one: &Row, other: &Row) -> Ordering {
    change
        .statement
        .condition_parameters()
        .map(str::to_lowercase)
        .filter_map(|name| Some(one.get(&name)?.compare(other.get(&name)?)))
        .find(|ordering| ordering.is_ne())
        .unwrap_or(Ordering::Equal)
}

/// Returns the statement with its values. A null is an error, because `stock + null` would erase the stock.
fn bind(change: &Change, parameters: Parameters<'_>) -> Result<Query, SqlError> {
    let statement = &change.statement;
    let query = statement.query(parameters).map_err(SqlError::missing_parameter)?;

    let is_null = |name: &&str| parameters.get(name) == Some(&[Value::Null]);
    if let Some(name) = statement.parameters().find(is_null) {
        let text = format!("`:{name}` is null: leave such rows out of `rows`, or use coalesce there");
        return Err(SqlError::rejected(text));
    }

    Ok(query)
}

/// Fails unless `set` has matched one row per order. It may match fewer although the orders are locked, because
/// `waiting` may read other tables, in which a payment can arrive.
fn check_orders_matched(matched: u64, orders: u64) -> Result<(), SqlError> {
    match matched.cmp(&orders) {
        Ordering::Equal => Ok(()),
        Ordering::Less => Err(SqlError::new(
            ErrorKind::Busy,
            format!("{matched} of {} still met `waiting`", counted(orders, "order")),
        )),
        Ordering::Greater => {
            let text = format!(
                "the statement matched {} for {}: no two may share an `id`",
                counted(matched, "row"),
                counted(orders, "order")
            );
            Err(SqlError::rejected(text))
        }
    }
}

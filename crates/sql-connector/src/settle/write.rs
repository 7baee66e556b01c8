//! Builds the statements that change rows, and checks how many rows they match.

use std::cmp::Ordering;
use std::collections::{BTreeMap, HashMap};

use connector::ErrorKind;
use order::OrderId;
use shop_file::{Change, KeyedUpdate, Operation, Parameters, Query, Row, Value};

use super::job::Job;
use crate::driver::{Cause, SqlError};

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
        let query = bind(
            change,
            Parameters {
                orders: &orders,
                row: job.payment,
            },
        )?;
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
        // `in (…)` changes a row once, even if its key is listed twice. So the nth use of each key goes into round n,
        // which also preserves the sequence of the updates of each row.
        let mut uses: HashMap<i64, usize> = HashMap::new();
        let mut groups: BTreeMap<_, Vec<(Value, &Input<'a>)>> = BTreeMap::new();
        for input in writes.iter().flat_map(|write| &write.inputs) {
            let &Value::Int(key) = input.row.get(&update.key)?.untyped() else {
                return None;
            };
            let round = *uses.entry(key).and_modify(|count| *count += 1).or_default();
            let others: Vec<_> = update
                .other_parameters()
                .map(|name| Parameters::of(&input.row).get(name))
                .collect();
            groups
                .entry((round, format!("{others:?}")))
                .or_default()
                .push((Value::Int(key), input));
        }

        let Self { operation, change, .. } = *writes.first()?;
        let merge = |group: &[(Value, &Input<'a>)]| {
            let (keys, inputs): (Vec<_>, Vec<_>) =
                group.iter().map(|(key, input)| (key.clone(), (*input).clone())).unzip();
            let query = update.query(&keys, hint, Parameters::of(&inputs[0].row))?;
            Some(Self {
                operation,
                change,
                query,
                inputs,
                orders: Vec::new(),
            })
        };
        groups
            .values()
            .flat_map(|group| group.chunks(KEYS_MAX))
            .map(merge)
            .collect()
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
        if !self.change.must_match || matched >= self.inputs.len() as u64 {
            return Ok(());
        }

        let values: Vec<String> = self.query.arguments().map(Value::to_string).collect();
        let text = format!("the statement matched no row, with the values {}", values.join(", "));
        Err(SqlError {
            cause: Cause::NoMatch,
            ..SqlError::new(ErrorKind::Refused, text)
        })
    }
}

/// Compares rows by the values in the statement's condition, so that all transactions lock SKUs in the same order.
pub(super) fn lock_order(change: &Change, one: &Row, other: &Row) -> Ordering {
    let names = change.statement.condition_parameters().map(str::to_lowercase);
    let mut orderings = names.filter_map(|name| Some(one.get(&name)?.compare(other.get(&name)?)));

    orderings.find(|ordering| ordering.is_ne()).unwrap_or(Ordering::Equal)
}

/// Returns the statement with its values. A null is an error, because `stock + null` would erase the stock.
fn bind(change: &Change, parameters: Parameters<'_>) -> Result<Query, SqlError> {
    let query = change
        .statement
        .query(parameters)
        .map_err(SqlError::missing_parameter)?;

    if let Some(name) = change
        .statement
        .parameters()
        .find(|name| parameters.get(name) == Some(&[Value::Null]))
    {
        let text = format!("`:{name}` is null: leave such rows out of `rows`, or use coalesce there");
        return Err(SqlError::new(ErrorKind::Refused, text));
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
            format!("{matched} of {orders} orders still met `waiting`"),
        )),
        Ordering::Greater => {
            let text = format!("the statement matched {matched} rows for {orders} orders: no two may share an `id`");
            Err(SqlError::new(ErrorKind::Refused, text))
        }
    }
}

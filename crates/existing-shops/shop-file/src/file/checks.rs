//! Rules for the statements of a file. Each check returns a description of the problem.

use crate::statement::{ORDERS, Statement};
use crate::syntax::Syntax;

/// Checks an expression over the columns of the table of orders.
pub(super) fn check_expression(expression: &Statement) -> Result<(), String> {
    match expression.parameters().next() {
        Some(parameter) => Err(format!("it cannot have the parameter `:{parameter}`")),
        None => Ok(()),
    }
}

/// Checks a query for the rows of many orders.
pub(super) fn check_query(query: &Statement) -> Result<(), String> {
    if !matches!(query.verb().as_str(), "select" | "with") || query.has_nested_change() {
        return Err("it must be a `select`".to_owned());
    }
    if let Some(other) = query.parameters().find(|name| *name != ORDERS) {
        return Err(format!("its only parameter is `:{ORDERS}`, but it has `:{other}`"));
    }
    if query.parameters().next().is_none() {
        return Err(format!(
            "it would return the rows of all orders: add a condition such as `where order_id in (:{ORDERS})`"
        ));
    }

    Ok(())
}

/// Checks a statement that changes rows. Few verbs are allowed, because others, such as `alter` or `call`, could
/// end the transaction, so that half a close is committed.
pub(super) fn check_change(change: &Statement) -> Result<(), String> {
    match change.verb().as_str() {
        "update" | "insert" | "delete" | "replace" => {}
        "merge" | "with" if change.syntax == Syntax::Postgres => {}
        verb => return Err(format!("it must be an `update`, `insert` or `delete`, not `{verb}`")),
    }

    if change.parameters().any(|name| name == ORDERS) {
        return Err(format!(
            "it runs for one row at a time: use `:order_id` instead of `:{ORDERS}`"
        ));
    }

    if change.parameters().next().is_none() {
        return Err(
            "it has no parameter such as `:order_id`, and would change the same rows for each order".to_owned(),
        );
    }

    Ok(())
}

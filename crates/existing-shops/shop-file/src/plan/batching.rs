//! Recognizes operations whose statements for several orders can be merged.

use super::footprint::Footprint;
use super::operation::{Operation, Stage};
use crate::catalog::Catalog;
use crate::statement::{ColumnRef, KeyedUpdate, ORDER_ID};
use crate::syntax::FunctionKind;

/// Returns a merged stage for an operation that conflicts with no other, if its form allows that.
pub(super) fn batch(footprint: &Footprint<'_>, catalog: &Catalog) -> Option<Stage> {
    let Footprint {
        operation,
        statement,
        outline,
        ..
    } = *footprint;

    match operation {
        Operation::Rows { .. } | Operation::Verify => {
            is_separable(footprint, catalog).then_some(Stage::Batched(operation))
        }
        Operation::Set => {
            let are_orders_independent = footprint.conflict(footprint).is_none();
            (outline.is_plain_update && are_orders_independent).then_some(Stage::Batched(operation))
        }
        // With a unique key, the sequence of the rows decides whether the update succeeds.
        Operation::Change { .. } if footprint.changes_unique_key() => None,
        Operation::Change { .. } => {
            let update = KeyedUpdate::of(statement, catalog)?;
            Some(Stage::Combined(operation, Box::new(update)))
        }
    }
}

/// Returns true if the result for several orders, split by `order_id`, equals the results for each. That holds if
/// `:orders` only filters the column that is returned as `order_id`, and no result row spans two orders.
fn is_separable(footprint: &Footprint<'_>, catalog: &Catalog) -> bool {
    let Footprint { statement, outline, .. } = *footprint;
    let is_order_column =
        |column: &ColumnRef| footprint.order_column_of_table(column, catalog) == Some(column.name.as_str());

    let keeps_orders_apart = match &outline.group_by {
        Some(columns) => columns.iter().any(is_order_column),
        None => outline.calls.iter().all(|(_, kind)| *kind != FunctionKind::Aggregate),
    };

    statement.parameters().count() == 1
        && outline.output(ORDER_ID).is_some_and(is_order_column)
        && keeps_orders_apart
        && !outline.depends_on_row_set
}

//! Recognizes the assignments of an `update` whose values are constants.

use sqlparser::ast::{Assignment, AssignmentTarget, Expr, ObjectName, UnaryOperator, Value};

use super::outline::Constant;
use super::references::named_column;

/// Returns the constants of `a = 1` or `(a, b) = (1, 2)`.
pub(super) fn constants_of(assignment: &Assignment) -> Vec<Constant> {
    match (&assignment.target, &assignment.value) {
        (AssignmentTarget::ColumnName(name), value) => constant(name, value).into_iter().collect(),
        (AssignmentTarget::Tuple(names), Expr::Tuple(values)) => names
            .iter()
            .zip(values)
            .filter_map(|(name, value)| constant(name, value))
            .collect(),
        (AssignmentTarget::Tuple(_), _) => Vec::new(),
    }
}

fn constant(name: &ObjectName, value: &Expr) -> Option<Constant> {
    let (text, condition) = match literal(value)? {
        Value::Placeholder(_) => return None,
        Value::Null => (None, format!("{name} is null")),
        literal => {
            let text = literal.clone().into_string().unwrap_or_else(|| value.to_string());
            (Some(text), format!("{name} = {value}"))
        }
    };

    Some(Constant {
        column: named_column(name)?.name,
        text,
        condition,
    })
}

/// Returns the literal within parentheses, casts and signs.
pub(super) fn literal(expr: &Expr) -> Option<&Value> {
    match expr {
        Expr::Value(value) => Some(&value.value),
        Expr::Nested(expr)
        | Expr::Cast { expr, .. }
        | Expr::Prefixed { value: expr, .. }
        | Expr::UnaryOp {
            op: UnaryOperator::Minus | UnaryOperator::Plus,
            expr,
        } => literal(expr),
        _ => None,
    }
}

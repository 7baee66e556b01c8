//! Divides a condition into the parts that `and` and `or` join, and recognizes comparisons with constants.

use sqlparser::ast::{BinaryOperator, Expr, InTarget, UnaryOperator};

use super::constants::literal;
use super::references::column_of;
use super::{Statement, parser};
use crate::syntax::EXECUTABLE_COMMENTS;

/// Structure of a condition.
#[derive(Debug)]
pub(crate) enum Condition {
    /// Parts joined by `and`.
    All(Vec<Condition>),
    /// Parts joined by `or`.
    Any(Vec<Condition>),
    Value(ValueTest),
    /// Any other condition that starts with `not`, or tests for null.
    Absence,
    Other,
}

/// Comparison of a column with constants, such as `status in (4, 5)`, `paid_at is null` or `not is_paid`.
#[derive(Debug)]
pub(crate) struct ValueTest {
    /// Name of the column, in lower case.
    pub(crate) column: String,
    /// Constants in lower case, without quotes.
    pub(crate) values: Vec<String>,
    /// True if the column must have none of the values.
    pub(crate) is_negated: bool,
    pub(crate) sql: String,
    /// For `in`, one comparison per value.
    pub(crate) alternatives: Vec<Condition>,
}

impl Condition {
    pub(crate) fn of(statement: &Statement) -> Self {
        if EXECUTABLE_COMMENTS
            .iter()
            .any(|opening| statement.text.contains(opening))
        {
            return Self::Other;
        }

        parser::expression(&statement.tokens, statement.syntax).map_or(Self::Other, |expr| Self::read(&expr))
    }

    /// Returns the comparisons that every matching row meets.
    pub(crate) fn required_tests(&self) -> Vec<&ValueTest> {
        match self {
            Self::All(parts) => parts.iter().flat_map(Self::required_tests).collect(),
            Self::Value(test) => vec![test],
            Self::Any(_) | Self::Absence | Self::Other => Vec::new(),
        }
    }

    fn read(expr: &Expr) -> Self {
        if let Some(test) = ValueTest::read(expr) {
            return Self::Value(test);
        }

        match expr {
            Expr::Nested(inner) => Self::read(inner),
            Expr::BinaryOp { op, .. } if *op == BinaryOperator::And => Self::All(Self::operands(expr, op)),
            Expr::BinaryOp { op, .. } if *op == BinaryOperator::Or => Self::Any(Self::operands(expr, op)),
            Expr::UnaryOp { op, .. } if *op == UnaryOperator::Not => Self::Absence,
            Expr::Exists { negated: true, .. } | Expr::IsNull(_) => Self::Absence,
            _ => Self::Other,
        }
    }

    fn operands(expr: &Expr, operator: &BinaryOperator) -> Vec<Self> {
        match expr {
            Expr::Nested(inner) => Self::operands(inner, operator),
            Expr::BinaryOp { left, op, right } if op == operator => [left, right]
                .into_iter()
                .flat_map(|side| Self::operands(side, operator))
                .collect(),
            _ => vec![Self::read(expr)],
        }
    }
}

impl ValueTest {
    /// Returns true if a row with this value meets the test.
    pub(crate) fn accepts(&self, value: &str) -> bool {
        self.values.iter().any(|listed| listed == value) != self.is_negated
    }

    fn read(expr: &Expr) -> Option<Self> {
        let word = |word: &str| vec![word.to_owned()];
        let (column, values, is_negated): (&Expr, _, _) = match expr {
            Expr::BinaryOp { left, op, right } if *op == BinaryOperator::Eq => (left, vec![text(right)?], false),
            Expr::BinaryOp { left, op, right } if *op == BinaryOperator::NotEq => (left, vec![text(right)?], true),
            Expr::In {
                expr,
                target: InTarget::List(list),
                negated,
                ..
            } => (expr, list.iter().map(text).collect::<Option<_>>()?, *negated),
            Expr::IsNull(column) => (column, word("null"), false),
            Expr::IsNotNull(column) => (column, word("null"), true),
            Expr::IsFalse(column) | Expr::IsNotTrue(column) => (column, word("false"), false),
            Expr::UnaryOp { op, expr } if *op == UnaryOperator::Not => (expr, word("false"), false),
            Expr::IsTrue(column) => (column, word("true"), false),
            column => (column, word("true"), false),
        };

        let equals = |value: &Expr| {
            Condition::read(&Expr::BinaryOp {
                left: Box::new(column.clone()),
                op: BinaryOperator::Eq,
                right: Box::new(value.clone()),
            })
        };
        let alternatives = match expr {
            Expr::In {
                target: InTarget::List(list),
                ..
            } if !is_negated => list.iter().map(equals).collect(),
            _ => Vec::new(),
        };

        Some(Self {
            column: column_of(column)?.name,
            values,
            is_negated,
            sql: expr.to_string(),
            alternatives,
        })
    }
}

fn text(constant: &Expr) -> Option<String> {
    let string = literal(constant)?.clone().into_string();
    Some(string.unwrap_or_else(|| constant.to_string()).to_lowercase())
}

//! Turns the sections `[close]` and `[payment]` of a shop file into whole statements.
//! `set` changes the order's own row, and each step changes other rows, such as stock or coupons.

use toml::Spanned;

use super::checks::check_expression;
use super::document::StepTable;
use super::parts::{BadShopFile, Change, Orders, Step};
use super::source::Source;
use crate::statement::{ORDERS, Statement};

/// Statements that settle orders: they close them, or record their payment.
#[derive(Debug, Clone)]
pub struct Settlement {
    /// Statement that changes the orders themselves, if they still wait.
    pub set: Change,
    /// Like `set`, for the other orders of a shared trade. It does not repeat `waiting`, which was tested under the
    /// lock, because the steps of the first order may have changed a payment record that the condition reads.
    pub set_sibling: Change,
    /// Further changes.
    pub steps: Vec<Step>,
    /// Query that runs after the changes and must return no order. It finds orders that still meet `waiting` or `paid`
    /// after a close, or that do not meet `paid` after a payment.
    pub unsettled: Statement,
    /// Part of the error message for an order that `unsettled` returns, such as "does not meet `paid` …".
    pub unsettled_message: &'static str,
}

/// Parameters with the values of a payment.
pub const PAYMENT_PARAMETERS: [&str; 6] = [
    "order_id",
    "gateway",
    "trade_no",
    "transaction_id",
    "paid_at",
    "amount_minor",
];

/// Rules that differ between a close and a payment.
struct Rules {
    /// Validates the assignments in `set`.
    check_set: fn(&Statement) -> Result<(), String>,
    /// Condition of [`Settlement::unsettled`].
    unsettled_condition: String,
    unsettled_message: &'static str,
}

impl Settlement {
    /// Returns the statements that change rows: those of the steps, and then `set`.
    pub fn changes(&self) -> impl Iterator<Item = &Change> {
        self.steps.iter().flat_map(|step| &step.changes).chain([&self.set])
    }

    /// Reads the statements of a close.
    pub(super) fn of_close(
        source: &Source<'_>,
        orders: &Orders,
        set: &Spanned<String>,
        steps: Vec<Spanned<StepTable>>,
    ) -> Result<Self, BadShopFile> {
        let rules = Rules {
            check_set: check_expression,
            unsettled_condition: format!("(({}\n) or ({}\n))", orders.waiting.text, orders.paid.text),
            unsettled_message: "meets `waiting` or `paid` after its close",
        };

        Self::compose(source, orders, set, steps, rules)
    }

    /// Reads the statements of a payment.
    pub(super) fn of_payment(
        source: &Source<'_>,
        orders: &Orders,
        set: &Spanned<String>,
        steps: Vec<Spanned<StepTable>>,
    ) -> Result<Self, BadShopFile> {
        let rules = Rules {
            check_set: check_payment,
            unsettled_condition: format!("not (({}\n) is true)", orders.paid.text),
            unsettled_message: "does not meet `paid` after its payment",
        };

        Self::compose(source, orders, set, steps, rules)
    }

    /// Builds complete statements from the fragments in the file.
    fn compose(
        source: &Source<'_>,
        orders: &Orders,
        set: &Spanned<String>,
        steps: Vec<Spanned<StepTable>>,
        rules: Rules,
    ) -> Result<Self, BadShopFile> {
        let assignments = source.statement("set", set, rules.check_set)?;
        let parse = |text: String| {
            let statement = Statement::parse(&text, assignments.line, source.syntax);
            statement.map_err(|problem| source.error_at(set.span().start, &problem))
        };

        let id = &orders.id.text;
        let table = &orders.table.text;
        let waiting = &orders.waiting.text;
        let unsettled = rules.unsettled_condition;

        // Expressions may end with a comment, so a line end follows each.
        let in_orders = format!("{id}\n in (:{ORDERS})");
        let update = format!("update {table}\n set {}\n where {in_orders}", assignments.text);

        Ok(Self {
            set: Change {
                statement: parse(format!("{update} and ({waiting}\n)"))?,
                must_match: false,
            },
            set_sibling: Change {
                statement: parse(update)?,
                must_match: false,
            },
            steps: source.steps(steps)?,
            unsettled: parse(format!(
                "select {id}\n as order_id from {table}\n where {in_orders} and {unsettled}"
            ))?,
            unsettled_message: rules.unsettled_message,
        })
    }
}

/// Checks the assignments that mark an order as paid.
fn check_payment(set: &Statement) -> Result<(), String> {
    match set.parameters().find(|name| !PAYMENT_PARAMETERS.contains(name)) {
        Some(other) => {
            let known = PAYMENT_PARAMETERS.map(|name| format!("`:{name}`")).join(", ");
            Err(format!("there is no parameter `:{other}`, but {known}"))
        }
        None => Ok(()),
    }
}

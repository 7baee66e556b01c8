//! The query that reads an order from the shop's table, and the validation of the row that it returns.

use connector::OrderTimes;
use order::{Deadline, Money, OrderStatus, is_currency};
use shop_file::{Query, Row, ShopFile, Statement};
use time::{Duration, OffsetDateTime};

use super::amount::minor_units;
use super::columns::Schema;

/// Upper bound of `minutes`: ten years.
const MINUTES_MAX: f64 = 10.0 * 365.0 * 24.0 * 60.0;

/// Positions of the columns that follow the ID in [`select_orders`]. They have no aliases, because an alias could
/// shadow one of the shop's own columns in `order by`.
mod column {
    pub(super) const WAITING: usize = 1;
    pub(super) const PAID: usize = 2;
    pub(super) const CREATED: usize = 3;
    pub(super) const MINUTES: usize = 4;
    pub(super) const AMOUNT: usize = 5;
    pub(super) const CURRENCY: usize = 6;
    /// Second occurrence of the local time `created`, if clocks were put back.
    pub(super) const REPEATED: usize = 7;
}

/// Returns the start of a query for orders, up to `where`. A line break follows each expression of the shop file,
/// because the expression may end with a comment.
pub(crate) fn select_orders(Schema { file, columns }: Schema<'_>) -> Query {
    let orders = &file.orders;

    Query::new(&format!(
        "select {id}\n, ({waiting}\n) is true, ({paid}\n) is true, {created}\n, ({minutes}\n), ({amount}\n), \
         ({currency}\n), {repeated} from {table}\n where ",
        id = orders.id.text,
        waiting = orders.waiting.text,
        paid = orders.paid.text,
        created = columns.created(&orders.created),
        minutes = orders.minutes.text,
        amount = orders.amount_minor.text,
        currency = orders.currency.text,
        repeated = columns.repeated(&orders.created),
        table = orders.table.text,
    ))
}

/// Returns true if a row of [`select_orders`] meets `waiting`, even if it is otherwise invalid.
pub(crate) fn meets_waiting(row: &Row) -> bool {
    row.at(column::WAITING).is_true()
}

/// Returns the creation time in a row of [`select_orders`].
pub(crate) fn creation_time(row: &Row) -> Option<OffsetDateTime> {
    row.at(column::CREATED).instant()
}

/// Validated row of an order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct OrderRow {
    pub(crate) status: OrderStatus,
    pub(crate) times: OrderTimes,
    pub(crate) amount: Money,
}

impl OrderRow {
    /// Validates a row of [`select_orders`]. The error names the problem and its line in the shop file.
    pub(crate) fn parse(row: &Row, file: &ShopFile) -> Result<Self, String> {
        Ok(Self {
            status: parse_status(row, file)?,
            times: parse_times(row, file)?,
            amount: parse_amount(row, file)?,
        })
    }

    pub(crate) fn is_waiting(&self) -> bool {
        self.status == OrderStatus::Pending
    }
}

fn parse_status(row: &Row, file: &ShopFile) -> Result<OrderStatus, String> {
    let is_waiting = meets_waiting(row);
    let is_paid = row.at(column::PAID).is_true();

    if is_waiting && is_paid {
        let problem = "the order meets both `waiting` and `paid`";
        Err(error_at(file, &file.orders.waiting, problem))
    } else if is_waiting {
        Ok(OrderStatus::Pending)
    } else if is_paid {
        Ok(OrderStatus::Paid)
    } else {
        Ok(OrderStatus::Closed)
    }
}

fn parse_times(row: &Row, file: &ShopFile) -> Result<OrderTimes, String> {
    let Some(created_at) = creation_time(row) else {
        return Err(error_at(file, &file.orders.created, "`created` is not a time"));
    };

    // Zero is rejected, because the server converts a non-numeric string to zero.
    let minutes = row.at(column::MINUTES);
    let deadline = minutes
        .number()
        .filter(|minutes| *minutes > 0.0 && *minutes < MINUTES_MAX)
        .and_then(|minutes| created_at.checked_add(Duration::seconds_f64(minutes * 60.0)));
    let Some(deadline) = deadline else {
        let problem = format!("`minutes` is `{minutes}`, not a number between 0 and ten years");
        return Err(error_at(file, &file.orders.minutes, &problem));
    };

    Ok(OrderTimes {
        created_at,
        repeated_at: row.at(column::REPEATED).instant().filter(|at| *at > created_at),
        deadline: Deadline::at(deadline),
    })
}

fn parse_amount(row: &Row, file: &ShopFile) -> Result<Money, String> {
    let currency = row.at(column::CURRENCY).to_string();
    if !is_currency(&currency) {
        let problem = format!("`currency` is `{currency}`, not three capital letters (ISO 4217)");
        return Err(error_at(file, &file.orders.currency, &problem));
    }

    let amount = row.at(column::AMOUNT);
    let Some(minor) = minor_units(amount) else {
        let problem = format!("`amount_minor` is `{amount}`, not a whole number of the smallest unit, such as cents");
        return Err(error_at(file, &file.orders.amount_minor, &problem));
    };

    Ok(Money { minor, currency })
}

fn error_at(file: &ShopFile, expression: &Statement, problem: &str) -> String {
    format!("{}: {problem}", file.place(expression.line))
}

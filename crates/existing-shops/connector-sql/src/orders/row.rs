//! The query that reads an order from the shop's table, and the validation of the row that it returns.

use order::{Deadline, Money, OrderId, is_currency};
use shop_file::{Due, Query, Row, ShopFile, Statement, Value};
use shop_types::{OrderTimes, PaymentAttempt, RowFacts, ShopOrder, ShopStatus, Trade};
use time::{Duration, OffsetDateTime};

use super::amount::minor_units;
use super::columns::Schema;

/// Upper bound of `minutes`: ten years.
const MINUTES_MAX: f64 = 10.0 * 365.0 * 24.0 * 60.0;

/// Positions of the columns in [`select_orders`]. They have no aliases, because an alias could shadow one of
/// the shop's own columns in `order by`.
mod column {
    pub(super) const ID: usize = 0;
    pub(super) const WAITING: usize = 1;
    pub(super) const PAID: usize = 2;
    pub(super) const CREATED: usize = 3;
    /// `minutes` or `deadline`.
    pub(super) const DUE: usize = 4;
    pub(super) const AMOUNT: usize = 5;
    pub(super) const CURRENCY: usize = 6;
    /// Second occurrence of the local time `created`, if clocks were put back.
    pub(super) const REPEATED: usize = 7;
    pub(super) const CANCELLED: usize = 8;
    pub(super) const MAY_BE_CLOSED: usize = 9;
    pub(super) const FURTHER: usize = 10;
    /// Further expression of a file with a hook. Otherwise it is absent, and reads as null.
    pub(super) const CLOSED_BY_HOOK: usize = FURTHER;
}

/// Returns a query for all orders, to which the caller appends `where`. A line break follows each expression of the
/// shop file, because the expression may end with a comment.
pub(crate) fn select_orders(schema: Schema<'_>) -> Query {
    let closed_by_hook = schema.columns.closed_by_hook(schema.file);
    let further = closed_by_hook.map(|condition| format!("({condition}) is true"));
    select_orders_with(schema, further.as_slice())
}

/// As [`select_orders`], but with these further expressions, which [`further_values`] returns.
pub(super) fn select_orders_with(Schema { file, columns }: Schema<'_>, further: &[String]) -> Query {
    let further: String = further.iter().flat_map(|expression| [", ", expression]).collect();
    let orders = &file.orders;

    // Without `cancelled`, the status that a close sets takes its place. Without both, any row may stem from a close.
    let declared = orders.cancelled.as_ref().map(|cancelled| cancelled.text.as_str());
    let closed = columns.closed(file);
    let cancelled = declared.or(closed).unwrap_or("false");
    let may_be_closed = closed.or(declared).unwrap_or("true");

    let (amount, currency) = match &orders.amount {
        Some(amount) => (amount.minor.text.as_str(), amount.currency.text.as_str()),
        None => ("null", "null"),
    };

    Query::new(&format!(
        "select {id}\n, ({waiting}\n) is true, ({paid}\n) is true, {created}\n, {due}, ({amount}\n), \
         ({currency}\n), {repeated}, ({cancelled}\n) is true, ({may_be_closed}\n) is true{further} \
         from {table}\n",
        id = orders.id.text,
        waiting = orders.waiting.text,
        paid = orders.paid.text,
        created = columns.created(&orders.created),
        due = columns.due(&orders.due),
        repeated = columns.repeated(&orders.created),
        table = orders.table.text,
    ))
}

/// As [`select_orders`], but evaluates only the ID. Each row reads as a waiting order whose other values are null.
pub(crate) fn select_order_ids(file: &ShopFile) -> Query {
    let mut columns = ["null"; column::FURTHER];
    columns[column::ID] = &file.orders.id.text;
    columns[column::WAITING] = "1";

    let columns = columns.join("\n, ");
    let table = &file.orders.table.text;
    Query::new(&format!("select {columns} from {table}\n"))
}

/// Returns true if a row of [`select_orders`] meets `waiting`, even if it is otherwise invalid.
pub(crate) fn meets_waiting(row: &Row) -> bool {
    row.at(column::WAITING).is_true()
}

/// Returns the creation time in a row of [`select_orders`].
pub(crate) fn creation_time(row: &Row) -> Option<OffsetDateTime> {
    row.at(column::CREATED).instant()
}

pub(super) fn further_values(row: &Row) -> impl Iterator<Item = &Value> {
    row.values().skip(column::FURTHER)
}

pub(super) fn amount_minor(row: &Row) -> Option<i64> {
    minor_units(row.at(column::AMOUNT))
}

/// Validated row of an order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct OrderRow {
    pub(crate) status: ShopStatus,
    /// See [`shop_types::RowFacts::may_be_closed`].
    pub(crate) may_be_closed: bool,
    /// See [`shop_types::RowFacts::is_paid_and_cancelled`].
    pub(crate) is_paid_and_cancelled: bool,
    pub(crate) times: OrderTimes,
    pub(crate) amount: Money,
}

impl OrderRow {
    /// Validates a row of [`select_orders`]. The error names the problem and its line in the shop file.
    pub(crate) fn parse(row: &Row, file: &ShopFile) -> Result<Self, String> {
        let status = status(row);
        if status == ShopStatus::Pending
            && let Some([_, other]) = overlap(row, file)
        {
            let problem = format!("the order meets both `waiting` and `{}`", other.class());
            return Err(error_at(file, &file.orders.waiting, &problem));
        }

        // Only a waiting order needs a deadline.
        let times = match parse_times(row, file) {
            Err(_) if status != ShopStatus::Pending => OrderTimes::undated(),
            times => times?,
        };

        // The values of `close.set` prove nothing, because a payment may write them too, such as `is_open = false`.
        // A hook that overwrites the only trace of the other status between two reads stays undetected.
        let looks_cancelled = overlap(row, file).is_some() || row.at(column::CLOSED_BY_HOOK).is_true();

        Ok(Self {
            status,
            may_be_closed: may_be_closed(row),
            is_paid_and_cancelled: status == ShopStatus::Paid && looks_cancelled,
            times,
            amount: parse_amount(row, file)?,
        })
    }

    /// Returns the order as this row alone states it, without a revision.
    pub(super) fn to_order(&self, id: &OrderId, trades: impl IntoIterator<Item = Trade>) -> ShopOrder {
        ShopOrder {
            status: self.status,
            created_at: self.times.creation(),
            attempts: trades.into_iter().map(PaymentAttempt::of).collect(),
            row: RowFacts {
                may_be_closed: self.may_be_closed,
                is_paid_and_cancelled: self.is_paid_and_cancelled,
                is_linked_to_unclassified: false,
                repeated_at: self.times.repeated_at,
            },
            ..ShopOrder::pending(id.clone(), self.times.deadline, self.amount.clone())
        }
    }

    /// Returns true if the order is unclassified, whatever Overdue's own records show.
    pub(super) fn is_certainly_unclassified(&self) -> bool {
        self.status == ShopStatus::Unclassified && !self.may_be_closed
    }

    pub(crate) fn is_waiting(&self) -> bool {
        self.status == ShopStatus::Pending
    }
}

/// Returns the first class whose condition a row meets. A paid order thus never counts as cancelled.
pub(super) fn status(row: &Row) -> ShopStatus {
    classes(row).next().unwrap_or(ShopStatus::Unclassified)
}

/// Returns two classes whose conditions in the file both match a row.
pub(super) fn overlap(row: &Row, file: &ShopFile) -> Option<[ShopStatus; 2]> {
    let mut declared = classes(row).filter(|class| *class != ShopStatus::Closed || file.orders.cancelled.is_some());
    Some([declared.next()?, declared.next()?])
}

pub(super) fn may_be_closed(row: &Row) -> bool {
    row.at(column::MAY_BE_CLOSED).is_true()
}

fn classes(row: &Row) -> impl Iterator<Item = ShopStatus> {
    let conditions = [
        (column::WAITING, ShopStatus::Pending),
        (column::PAID, ShopStatus::Paid),
        (column::CANCELLED, ShopStatus::Closed),
    ];

    conditions
        .into_iter()
        .filter(|(position, _)| row.at(*position).is_true())
        .map(|(_, class)| class)
}

fn parse_times(row: &Row, file: &ShopFile) -> Result<OrderTimes, String> {
    let Some(created_at) = creation_time(row) else {
        return Err(error_at(file, &file.orders.created, "`created` is not a time"));
    };

    let due = row.at(column::DUE);
    let deadline = match &file.orders.due {
        Due::Deadline(_) => due.instant().map_or(Deadline::NEVER, Deadline::at).min(Deadline::NEVER),
        Due::Minutes(expression) => after_minutes(created_at, due).ok_or_else(|| {
            let problem = format!("`minutes` is `{due}`, not a number above 0 and below ten years");
            error_at(file, expression, &problem)
        })?,
    };

    Ok(OrderTimes {
        created_at,
        repeated_at: row.at(column::REPEATED).instant().filter(|at| *at > created_at),
        deadline,
    })
}

fn after_minutes(created_at: OffsetDateTime, minutes: &Value) -> Option<Deadline> {
    // Zero is rejected, because the server converts a non-numeric string to zero.
    let minutes = minutes
        .number()
        .filter(|minutes| *minutes > 0.0 && *minutes < MINUTES_MAX)?;
    created_at
        .checked_add(Duration::seconds_f64(minutes * 60.0))
        .map(Deadline::at)
}

fn parse_amount(row: &Row, file: &ShopFile) -> Result<Money, String> {
    let Some(expressions) = &file.orders.amount else {
        return Ok(Money::unknown());
    };

    let currency = row.at(column::CURRENCY).to_string();
    if !is_currency(&currency) {
        let problem = format!("`currency` is `{currency}`, not three capital letters (ISO 4217)");
        return Err(error_at(file, &expressions.currency, &problem));
    }

    let amount = row.at(column::AMOUNT);
    let Some(minor) = minor_units(amount) else {
        let problem = format!("`amount_minor` is `{amount}`, not a whole number of the smallest unit, such as cents");
        return Err(error_at(file, &expressions.minor, &problem));
    };

    Ok(Money { minor, currency })
}

fn error_at(file: &ShopFile, expression: &Statement, problem: &str) -> String {
    format!("{}: {problem}", file.place(expression.line))
}

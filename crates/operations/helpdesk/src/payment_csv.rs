//! The export of payments, for `overdue payments list` and the console. `docs/reference/books.md` describes it.

use std::io::{self, Write};

use store::money::ListedPayment;
use terminal::csv_writer::{Cell, CsvWriter};

/// Names of the columns.
pub const HEADER: [&str; 10] = [
    "paid_at_utc",
    "order_id",
    "gateway",
    "trade_no",
    "transaction_id",
    "refund_no",
    "amount",
    "currency",
    "outcome",
    "reason",
];

/// Writes the row of a payment.
pub fn write_row(writer: &mut CsvWriter<impl Write>, payment: &ListedPayment) -> io::Result<()> {
    let status = &payment.status;

    writer.write(&[
        Cell::Time(payment.paid_at),
        Cell::Text(&payment.order_id),
        Cell::Text(&status.gateway),
        Cell::Text(&status.trade_no),
        status.transaction_id.as_deref().map_or(Cell::Empty, Cell::Text),
        payment.refund_no.as_deref().map_or(Cell::Empty, Cell::Text),
        status.amount().as_ref().map_or(Cell::Empty, Cell::Amount),
        status.currency.as_deref().map_or(Cell::Empty, Cell::Text),
        Cell::Text(status.outcome.code()),
        status.reason.as_deref().map_or(Cell::Empty, Cell::Text),
    ])
}

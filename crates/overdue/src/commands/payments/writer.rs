//! Writes payments as a table, JSON or CSV, in constant memory. Write errors are returned, so that a full disk does not
//! truncate an export unnoticed.

use std::io::{self, Write};

use helpdesk::payment_csv;
use store::money::ListedPayment;
use terminal::csv_writer::CsvWriter;
use terminal::export::{Format, JsonArray};
use terminal::output::{table, timestamp};

/// Maximum rows of a table, which is held in memory to align its columns. A longer list continues in another table.
const TABLE_ROWS_MAX: usize = 1000;

const TABLE_HEADER: [&str; 9] = [
    "time (UTC)",
    "order",
    "gateway",
    "trade",
    "transaction",
    "refund",
    "amount",
    "outcome",
    "reason",
];

/// Writer of a list of payments.
pub(super) enum PaymentWriter<W: Write> {
    Table { output: W, rows: Vec<[String; 9]> },
    Json(JsonArray<W>),
    Csv(Box<CsvWriter<W>>),
}

impl<W: Write> PaymentWriter<W> {
    /// Starts a list.
    pub(super) fn new(output: W, format: Format) -> io::Result<Self> {
        Ok(match format {
            Format::Text => Self::Table {
                output,
                rows: Vec::new(),
            },
            Format::Json => Self::Json(JsonArray::new(output)),
            Format::Csv => Self::Csv(Box::new(CsvWriter::new(output, &payment_csv::HEADER)?)),
        })
    }

    /// Adds a payment to the list.
    pub(super) fn write(&mut self, payment: &ListedPayment) -> io::Result<()> {
        match self {
            Self::Table { output, rows } => {
                rows.push(table_row(payment));
                if rows.len() == TABLE_ROWS_MAX {
                    writeln!(output, "{}", table(&TABLE_HEADER, rows.drain(..)))?;
                }
            }
            Self::Json(array) => array.write(payment)?,
            Self::Csv(writer) => payment_csv::write_row(writer, payment)?,
        }

        Ok(())
    }

    /// Ends the list, and flushes the output.
    pub(super) fn finish(self) -> io::Result<()> {
        match self {
            Self::Table { mut output, rows } => {
                if !rows.is_empty() {
                    writeln!(output, "{}", table(&TABLE_HEADER, rows))?;
                }
                output.flush()
            }
            Self::Json(array) => array.finish(),
            Self::Csv(writer) => writer.finish(),
        }
    }
}

fn table_row(payment: &ListedPayment) -> [String; 9] {
    let status = &payment.status;

    [
        timestamp(payment.paid_at.truncate_to_second()),
        payment.order_id.clone(),
        status.gateway.clone(),
        status.trade_no.clone(),
        status.transaction_id.clone().unwrap_or_else(|| "unknown".to_owned()),
        payment.refund_no.clone().unwrap_or_default(),
        status
            .amount()
            .map_or_else(|| "unknown".to_owned(), |amount| amount.readable()),
        status.outcome.code().to_owned(),
        status.reason.clone().unwrap_or_default(),
    ]
}

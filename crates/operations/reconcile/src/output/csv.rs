//! Writes the items of a report as CSV, one row each, so that a spreadsheet can sum them up.

use std::io::{self, Write};

use terminal::csv_writer::{Cell, CsvWriter};

use super::fields::{code, money, refund_no, transaction_id};
use crate::{Item, Items};

const HEADER: [&str; 18] = [
    "kind",
    "evidence",
    "at_utc",
    "gateway",
    "account",
    "trade_no",
    "transaction_id",
    "refund_no",
    "amount",
    "refunded",
    "open",
    "currency",
    "order_ids",
    "order_states",
    "order_amounts",
    "candidate_ids",
    "handling",
    "remark",
];

/// Writes a header, and a row per item.
pub fn write(output: impl Write, items: &mut Items) -> io::Result<()> {
    let mut writer = CsvWriter::new(output, &HEADER)?;
    for item in items.sorted() {
        write_row(&mut writer, &item?)?;
    }

    writer.finish()
}

fn write_row(writer: &mut CsvWriter<impl Write>, item: &Item) -> io::Result<()> {
    let currency = &item.amount.currency;

    writer.write(&[
        Cell::Text(code(item.kind)),
        Cell::Text(code(item.certainty)),
        Cell::Time(item.at),
        Cell::Text(&item.gateway),
        item.account.as_deref().map_or(Cell::Empty, Cell::Text),
        Cell::Text(&item.trade_no),
        transaction_id(item).map_or(Cell::Empty, Cell::Text),
        refund_no(item).map_or(Cell::Empty, Cell::Text),
        Cell::Amount(&item.amount),
        Cell::Amount(&money(item.refunded_minor, currency)),
        Cell::Amount(&money(item.open_minor, currency)),
        Cell::Text(currency),
        Cell::Text(&list(&item.orders, |order| order.id.clone())),
        Cell::Text(&list(&item.orders, |order| code(order.state).to_owned())),
        Cell::Text(&list(&item.orders, |order| order.amount.readable())),
        Cell::Text(&list(&item.candidates, |candidate| candidate.order.id.clone())),
        item.handling.map(code).map_or(Cell::Empty, Cell::Text),
        item.remark
            .as_ref()
            .map_or(Cell::Empty, |remark| Cell::Text(remark.english())),
    ])
}

fn list<T>(values: &[T], text: fn(&T) -> String) -> String {
    values.iter().map(text).collect::<Vec<_>>().join(", ")
}

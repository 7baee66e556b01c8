//! CSV for spreadsheets, which must neither convert nor evaluate its text. `docs/reference/books.md` describes the
//! format.

use std::io::{self, Write};

use order::Money;
use time::macros::format_description;
use time::{OffsetDateTime, UtcOffset};

/// Without a byte order mark, Excel reads a file in the system's legacy encoding.
const BYTE_ORDER_MARK: &str = "\u{feff}";

/// Prefix that makes a spreadsheet treat a value as text. Quotes do not have that effect.
const TEXT_MARK: char = '\'';

/// Characters after which a spreadsheet starts a new cell, despite the quotes, if its separator is not the comma.
const OTHER_SEPARATORS: [char; 4] = [';', '\t', '\r', '\n'];

const FORMULA_SIGNS: [char; 8] = ['=', '+', '-', '@', '＝', '＋', '－', '＠'];

/// Words with which a date (`MAR-1`) or a Boolean starts, also if they are cut to three or more letters.
const CONVERTED_WORDS: &str =
    "january february march april may june july august september october november december true false";

/// Value of a cell.
#[derive(Debug, Clone, Copy)]
pub enum Cell<'a> {
    /// Missing value.
    Empty,
    /// Text or an ID, which may be untrusted.
    Text(&'a str),
    /// Number in the main unit of the currency.
    Amount(&'a Money),
    /// Time in UTC. It is written without the zone, because Excel would not recognize it as a time otherwise.
    Time(OffsetDateTime),
}

/// Buffered writer of a CSV file.
pub struct CsvWriter<W: Write>(csv::Writer<W>);

impl<W: Write> CsvWriter<W> {
    /// Starts a file with these column names.
    pub fn new(mut output: W, header: &[&str]) -> io::Result<Self> {
        output.write_all(BYTE_ORDER_MARK.as_bytes())?;

        let mut writer = csv::WriterBuilder::new()
            .terminator(csv::Terminator::CRLF)
            .from_writer(output);
        writer.write_record(header).map_err(io_error)?;

        Ok(Self(writer))
    }

    /// Writes a row, which must have one cell per column.
    pub fn write(&mut self, row: &[Cell<'_>]) -> io::Result<()> {
        let fields = row.iter().map(field).collect::<io::Result<Vec<_>>>()?;

        self.0.write_record(fields).map_err(io_error)
    }

    /// Writes the buffered rows. Dropping the writer instead would hide an error.
    pub fn finish(mut self) -> io::Result<()> {
        self.0.flush()
    }
}

fn field(cell: &Cell<'_>) -> io::Result<String> {
    match cell {
        Cell::Empty => Ok(String::new()),
        Cell::Text(text) => Ok(mark_as_text(text)),
        Cell::Amount(amount) => Ok(amount.decimal()),
        Cell::Time(time) => time
            .to_offset(UtcOffset::UTC)
            .format(format_description!("[year]-[month]-[day] [hour]:[minute]:[second]"))
            .map_err(io::Error::other),
    }
}

/// Inserts the marks that a text needs. An apostrophe in the place of a mark gets one too, so that this is reversible.
fn mark_as_text(text: &str) -> String {
    let mut marked = String::with_capacity(text.len() + 1);

    for (index, part) in text.split_inclusive(OTHER_SEPARATORS).enumerate() {
        let needs_mark = match index {
            0 => may_be_converted(part),
            _ => part.starts_with(TEXT_MARK) || may_be_formula(part),
        };

        if needs_mark {
            marked.push(TEXT_MARK);
        }
        marked.push_str(part);
    }

    marked
}

/// Returns true unless the text starts with an ordinary word, which no number, date or formula does.
fn may_be_converted(text: &str) -> bool {
    let word: String = text.chars().take_while(|next| next.is_alphabetic()).collect();
    let word = word.to_ascii_lowercase();

    word.is_empty() || (word.len() >= 3 && CONVERTED_WORDS.split(' ').any(|known| known.starts_with(&word)))
}

fn may_be_formula(text: &str) -> bool {
    text.chars()
        .take_while(|next| !next.is_alphanumeric())
        .any(|next| FORMULA_SIGNS.contains(&next))
}

/// Converts an error and keeps its kind, so that callers can recognize a closed pipe.
fn io_error(error: csv::Error) -> io::Error {
    match error.kind() {
        csv::ErrorKind::Io(cause) => io::Error::new(cause.kind(), error),
        _ => io::Error::other(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_dates_and_formulas_are_marked_as_text() {
        let converted = [
            "4200001234202611010123456789",
            "007",
            "1E5",
            "１２",
            "1-2",
            "Sept2",
            "TRUE",
            "#N/A",
        ];
        let formulas = [
            "=1+1",
            "+A1",
            "-A1",
            "@A1",
            " =A1",
            "\u{3000}＝A1",
            "\u{200b}＠A1",
            "'=A1",
        ];

        for text in converted.into_iter().chain(formulas) {
            assert_eq!(mark_as_text(text), format!("'{text}"));
        }
        for text in ["", "pi_3Nx", "A-1", "订单-1", "market-1", "a;b\r\nc"] {
            assert_eq!(mark_as_text(text), text);
        }
    }

    #[test]
    fn no_formula_starts_after_another_separator() {
        assert_eq!(mark_as_text("a;=A1\n ＋A1\t'b"), "a;'=A1\n' ＋A1\t''b");
    }
}

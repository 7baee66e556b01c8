//! Lists of order IDs that `overdue publish` reads from standard input: one ID per line, or a column of a CSV file.

use std::io::{BufRead, BufReader, Cursor, Read};

use csv::{Reader, ReaderBuilder};
use order::OrderId;
use support::text;

use super::csv_quotes::QuoteChecker;
use crate::failure::Failure;

/// Entry of a list: its line number, and the ID or the reason why it is invalid.
pub(super) type Entry = (u64, Result<OrderId, String>);

/// Delimiters that the columns of a file may have.
const DELIMITERS: [u8; 3] = [b',', b';', b'\t'];

/// Usual headers of a column with order IDs, in lower case and without punctuation.
const HEADERS: [&str; 8] = [
    "id",
    "ids",
    "order",
    "orders",
    "orderid",
    "orderno",
    "ordernumber",
    "number",
];
const CHINESE_HEADERS: [&str; 4] = ["订单", "订单号", "订单编号", "编号"];

/// Reads one ID per line, and skips empty lines. Calls `warn` if the list looks like a CSV file, because commas and
/// quotes would become part of the IDs.
pub(super) fn lines(
    input: impl Read,
    warn: impl FnOnce(String),
) -> Result<impl Iterator<Item = Result<Entry, Failure>>, Failure> {
    let mut input = BufReader::new(text::decoded(input).map_err(unreadable)?);
    // The first two lines are read ahead for the warning, and put back before the rest of the input below.
    let mut start = Vec::new();
    for _ in 0..2 {
        input.read_until(b'\n', &mut start).map_err(unreadable)?;
    }
    if let Some(why) = looks_like_csv(&String::from_utf8_lossy(&start)) {
        warn(why);
    }
    let entry = |(index, line): (usize, std::io::Result<Vec<u8>>)| {
        let number = index as u64 + 1;
        let line = utf8(number, line.map_err(unreadable)?)?;
        let id = line.trim();
        Ok((!id.is_empty()).then(|| (number, OrderId::new(id).map_err(|error| error.to_string()))))
    };
    Ok(Cursor::new(start)
        .chain(input)
        .split(b'\n')
        .enumerate()
        .map(entry)
        .filter_map(Result::transpose))
}

/// Reads the IDs in a column of a CSV file, and skips empty fields.
pub(super) fn column(input: impl Read, name: &str) -> Result<impl Iterator<Item = Result<Entry, Failure>>, Failure> {
    let mut input = BufReader::new(text::decoded(input).map_err(unreadable)?);
    let mut header = Vec::new();
    input.read_until(b'\n', &mut header).map_err(unreadable)?;
    // Excel may write the delimiter into a line of its own before the header.
    let declared = header.strip_prefix(b"sep=").and_then(|rest| rest.first().copied());
    if declared.is_some() {
        header.clear();
        input.read_until(b'\n', &mut header).map_err(unreadable)?;
    }
    let header_line = if declared.is_some() { 2 } else { 1 };
    // `lines_behind` corrects the line numbers that the library `csv` reports. The library never sees the line `sep=`.
    // With CRLF, it also starts each record before it has counted the line feed of the previous one.
    let lines_behind = header_line - 1 + u64::from(header.ends_with(b"\r\n"));
    // Unless the file declares a delimiter, the most frequent one in the header is used. A tie goes to the first in
    // `DELIMITERS`.
    let count = |delimiter: &u8| header.iter().filter(|byte| *byte == delimiter).count();
    let delimiter = declared
        .or_else(|| DELIMITERS.into_iter().rev().max_by_key(count))
        .unwrap_or(b',');
    let checked = QuoteChecker::new(Cursor::new(header).chain(input), delimiter, header_line);
    let mut reader: Reader<_> = ReaderBuilder::new()
        .delimiter(delimiter)
        .flexible(true)
        .from_reader(checked);
    let headers = reader.byte_headers().map_err(unreadable)?;
    let headers = headers
        .iter()
        .map(|field| Ok(utf8(header_line, field.to_vec())?.trim().to_owned()));
    let headers: Vec<String> = headers.collect::<Result<_, Failure>>()?;
    let index = index_of(name, &headers)?;
    let entry = move |record: Result<csv::ByteRecord, csv::Error>| {
        let record = record.map_err(unreadable)?;
        let line = record.position().map_or(0, csv::Position::line) + lines_behind;
        let field = utf8(line, record.get(index).unwrap_or_default().to_vec())?;
        let id = without_text_marker(field.trim());
        let checked = match is_rounded(id) {
            true => Err(format!(
                "{id} was rounded by a spreadsheet: format the column as text, enter the ID again, and save the list"
            )),
            false => OrderId::new(id).map_err(|error| error.to_string()),
        };
        Ok((!id.is_empty()).then_some((line, checked)))
    };
    Ok(reader.into_byte_records().map(entry).filter_map(Result::transpose))
}

/// Returns the index of the column with this name. An exact match takes precedence over one in another letter case.
fn index_of(name: &str, headers: &[String]) -> Result<usize, Failure> {
    let indexes = |matches: &dyn Fn(&str) -> bool| -> Vec<usize> {
        headers
            .iter()
            .enumerate()
            .filter(|(_, header)| matches(header))
            .map(|(index, _)| index)
            .collect()
    };
    let mut found = indexes(&|header| header == name);
    if found.is_empty() {
        found = indexes(&|header| header.eq_ignore_ascii_case(name.trim()));
    }
    let problem = match found[..] {
        [index] => return Ok(index),
        [] => format!("the first line has no column {name:?}, only {}", headers.join(", ")),
        _ => format!("{} columns are called {name:?}; rename all but one", found.len()),
    };
    Err(Failure::settings(format!("--column: {problem}")))
}

/// Removes the marker with which spreadsheets keep a long number as text: `="842317"`, or an apostrophe before it.
fn without_text_marker(field: &str) -> &str {
    let formula = field.strip_prefix("=\"").and_then(|rest| rest.strip_suffix('"'));
    let marked = field
        .strip_prefix('\'')
        .filter(|rest| rest.starts_with(|c: char| c.is_ascii_digit()));
    formula.or(marked).unwrap_or(field)
}

/// Returns true for numbers such as `8.42317E+17`, which a spreadsheet has rounded.
fn is_rounded(id: &str) -> bool {
    let number = |text: &str| {
        !text.is_empty()
            && text
                .bytes()
                .all(|byte| byte.is_ascii_digit() || matches!(byte, b'.' | b','))
    };
    id.split_once("E+")
        .is_some_and(|(mantissa, exponent)| number(mantissa) && number(exponent))
}

/// Returns a warning if the first lines of a list look like a CSV file.
fn looks_like_csv(text: &str) -> Option<String> {
    let mut lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
    let first = lines.next()?;
    let delimiters = |line: &str| DELIMITERS.map(|delimiter| line.bytes().filter(|byte| *byte == delimiter).count());
    let name: String = first
        .chars()
        .filter(|c| c.is_alphanumeric())
        .collect::<String>()
        .to_lowercase();
    let is_quoted = first.len() > 2 && first.starts_with('"') && first.ends_with('"');
    let has_columns = delimiters(first) != [0; 3]
        && lines
            .next()
            .is_some_and(|second| delimiters(second) == delimiters(first));
    let shown: String = first.chars().take(60).collect();
    let appearance = if HEADERS.iter().chain(&CHINESE_HEADERS).any(|header| *header == name) {
        "looks like a header"
    } else if is_quoted || has_columns {
        "looks like a line of a CSV file"
    } else {
        return None;
    };
    Some(format!(
        "the first line, {shown:?}, {appearance}, but is read as an order ID; `--column NAME` reads a column of a CSV \
         file"
    ))
}

/// Converts the bytes of a line to text. Fails if they are not UTF-8, because an ID with wrong characters would match
/// no order. `text::decoded` has already converted UTF-16.
fn utf8(line: u64, text: Vec<u8>) -> Result<String, Failure> {
    String::from_utf8(text).map_err(|_| {
        Failure::settings(format!(
            "line {line} of standard input is neither UTF-8 nor UTF-16: save the list as UTF-8"
        ))
    })
}

fn unreadable(error: impl std::fmt::Display) -> Failure {
    Failure::other(format!("cannot read standard input: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ids(entries: impl Iterator<Item = Result<Entry, Failure>>) -> Vec<(u64, String)> {
        entries
            .map(|entry| entry.unwrap())
            .map(|(line, id)| (line, id.unwrap().to_string()))
            .collect()
    }

    #[test]
    fn a_column_is_read_in_every_form_that_spreadsheets_save() {
        let expected = [(2, "1001".to_owned()), (4, "SO, 7".to_owned())];
        for text in [
            "Order ID,total\n1001,5\n,\n\"SO, 7\",6\n",
            "\u{feff}total;\"order id\"\r\n5;1001\r\n;\r\n6;\"SO, 7\"\r\n",
            "order id\ttotal\n 1001 \t5\n\t\nSO, 7\t6",
        ] {
            assert_eq!(ids(column(text.as_bytes(), "order id").unwrap()), expected, "{text:?}");
        }
        let changed = "sep=;\norder id;total\n=\"1001\";5\n;\n'7;6\n";
        let ids_of = |text: &str| ids(column(text.as_bytes(), "order id").unwrap());
        assert_eq!(ids_of(changed), [(3, "1001".to_owned()), (5, "7".to_owned())]);
        let rounded = column(&b"id\n8.42317E+17\n"[..], "id")
            .unwrap()
            .next()
            .unwrap()
            .unwrap();
        assert!(rounded.1.unwrap_err().contains("rounded"));
        let Err(twice) = column(&b"id,name,id\n1,A,2\n"[..], "id") else {
            panic!("the name is ambiguous")
        };
        assert!(twice.to_string().contains("2 columns"), "{twice}");
        let Err(missing) = column(&b"id,total\n1,2\n"[..], "number") else {
            panic!("the column does not exist")
        };
        assert!(missing.to_string().contains("id, total"), "{missing}");
    }

    #[test]
    fn an_id_in_another_encoding_is_refused_with_its_line() {
        // `1001`, and an ID in Chinese as GBK has it.
        let text = b"id\n1001\n\xb6\xa9\xb5\xa5-7\n";
        fn refused(mut entries: impl Iterator<Item = Result<Entry, Failure>>) -> Failure {
            entries.find_map(Result::err).unwrap()
        }
        for failure in [
            refused(lines(&text[..], drop).unwrap()),
            refused(column(&text[..], "id").unwrap()),
        ] {
            assert!(failure.to_string().contains("line 3 of standard input"), "{failure}");
        }
        let Err(header) = column(&b"sep=;\nid;\xb6\xa9\n1;2\n"[..], "id") else {
            panic!("the header is not UTF-8")
        };
        assert!(header.to_string().contains("line 2 of standard input"), "{header}");
    }

    #[test]
    fn lines_are_ids_and_a_warning_names_what_looks_like_a_csv_file() {
        let read = |text: &str| {
            let mut why = None;
            let count = ids(lines(text.as_bytes(), |warning| why = Some(warning)).unwrap()).len();
            (count, why)
        };
        for text in ["1001\n\n1002\n", "SO, 7\nSO 8\n", "\u{feff}1001"] {
            assert_eq!(read(text).1, None, "{text:?}");
        }
        for text in ["order_id\n1001\n", "\"1001\"\n", "1001,5\n1002,6\n", "订单号\n1\n"] {
            assert!(read(text).1.unwrap().contains("--column NAME"), "{text:?}");
        }
        assert_eq!(read("1001\n\n1002\n").0, 2);
    }
}

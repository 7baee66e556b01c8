//! Lists of order IDs that `overdue publish` reads from standard input: one ID per line, or a column of a CSV file.

use std::io::{BufRead, BufReader, Cursor, Read};

use csv::{ByteRecord, ReaderBuilder};
use order::OrderId;
use settings::failure::Failure;
use support::text;

use super::csv_quotes::QuoteChecker;

/// Entry of a list.
pub(super) struct Entry {
    /// Line number, starting at 1.
    pub(super) line: u64,
    /// The ID, or the reason why it is invalid.
    pub(super) id: Result<OrderId, String>,
}

/// Delimiters that the columns of a file may have.
const DELIMITERS: [u8; 3] = *b",;\t";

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
    let mut input = BufReader::new(text::decoded(input).map_err(read_error)?);

    // The first two lines are read ahead for the warning, and put back before the rest of the input below.
    let mut start = Vec::new();
    for _ in 0..2 {
        input.read_until(b'\n', &mut start).map_err(read_error)?;
    }
    if let Some(warning) = csv_warning(&String::from_utf8_lossy(&start)) {
        warn(warning);
    }

    let entries = Cursor::new(start)
        .chain(input)
        .split(b'\n')
        .zip(1..)
        .map(|(bytes, line)| parse_line(line, bytes.map_err(read_error)?))
        .filter_map(Result::transpose);
    Ok(entries)
}

/// Returns `None` for an empty line.
fn parse_line(line: u64, bytes: Vec<u8>) -> Result<Option<Entry>, Failure> {
    let text = decode_utf8(line, bytes)?;
    if text.trim().is_empty() {
        return Ok(None);
    }

    let id = OrderId::new(text.trim()).map_err(|error| error.to_string());
    Ok(Some(Entry { line, id }))
}

/// Reads the IDs in a column of a CSV file, and skips empty fields.
pub(super) fn column(input: impl Read, name: &str) -> Result<impl Iterator<Item = Result<Entry, Failure>>, Failure> {
    let mut input = BufReader::new(text::decoded(input).map_err(read_error)?);
    let mut header = Vec::new();
    input.read_until(b'\n', &mut header).map_err(read_error)?;

    // Excel may declare the delimiter in a `sep=` line before the header.
    let declared_delimiter = header.strip_prefix(b"sep=").and_then(|rest| rest.first().copied());
    let mut header_line = 1;
    if declared_delimiter.is_some() {
        header.clear();
        input.read_until(b'\n', &mut header).map_err(read_error)?;
        header_line = 2;
    }

    // The line numbers of the `csv` crate need an offset, because it never sees the `sep=` line. With CRLF, it also
    // starts each record before it has counted the line feed of the previous one.
    let mut line_offset = header_line - 1;
    if header.ends_with(b"\r\n") {
        line_offset += 1;
    }

    let delimiter = declared_delimiter.unwrap_or_else(|| guess_delimiter(&header));
    let input = QuoteChecker::new(Cursor::new(header).chain(input), delimiter, header_line);
    let mut reader = ReaderBuilder::new()
        .delimiter(delimiter)
        .flexible(true)
        .from_reader(input);

    let mut headers = Vec::new();
    for field in reader.byte_headers().map_err(read_error)? {
        headers.push(decode_utf8(header_line, field.to_vec())?.trim().to_owned());
    }
    let index = column_index(name, &headers)?;

    let entries = reader
        .into_byte_records()
        .map(move |record| parse_record(&record.map_err(read_error)?, index, line_offset))
        .filter_map(Result::transpose);
    Ok(entries)
}

/// Returns the most frequent delimiter in the header. A tie goes to the first in `DELIMITERS`.
fn guess_delimiter(header: &[u8]) -> u8 {
    let count = |delimiter: &u8| header.iter().filter(|byte| *byte == delimiter).count();
    DELIMITERS.into_iter().rev().max_by_key(count).unwrap_or(b',')
}

/// Reads the ID in the column `index`. Returns `None` for an empty field.
fn parse_record(record: &ByteRecord, index: usize, line_offset: u64) -> Result<Option<Entry>, Failure> {
    let line = record.position().map_or(0, csv::Position::line) + line_offset;
    let field = decode_utf8(line, record.get(index).unwrap_or_default().to_vec())?;
    let text = without_text_marker(field.trim());
    if text.is_empty() {
        return Ok(None);
    }

    let id = if is_rounded(text) {
        Err(format!(
            "{text} was rounded by a spreadsheet: format the column as text, enter the ID again, and save the list"
        ))
    } else {
        OrderId::new(text).map_err(|error| error.to_string())
    };
    Ok(Some(Entry { line, id }))
}

/// Returns the index of the column with this name. An exact match takes precedence over one in another letter case.
fn column_index(name: &str, headers: &[String]) -> Result<usize, Failure> {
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
    let is_number = |text: &str| {
        !text.is_empty()
            && text
                .bytes()
                .all(|byte| byte.is_ascii_digit() || matches!(byte, b'.' | b','))
    };

    id.split_once("E+")
        .is_some_and(|(mantissa, exponent)| is_number(mantissa) && is_number(exponent))
}

/// Returns a warning if the first lines of a list look like a CSV file.
fn csv_warning(text: &str) -> Option<String> {
    let mut lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
    let first = lines.next()?;

    let name: String = first
        .chars()
        .filter(|c| c.is_alphanumeric())
        .collect::<String>()
        .to_lowercase();
    let is_header = HEADERS.iter().chain(&CHINESE_HEADERS).any(|header| *header == name);

    let is_quoted = first.len() > 2 && first.starts_with('"') && first.ends_with('"');
    let counts = delimiter_counts(first);
    let has_delimiters = counts.iter().any(|count| *count > 0);
    let has_columns = has_delimiters && lines.next().map(delimiter_counts) == Some(counts);

    let appearance = if is_header {
        "looks like a header"
    } else if is_quoted || has_columns {
        "looks like a line of a CSV file"
    } else {
        return None;
    };

    let excerpt: String = first.chars().take(60).collect();
    Some(format!(
        "the first line, {excerpt:?}, {appearance}, but is read as an order ID; `--column NAME` reads a column of a \
         CSV file"
    ))
}

/// Counts each of the `DELIMITERS` in a line.
fn delimiter_counts(line: &str) -> [usize; 3] {
    DELIMITERS.map(|delimiter| line.bytes().filter(|byte| *byte == delimiter).count())
}

/// Converts the bytes of a line to text. Fails if they are not UTF-8, because an ID with wrong characters would match
/// no order. `text::decoded` has already converted UTF-16.
fn decode_utf8(line: u64, text: Vec<u8>) -> Result<String, Failure> {
    String::from_utf8(text).map_err(|_| {
        Failure::settings(format!(
            "line {line} of standard input is neither UTF-8 nor UTF-16: save the list as UTF-8"
        ))
    })
}

fn read_error(error: impl std::fmt::Display) -> Failure {
    Failure::other(format!("cannot read standard input: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the line number and the ID of each entry.
    fn ids(entries: impl Iterator<Item = Result<Entry, Failure>>) -> Vec<(u64, String)> {
        entries
            .map(|entry| entry.unwrap())
            .map(|entry| (entry.line, entry.id.unwrap().to_string()))
            .collect()
    }

    fn header_error(csv: &[u8], name: &str) -> String {
        column(csv, name).err().expect("the header is rejected").to_string()
    }

    /// Reads a list of valid IDs, and returns the warning about it.
    fn warning_for(text: &str) -> Option<String> {
        let mut warning = None;
        ids(lines(text.as_bytes(), |message| warning = Some(message)).unwrap());
        warning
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
    }

    #[test]
    fn excel_delimiter_lines_and_text_markers_are_supported() {
        let text = "sep=;\norder id;total\n=\"1001\";5\n;\n'7;6\n";
        let entries = column(text.as_bytes(), "order id").unwrap();

        assert_eq!(ids(entries), [(3, "1001".to_owned()), (5, "7".to_owned())]);
    }

    #[test]
    fn a_rounded_id_is_invalid() {
        let mut entries = column(&b"id\n8.42317E+17\n"[..], "id").unwrap();
        let entry = entries.next().unwrap().unwrap();

        assert!(entry.id.unwrap_err().contains("rounded"));
    }

    #[test]
    fn an_ambiguous_column_name_is_rejected() {
        let error = header_error(b"id,name,id\n1,A,2\n", "id");
        assert!(error.contains("2 columns"), "{error}");
    }

    #[test]
    fn a_missing_column_is_reported_with_the_existing_ones() {
        let error = header_error(b"id,total\n1,2\n", "number");
        assert!(error.contains("id, total"), "{error}");
    }

    #[test]
    fn an_id_in_another_encoding_is_rejected_with_its_line() {
        // The third line is a Chinese ID in GBK.
        let text: &[u8] = b"id\n1001\n\xb6\xa9\xb5\xa5-7\n";

        for failure in [
            lines(text, drop).unwrap().find_map(Result::err).unwrap(),
            column(text, "id").unwrap().find_map(Result::err).unwrap(),
        ] {
            assert!(failure.to_string().contains("line 3 of standard input"), "{failure}");
        }
    }

    #[test]
    fn a_header_in_another_encoding_is_rejected_with_its_line() {
        let error = header_error(b"sep=;\nid;\xb6\xa9\n1;2\n", "id");
        assert!(error.contains("line 2 of standard input"), "{error}");
    }

    #[test]
    fn only_lists_that_look_like_csv_cause_a_warning() {
        for text in ["1001\n\n1002\n", "SO, 7\nSO 8\n", "\u{feff}1001"] {
            assert_eq!(warning_for(text), None, "{text:?}");
        }

        for text in ["order_id\n1001\n", "\"1001\"\n", "1001,5\n1002,6\n", "订单号\n1\n"] {
            assert!(warning_for(text).unwrap().contains("--column NAME"), "{text:?}");
        }
    }

    #[test]
    fn empty_lines_are_skipped() {
        let entries = lines(&b"1001\n\n1002\n"[..], drop).unwrap();
        assert_eq!(ids(entries).len(), 2);
    }
}

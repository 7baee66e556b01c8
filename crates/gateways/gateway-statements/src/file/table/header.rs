//! The line with the column names.

use encoding_rs::Encoding;

use super::value;

/// Column names of a file, and the way in which the file is written.
pub(crate) struct Header {
    pub(super) encoding: &'static Encoding,
    pub(super) line_end: u8,
    pub(crate) delimiter: u8,
    /// Number of the line, from 1.
    pub(crate) line: u64,
    /// Names without units. A spreadsheet may have added empty ones.
    pub(crate) names: Vec<String>,
    /// True for a workbook, whose numeric cells have no leading zeros.
    pub(crate) is_from_sheet: bool,
}

impl Header {
    /// Returns each line that has several columns.
    pub(crate) fn candidates(text: &str, encoding: &'static Encoding) -> impl Iterator<Item = Self> {
        let line_end = if text.contains('\n') { b'\n' } else { b'\r' };

        text.split(char::from(line_end))
            .zip(1..)
            .filter_map(move |(text, line)| {
                let delimiter = b",;|\t"
                    .iter()
                    .copied()
                    .find(|byte| text.matches(char::from(*byte)).count() > 2)?;

                // The zeros are those of UTF-16 that is read in another encoding.
                (!text.contains('\0')).then(|| Self {
                    encoding,
                    line_end,
                    delimiter,
                    line,
                    names: names(text, delimiter),
                    is_from_sheet: false,
                })
            })
    }

    pub(crate) fn position(&self, name: &str) -> Option<usize> {
        let name = value::column_name(name);

        self.names.iter().position(|own| own.eq_ignore_ascii_case(&name))
    }

    pub(crate) fn has(&self, name: &str) -> bool {
        self.position(name).is_some()
    }
}

/// Splits a line at the delimiters outside of quotes.
fn names(line: &str, delimiter: u8) -> Vec<String> {
    let mut is_quoted = false;
    let is_delimiter = |character| {
        is_quoted ^= character == '"';
        !is_quoted && character == char::from(delimiter)
    };

    line.split(is_delimiter).map(value::column_name).collect()
}

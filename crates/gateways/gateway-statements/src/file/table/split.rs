//! Splits a line at its delimiters.

use std::io::{self, Cursor, SeekFrom};

use csv::{Position, Reader, ReaderBuilder, StringRecord, Terminator};

use super::layout::Layout;
use super::record::Record;
use crate::file::error::FileError;

/// CSV parser for one row at a time, so that a stray quote in a product name cannot swallow the next rows.
pub(crate) struct Splitter {
    delimiter: char,
    reader: Reader<Cursor<Vec<u8>>>,
    record: StringRecord,
}

impl Splitter {
    pub(crate) fn new(delimiter: u8) -> Self {
        let reader = ReaderBuilder::new()
            .delimiter(delimiter)
            .terminator(Terminator::Any(b'\n'))
            .has_headers(false)
            .flexible(true)
            .from_reader(Cursor::default());

        Self {
            delimiter: delimiter.into(),
            reader,
            record: StringRecord::new(),
        }
    }

    /// Splits a row in the first way that fits the layout: at backticks, as CSV, or at every delimiter.
    pub(crate) fn record<'a>(&'a mut self, layout: &Layout, line: u64, text: &'a str) -> Result<Record<'a>, FileError> {
        // A quote before a backtick shows that a spreadsheet has added quoting.
        if text.starts_with('`')
            && !text.contains("\"`")
            && let pieces = self.marked(text)
            && layout.has_width(pieces.len())
            && let Ok(record) = layout.record(line, &pieces)
        {
            return Ok(record);
        }

        let literal = text.split(self.delimiter);
        match layout.record(line, &self.quoted(text)?) {
            Err(error) if text.contains('"') => layout.record(line, &literal.collect::<Vec<_>>()).or(Err(error)),
            result => result,
        }
    }

    /// Splits a row that follows the rules of CSV.
    pub(crate) fn exact_record(&mut self, layout: &Layout, line: u64, text: &str) -> Result<Record<'_>, FileError> {
        layout.exact_record(line, &self.quoted(text)?)
    }

    /// Splits by the rules of CSV.
    pub(crate) fn quoted(&mut self, text: &str) -> io::Result<Vec<&str>> {
        text.as_bytes().clone_into(self.reader.get_mut().get_mut());
        self.reader.seek_raw(SeekFrom::Start(0), Position::new())?;
        self.reader.read_record(&mut self.record)?;

        Ok(self.record.iter().collect())
    }

    /// Splits at the delimiters before a backtick, with which WeChat Pay begins each value.
    fn marked<'a>(&self, text: &'a str) -> Vec<&'a str> {
        let mut values = Vec::with_capacity(32);
        let mut start = 0;

        for (index, _) in text.match_indices(self.delimiter) {
            if text.as_bytes().get(index + 1) == Some(&b'`') {
                values.push(&text[start..index]);
                start = index + 1;
            }
        }

        values.push(&text[start..]);
        values
    }
}

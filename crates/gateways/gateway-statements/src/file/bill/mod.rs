//! Reads one statement. A line that is not a row may be a note, or part of a text with line breaks. Such lines are
//! tolerated only if the totals prove that no row is missing.

mod format;
mod notes;
mod numbers;
mod outcome;
mod overview;
mod rows;
mod totals;

use std::io::Read;

pub(super) use self::format::Format;
use self::notes::Notes;
pub(super) use self::outcome::Bill;
pub(super) use self::overview::Overview;
use self::rows::Rows;
use super::error::FileError;
use super::limits::ROW_BYTES_MAX;
use super::table::{Header, Layout, Line, Lines, Splitter};
use crate::period::Period;
use crate::row::Row;
use crate::summary::Summary;

/// Maximum number of consecutive lines that are not rows.
const FRAGMENTS_MAX: usize = 64;

/// Receiver of single rows.
pub(super) type Sink<'a> = &'a mut dyn FnMut(Row) -> Result<(), FileError>;

/// Sends the rows of a text, and verifies them.
pub(super) fn read(
    format: Format,
    header: &Header,
    name: &str,
    input: &mut dyn Read,
    sink: Sink<'_>,
) -> Result<Bill, FileError> {
    let mut lines = Lines::new(header, input);
    let mut period = None;
    let mut reader = Reader {
        format,
        layout: format.layout(header)?,
        splitter: Splitter::new(header.delimiter),
        sink,
        rows: Rows::new(header.is_from_sheet),
        notes: Notes::default(),
        has_ended: false,
        fragments: Vec::new(),
        skipped: None,
    };

    while let Some(Line { number, text, blanks }) = lines.read()? {
        if number < header.line {
            period = period.or_else(|| notes::period(text));
            reader.notes.read(&reader.splitter.quoted(text)?);
        } else if number > header.line {
            reader.line(number, blanks, text)?;
        }
    }

    reader.finish(name, period)
}

struct Reader<'a> {
    format: Format,
    layout: Layout,
    splitter: Splitter,
    sink: Sink<'a>,
    rows: Rows,
    notes: Notes,
    has_ended: bool,
    /// Lines since the last row.
    fragments: Vec<Fragment>,
    /// Error of the first line that has not become part of a row.
    skipped: Option<FileError>,
}

/// Possible start of a row that has line breaks.
struct Fragment {
    line: u64,
    /// Text of this line and the following ones.
    text: String,
    /// Reason why the line is not a row, unless it is a comment or follows the rows.
    error: Option<FileError>,
}

enum Attempt {
    Row,
    Mismatch(FileError),
}

impl Reader<'_> {
    fn line(&mut self, line: u64, blanks: &str, text: &str) -> Result<(), FileError> {
        let Attempt::Mismatch(error) = self.try_row(line, text)? else {
            self.skip_fragments();
            return Ok(());
        };
        if !self.has_ended && self.complete_fragment(&[blanks, text].concat())? {
            self.skip_fragments();
            return Ok(());
        }

        let is_too_long = self
            .fragments
            .first()
            .is_some_and(|first| first.text.len() > ROW_BYTES_MAX);
        if is_too_long || self.fragments.len() == FRAGMENTS_MAX {
            self.skip_fragments();
            return Err(self.skipped.take().unwrap_or(error));
        }

        self.has_ended |= self.notes.read(&self.splitter.quoted(text)?);
        let is_note = self.has_ended || text.trim_start_matches('"').starts_with('#');
        self.fragments.push(Fragment {
            line,
            text: text.to_owned(),
            error: (!is_note).then_some(error),
        });

        Ok(())
    }

    /// Sends the row, if the text has the columns of one.
    fn try_row(&mut self, line: u64, text: &str) -> Result<Attempt, FileError> {
        let record = match self.splitter.record(&self.layout, line, text) {
            Ok(record) => record,
            Err(error) => return Ok(Attempt::Mismatch(error)),
        };

        // The rest of a row with line breaks can have its times and amounts in the right columns by chance.
        if !self.fragments.is_empty()
            && let Err(error) = self.format.check_start(&record)
        {
            return Ok(Attempt::Mismatch(error));
        }

        if self.has_ended {
            return Err(FileError::AfterTotals(line));
        }
        if let Some(row) = self.rows.add(self.format, &record)? {
            (self.sink)(row)?;
        }
        Ok(Attempt::Row)
    }

    /// Appends a line to each fragment. Returns true if that has completed a row.
    fn complete_fragment(&mut self, text: &str) -> Result<bool, FileError> {
        for index in (0..self.fragments.len()).rev() {
            let fragment = &self.fragments[index];
            // The line break is replaced by another control character, so that a number with one stays invalid.
            let (line, joined) = (fragment.line, format!("{}\r{text}", fragment.text));

            if let Attempt::Row = self.try_row(line, &joined)? {
                self.fragments.truncate(index);
                return Ok(true);
            }
            self.fragments[index].text = joined;
        }
        Ok(false)
    }

    fn skip_fragments(&mut self) {
        let error = self.fragments.drain(..).find_map(|fragment| fragment.error);

        self.skipped = self.skipped.take().or(error);
    }

    fn finish(mut self, name: &str, period: Option<Period>) -> Result<Bill, FileError> {
        self.skip_fragments();

        match (
            self.rows.sums.verify(self.format, &self.layout, &self.notes),
            self.skipped,
        ) {
            (Err(FileError::Totals { .. }), Some(cause)) => return Err(cause),
            (result, _) => result?,
        }

        let summary = Summary {
            merchants: self.rows.merchants,
            contents: self.format.contents(),
            doubt: self.rows.numbers.finish()?,
            ..Summary::new(self.format.gateway(), Vec::from_iter(period.or(self.rows.days)))
        };

        Ok(Bill {
            summary,
            name: name.to_owned(),
            format: self.format,
            sums: self.rows.sums,
            has_overview: false,
        })
    }
}

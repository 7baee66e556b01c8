//! The reasons to reject a file. No message quotes a row, because rows identify customers.

use std::io;

use super::limits::{ENTRIES_MAX, FILE_BYTES_MAX, LINE_BYTES_MAX, UNPACKED_BYTES_MAX};

const USE_ORIGINAL: &str = "download the statement again, and use it without editing or saving it in a spreadsheet";
const TRY_PORTAL: &str = "try again later, or give `overdue reconcile` the file from the merchant portal";

/// Reason why a file is not a complete statement. The message names the cause and the fix, but not the file.
#[derive(Debug, thiserror::Error)]
pub enum FileError {
    /// The file cannot be read.
    #[error(transparent)]
    Io(io::Error),
    /// The receiver of the rows was dropped.
    #[error("reading was cancelled")]
    Cancelled,
    /// The file is of another kind. The text names the kind and the fix.
    #[error("{0}")]
    Unsupported(&'static str),
    /// The file exceeds a limit.
    #[error(
        "the file is too large: the limits are {} GiB, {} GiB unpacked, and {ENTRIES_MAX} archive entries; use \
         statements of shorter periods",
        FILE_BYTES_MAX >> 30,
        UNPACKED_BYTES_MAX >> 30
    )]
    TooLarge,
    /// The line with this number exceeds the limit.
    #[error("line {0} is longer than {limit} KiB; {USE_ORIGINAL}", limit = LINE_BYTES_MAX >> 10)]
    LongLine(u64),
    /// An archive cannot be unpacked.
    #[error("the archive is truncated or damaged; download it again")]
    Damaged,
    /// The header lacks this column.
    #[error("the header lacks the column {0}; {USE_ORIGINAL}")]
    MissingColumn(&'static str),
    /// The line with this number cannot be split into the header's columns.
    #[error("line {0} is truncated, or its values do not match the columns of the header; {USE_ORIGINAL}")]
    Columns(u64),
    /// A value is invalid.
    #[error("line {line}, column {column}: {problem}; {USE_ORIGINAL}")]
    Value {
        /// Number of the line, from 1.
        line: u64,
        /// Name of the column.
        column: &'static str,
        /// Fault of the value.
        problem: &'static str,
    },
    /// The totals with this label are missing or incomplete.
    #[error("the totals ({0}) are missing or incomplete, so the file may be truncated; {USE_ORIGINAL}")]
    MissingTotals(&'static str),
    /// The rows do not add up to a total.
    #[error("the rows contradict the totals: {label} is {stated}, but the rows add up to {actual}; {USE_ORIGINAL}")]
    Totals {
        /// Label of the total.
        label: &'static str,
        /// Value in the file.
        stated: String,
        /// Count or sum of the rows.
        actual: String,
    },
    /// The line with this number is a row, although the statement has ended.
    #[error("line {0} is a row after the totals; keep each statement unchanged in its own file")]
    AfterTotals(u64),
    /// An entry of an archive is invalid.
    #[error("{name}: {error}")]
    Entry {
        /// Name of the entry, which is safe to print.
        name: String,
        /// Cause.
        error: Box<FileError>,
    },
}

impl FileError {
    /// Returns the message for a file that comes straight from the gateway, and so cannot have been edited.
    #[must_use]
    pub fn for_download(&self) -> String {
        self.to_string().replace(USE_ORIGINAL, TRY_PORTAL)
    }
}

impl From<io::Error> for FileError {
    /// Recovers an error that has passed through a reader.
    fn from(error: io::Error) -> Self {
        error.downcast().unwrap_or_else(Self::Io)
    }
}

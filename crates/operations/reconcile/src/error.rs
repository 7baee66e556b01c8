//! The error that ends a reconciliation.

use std::io;
use std::path::PathBuf;

use support::bilingual::Bilingual;
use support::both;

/// Reason why there is no report. A failed download or query is not an error, but part of the report.
#[derive(Debug, thiserror::Error)]
pub enum ReconcileError {
    /// A given file is not a complete statement.
    #[error("{}: {error}", path.display())]
    File {
        /// Path as it was given.
        path: PathBuf,
        /// Cause.
        error: gateway_statements::FileError,
    },
    /// The account of a file is unclear.
    #[error("{}: {problem}", path.display())]
    Account {
        /// Path as it was given.
        path: PathBuf,
        /// Cause and advice.
        problem: Bilingual,
    },
    /// The shop's database cannot be read.
    #[error(transparent)]
    Shop(#[from] connector::ConnectorError),
    /// Overdue's database or the shop's service cannot be read.
    #[error(transparent)]
    Store(#[from] store::StoreError),
    /// The temporary file cannot be written or read.
    #[error("cannot use a temporary file: {0}; set TMPDIR to a writable directory with free space")]
    TemporaryFile(#[from] io::Error),
}

impl ReconcileError {
    /// Returns the message if a given file is the cause.
    #[must_use]
    pub fn file_problem(&self) -> Option<Bilingual> {
        let (path, problem) = match self {
            Self::File { path, error } => (path.display(), error.message()),
            Self::Account { path, problem } => (path.display(), problem.clone()),
            Self::Shop(_) | Self::Store(_) | Self::TemporaryFile(_) => return None,
        };

        Some(both!("{path}: ", "{path}：") + problem)
    }
}

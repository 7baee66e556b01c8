use std::collections::BTreeSet;

use sqlx::mysql::MySqlConnection;

use super::grants::Grants;
use super::report::Report;
use crate::connection::TLS_ADVICE;
use crate::file::ShopFile;
use crate::orders::ShopDatabase;

/// State of one run of `overdue shop check`, which tests a shop file against its database. The other files of this
/// folder add the parts of the test as methods, and `run` in `mod.rs` calls them.
pub(super) struct Check<'a> {
    pub(super) connection: &'a mut MySqlConnection,
    pub(super) file: &'a ShopFile,
    pub(super) report: Report,
    /// Rights that the statements need and the user lacks.
    pub(super) missing: Grants,
    /// Line numbers, in the shop file, of the statements that have returned or matched a row during a trial: a close or
    /// payment in a transaction that is rolled back.
    pub(super) lines_with_rows: BTreeSet<usize>,
}

impl<'a> Check<'a> {
    pub(super) fn new(database: &'a ShopDatabase, connection: &'a mut MySqlConnection) -> Self {
        let file = &database.file;
        let mut report = Report::new(&file.name, database.address());
        if let Some(warning) = database.connections.tls_warning() {
            report.note(None, warning, TLS_ADVICE);
        }

        Self { connection, file, report, missing: Grants::default(), lines_with_rows: BTreeSet::new() }
    }
}

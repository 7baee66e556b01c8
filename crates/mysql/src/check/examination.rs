use std::collections::BTreeSet;

use sqlx::mysql::MySqlConnection;

use super::grants::Grants;
use super::report::Report;
use crate::file::ShopFile;
use crate::orders::ShopDatabase;

/// State of one test of a shop file against its database. The other files of this folder add the parts of the test as
/// methods. An order on trial is closed in a transaction that is rolled back.
pub(super) struct Check<'a> {
    pub(super) connection: &'a mut MySqlConnection,
    pub(super) file: &'a ShopFile,
    pub(super) report: Report,
    /// Rights that the statements need and the user lacks.
    pub(super) missing: Grants,
    /// Lines of the statements that have found a row for an order on trial.
    pub(super) lines_with_rows: BTreeSet<usize>,
}

impl<'a> Check<'a> {
    pub(super) fn new(database: &'a ShopDatabase, connection: &'a mut MySqlConnection) -> Self {
        let (file, report) = (&database.file, Report::new(&database.file.name, database.address()));
        Self { connection, file, report, missing: Grants::default(), lines_with_rows: BTreeSet::new() }
    }
}

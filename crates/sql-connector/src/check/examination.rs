use std::collections::BTreeSet;

use connector::Report;
use shop_file::{Catalog, ShopFile};

use super::grants::Grants;
use crate::database::Database;
use crate::driver::{Connection, SqlError};

/// State of one run of `overdue shop check`, which tests a shop file against its database. The other files of this
/// folder add the parts of the test as methods, and `run` in `mod.rs` calls them.
pub(super) struct Check<'a> {
    pub(super) connection: &'a mut Connection,
    pub(super) file: &'a ShopFile,
    pub(super) catalog: Catalog,
    pub(super) report: Report,
    /// Rights that the statements need and the user lacks.
    pub(super) missing: Grants,
    /// Line numbers, in the shop file, of the statements that have returned or matched a row during a trial: a close or
    /// payment in a transaction that is rolled back.
    pub(super) lines_with_rows: BTreeSet<usize>,
}

impl<'a> Check<'a> {
    pub(super) async fn new(database: &'a Database, connection: &'a mut Connection) -> Result<Self, SqlError> {
        let (file, driver) = (&database.file, database.pool.driver());
        let catalog = database.catalog(connection).await?;

        let mut report = Report::new(&file.name, driver.address());
        if let Some(warning) = driver.warning() {
            report.note(None, &warning.problem, &warning.advice);
        }

        Ok(Self { connection, file, catalog, report, missing: Grants::default(), lines_with_rows: BTreeSet::new() })
    }
}

//! State that the parts of `overdue shop check` share.

use connector::Report;
use shop_file::{Catalog, ShopFile};

use super::coverage::Coverage;
use super::grants::Grants;
use crate::database::Database;
use crate::driver::{Connection, SqlError};
use crate::orders::{Columns, Schema};

/// State of one run of `overdue shop check`, which tests a shop file against its database. The other files of this
/// folder add the parts of the test as methods, and `run` in `mod.rs` calls them.
pub(super) struct Check<'a> {
    pub(super) connection: &'a mut Connection,
    pub(super) file: &'a ShopFile,
    pub(super) catalog: Catalog,
    pub(super) report: Report,
    /// Privileges that the statements need and the user lacks.
    pub(super) missing: Grants,
    /// First error about a privilege. It may name an object that the grants do not cover, such as a function.
    pub(super) denial: Option<String>,
    pub(super) coverage: Coverage,
}

impl<'a> Check<'a> {
    pub(super) async fn new(database: &'a Database, connection: &'a mut Connection) -> Result<Self, SqlError> {
        let file = &database.file;
        let driver = database.pool.driver();
        let catalog = database.catalog(connection).await?;

        let mut report = Report::new(&file.name, driver.address());
        if let Some(warning) = driver.warning() {
            report.note(warning.code, None, &warning.problem, &warning.advice);
        }

        Ok(Self {
            connection,
            file,
            catalog,
            report,
            missing: Grants::default(),
            denial: None,
            coverage: Coverage::default(),
        })
    }

    pub(super) fn schema(&self, columns: Columns) -> Schema<'a> {
        Schema {
            file: self.file,
            columns,
        }
    }
}

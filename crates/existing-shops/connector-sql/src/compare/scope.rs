//! The tables that a comparison covers: all those in the databases that the file changes, unless it ignores them.

use std::collections::{BTreeMap, BTreeSet};

use shop_file::{Catalog, ShopFile, TableName};
use time::OffsetDateTime;

use super::stop::Stop;
use crate::driver::{Connection, SqlError, TableStatus};

/// Tables of a comparison, with their status at its start.
pub(super) struct Scope {
    pub(super) tables: BTreeMap<TableName, TableStatus>,
    /// Databases or schemas that the file changes, other than the session's own.
    qualifiers: Vec<String>,
    ignored: Vec<String>,
}

impl Scope {
    /// Lists the tables. Fails unless the user can read all, because the server hides the others.
    pub(super) async fn read(connection: &mut Connection, file: &ShopFile) -> Result<Self, Stop> {
        let session_database = connection.account().await?.database;

        // A file with hooks may have no statement that changes the table of orders.
        let mut tables: Vec<_> = file.orders_table().into_iter().cloned().collect();
        for change in file.changes() {
            tables.extend(change.statement.possibly_changed_tables(&Catalog::new()));
        }

        // `None` is the session's own database.
        let mut databases = BTreeSet::from([None]);
        for table in tables {
            databases.insert(table.database.filter(|database| *database != session_database));
        }

        for database in &databases {
            if let Some(grant) = connection.missing_read_grant(database.as_deref()).await? {
                return Err(Stop::not_verified(
                    "the shop may change tables that this user cannot read",
                    grant,
                ));
            }
        }

        let qualifiers = databases.into_iter().flatten().collect();
        let mut scope = Self {
            tables: BTreeMap::new(),
            qualifiers,
            ignored: file.ignored.clone(),
        };

        for table in scope.current(connection).await? {
            scope.tables.insert(table.name.clone(), table);
        }

        Ok(scope)
    }

    /// Returns the table that the file calls by this name. Some servers ignore the case of names.
    pub(super) fn find(&self, name: &TableName) -> Option<&TableStatus> {
        let is_same = |other: &TableName| other.to_string().to_lowercase() == name.to_string().to_lowercase();
        let has_name = |table: &&TableStatus| is_same(&table.name) || is_same(&table.name.within(&table.qualifier));

        self.tables.get(name).or_else(|| self.tables.values().find(has_name))
    }

    /// Returns the tables that the shop may have changed since `start`, and the `predicted` ones.
    pub(super) async fn changed_since(
        &self,
        connection: &mut Connection,
        start: OffsetDateTime,
        predicted: &BTreeSet<&TableName>,
    ) -> Result<Vec<TableStatus>, SqlError> {
        let mut tables = self.current(connection).await?;
        let is_changed =
            |table: &TableStatus| self.has_new_change_time(table) || table.changed_at > Some(start.unix_timestamp());

        // The orders have ended, so statistics that show no such change are stale, as behind some proxies.
        let are_statistics_fresh = tables
            .iter()
            .any(|table| is_changed(table) && predicted.contains(&table.name));
        if are_statistics_fresh {
            tables.retain(|table| is_changed(table) || table.changed_at.is_none() || predicted.contains(&table.name));
        }

        Ok(tables)
    }

    /// Returns true if the table is new, or the time of its last change differs from that at the start.
    pub(super) fn has_new_change_time(&self, table: &TableStatus) -> bool {
        self.tables
            .get(&table.name)
            .is_none_or(|before| before.changed_at != table.changed_at)
    }

    /// Reads the status of the tables again.
    pub(super) async fn current(&self, connection: &mut Connection) -> Result<Vec<TableStatus>, SqlError> {
        let mut tables = connection.list_tables(&self.qualifiers).await?;
        tables.retain(|table| !is_ignored(&self.ignored, &table.name.to_string()));
        Ok(tables)
    }
}

/// Returns true if the list has this `table` or `table.column`, in any case and with or without quotes.
pub(super) fn is_ignored(ignored: &[String], name: &str) -> bool {
    ignored
        .iter()
        .any(|entry| entry.trim().replace(['`', '"'], "").eq_ignore_ascii_case(name))
}

//! Privileges that the statements of a file need.

use std::collections::{BTreeMap, BTreeSet};

use shop_file::{Action, Catalog, Statement, TableName};

use crate::driver::{Connection, SqlError};

/// Privileges by table, which `overdue shop check` prints as `grant` statements.
#[derive(Debug, Default)]
pub(super) struct Grants(BTreeMap<TableName, BTreeSet<&'static str>>);

impl Grants {
    /// Adds the privileges for a statement. Every table needs `select`, because the check shows the changed rows.
    pub(super) fn add(&mut self, statement: &Statement, catalog: &Catalog) {
        for table in statement.tables() {
            self.add_privileges(&table.name, &["select"]);
            if table.is_outermost && statement.locks_rows() {
                self.add_privileges(&table.name, &["update"]);
            }
        }

        let privileges: &[_] = match statement.action() {
            Some(Action::Update) => &["update"],
            Some(Action::Delete) => &["delete"],
            Some(Action::Insert) => &["insert"],
            Some(Action::Upsert) => &["insert", "update"],
            Some(Action::Replace) => &["insert", "delete"],
            Some(Action::Select) | None => &[],
        };

        for table in statement.changed_tables(catalog) {
            self.add_privileges(&table.name, privileges);
        }
    }

    pub(super) fn add_privileges(&mut self, table: &TableName, privileges: &[&'static str]) {
        self.0.entry(table.clone()).or_default().extend(privileges);
    }

    /// Returns the `grant` statements, each on a new, indented line.
    pub(super) async fn statements(&self, connection: &mut Connection) -> Result<String, SqlError> {
        let mut text = String::new();

        for (table, privileges) in &self.0 {
            let privileges: Vec<_> = privileges.iter().copied().collect();
            for statement in connection.grants(&privileges, table).await? {
                if !text.contains(&statement) {
                    text += &format!("\n     {statement}");
                }
            }
        }

        Ok(text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_locking_query_needs_update_whatever_its_options() {
        for (end, needs_update) in [("", false), ("for update", true), ("for update skip locked", true)] {
            let sql = format!("select 1 from skus {end}");
            let statement = Statement::parse(&sql, 1, shop_file::Syntax::MySql).unwrap();

            let mut grants = Grants::default();
            grants.add(&statement, &Catalog::new());

            let has_update = grants.0.values().any(|privileges| privileges.contains("update"));
            assert_eq!(has_update, needs_update, "{end}");
        }
    }
}

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use crate::statement::{Statement, TableUse, quoted};

/// Rights that statements need, by database (`None` for that of the URL) and table. `overdue shop check` prints the
/// missing ones as `grant` statements.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Grants(BTreeMap<(Option<String>, String), BTreeSet<&'static str>>);

impl Grants {
    /// Adds the rights that a statement needs.
    pub(super) fn add(&mut self, statement: &Statement) {
        for TableUse { database, name, is_changed, .. } in statement.tables() {
            let rights = self.0.entry((database, name)).or_default();
            match statement.verb().as_str() {
                "update" if is_changed => rights.extend(["select", "update"]),
                "delete" if is_changed => rights.extend(["select", "delete"]),
                // `overdue shop check` also reads the inserted rows, to show them.
                "insert" if is_changed => rights.extend(["select", "insert"]),
                "replace" if is_changed => rights.extend(["select", "insert", "delete"]),
                // `select … for update`, which locks rows, needs the right to change them.
                _ if statement.keyword("for").is_some() => rights.extend(["select", "update"]),
                _ => rights.extend(["select"]),
            }
        }
    }

    /// Returns the statements that grant these rights. `user` is the result of `current_user()`.
    pub(super) fn statements(&self, database: &str, user: &str) -> String {
        let literal = |text: &str| format!("'{}'", text.replace('\'', "''"));
        let (name, host) = user.rsplit_once('@').unwrap_or((user, "%"));
        let mut statements = String::new();
        for ((named, table), rights) in &self.0 {
            let rights: Vec<&str> = rights.iter().copied().collect();
            let database = named.as_deref().unwrap_or(database);
            let (rights, user) = (rights.join(", "), format!("{}@{}", literal(name), literal(host)));
            let _ = write!(statements, "\n     grant {rights} on {}.{} to {user};", quoted(database), quoted(table));
        }
        statements
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_table_needs_only_the_rights_of_its_statements() {
        let mut grants = Grants::default();
        for text in [
            "select a from orders where id = 1 for update",
            "update stock set n = (select 1 from settings)",
            "insert into log (a) select a from orders",
        ] {
            grants.add(&Statement::parse(text, 1).unwrap());
        }
        let statements = grants.statements("mall", "overdue@10.%");
        for grant in [
            "grant select, update on `mall`.`orders` to 'overdue'@'10.%';",
            "grant select, update on `mall`.`stock`",
            "grant insert, select on `mall`.`log`",
            "grant select on `mall`.`settings`",
        ] {
            assert!(statements.contains(grant), "{statements}");
        }
    }
}

//! The error for tables whose row security hides rows from a database user, with the SQL that repairs it.
//! `row_security.rs` finds these tables.

use support::finding::{Code, Finding};
use support::plural::counted;

/// Tables that hide rows from a user.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HiddenRows {
    /// Name of the user.
    pub user: String,
    /// Names of the tables, with their schemas.
    pub tables: Vec<String>,
    /// Statements that turn row security off for the user, one per table.
    pub repairs: Vec<String>,
}

/// Maximum number of tables that an error names. `overdue doctor` names all.
const NAMED_MAX: usize = 3;

impl HiddenRows {
    /// Groups the result of `row_security.sql` by user. Its rows have user, table and repair, and are sorted by user.
    /// Rows without a table are skipped, because they report no hidden rows.
    pub(crate) fn by_user(rows: &[Vec<Option<String>>]) -> Vec<Self> {
        let mut users: Vec<Self> = Vec::new();
        for row in rows {
            let [Some(user), Some(table), Some(repair)] = &row[..] else {
                continue;
            };

            if users.last().is_none_or(|last| last.user != *user) {
                users.push(Self {
                    user: user.clone(),
                    tables: Vec::new(),
                    repairs: Vec::new(),
                });
            }
            if let Some(last) = users.last_mut() {
                last.tables.push(table.clone());
                last.repairs.push(repair.clone());
            }
        }

        users
    }

    /// Returns the problem and its fix for `overdue doctor`.
    #[must_use]
    pub fn finding(&self) -> Finding {
        Finding::new(Code::RowsHidden, "row security", self.problem(), self.advice()).with_part(&self.user)
    }

    /// Describes the problem, without the fix.
    #[must_use]
    pub fn problem(&self) -> String {
        let named = self.tables[..self.tables.len().min(NAMED_MAX)].join(", ");
        let others = match self.tables.len().saturating_sub(NAMED_MAX) {
            0 => String::new(),
            count => format!(" and {}", counted(count, "other table")),
        };

        format!("row security hides rows of {named}{others} from the user {}", self.user)
    }

    /// Describes how to fix the problem, with the statements for all tables.
    #[must_use]
    pub fn advice(&self) -> String {
        let user = &self.user;
        let repairs = self.repairs.join("; ");
        let policy = |table: &String| format!("create policy overdue on {table} to {user} using (true)");
        let policies = self.tables.iter().map(policy).collect::<Vec<_>>().join("; ");

        format!("run `{repairs}`, or `alter role {user} bypassrls`, or show this user all rows: `{policies}`")
    }
}

impl std::fmt::Display for HiddenRows {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if self.tables.len() <= NAMED_MAX {
            return write!(f, "{}: {}", self.problem(), self.advice());
        }

        let problem = self.problem();
        let user = &self.user;
        write!(
            f,
            "{problem}: run `alter role {user} bypassrls`, or the SQL for each table that `overdue doctor` prints"
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a result of `row_security.sql` in which these tables hide rows from the user `u`.
    fn rows_hiding(tables: &[&str]) -> Vec<Vec<Option<String>>> {
        let mut rows = vec![vec![Some("u".to_owned()), None, None], vec![None, None, None]];
        rows.extend(tables.iter().map(|table| row("u", table)));
        rows
    }

    fn row(user: &str, table: &str) -> Vec<Option<String>> {
        vec![
            Some(user.to_owned()),
            Some(table.to_owned()),
            Some(format!("alter {table}")),
        ]
    }

    #[test]
    fn rows_without_a_table_are_ignored() {
        assert_eq!(HiddenRows::by_user(&rows_hiding(&[])), []);
    }

    #[test]
    fn message_names_the_tables_and_the_fix() {
        let rows = rows_hiding(&["a", "b"]);

        let [hidden] = &HiddenRows::by_user(&rows)[..] else {
            panic!("one user")
        };
        assert_eq!(
            hidden.to_string(),
            "row security hides rows of a, b from the user u: run `alter a; alter b`, or `alter role u bypassrls`, or \
             show this user all rows: `create policy overdue on a to u using (true); create policy overdue on b to u \
             using (true)`"
        );
    }

    #[test]
    fn tables_are_grouped_by_user_and_long_lists_are_shortened() {
        let mut rows = rows_hiding(&["a", "b", "c", "d", "e"]);
        rows.push(row("v", "a"));

        let users = HiddenRows::by_user(&rows);

        assert_eq!(users.len(), 2);
        assert_eq!(users[1].user, "v");
        assert!(
            users[0]
                .to_string()
                .starts_with("row security hides rows of a, b, c and 2 other tables from the user u: ")
        );
    }
}

//! The error for tables whose row security hides rows from a database user, with the SQL that repairs it.
//! `row_security.rs` finds these tables.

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
        let mut found: Vec<Self> = Vec::new();
        for row in rows {
            let [Some(user), Some(table), Some(repair)] = &row[..] else {
                continue;
            };
            if found.last().is_none_or(|last| last.user != *user) {
                found.push(Self {
                    user: user.clone(),
                    tables: Vec::new(),
                    repairs: Vec::new(),
                });
            }
            if let Some(last) = found.last_mut() {
                last.tables.push(table.clone());
                last.repairs.push(repair.clone());
            }
        }
        found
    }

    /// Describes the fault without advice.
    #[must_use]
    pub fn problem(&self) -> String {
        let named = self.tables[..self.tables.len().min(NAMED_MAX)].join(", ");
        let others = match self.tables.len().saturating_sub(NAMED_MAX) {
            0 => String::new(),
            count => format!(" and {count} other tables"),
        };
        format!("row security hides rows of {named}{others} from the user {}", self.user)
    }

    /// Returns the statements that end the fault, for all tables.
    #[must_use]
    pub fn advice(&self) -> String {
        let (user, repairs) = (&self.user, self.repairs.join("; "));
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
        let (problem, user) = (self.problem(), &self.user);
        write!(
            f,
            "{problem}: run `alter role {user} bypassrls`, or the SQL for each table that `overdue doctor` prints"
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tables_that_hide_rows_are_named_with_the_cure() {
        let row = |texts: [Option<&str>; 3]| texts.map(|text| text.map(str::to_owned)).to_vec();
        let mut rows = vec![row([Some("u"), None, None]), row([None, None, None])];
        assert_eq!(HiddenRows::by_user(&rows), [], "policies show all rows");
        rows.extend(["a", "b"].map(|table| row([Some("u"), Some(table), Some(&format!("alter {table}"))])));
        let [hidden] = &HiddenRows::by_user(&rows)[..] else {
            panic!("one user")
        };
        assert_eq!(
            hidden.to_string(),
            "row security hides rows of a, b from the user u: run `alter a; alter b`, or `alter role u bypassrls`, or \
             show this user all rows: `create policy overdue on a to u using (true); create policy overdue on b to u using (true)`"
        );
        rows.extend(["c", "d", "e"].map(|table| row([Some("u"), Some(table), Some("x")])));
        rows.push(row([Some("v"), Some("a"), Some("x")]));
        let users = HiddenRows::by_user(&rows);
        assert_eq!((users.len(), users[1].user.as_str()), (2, "v"));
        assert!(
            users[0]
                .to_string()
                .starts_with("row security hides rows of a, b, c and 2 other tables from the user u: ")
        );
    }
}

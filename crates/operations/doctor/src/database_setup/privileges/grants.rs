//! Parser for the `grant` statements of `docs/database-roles.sql`. It supports only the two forms that this script
//! uses, in lower case and with unquoted names:
//!
//! ```sql
//! grant select, update (column_a, column_b) on table_a, table_b to role_a, role_b;
//! grant execute on function function_a, function_b to role_a;
//! ```

use postgres_from_row::FromRow;

/// One privilege of one role on one table, column or function.
#[derive(Debug, PartialEq, Eq, FromRow)]
pub(super) struct Grant {
    pub(super) role: String,
    /// SQL keyword, such as `update`.
    pub(super) privilege: String,
    /// Name of the table or function.
    pub(super) object_name: String,
    /// `None` for a whole table or a function.
    pub(super) column_name: Option<String>,
}

impl Grant {
    /// Returns the SQL between `grant` and `to`, such as `update (status) on orders`.
    pub(super) fn privilege_clause(&self) -> String {
        let privilege = &self.privilege;
        let object = &self.object_name;

        match &self.column_name {
            Some(column) => format!("{privilege} ({column}) on {object}"),
            None if privilege == "execute" => format!("execute on function {object}"),
            None => format!("{privilege} on {object}"),
        }
    }
}

/// Returns every grant of a script. Comment lines and other statements are ignored.
pub(super) fn parse_grants(script: &str) -> Vec<Grant> {
    let code_lines: Vec<&str> = script
        .lines()
        .filter(|line| !line.trim_start().starts_with("--"))
        .collect();

    code_lines
        .join(" ")
        .split(';')
        .filter_map(parse_statement)
        .flatten()
        .collect()
}

/// Expands `grant PRIVILEGES on OBJECTS to ROLES` into all combinations. Returns `None` for any other statement.
fn parse_statement(statement: &str) -> Option<Vec<Grant>> {
    let rest = statement.trim().strip_prefix("grant ")?;
    let (privileges, rest) = rest.split_once(" on ")?;
    let (objects, roles) = rest.split_once(" to ")?;
    let objects = objects.trim().strip_prefix("function ").unwrap_or(objects);

    let mut grants = Vec::new();
    for (privilege, columns) in split_list(privileges).map(parse_privilege) {
        for object in split_list(objects) {
            for role in split_list(roles) {
                grants.extend(columns.iter().map(|column| Grant {
                    role: role.to_owned(),
                    privilege: privilege.to_owned(),
                    object_name: object.to_owned(),
                    column_name: column.map(str::to_owned),
                }));
            }
        }
    }

    Some(grants)
}

/// Splits `update (a, b)` into its keyword and columns. Without a list, the only column is `None`: the whole object.
fn parse_privilege(privilege: &str) -> (&str, Vec<Option<&str>>) {
    let Some((keyword, list)) = privilege.split_once('(') else {
        return (privilege, vec![None]);
    };

    let columns = split_list(list.trim_end_matches(')')).map(Some).collect();
    (keyword.trim(), columns)
}

/// Splits a list at the commas outside parentheses.
fn split_list(list: &str) -> impl Iterator<Item = &str> {
    let mut in_parentheses = false;
    let is_separator = move |character| {
        match character {
            '(' => in_parentheses = true,
            ')' => in_parentheses = false,
            _ => {}
        }
        character == ',' && !in_parentheses
    };

    list.split(is_separator).map(str::trim)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn expand(script: &str) -> Vec<String> {
        parse_grants(script)
            .iter()
            .map(|grant| format!("{} to {}", grant.privilege_clause(), grant.role))
            .collect()
    }

    #[test]
    fn a_table_grant_is_expanded_per_table_and_column() {
        assert_eq!(
            expand("grant select, update (a, b), delete on t, u to r"),
            [
                "select on t to r",
                "select on u to r",
                "update (a) on t to r",
                "update (b) on t to r",
                "update (a) on u to r",
                "update (b) on u to r",
                "delete on t to r",
                "delete on u to r"
            ]
        );
    }

    #[test]
    fn a_function_grant_is_expanded_per_function() {
        assert_eq!(
            expand("grant execute on function f, g to r"),
            ["execute on function f to r", "execute on function g to r"]
        );
    }

    #[test]
    fn a_grant_of_role_membership_is_ignored() {
        assert_eq!(parse_statement("grant overdue_worker to overdue_api"), None);
    }
}

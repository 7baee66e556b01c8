//! Grants and checks the rights of Overdue's database roles. The file `docs/database-roles.sql` is the only list of
//! these rights: `grant_roles` runs it, and `missing_rights` parses its `grant` statements and compares them with the
//! database.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::LazyLock;

use database::Client;
use support::finding::Finding;

use crate::StoreError;

/// Right of a role.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Right<'a> {
    role: &'a str,
    /// Name of the table or function.
    table: &'a str,
    /// Name of the column. Empty for the whole table.
    column: &'a str,
    privilege: &'a str,
}

const ROLES: &str = include_str!("../../../../docs/database-roles.sql");

/// Creates missing roles and grants all roles their rights. The user must own the tables and be allowed to create
/// roles.
pub async fn grant_roles(client: &Client) -> Result<(), StoreError> {
    Ok(client.within(async |client| client.batch_execute(ROLES).await).await?)
}

/// Returns the names of all roles.
#[must_use]
pub fn role_names() -> Vec<&'static str> {
    rights()
        .iter()
        .map(|right| right.role)
        .collect::<BTreeSet<_>>()
        .into_iter()
        .collect()
}

/// Returns true if the roles were granted rights in this database, which an upgrade must then complete.
pub async fn uses_roles(client: &Client) -> Result<bool, StoreError> {
    let grants = "select from pg_class, aclexplode(relacl)
                  where oid = to_regclass('overdue_migrations') and pg_get_userbyid(grantee)::text = any($1)";
    Ok(!client.query(grants, &[&role_names()]).await?.is_empty())
}

/// Finds rights that the roles of `docs/database-roles.sql` lack, if they are used in this database.
pub(super) async fn missing_rights(client: &Client) -> Result<Vec<Finding>, StoreError> {
    let rights = rights();
    let column = |of: fn(&Right<'static>) -> &'static str| rights.iter().map(of).collect::<Vec<&str>>();
    let (roles, tables) = (column(|right| right.role), column(|right| right.table));
    let (columns, privileges) = (column(|right| right.column), column(|right| right.privilege));
    let all = "select r.role, r.tab, r.col, r.privilege, case
             when not exists (select 1 from pg_roles where rolname = r.role) then null
             when r.privilege = 'execute' then
                 case when to_regproc(r.tab) is not null then has_function_privilege(r.role, to_regproc(r.tab), r.privilege) end
             when to_regclass(r.tab) is null then null
             when r.col = '' then has_table_privilege(r.role, r.tab, r.privilege)
             when not exists (select 1 from pg_attribute where attrelid = to_regclass(r.tab) and attname = r.col) then null
             else has_column_privilege(r.role, r.tab, r.col, r.privilege) end as has,
             coalesce(
                 case when r.privilege = 'execute' then has_function_privilege('public', to_regproc(r.tab), r.privilege)
                      else has_table_privilege('public', to_regclass(r.tab), r.privilege) end, false) as is_public
         from unnest($1::text[], $2::text[], $3::text[], $4::text[]) as r (role, tab, col, privilege)";
    // All databases of a server share their roles. A role without any right of its own here serves another database, so
    // only the roles in `used` are reported.
    let (mut used, mut missing) = (HashSet::new(), BTreeMap::<String, Vec<String>>::new());
    for row in client.query(all, &[&roles, &tables, &columns, &privileges]).await? {
        let (role, table): (String, String) = (row.try_get(0)?, row.try_get(1)?);
        let (column, privilege): (String, String) = (row.try_get(2)?, row.try_get(3)?);
        let column = if column.is_empty() {
            column
        } else {
            format!(" ({column})")
        };
        let table = if privilege == "execute" {
            format!("function {table}")
        } else {
            table
        };
        // Column 4 is `has`, which is null if the role or the object does not exist. Column 5 is `is_public`: a right
        // that all users have does not show that the role is used here.
        match row.try_get(4)? {
            Some(true) if row.try_get(5)? => {}
            Some(true) => drop(used.insert(role)),
            Some(false) => missing
                .entry(role)
                .or_default()
                .push(format!("{privilege}{column} on {table}")),
            None => {}
        }
    }
    let finding = |(role, rights): (String, Vec<String>)| {
        let problem = format!("lacks rights in this database: {}", rights.join(", "));
        let grants: Vec<String> = rights.iter().map(|right| format!("grant {right} to {role}")).collect();
        let advice = format!("run `{}`, or docs/database-roles.sql again", grants.join("; "));
        Finding::new(format!("role {role}"), problem, advice)
    };
    Ok(missing
        .into_iter()
        .filter(|(role, _)| used.contains(role))
        .map(finding)
        .collect())
}

/// Finds users whose inserts into `orders` fail, because they may not execute `overdue_is_id`, which checks the ID.
/// Each user needs a grant for it, because Overdue's functions are not granted to PUBLIC.
pub(super) async fn refused_orders(client: &Client) -> Result<Vec<Finding>, StoreError> {
    let users = "select coalesce(array_agg(quote_ident(rolname) order by rolname), '{}') from pg_roles r
         where not starts_with(rolname, 'pg_') and has_any_column_privilege(r.oid, 'orders', 'insert')
           and not has_function_privilege(r.oid, 'overdue_is_id(text)', 'execute')
           and exists (select from pg_class where oid = 'orders'::regclass and relkind in ('r', 'p'))";
    let finding = |user: String| {
        let advice = format!("run `grant execute on function overdue_is_id to {user}`");
        let problem = "may insert orders, but not execute the function that checks their IDs";
        Finding::new(format!("user {user}"), problem, advice)
    };
    Ok(client
        .query_value::<Vec<String>>(users, &[])
        .await?
        .into_iter()
        .map(finding)
        .collect())
}

/// Returns a finding for each user of the worker's role that may not write the rows about remote orders. Call it only
/// if orders are in the shop's own database or service.
pub async fn remote_order_findings(client: &Client) -> Result<Vec<Finding>, StoreError> {
    // The role `overdue_worker` may exist only for another database of the server. Its right to update `closed_at`
    // shows that it is used in this one.
    let users = "select coalesce(array_agg(quote_ident(u.rolname) order by quote_ident(u.rolname)), '{}')
         from pg_roles w
         join pg_roles u on u.rolcanlogin and not u.rolsuper and pg_has_role(u.oid, w.oid, 'usage')
         where w.rolname = 'overdue_worker' and has_column_privilege(w.oid, 'orders', 'closed_at', 'update')
           and not (has_column_privilege(u.oid, 'orders', 'payment_deadline', 'insert')
                    and has_column_privilege(u.oid, 'orders', 'amount_minor', 'update'))";
    let finding = |user: String| {
        let problem = "may not write the rows that mirror the orders of the shop's service, so no order is settled";
        Finding::new(
            format!("user {user}"),
            problem,
            format!("run `grant overdue_mirror to {user}`"),
        )
    };
    Ok(client
        .query_value::<Vec<String>>(users, &[])
        .await?
        .into_iter()
        .map(finding)
        .collect())
}

/// Returns every right that the file grants.
fn rights() -> Vec<Right<'static>> {
    static STATEMENTS: LazyLock<String> = LazyLock::new(|| {
        ROLES
            .lines()
            .filter(|line| !line.trim_start().starts_with("--"))
            .collect::<Vec<_>>()
            .join(" ")
    });
    STATEMENTS
        .split(';')
        .filter_map(|statement| granted(statement.trim()))
        .flatten()
        .collect()
}

/// Returns the rights that a statement such as `grant select, update (a, b) on t, u to r, s` grants, or `None` for
/// another statement.
fn granted(statement: &str) -> Option<Vec<Right<'_>>> {
    let (privileges, rest) = statement.strip_prefix("grant ")?.split_once(" on ")?;
    let (tables, roles) = rest.split_once(" to ")?;
    let tables = tables.trim().strip_prefix("function ").unwrap_or(tables);
    let mut rights = Vec::new();
    for (privilege, columns) in privileges_of(privileges) {
        for (table, role) in names(tables).flat_map(|table| names(roles).map(move |role| (table, role))) {
            rights.extend(names(columns).map(|column| Right {
                role,
                table,
                column,
                privilege,
            }));
        }
    }
    Some(rights)
}

/// Returns each privilege with its list of columns. An empty list stands for the whole table.
fn privileges_of(text: &str) -> Vec<(&str, &str)> {
    let mut found = Vec::new();
    let mut rest = text.trim();
    while !rest.is_empty() {
        let end = rest.find([',', '(']).unwrap_or(rest.len());
        let (word, after) = rest.split_at(end);
        let (columns, after) = after
            .strip_prefix('(')
            .and_then(|list| list.split_once(')'))
            .unwrap_or(("", after));
        found.push((word.trim(), columns));
        rest = after.trim_start_matches([',', ' ']);
    }
    found
}

fn names(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(str::trim)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_grant_is_split_into_columns_tables_and_roles() {
        let executes = granted("grant execute on function f, g to r").unwrap();
        assert_eq!(executes.iter().map(|right| right.table).collect::<Vec<_>>(), ["f", "g"]);
        let rights = granted("grant select, update (a, b), delete on t, u to r").unwrap();
        let shown: Vec<String> = rights
            .iter()
            .map(|right| format!("{} {}.{} {}", right.privilege, right.table, right.column, right.role))
            .collect();
        let expected = [
            "select t. r",
            "select u. r",
            "update t.a r",
            "update t.b r",
            "update u.a r",
            "update u.b r",
            "delete t. r",
            "delete u. r",
        ];
        assert_eq!(shown, expected);
        assert_eq!(
            granted("grant overdue_worker to overdue_api"),
            None,
            "a role, not a right"
        );
    }

    #[test]
    fn the_rights_in_the_file_are_found() {
        let rights = rights();
        let worker = |table: &str, column: &str, privilege: &str| {
            rights.iter().any(|right| {
                right.role == "overdue_worker"
                    && right.table == table
                    && right.column == column
                    && right.privilege == privilege
            })
        };
        assert!(
            worker("orders", "closed_at", "update")
                && worker("outbox", "", "insert")
                && worker("refunds", "", "select")
        );
    }
}

//! Grants and checks the privileges of Overdue's database roles.
//!
//! The script `docs/database-roles.sql`, which operators may also run by hand, is the only list of these privileges.
//! `grant_roles` runs it. `missing_privileges` compares its `grant` statements (parsed in `grants`) with the database.

mod grants;

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::LazyLock;

use database::Client;
use postgres_from_row::FromRow;
use store::StoreError;
use store::sql::array_of;
use support::finding::{Code, Finding};

use self::grants::{Grant, parse_grants};

const ROLES_SCRIPT: &str = include_str!("../../../../../docs/database-roles.sql");

static REQUIRED_GRANTS: LazyLock<Vec<Grant>> = LazyLock::new(|| parse_grants(ROLES_SCRIPT));

/// State of a required grant in the database.
#[derive(FromRow)]
struct GrantState {
    #[from_row(flatten)]
    grant: Grant,
    /// True if the role has the privilege. `None` if the role or the object does not exist.
    is_granted: Option<bool>,
    /// True if every user has the privilege.
    is_public: bool,
}

/// Creates missing roles and grants their privileges. The user must own the tables and be allowed to create roles.
pub async fn grant_roles(client: &Client) -> Result<(), StoreError> {
    client
        .with_connection(async |client| client.batch_execute(ROLES_SCRIPT).await)
        .await?;
    Ok(())
}

/// Returns the names of all roles, sorted.
#[must_use]
pub fn role_names() -> Vec<&'static str> {
    let names: BTreeSet<&str> = REQUIRED_GRANTS.iter().map(|grant| grant.role.as_str()).collect();
    names.into_iter().collect()
}

/// Returns true if the roles have privileges in this database, so that an upgrade must grant them the new ones.
pub async fn uses_roles(client: &Client) -> Result<bool, StoreError> {
    let query = "select from pg_class, aclexplode(relacl)
                 where oid = to_regclass('overdue_migrations') and pg_get_userbyid(grantee)::text = any($1)";

    let grants = client.query(query, &[&role_names()]).await?;
    Ok(!grants.is_empty())
}

/// Returns a finding for each role that is in use in this database and is missing privileges.
///
/// All databases of a server share their roles. A role that has only public privileges here serves another database.
pub(super) async fn missing_privileges(client: &Client) -> Result<Vec<Finding>, StoreError> {
    let mut roles_in_use = HashSet::new();
    let mut missing_by_role: BTreeMap<String, Vec<String>> = BTreeMap::new();

    for state in grant_states(client, &REQUIRED_GRANTS).await? {
        let Some(is_granted) = state.is_granted else { continue };

        if !is_granted {
            let privilege = state.grant.privilege_clause();
            missing_by_role.entry(state.grant.role).or_default().push(privilege);
        } else if !state.is_public {
            roles_in_use.insert(state.grant.role);
        }
    }

    Ok(missing_by_role
        .iter()
        .filter(|(role, _)| roles_in_use.contains(*role))
        .map(|(role, privileges)| role_finding(role, privileges))
        .collect())
}

async fn grant_states(client: &Client, grants: &[Grant]) -> Result<Vec<GrantState>, StoreError> {
    let roles = array_of(grants, |grant| &grant.role);
    let objects = array_of(grants, |grant| &grant.object_name);
    let columns = array_of(grants, |grant| &grant.column_name);
    let privileges = array_of(grants, |grant| &grant.privilege);

    let query = include_str!("privileges/grant_states.sql");
    Ok(client
        .query_as(query, &[&roles, &objects, &columns, &privileges])
        .await?)
}

fn role_finding(role: &str, missing: &[String]) -> Finding {
    let statements: Vec<String> = missing
        .iter()
        .map(|privilege| format!("grant {privilege} to {role}"))
        .collect();

    let problem = format!("is missing privileges in this database: {}", missing.join(", "));
    let advice = format!("run `{}`, or docs/database-roles.sql again", statements.join("; "));
    Finding::new(Code::PrivilegeMissing, format!("role {role}"), problem, advice)
}

/// Finds users whose inserts into `orders` fail, because they may not execute `overdue_is_id`, which checks the ID.
/// Each user needs a grant for it, because Overdue's functions are not granted to PUBLIC.
pub(super) async fn users_unable_to_insert_orders(client: &Client) -> Result<Vec<Finding>, StoreError> {
    let query = "select coalesce(array_agg(quote_ident(rolname) order by rolname), '{}') from pg_roles r
         where not starts_with(rolname, 'pg_') and has_any_column_privilege(r.oid, 'orders', 'insert')
           and not has_function_privilege(r.oid, 'overdue_is_id(text)', 'execute')
           and exists (select from pg_class where oid = 'orders'::regclass and relkind in ('r', 'p'))";
    let users: Vec<String> = client.query_value(query, &[]).await?;

    let finding = |user: String| {
        let advice = format!("run `grant execute on function overdue_is_id to {user}`");
        let problem = "may insert orders, but not execute the function that checks their IDs";
        Finding::new(Code::PrivilegeMissing, format!("user {user}"), problem, advice)
    };
    Ok(users.into_iter().map(finding).collect())
}

/// Returns a finding for each user of the worker's role that may not write the rows about remote orders. Call it only
/// if orders are in the shop's own database or service.
pub async fn remote_order_findings(client: &Client) -> Result<Vec<Finding>, StoreError> {
    // The role `overdue_worker` may exist only for another database of the server. Its privilege to update `closed_at`
    // shows that it is used in this one.
    let query = "select coalesce(array_agg(quote_ident(u.rolname) order by quote_ident(u.rolname)), '{}')
         from pg_roles w
         join pg_roles u on u.rolcanlogin and not u.rolsuper and pg_has_role(u.oid, w.oid, 'usage')
         where w.rolname = 'overdue_worker' and has_column_privilege(w.oid, 'orders', 'closed_at', 'update')
           and not (has_column_privilege(u.oid, 'orders', 'payment_deadline', 'insert')
                    and has_column_privilege(u.oid, 'orders', 'amount_minor', 'update'))";
    let users: Vec<String> = client.query_value(query, &[]).await?;

    let finding = |user: String| {
        let problem = "may not write the rows that mirror the orders of the shop's service, so no order is settled";
        let advice = format!("run `grant overdue_mirror to {user}`");
        Finding::new(Code::MirrorRoleMissing, format!("user {user}"), problem, advice)
    };
    Ok(users.into_iter().map(finding).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_grants_of_the_roles_script_are_parsed() {
        let privileges: Vec<String> = REQUIRED_GRANTS
            .iter()
            .filter(|grant| grant.role == "overdue_worker")
            .map(Grant::privilege_clause)
            .collect();

        for expected in ["update (closed_at) on orders", "insert on outbox", "select on refunds"] {
            assert!(privileges.contains(&expected.to_owned()), "{expected}");
        }
    }
}

//! Findings about the setup of the database: durability, row security, triggers, rights, the sweep's lock, and whether
//! orders can be closed.

use std::collections::{BTreeMap, HashSet};

use database::Client;
use tokio_postgres::Row;
use tokio_postgres::error::SqlState;

use super::rights::{Right, rights};
use crate::StoreError;
use crate::mode::UNGUARDED;
use crate::orders::sweep_lock_holders;

/// Finding with advice.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub struct Flaw {
    /// Object with the fault, such as a table, a role or a process.
    pub object: String,
    /// Fault of the object.
    pub problem: String,
    /// Steps that end the fault.
    pub advice: String,
}

impl Flaw {
    /// Returns a flaw of this object.
    pub fn new(object: impl Into<String>, problem: impl Into<String>, advice: impl Into<String>) -> Self {
        Self { object: object.into(), problem: problem.into(), advice: advice.into() }
    }
}

/// Returns all flaws in the setup. Changes nothing.
pub async fn flaws(client: &Client) -> Result<Vec<Flaw>, StoreError> {
    let mut flaws = durability(client).await?;
    flaws.extend(unlogged_tables(client).await?);
    flaws.extend(row_security(client).await?);
    flaws.extend(triggers(client).await?);
    flaws.extend(foreign_lock_holder(client).await?);
    flaws.extend(missing_rights(client).await?);
    flaws.extend(refused_orders(client).await?);
    flaws.extend(try_closing(client).await?);
    Ok(flaws)
}

/// Finds settings for the server, a database or a user with which a crash loses committed changes.
async fn durability(client: &Client) -> Result<Vec<Flaw>, StoreError> {
    let settings = "select name, '' as database, '' as role from pg_settings
         where name in ('synchronous_commit', 'fsync', 'full_page_writes') and setting = 'off' and source not in ('database', 'user', 'database user')
         union all
         select split_part(s.entry, '=', 1), coalesce(quote_ident(d.datname), ''), coalesce(quote_ident(r.rolname), '')
         from (select setdatabase, setrole, unnest(setconfig) as entry from pg_db_role_setting) s
         left join pg_database d on d.oid = s.setdatabase left join pg_roles r on r.oid = s.setrole
         where s.entry = 'synchronous_commit=off' and (s.setdatabase = 0 or d.datname = current_database())";
    let asked = client.query(settings, &[]).await?;
    let mut flaws = Vec::new();
    for row in asked {
        let (name, database, role): (String, String, String) = (row.try_get(0)?, row.try_get(1)?, row.try_get(2)?);
        let (scope, advice) = match (database.as_str(), role.as_str()) {
            ("", "") => ("".to_owned(), format!("run `alter system set {name} = on` and `select pg_reload_conf()`")),
            (database, "") => {
                (format!(" for the database {database}"), format!("run `alter database {database} reset {name}`"))
            }
            ("", role) => (format!(" for the user {role}"), format!("run `alter role {role} reset {name}`")),
            (database, role) => (
                format!(" for the user {role} in the database {database}"),
                format!("run `alter role {role} in database {database} reset {name}`"),
            ),
        };
        let problem = format!("is off{scope}: a crash loses closes and payments that were already confirmed");
        flaws.push(Flaw::new(format!("setting {name}"), problem, advice));
    }
    Ok(flaws)
}

/// Finds tables that a crash of the server empties.
async fn unlogged_tables(client: &Client) -> Result<Vec<Flaw>, StoreError> {
    let unlogged = "select coalesce(array_agg(c.oid::regclass::text order by c.relname), '{}')
         from unnest('{gateways, idempotency_keys, inventory, order_items, order_log, orders, outbox, parked, payments,
                       refunds, timers}'::text[]) as t (name)
         join pg_class c on c.oid = to_regclass(name) and c.relpersistence = 'u'";
    let flaw = |table: String| {
        let advice = format!("run `alter table {table} set logged`");
        Flaw::new(format!("table {table}"), "is unlogged: a crash of the server empties it", advice)
    };
    Ok(client.query_value::<Vec<String>>(unlogged, &[]).await?.into_iter().map(flaw).collect())
}

/// Finds tables that hide rows from the users of Overdue's roles. These processes have stopped, but the user of this
/// check may see all rows.
async fn row_security(client: &Client) -> Result<Vec<Flaw>, StoreError> {
    let hidden = client.hidden_rows().await?;
    Ok(hidden.into_iter().map(|hidden| Flaw::new("row security", hidden.problem(), hidden.advice())).collect())
}

/// Table, trigger, function, consequence without the trigger, and the migration that creates it.
const TRIGGERS: [(&str, &str, &str, &str, &str); 10] = [
    (
        "orders",
        "order_moved",
        "overdue_order_moved",
        "manual changes get no new timeout and no row in the log",
        "0009_foreign.sql",
    ),
    (
        "orders",
        "order_ended",
        "overdue_order_ended",
        "customers can still pay the open trades of orders that were paid or cancelled",
        "0010_attempts.sql",
    ),
    (
        "payments",
        "payment_written",
        "overdue_payment_written",
        "payments may begin for orders that have ended",
        "0010_attempts.sql",
    ),
    (
        "payments",
        "payment_replaced",
        "overdue_payment_replaced",
        "a trade that was replaced by another is not queried, although it may be paid",
        "0010_attempts.sql",
    ),
    (
        "orders",
        "order_deleted",
        "overdue_order_deleted",
        "the trade of an order that is deleted may be forgotten, although it may be paid",
        "0019_money.sql",
    ),
    (
        "unreserved_orders",
        "order_noted",
        "overdue_order_noted",
        "stock may be counted twice if the shop marks a closed order as paid, or reopens it",
        "0020_foreign_sessions.sql",
    ),
    (
        "orders",
        "order_leaves",
        "overdue_order_leaves",
        "the stock of pending orders that are deleted stays reserved",
        "0020_foreign_sessions.sql",
    ),
    (
        "order_items",
        "items_deleted",
        "overdue_items_deleted",
        "the stock of items that are deleted from pending orders stays reserved",
        "0020_foreign_sessions.sql",
    ),
    (
        "inventory",
        "stock_moved",
        "overdue_stock_moved",
        "the stock of deleted orders may be released twice if the shop also releases it",
        "0023_deleted_items.sql",
    ),
    (
        "freed_stock",
        "stock_freed",
        "overdue_stock_freed",
        "the stock of deleted orders may be released twice if the shop also releases it",
        "0023_deleted_items.sql",
    ),
];

/// Finds triggers that are missing, disabled, or run another function.
async fn triggers(client: &Client) -> Result<Vec<Flaw>, StoreError> {
    let is_on = async |table: &str, name: &str, function: &str| {
        let query = "select exists (
             select 1 from pg_trigger t join pg_proc f on f.oid = t.tgfoid
             where t.tgrelid = to_regclass($1) and t.tgname = $2 and f.proname = $3 and t.tgenabled in ('O', 'A'))
             or coalesce((select relkind not in ('r', 'p') from pg_class where oid = to_regclass($1)), true)";
        client.query_value::<bool>(query, &[&table, &name, &function]).await
    };
    let mut flaws = Vec::new();
    for (table, name, function, consequence, file) in TRIGGERS {
        if !is_on(table, name, function).await? {
            flaws.push(Flaw::new(
                format!("trigger {name}"),
                format!("is missing or disabled on the table {table}: {consequence}"),
                format!("run `alter table {table} enable trigger {name}`, or create it as migrations/{file} does"),
            ));
        }
    }
    Ok(flaws)
}

/// Finds another program that holds the sweep's lock.
async fn foreign_lock_holder(client: &Client) -> Result<Option<Flaw>, StoreError> {
    let holder = format!(
        "select a.pid, coalesce(a.application_name, ''), coalesce(a.usename::text, '') from ({}) l
         join pg_stat_activity a on a.pid = l.pid where a.application_name <> current_setting('application_name')",
        sweep_lock_holders()
    );
    let asked = client.query(&holder, &[]).await?.pop();
    let Some(row) = asked else { return Ok(None) };
    let (pid, application, user): (i32, String, String) = (row.try_get(0)?, row.try_get(1)?, row.try_get(2)?);
    let problem = format!(
        "another program holds the sweep's lock (process {pid}, user {user:?}, application {application:?}), so there is no sweep"
    );
    let advice = format!("run `select pg_terminate_backend({pid})`, and have that program use another advisory lock");
    Ok(Some(Flaw::new("sweep", problem, advice)))
}

/// Finds rights that the roles of `docs/database-roles.sql` lack, if they are used in this database.
async fn missing_rights(client: &Client) -> Result<Vec<Flaw>, StoreError> {
    let rights = rights();
    let column = |of: fn(&Right) -> &str| rights.iter().map(of).collect::<Vec<&str>>();
    let (roles, tables) = (column(|right| &right.role), column(|right| &right.table));
    let (columns, privileges) = (column(|right| &right.column), column(|right| &right.privilege));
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
    let asked = client.query(all, &[&roles, &tables, &columns, &privileges]).await?;
    // A role without any right of its own in this database belongs to another one.
    let (mut used, mut missing) = (HashSet::new(), BTreeMap::<String, Vec<String>>::new());
    for row in asked {
        let (role, table): (String, String) = (row.try_get(0)?, row.try_get(1)?);
        let (column, privilege): (String, String) = (row.try_get(2)?, row.try_get(3)?);
        let column = if column.is_empty() { column } else { format!(" ({column})") };
        let table = if privilege == "execute" { format!("function {table}") } else { table };
        match row.try_get(4)? {
            Some(true) if row.try_get(5)? => {}
            Some(true) => drop(used.insert(role)),
            Some(false) => missing.entry(role).or_default().push(format!("{privilege}{column} on {table}")),
            None => {}
        }
    }
    let flaw = |(role, rights): (String, Vec<String>)| {
        let problem = format!("lacks rights in this database: {}", rights.join(", "));
        let grants: Vec<String> = rights.iter().map(|right| format!("grant {right} to {role}")).collect();
        let advice = format!("run `{}`, or docs/database-roles.sql again", grants.join("; "));
        Flaw::new(format!("role {role}"), problem, advice)
    };
    Ok(missing.into_iter().filter(|(role, _)| used.contains(role)).map(flaw).collect())
}

/// Finds users that may insert orders, but not execute the function that checks their IDs: PUBLIC may execute none.
async fn refused_orders(client: &Client) -> Result<Vec<Flaw>, StoreError> {
    let users = "select coalesce(array_agg(quote_ident(rolname) order by rolname), '{}') from pg_roles r
         where not starts_with(rolname, 'pg_') and has_any_column_privilege(r.oid, 'orders', 'insert')
           and not has_function_privilege(r.oid, 'overdue_is_id(text)', 'execute')
           and exists (select from pg_class where oid = 'orders'::regclass and relkind in ('r', 'p'))";
    let flaw = |user: String| {
        let advice = format!("run `grant execute on function overdue_is_id to {user}`");
        Flaw::new(
            format!("user {user}"),
            "may insert orders, but not execute the function that checks their IDs",
            advice,
        )
    };
    Ok(client.query_value::<Vec<String>>(users, &[]).await?.into_iter().map(flaw).collect())
}

/// Returns a flaw for each user of the worker's role that may not write the rows about remote orders. Call it only if
/// orders are in a service of the shop.
pub async fn remote_order_flaws(client: &Client) -> Result<Vec<Flaw>, StoreError> {
    // A role without any right in this database belongs to another one.
    let users = "select quote_ident(u.rolname) from pg_roles w
         join pg_roles u on u.rolcanlogin and not u.rolsuper and pg_has_role(u.oid, w.oid, 'usage')
         where w.rolname = 'overdue_worker' and has_column_privilege(w.oid, 'orders', 'closed_at', 'update')
           and not (has_column_privilege(u.oid, 'orders', 'payment_deadline', 'insert')
                    and has_column_privilege(u.oid, 'orders', 'amount_minor', 'update'))
         order by 1";
    let asked = client.query(users, &[]).await?;
    let flaw = |row: &Row| {
        let user: String = row.try_get(0)?;
        let problem =
            "may not write the rows that mirror the orders of the shop's service, so no order is settled".to_owned();
        Ok(Flaw::new(format!("user {user}"), problem, format!("run `grant overdue_mirror to {user}`")))
    };
    let flaws: Result<Vec<Flaw>, tokio_postgres::Error> = asked.iter().map(flaw).collect();
    Ok(flaws?)
}

/// Closes an order in a transaction that is rolled back, to find faults that prevent every close. Does nothing without
/// the right to update orders, on a read-only server, or without a pending order.
async fn try_closing(client: &Client) -> Result<Option<Flaw>, StoreError> {
    const BEGIN: &str = "begin; set local lock_timeout = '300ms'; select set_config('overdue.writes_log', 'on', true)";
    let is_allowed = "select has_table_privilege('orders', 'update') or has_any_column_privilege('orders', 'update')";
    let is_writable = "select not pg_is_in_recovery() and current_setting('transaction_read_only') = 'off'";
    if !client.query_value::<bool>(is_allowed, &[]).await? || !client.query_value::<bool>(is_writable, &[]).await? {
        return Ok(None);
    }
    let tried = client.within(async |client| {
        client.batch_execute(BEGIN).await?;
        client.batch_execute(UNGUARDED).await?;
        let outcome = async {
            let pending = "select id::text from orders where status = 'pending' order by payment_deadline limit 1 for update skip locked";
            let Some(order) = client.query_opt(pending, &[]).await? else { return Ok(None) };
            let id: String = order.try_get(0)?;
            let close = "update orders set status = 'closed', closed_at = clock_timestamp() where id = $1 and status = 'pending'";
            let changed = client.execute(close, &[&id]).await?;
            Ok(Some((id, changed)))
        };
        let outcome: Result<Option<(String, u64)>, tokio_postgres::Error> = outcome.await;
        client.batch_execute("rollback").await?;
        Ok(outcome)
    });
    let advice = "correct the trigger, rule or policy that causes this; `\\d orders` in psql lists them";
    Ok(match tried.await? {
        Ok(Some((id, 0))) => {
            let by = suspects(client).await?;
            let problem = format!(
                "the database accepts the close of the order {id} but does not change the order: something discards the change{by}"
            );
            Some(Flaw::new("orders", problem, advice))
        }
        Ok(_) => None,
        Err(error) if error.code() == Some(&SqlState::LOCK_NOT_AVAILABLE) => None,
        Err(error) => {
            let problem = format!("the database refuses to close the first order: {}", trace::causes(&error));
            Some(Flaw::new("orders", problem, advice))
        }
    })
}

/// Returns the triggers, rules and policies on `orders` that do not belong to Overdue.
async fn suspects(client: &Client) -> Result<String, StoreError> {
    let query = "select coalesce(string_agg(what, ', '), '') from (
             select 'trigger ' || tgname as what from pg_trigger t join pg_proc f on f.oid = t.tgfoid
             where tgrelid = 'orders'::regclass and not tgisinternal and not starts_with(f.proname, 'overdue_') and tgenabled <> 'D'
             union all select 'rule ' || rulename from pg_rewrite where ev_class = 'orders'::regclass and rulename <> '_RETURN'
             union all select 'policy ' || polname from pg_policy where polrelid = 'orders'::regclass) s";
    let named: String = client.query_value(query, &[]).await?;
    Ok(if named.is_empty() { named } else { format!(" ({named})") })
}

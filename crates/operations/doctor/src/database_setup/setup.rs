//! Findings about the setup of the database. This file checks durability, row security and the sweep's lock, and
//! `setup_findings` adds the findings of the modules `triggers` and `privileges`.

use database::{Client, HiddenRows};
use store::StoreError;
use store::orders::sweep_lock::sweep_lock_holders;
use support::finding::{Code, Finding};

use super::privileges::{missing_privileges, users_unable_to_insert_orders};
use super::triggers::missing_triggers;

/// Returns all problems in the setup. Changes nothing.
pub async fn setup_findings(client: &Client) -> Result<Vec<Finding>, StoreError> {
    let mut findings = unsafe_settings(client).await?;
    findings.extend(unlogged_tables(client).await?);
    findings.extend(row_security(client).await?);
    findings.extend(missing_triggers(client).await?);
    findings.extend(foreign_lock_holder(client).await?);
    findings.extend(missing_privileges(client).await?);
    findings.extend(users_unable_to_insert_orders(client).await?);

    Ok(findings)
}

/// Finds settings for the server, a database or a user with which a crash loses committed changes.
async fn unsafe_settings(client: &Client) -> Result<Vec<Finding>, StoreError> {
    let settings = "select name, '' as database, '' as role from pg_settings
         where name in ('synchronous_commit', 'fsync', 'full_page_writes') and setting = 'off'
           and source not in ('database', 'user', 'database user')
         union all
         select split_part(s.entry, '=', 1), coalesce(quote_ident(d.datname), ''), coalesce(quote_ident(r.rolname), '')
         from (select setdatabase, setrole, unnest(setconfig) as entry from pg_db_role_setting) s
         left join pg_database d on d.oid = s.setdatabase left join pg_roles r on r.oid = s.setrole
         where s.entry = 'synchronous_commit=off' and (s.setdatabase = 0 or d.datname = current_database())";

    let mut findings = Vec::new();
    for row in client.query(settings, &[]).await? {
        let name: &str = row.try_get("name")?;
        let database: &str = row.try_get("database")?;
        let role: &str = row.try_get("role")?;

        let (scope, advice) = match (database, role) {
            ("", "") => (
                "".to_owned(),
                format!("run `alter system set {name} = on` and `select pg_reload_conf()`"),
            ),
            (database, "") => (
                format!(" for the database {database}"),
                format!("run `alter database {database} reset {name}`"),
            ),
            ("", role) => (
                format!(" for the user {role}"),
                format!("run `alter role {role} reset {name}`"),
            ),
            (database, role) => (
                format!(" for the user {role} in the database {database}"),
                format!("run `alter role {role} in database {database} reset {name}`"),
            ),
        };

        let problem = format!("is off{scope}: a crash loses closes and payments that were already confirmed");
        findings.push(Finding::new(
            Code::DurabilityOff,
            format!("setting {name}"),
            problem,
            advice,
        ));
    }

    Ok(findings)
}

/// Finds tables that a crash of the server empties.
async fn unlogged_tables(client: &Client) -> Result<Vec<Finding>, StoreError> {
    let unlogged = "select coalesce(array_agg(c.oid::regclass::text order by c.relname), '{}')
         from unnest('{gateways, idempotency_keys, inventory, order_items, order_log, orders, outbox, parked, payments,
                       refunds, timers}'::text[]) as t (name)
         join pg_class c on c.oid = to_regclass(name) and c.relpersistence = 'u'";
    let tables: Vec<String> = client.query_value(unlogged, &[]).await?;

    let finding = |table: String| {
        let advice = format!("run `alter table {table} set logged`");
        Finding::new(
            Code::TableUnlogged,
            format!("table {table}"),
            "is unlogged: a crash of the server empties it",
            advice,
        )
    };
    Ok(tables.into_iter().map(finding).collect())
}

/// Finds tables whose row security hides rows from the database users of Overdue's roles. Processes with those users
/// stop working. The check covers all of these users, because the current one may see all rows.
async fn row_security(client: &Client) -> Result<Vec<Finding>, StoreError> {
    let hidden = client.hidden_rows().await?;
    Ok(hidden.iter().map(HiddenRows::finding).collect())
}

/// Finds another program that holds the sweep's lock.
async fn foreign_lock_holder(client: &Client) -> Result<Option<Finding>, StoreError> {
    let holder = format!(
        "select a.pid, coalesce(a.application_name, '') as application, coalesce(a.usename::text, '') as user_name
         from ({}) l
         join pg_stat_activity a on a.pid = l.pid where a.application_name <> current_setting('application_name')",
        sweep_lock_holders()
    );
    let Some(row) = client.query(&holder, &[]).await?.pop() else {
        return Ok(None);
    };

    let pid: i32 = row.try_get("pid")?;
    let application: &str = row.try_get("application")?;
    let user: &str = row.try_get("user_name")?;

    let problem = format!(
        "another program holds the sweep's lock (process {pid}, user {user:?}, application {application:?}), so \
         there is no sweep"
    );
    let advice = format!("run `select pg_terminate_backend({pid})`, and have that program use another advisory lock");
    Ok(Some(Finding::new(Code::SweepLockForeign, "sweep", problem, advice)))
}

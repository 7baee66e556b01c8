//! Protection against row security (`alter table … enable row level security`), which hides rows without an error: a
//! table without a policy looks empty, so that Overdue would miss orders, or close one that is paid.
//!
//! Every session sets `row_security = off`. PostgreSQL then fails each statement that row security would affect, also
//! if a table gets row security later. New connections search for such tables, so that the error can name them and the
//! SQL that repairs them.
//!
//! A session needs `row_security = on` instead if the tables' policies show its user all rows, or if triggers of the
//! shop may write to tables with policies. Such a session "relies on policies": a changed policy would hide rows
//! silently, so its pool compares the `PolicyVersion` each time before it hands out the connection.

use std::sync::LazyLock;

use crate::attempt_failure::AttemptFailure;
use crate::hidden_rows::HiddenRows;
use crate::tables::TABLES;
use crate::text_query::TextQuery;

/// Identifies the tables with row security and the policies of a database at one moment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PolicyVersion(pub(crate) String);

/// Expression for the [`PolicyVersion`]. It is null if no table has row security; the version is then empty.
pub(crate) const POLICY_VERSION: &str = "(
    select string_agg(concat(oid, relforcerowsecurity), ',' order by oid) || ';'
           || coalesce((select string_agg(concat(oid, '.', xmin), ',' order by oid) from pg_policy), '')
    from pg_class where relrowsecurity)";

impl PolicyVersion {
    /// Returns true if any table has row security.
    pub(crate) fn has_row_security(&self) -> bool {
        !self.0.is_empty()
    }
}

/// Query for the users that row security affects, with the tables that it hides from them.
static AFFECTED_USERS: LazyLock<String> = LazyLock::new(|| {
    let names = format!(
        "with recursive named (name) as (select unnest('{{{}}}'::text[])),",
        TABLES.join(",")
    );
    format!("{names}\n{}", include_str!("row_security.sql"))
});

/// Prepares a session of a database in which tables have row security. Returns true if the session relies on policies.
/// Fails if tables hide rows from it.
pub(crate) async fn configure_session(connection: &mut impl TextQuery) -> Result<bool, AttemptFailure> {
    let users = connection.query_text(&AFFECTED_USERS).await?;
    if let Some(hidden) = HiddenRows::by_user(&users).pop() {
        let failure = AttemptFailure::temporary(hidden.to_string());
        return Err(AttemptFailure {
            hidden_rows: Some(hidden),
            ..failure
        });
    }

    // No row is hidden, so any result is due to policies that show everything or to triggers of the shop. In both
    // cases, statements would fail with `row_security = off`.
    let relies_on_policies = !users.is_empty();
    if relies_on_policies {
        connection.query_text("set row_security = on").await?;
    }

    Ok(relies_on_policies)
}

/// Returns the tables that hide rows from the user of the current session.
pub(crate) async fn hidden_from_user(connection: &mut impl TextQuery) -> Result<Option<HiddenRows>, AttemptFailure> {
    let secured_tables = connection
        .query_text("select from pg_class where relrowsecurity limit 1")
        .await?;
    if secured_tables.is_empty() {
        return Ok(None);
    }

    let users = connection.query_text(&AFFECTED_USERS).await?;
    Ok(HiddenRows::by_user(&users).pop())
}

/// Returns the tables that hide rows from any user of Overdue's processes.
pub(crate) async fn hidden_from_all_users(connection: &mut impl TextQuery) -> Result<Vec<HiddenRows>, AttemptFailure> {
    // `row_security.sql` reads this setting, because `TextQuery` does not support parameters.
    connection.query_text("set overdue.examines_all_users = on").await?;
    let users = connection.query_text(&AFFECTED_USERS).await;
    connection.query_text("reset overdue.examines_all_users").await?;

    Ok(HiddenRows::by_user(&users?))
}

/// Returns true if PostgreSQL has rejected a statement that row security would affect. The error's message may be
/// translated, so the error is recognised by the function of PostgreSQL's source code that has raised it.
#[must_use]
pub fn is_rejected_by_row_security(error: &tokio_postgres::Error) -> bool {
    error.as_db_error().and_then(tokio_postgres::error::DbError::routine) == Some("check_enable_rls")
}

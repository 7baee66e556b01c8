//! Finds the triggers of a table. The server may omit them for a user without the privilege TRIGGER, so an empty list
//! counts only if the user certainly has it.

use connector_sql::{Account, SqlError};
use shop_file::{Query, TableName, Triggers};
use sqlx::mysql::MySqlConnection;

use super::information_schema::TableQuery;
use crate::dialect::grantee;
use crate::setup::Server;
use crate::wire::fetch;

pub(super) async fn triggers(
    name: &TableName,
    account: &Account,
    server: &Server,
    connection: &mut MySqlConnection,
) -> Result<Triggers, SqlError> {
    let bodies = trigger_bodies(&name.within(&account.database), connection).await?;
    if !bodies.is_empty() {
        return Ok(Triggers::Present);
    }

    let grants = fetch(&select_privilege(name, account, server), connection).await?;
    if grants.is_empty() {
        Ok(Triggers::Hidden)
    } else {
        Ok(Triggers::Absent)
    }
}

pub(super) async fn trigger_bodies(
    name: &TableName,
    connection: &mut MySqlConnection,
) -> Result<Vec<String>, SqlError> {
    let query = TableQuery {
        select: "select action_statement from information_schema.triggers where",
        database_column: "event_object_schema",
        table_column: "event_object_table",
    };

    query.fetch(name, connection).await
}

/// Returns a query that has a row if TRIGGER is granted directly to the user.
fn select_privilege(name: &TableName, account: &Account, server: &Server) -> Query {
    let database = name.database.as_ref().unwrap_or(&account.database);
    let grantee = grantee(account);

    // A grant on the table.
    let mut query = Query::new("select 1 from information_schema.table_privileges where privilege_type = 'TRIGGER'");
    query.text(" and cast(grantee as binary) = ").string(&grantee);
    query.text(" and cast(table_schema as binary) = ").string(database);
    query.text(" and cast(table_name as binary) = ").string(&name.table);

    // A grant on the database. The server applies only one of the patterns that match, so all must have the privilege.
    let matches = if server.has_partial_revokes { "=" } else { "like" };
    query.text(" union all select count(*) from information_schema.schema_privileges");
    query.text(" where cast(grantee as binary) = ").string(&grantee);
    query
        .text(" and ")
        .string(database)
        .text(&format!(" {matches} cast(table_schema as binary)"));
    query.text(" having sum(privilege_type = 'TRIGGER') = count(distinct table_schema)");

    // A global grant, unless it may have been revoked for this database.
    if !server.has_partial_revokes {
        query.text(" union all select 1 from information_schema.user_privileges where privilege_type = 'TRIGGER'");
        query.text(" and cast(grantee as binary) = ").string(&grantee);
    }

    query
}

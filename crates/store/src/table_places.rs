//! Detects that Overdue's database is a copy, such as a restored backup, which must not call live services.
//!
//! A *place* consists of the IDs of server, database and schema, which a copy does not share. Its *mark* is the string
//! `server/database/schema`, which is stored as the owner of gateway accounts and services.

use database::{CallError, Client};
use postgres_from_row::FromRow;
use tokio_postgres::error::SqlState;

use crate::StoreError;

/// Schema with tables of Overdue, or another database of the same server.
#[derive(Debug, Clone, PartialEq, Eq, FromRow)]
pub struct TablePlace {
    /// Identifier of the PostgreSQL cluster. A standby has the same, and `pg_upgrade` creates a new one.
    pub server: String,
    /// Object identifier (OID) of the database.
    pub database: i64,
    /// Object identifier (OID) of the schema, or 0 for another database, whose schemas are not visible from here.
    pub schema: i64,
    /// Name for messages, such as `the database shop` or `the schema tenant_2`.
    pub name: String,
}

impl TablePlace {
    /// Returns the string that identifies the place.
    #[must_use]
    pub fn mark(&self) -> String {
        format!("{}/{}/{}", self.server, self.database, self.schema)
    }
}

/// Returns a description of the database that `mark` names, if that is another database than this one and may still
/// exist. `places` is the result of `table_places`, so its first element is this database. A mark that names a deleted
/// database or schema of this server gives `None`, because its data is taken to have moved here.
#[must_use]
pub fn foreign_owner(places: &[TablePlace], mark: &str) -> Option<String> {
    let (here, others) = places.split_first()?;

    if mark == here.mark() {
        return None;
    }
    if !mark.starts_with(&format!("{}/", here.server)) {
        return Some("a database on another server".to_owned());
    }

    // Schemas of other databases cannot be read, so the database alone decides.
    let has_mark = |place: &&TablePlace| match place.schema {
        0 => mark.starts_with(&format!("{}/{}/", place.server, place.database)),
        _ => mark == place.mark(),
    };
    others
        .iter()
        .find(has_mark)
        .map(|place| format!("{} of the same server", place.name))
}

/// Returns the place of the tables that this client uses, and then other places on the same server that may have tables
/// of Overdue. Returns nothing if the server does not let this user query them.
pub async fn table_places(client: &Client) -> Result<Vec<TablePlace>, StoreError> {
    let places = "with here as (
             select s.system_identifier::text as server, d.oid::bigint as database, c.relnamespace::bigint as schema
             from pg_control_system() s, pg_database d, pg_class c
             where d.datname = current_database() and c.oid = to_regclass('overdue_migrations')
         )
         select server, database, schema, 'this database' as name, 0 as rank from here
         union all
         select here.server, here.database, n.oid::bigint, 'the schema ' || n.nspname, 1
         from here, pg_class c join pg_namespace n on n.oid = c.relnamespace
         where c.relname = 'overdue_migrations' and n.oid::bigint <> here.schema
         union all
         select here.server, d.oid::bigint, 0, 'the database ' || d.datname, 2
         from here, pg_database d where d.oid::bigint <> here.database and not d.datistemplate
         order by rank, name limit 1000";

    // Some database services deny these queries.
    let denials = [
        SqlState::INSUFFICIENT_PRIVILEGE,
        SqlState::FEATURE_NOT_SUPPORTED,
        SqlState::UNDEFINED_FUNCTION,
    ];
    match client.query_as(places, &[]).await {
        Err(CallError::Driver(error)) if error.code().is_some_and(|code| denials.contains(code)) => Ok(Vec::new()),
        places => Ok(places?),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mark_is_foreign_while_its_database_may_exist() {
        let place = |database, schema, name: &str| TablePlace {
            server: "7".to_owned(),
            database,
            schema,
            name: name.to_owned(),
        };
        let places = [
            place(1, 10, "this database"),
            place(1, 11, "the schema b"),
            place(2, 0, "the database shop"),
        ];

        let owner = |mark| foreign_owner(&places, mark);
        assert_eq!(owner("7/1/10"), None);
        assert_eq!(owner("7/1/12"), None, "that schema is gone");
        assert_eq!(owner("7/3/10"), None, "that database is gone");
        assert_eq!(owner("7/1/11").unwrap(), "the schema b of the same server");
        assert_eq!(owner("7/2/10").unwrap(), "the database shop of the same server");
        assert_eq!(owner("70/1/10").unwrap(), "a database on another server");
        assert_eq!(
            foreign_owner(&[], "7/1/10"),
            None,
            "the server does not report its places"
        );
    }
}

//! Detects that Overdue's database is a copy, such as a restored backup, which must not call live services.
//!
//! Gateway accounts and services are registered with the [`SchemaId`] of their owner. A copy inherits these rows, but
//! PostgreSQL gives it another ID.

use std::fmt;

use database::{CallError, Client};
use postgres_from_row::FromRow;
use tokio_postgres::error::SqlState;

use crate::StoreError;

/// Identity of this deployment's schema, and of the others on its server. The default is an unknown identity.
#[derive(Debug, Clone, Default)]
pub struct DeploymentIdentity {
    /// Schema of this deployment. `None` if it has no tables yet, or if the server denies the query.
    pub own: Option<SchemaId>,
    /// Schemas and databases of the same server that may belong to other deployments.
    pub neighbours: Vec<Neighbour>,
}

/// Globally unique ID of a schema. The columns `owner` store it as it is displayed: `server/database/schema`.
#[derive(Debug, Clone, PartialEq, Eq, FromRow)]
pub struct SchemaId {
    /// Identifier of the PostgreSQL cluster. A standby has the same, and `pg_upgrade` creates a new one.
    pub server: String,
    /// Object identifier (OID) of the database.
    pub database: i64,
    /// OID of the schema.
    pub schema: i64,
}

/// Another schema with tables of Overdue, or another database of the same server.
#[derive(Debug, Clone, FromRow)]
pub struct Neighbour {
    /// OID of the database.
    pub database: i64,
    /// OID of the schema. `None` stands for all schemas of another database, because they are not visible from here.
    pub schema: Option<i64>,
    /// Name of the schema or database.
    pub name: String,
}

/// Errors with which some hosted databases deny access to their catalog.
const DENIALS: [SqlState; 3] = [
    SqlState::INSUFFICIENT_PRIVILEGE,
    SqlState::FEATURE_NOT_SUPPORTED,
    SqlState::UNDEFINED_FUNCTION,
];

impl DeploymentIdentity {
    /// Reads the identity of the schema that this client uses.
    pub async fn of(client: &Client) -> Result<Self, StoreError> {
        match Self::read_catalog(client).await {
            Err(CallError::Driver(error)) if error.code().is_some_and(|code| DENIALS.contains(code)) => {
                Ok(Self::default())
            }
            identity => Ok(identity?),
        }
    }

    /// Returns the value that this deployment stores as `owner`.
    pub(crate) fn as_owner(&self) -> Option<String> {
        self.own.as_ref().map(SchemaId::to_string)
    }

    /// Describes a stored `owner` if it is another deployment that may still exist. A deleted database or schema of
    /// this server is not foreign, because its data is taken to have moved here.
    pub(crate) fn foreign_owner(&self, owner: &str) -> Option<String> {
        let own = self.own.as_ref()?;

        match SchemaId::parse(owner) {
            Some(owner) if owner.server == own.server => {
                let neighbour = self.neighbours.iter().find(|neighbour| neighbour.contains(&owner))?;
                Some(neighbour.to_string())
            }
            _ => Some("a database on another server".to_owned()),
        }
    }

    async fn read_catalog(client: &Client) -> Result<Self, CallError> {
        let find_own = "
            select s.system_identifier::text as server, d.oid::bigint as database, c.relnamespace::bigint as schema
            from pg_control_system() s, pg_database d, pg_class c
            where d.datname = current_database() and c.oid = to_regclass('overdue_migrations')";
        let mut own: Vec<SchemaId> = client.query_as(find_own, &[]).await?;
        let Some(own) = own.pop() else {
            return Ok(Self::default());
        };

        let find_neighbours = "
            select $1::bigint as database, n.oid::bigint as schema, n.nspname::text as name
            from pg_class c join pg_namespace n on n.oid = c.relnamespace
            where c.relname = 'overdue_migrations' and n.oid::bigint <> $2::bigint
            union all
            select oid::bigint, null, datname::text from pg_database where oid::bigint <> $1 and not datistemplate
            order by schema nulls last, name limit 999";
        let neighbours = client.query_as(find_neighbours, &[&own.database, &own.schema]).await?;

        Ok(Self {
            own: Some(own),
            neighbours,
        })
    }
}

impl SchemaId {
    fn parse(text: &str) -> Option<Self> {
        let (server, oids) = text.split_once('/')?;
        let (database, schema) = oids.split_once('/')?;

        Some(Self {
            server: server.to_owned(),
            database: database.parse().ok()?,
            schema: schema.parse().ok()?,
        })
    }
}

impl fmt::Display for SchemaId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}/{}/{}", self.server, self.database, self.schema)
    }
}

impl Neighbour {
    fn contains(&self, id: &SchemaId) -> bool {
        self.database == id.database && self.schema.is_none_or(|schema| schema == id.schema)
    }
}

impl fmt::Display for Neighbour {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = if self.schema.is_some() { "schema" } else { "database" };
        write!(formatter, "the {kind} {} of the same server", self.name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn identity() -> DeploymentIdentity {
        let neighbour = |database, schema, name: &str| Neighbour {
            database,
            schema,
            name: name.to_owned(),
        };

        DeploymentIdentity {
            own: Some(SchemaId {
                server: "7".to_owned(),
                database: 1,
                schema: 10,
            }),
            neighbours: vec![neighbour(1, Some(11), "b"), neighbour(2, None, "shop")],
        }
    }

    #[test]
    fn an_owner_is_stored_in_the_released_format() {
        assert_eq!(identity().as_owner().unwrap(), "7/1/10");
    }

    #[test]
    fn an_owner_is_foreign_while_its_database_may_exist() {
        let foreign = |owner| identity().foreign_owner(owner);

        assert_eq!(foreign("7/1/10"), None, "this schema");
        assert_eq!(foreign("7/1/12"), None, "that schema is gone");
        assert_eq!(foreign("7/3/10"), None, "that database is gone");
        assert_eq!(foreign("7/1/11").unwrap(), "the schema b of the same server");
        assert_eq!(foreign("7/2/10").unwrap(), "the database shop of the same server");
        assert_eq!(foreign("70/1/10").unwrap(), "a database on another server");
    }

    #[test]
    fn no_owner_is_foreign_if_the_identity_is_unknown() {
        assert_eq!(DeploymentIdentity::default().foreign_owner("7/1/10"), None);
    }
}

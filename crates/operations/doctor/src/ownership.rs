//! Protection against two deployments in one virtual host, which would consume each other's messages. `overdue
//! topology` writes a mark into the virtual host: bindings that identify the database that owns it
//! (`broker/src/check/owner.rs`). Roles, commands and `overdue doctor` compare the mark with their own database.

use broker::{Broker, DatabaseIdentity, Topology, VhostOwner};
use database::Client;
use store::deployment_identity::{DeploymentIdentity, Neighbour, SchemaId};
use store::monitoring::Processes;
use support::boxed;

use crate::error::DoctorError;

/// Owner of the virtual host.
#[derive(Debug, PartialEq, Eq)]
pub enum Ownership {
    /// Database that this process uses.
    Ours,
    /// The virtual host has no mark, or the mark names a database or schema that was deleted.
    Free,
    /// Another deployment, with its description.
    Foreign(String),
    /// The owner cannot be determined, for the given reason.
    Unknown(String),
}

/// Returns the owner that the mark names. The mark cannot be read directly: `broker::compare_owner` only tests whether
/// it matches given identities.
#[boxed]
pub async fn ownership(client: &Client, broker: &Broker) -> Result<Ownership, DoctorError> {
    let deployment = DeploymentIdentity::of(client).await?;
    let Some(ours) = &deployment.own else {
        return Ok(Ownership::Unknown(
            "PostgreSQL does not report its system identifier".to_owned(),
        ));
    };

    let owners = match broker::compare_owner(broker, &[identity(ours)]).await {
        // The mark names this server, but another database or schema. It is compared with all others on the server, to
        // find out whether its owner still exists.
        Ok(Some(own)) if matches!(own[..], [VhostOwner::OtherDatabase | VhostOwner::OtherSchema]) => {
            broker::compare_owner(broker, &candidates(ours, &deployment.neighbours)).await
        }
        own => own,
    };

    Ok(match owners {
        Ok(Some(owners)) => resolve_owner(&deployment.neighbours, &owners),
        Ok(None) => Ownership::Unknown(
            "a queue is bound to overdue.lanes for every message, so that the mark cannot be read".to_owned(),
        ),
        Err(error) => Ownership::Unknown(error.to_string()),
    })
}

/// Marks the virtual host as belonging to the database. Fails if it is marked for another one, if its owner is unknown,
/// or if it has no owner and `others_consume` is true.
#[boxed]
pub async fn mark(client: &Client, broker: &Broker, topology: &Topology) -> Result<(), DoctorError> {
    match ownership(client, broker).await? {
        Ownership::Ours => Ok(()),
        Ownership::Free if others_consume(client, broker, topology).await => {
            let advice = "if its consumers belong to this database, run `overdue topology claim`";
            Err(DoctorError::CannotMark(format!("{OTHERS_CONSUME}; {advice}")))
        }
        Ownership::Free => claim(client, broker).await.map(drop),
        Ownership::Foreign(owner) => Err(DoctorError::CannotMark(foreign_vhost_message(broker.vhost(), &owner))),
        Ownership::Unknown(why) => Err(DoctorError::CannotMark(why)),
    }
}

/// Returns true if the due queues have consumers while no worker of this database runs. This database may then be a
/// copy, and the consumers may be the workers of the original. The mark cannot show this, because a snapshot of a whole
/// server has the same identity as the original. A failed query gives false, because it is no evidence of a copy.
pub async fn others_consume(client: &Client, broker: &Broker, topology: &Topology) -> bool {
    let consumers = broker::due_consumers(topology, broker).await.unwrap_or(0);
    if consumers == 0 {
        return false;
    }

    let Ok(processes) = Processes::new(client.clone()).all().await else {
        return false;
    };
    !processes.iter().any(|process| process.serves("worker"))
}

/// Problem that [`others_consume`] finds, with advice.
pub const OTHERS_CONSUME: &str = "the due queues of this virtual host have consumers, and no worker of this \
    database runs. If this database is a copy, stop its processes, and give it a virtual host of its own";

/// Returns the identities with which the mark is compared: ours, and then one per neighbour.
fn candidates(ours: &SchemaId, neighbours: &[Neighbour]) -> Vec<DatabaseIdentity> {
    /// PostgreSQL assigns this OID to no object.
    const INVALID_OID: i64 = 0;

    let others = neighbours.iter().map(|neighbour| DatabaseIdentity {
        server: ours.server.clone(),
        database: neighbour.database,
        schema: neighbour.schema.unwrap_or(INVALID_OID),
    });
    std::iter::once(identity(ours)).chain(others).collect()
}

/// Returns the owner, from the results of comparing the mark with the [`candidates`].
fn resolve_owner(neighbours: &[Neighbour], comparisons: &[VhostOwner]) -> Ownership {
    let with_neighbours = match comparisons {
        [] => return Ownership::Free,
        [VhostOwner::Same, ..] => return Ownership::Ours,
        [VhostOwner::OtherServer, ..] => return Ownership::Foreign("a database on another server".to_owned()),
        [_, with_neighbours @ ..] => with_neighbours,
    };

    for (neighbour, comparison) in neighbours.iter().zip(with_neighbours) {
        // The schemas of another database are unknown, so any of them counts.
        if let (VhostOwner::Same, _) | (VhostOwner::OtherSchema, None) = (comparison, neighbour.schema) {
            return Ownership::Foreign(neighbour.to_string());
        }
    }

    // There is no mark, or it names a database or schema that this server does not have.
    Ownership::Free
}

/// Marks the virtual host as owned by this database. Returns false if PostgreSQL does not report its system
/// identifier.
pub async fn claim(client: &Client, broker: &Broker) -> Result<bool, DoctorError> {
    let deployment = DeploymentIdentity::of(client).await?;
    let Some(ours) = &deployment.own else {
        return Ok(false);
    };

    broker::claim_vhost(broker, &identity(ours)).await?;
    Ok(true)
}

fn identity(id: &SchemaId) -> DatabaseIdentity {
    DatabaseIdentity {
        server: id.server.clone(),
        database: id.database,
        schema: id.schema,
    }
}

/// Fails if another deployment owns the virtual host. Otherwise returns the owner.
pub async fn ensure_not_foreign(client: &Client, broker: &Broker) -> Result<Ownership, DoctorError> {
    match ownership(client, broker).await? {
        Ownership::Foreign(owner) => Err(DoctorError::ForeignVhost(foreign_vhost_message(broker.vhost(), &owner))),
        owner => Ok(owner),
    }
}

/// Warns if another deployment may use the virtual host as well.
pub fn warn_if_unprotected(owner: &Ownership, vhost: &str) {
    match owner {
        Ownership::Ours | Ownership::Foreign(_) => {}
        Ownership::Free => {
            let advice = "run `overdue topology declare` with this database's URL";
            tracing::warn!(
                vhost,
                advice,
                "the virtual host has no owner: another deployment could use it as well"
            );
        }
        Ownership::Unknown(why) => {
            tracing::warn!(
                vhost,
                why,
                "cannot find out whether another deployment uses the virtual host as well"
            );
        }
    }
}

/// Returns the error for a virtual host that another deployment owns, with advice.
pub fn foreign_vhost_message(vhost: &str, owner: &str) -> String {
    format!(
        "the virtual host {vhost} belongs to {owner}, and two deployments in one would consume each other's messages. \
         Give this one a virtual host of its own. If the database has moved here, as from a backup, run `overdue \
         topology claim`"
    )
}

#[cfg(test)]
mod tests {
    use broker::VhostOwner::{OtherDatabase, OtherSchema, OtherServer, Same};

    use super::*;

    /// Resolves the results of comparing the mark with our schema, a sibling schema, and another database.
    fn resolve(comparisons: [VhostOwner; 3]) -> Ownership {
        let neighbour = |database, schema, name: &str| Neighbour {
            database,
            schema,
            name: name.to_owned(),
        };
        let neighbours = [neighbour(1, Some(11), "b"), neighbour(2, None, "shop")];

        resolve_owner(&neighbours, &comparisons)
    }

    #[test]
    fn mark_of_our_schema_is_ours() {
        assert_eq!(resolve([Same, OtherSchema, OtherDatabase]), Ownership::Ours);
    }

    #[test]
    fn unmarked_vhost_is_free() {
        assert_eq!(resolve([VhostOwner::Unclaimed; 3]), Ownership::Free);
    }

    #[test]
    fn mark_of_a_deleted_schema_or_database_is_ignored() {
        assert_eq!(resolve([OtherSchema, OtherSchema, OtherDatabase]), Ownership::Free);
        assert_eq!(resolve([OtherDatabase; 3]), Ownership::Free);
    }

    #[test]
    fn mark_of_another_deployment_names_its_owner() {
        for (comparisons, expected) in [
            ([OtherSchema, Same, OtherDatabase], "the schema b"),
            ([OtherDatabase, OtherDatabase, OtherSchema], "the database shop"),
            ([OtherServer; 3], "another server"),
        ] {
            let ownership = resolve(comparisons);

            assert!(
                matches!(&ownership, Ownership::Foreign(owner) if owner.contains(expected)),
                "{ownership:?}"
            );
        }
    }
}

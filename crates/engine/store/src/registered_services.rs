//! Registration of the external services that a database uses: webhook endpoints, and the shop's order service. A copy
//! of the database, as for tests, must not call them, because it has the orders of the original's customers.

use data_encoding::HEXLOWER;
use database::Client;
use sha2::{Digest, Sha256};

use crate::StoreError;
use crate::deployment_identity::DeploymentIdentity;

/// Kind of a service that processes call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ServiceKind {
    /// Endpoint that receives events.
    Webhook,
    /// Service of the shop that has the orders.
    OrderService,
}

impl ServiceKind {
    fn as_str(self) -> &'static str {
        match self {
            Self::Webhook => "webhook",
            Self::OrderService => "order service",
        }
    }
}

/// Registers services that this process calls, each with its name and URL. A service keeps the owner that registered it
/// first, and a copy of a database inherits these rows. Returns the services whose owner is another database, each as
/// its name and a description of that database.
pub async fn register_services(
    client: &Client,
    kind: ServiceKind,
    services: &[(&str, &str)],
) -> Result<Vec<(String, String)>, StoreError> {
    let identity = DeploymentIdentity::of(client).await?;
    let Some(here) = identity.as_owner() else {
        return Ok(Vec::new());
    };

    let names: Vec<&str> = services.iter().map(|(name, _)| *name).collect();
    let fingerprints: Vec<String> = services
        .iter()
        .map(|(_, url)| HEXLOWER.encode(&Sha256::digest(url)))
        .collect();

    let register = "insert into registered_services (kind, fingerprint, name, owner)
                    select $1, s.fingerprint, s.name, $4 from unnest($2::text[], $3::text[]) as s (fingerprint, name)
                    on conflict do nothing";

    client
        .execute(register, &[&kind.as_str(), &fingerprints, &names, &here])
        .await?;

    let find = "select s.name, r.owner from unnest($2::text[], $3::text[]) as s (fingerprint, name)
                join registered_services r on r.kind = $1 and r.fingerprint = s.fingerprint";
    let mut foreign = Vec::new();
    for row in client.query(find, &[&kind.as_str(), &fingerprints, &names]).await? {
        if let Some(owner) = identity.foreign_owner(row.try_get("owner")?) {
            foreign.push((row.try_get("name")?, owner));
        }
    }

    Ok(foreign)
}

/// Returns the names of the services that processes have registered.
pub async fn registered_service_names(client: &Client, kind: ServiceKind) -> Result<Vec<String>, StoreError> {
    let query = "select name from registered_services where kind = $1";
    let rows = client.query(query, &[&kind.as_str()]).await?;
    Ok(rows.iter().map(|row| row.try_get("name")).collect::<Result<_, _>>()?)
}

/// Makes this database the owner of all gateway accounts and services that it has on record. This is for a copy that
/// has replaced the original, for example after a move to another server.
pub async fn claim_registrations(client: &Client) -> Result<(), StoreError> {
    let Some(here) = DeploymentIdentity::of(client).await?.as_owner() else {
        return Ok(());
    };

    let statement = "update gateways set owner = $1 where owner is distinct from $1";
    client.execute(statement, &[&here]).await?;

    let statement = "update registered_services set owner = $1 where owner is distinct from $1";
    client.execute(statement, &[&here]).await?;

    Ok(())
}

//! Protection against a copy of a production database, such as one for staging. A process on the copy must not call the
//! order service or the webhook endpoints of production, because it would close real orders and send events about them.
//! Each service is therefore registered with the identity of the database, and a copy has another identity.

use database::Client;
use store::registered_services::ServiceKind;

use crate::error::DoctorError;

/// Registers services that this process will call, each with its name and URL. Fails if this database is a copy of the
/// one that has registered them.
pub async fn register_services(
    client: &Client,
    kind: ServiceKind,
    services: &[(&str, &str)],
) -> Result<(), DoctorError> {
    let conflicts = store::registered_services::register_services(client, kind, services).await?;
    let Some((_, owner)) = conflicts.first() else {
        return Ok(());
    };

    let names: Vec<&str> = conflicts.iter().map(|(name, _)| name.as_str()).collect();
    let description = match kind {
        ServiceKind::Webhook => "webhook endpoints",
        ServiceKind::OrderService => "order service",
    };

    Err(DoctorError::CopiedDatabase(format!(
        "this database is a copy of {owner}, which uses the same {description}: {}. In a copy for tests, \
         configure different ones. If this database has replaced the other one, as after a restore, run \
         `overdue topology claim`",
        names.join(", ")
    )))
}

//! Transfers to connected accounts, which a refund does not reverse. A transfer group alone does not prove that there
//! are any, because shops without Connect also use that field, for example for the order number.

use http::StatusCode;
use serde::de::IgnoredAny;

use super::client::{Client, Page};
use crate::gateway::GatewayError;

const HAS_TRANSFERS: &str = "it is a Connect payment whose transfer group has transfers: refund it at Stripe, and \
                             decide there about the transfers";
const LACKS_PERMISSION: &str = "its transfer group cannot be checked: give the Stripe key read permission for \
                                Transfers (rak_transfer_read) and retry the refund, or refund it at Stripe";

/// Returns the reason why only an operator may refund a payment of this transfer group, if there is one.
pub(super) async fn refund_blocker(client: &Client, group: &str) -> Result<Option<String>, GatewayError> {
    let parameters = [("transfer_group", group), ("limit", "1")];

    let error = match client.get::<Page<IgnoredAny>>(&["transfers"], &parameters).await? {
        Ok(page) if page.data.is_empty() => return Ok(None),
        Ok(_) => return Ok(Some(HAS_TRANSFERS.to_owned())),
        // As an error, this would open the circuit breaker, and stop the refunds that do not need the permission.
        Err(error) if error.status == StatusCode::FORBIDDEN => return Ok(Some(LACKS_PERMISSION.to_owned())),
        Err(error) => GatewayError::from(error),
    };

    match error {
        GatewayError::Rejected { .. } => Ok(Some(format!("its transfer group cannot be checked: {error}"))),
        error => Err(error),
    }
}

use std::collections::HashMap;

use order::OrderId;

use crate::{ItemReply, LoadedOrder, OrderStore, StoreError};

/// Maximum number of orders that are loaded at a time.
const LOAD_MAX: usize = 256;

/// Loads orders so that a faulty one does not keep the others from loading: a call that fails is repeated in halves,
/// and an order that fails alone is left out. Reminders and the crate `remote` use this function. Unlike the worker's
/// pipelines, they have no message that they could park for a faulty order.
pub async fn load_apart(
    store: &dyn OrderStore,
    ids: &[OrderId],
) -> Result<HashMap<OrderId, ItemReply<LoadedOrder>>, StoreError> {
    let (mut parts, mut loaded): (Vec<&[OrderId]>, _) = (ids.chunks(LOAD_MAX).collect(), HashMap::new());
    while let Some(part) = parts.pop() {
        match store.load(part, None).await {
            Ok(reply) => loaded.extend(reply.items),
            Err(error @ (StoreError::Unavailable(_) | StoreError::Misconfigured(_))) => return Err(error),
            Err(_) if part.len() > 1 => parts.extend(<[_; 2]>::from(part.split_at(part.len() / 2))),
            Err(error) => tracing::debug!(%error, order = %part[0], "an order cannot be loaded"),
        }
    }
    Ok(loaded)
}

use std::collections::HashMap;

use order::OrderId;

use crate::{ItemReply, LoadedOrder, OrderStore, StoreError};

/// Maximum number of orders that are loaded at a time.
const LOAD_MAX: usize = 256;

/// Loads orders so that a broken one does not block the others: a failed batch is split in half and retried,
/// and a single order that fails is left out. Reminders and the crate `remote` use this function, because unlike the
/// worker they have no message that they could park.
pub async fn load_apart(
    store: &dyn OrderStore,
    ids: &[OrderId],
) -> Result<HashMap<OrderId, ItemReply<LoadedOrder>>, StoreError> {
    let mut batches: Vec<&[OrderId]> = ids.chunks(LOAD_MAX).collect();
    let mut loaded = HashMap::new();

    while let Some(batch) = batches.pop() {
        match store.load(batch, None).await {
            Ok(reply) => loaded.extend(reply.items),
            Err(error @ (StoreError::Unavailable(_) | StoreError::Misconfigured(_))) => return Err(error),
            Err(_) if batch.len() > 1 => {
                let (left, right) = batch.split_at(batch.len() / 2);
                batches.extend([left, right]);
            }
            Err(error) => tracing::debug!(%error, order = %batch[0], "an order cannot be loaded"),
        }
    }

    Ok(loaded)
}

use std::collections::HashMap;

use order::OrderId;

use crate::StoreError;
use crate::orders::{ItemReply, LoadedOrder, Orders};

/// Maximum number of orders that are synced at a time.
const ORDERS_MAX: usize = 256;

/// Syncs orders so that a broken one does not block the others: a failed batch is split in half and retried, and a
/// single order that fails is left out. Reminders and the crate `shop-orders` use this function, because unlike the
/// worker they have no message that they could park.
pub async fn sync_apart(
    store: &dyn Orders,
    ids: &[OrderId],
) -> Result<HashMap<OrderId, ItemReply<LoadedOrder>>, StoreError> {
    let mut batches: Vec<&[OrderId]> = ids.chunks(ORDERS_MAX).collect();
    let mut loaded = HashMap::new();

    while let Some(batch) = batches.pop() {
        match store.sync(batch, None).await {
            Ok(reply) => loaded.extend(reply.items),
            Err(error) if error.concerns_all_orders() => return Err(error),
            Err(_) if batch.len() > 1 => {
                let (left, right) = batch.split_at(batch.len() / 2);
                batches.extend([left, right]);
            }
            Err(error) => tracing::debug!(%error, order = %batch[0], "an order cannot be loaded"),
        }
    }

    Ok(loaded)
}

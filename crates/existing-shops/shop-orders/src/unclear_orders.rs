use std::collections::HashSet;

use order::OrderId;
use parking_lot::Mutex;
use store::orders::CloseRequest;

/// Orders whose last close or payment at the shop has an unknown result, for example after a timeout. `RemoteStore`
/// adds them after such a call. Before the next close it finds them with `among`, loads them from the shop to see
/// whether the call took effect, and removes them.
#[derive(Default)]
pub(crate) struct UnclearOrders(Mutex<HashSet<OrderId>>);

/// Maximum number of orders, which is enough for a few batches. Above it the set is emptied; a repeated attempt then
/// relies on its idempotency key, or on `store::orders::remote::BegunCloses` if the shop stores no keys.
const ORDERS_MAX: usize = 65_536;

impl UnclearOrders {
    pub(crate) fn add<'a>(&self, ids: impl Iterator<Item = &'a OrderId>) {
        let mut orders = self.0.lock();
        if orders.len() > ORDERS_MAX {
            orders.clear();
        }
        orders.extend(ids.cloned());
    }

    pub(crate) fn among<'a>(&self, requests: &'a [CloseRequest]) -> Vec<&'a CloseRequest> {
        let orders = self.0.lock();
        requests.iter().filter(|request| orders.contains(&request.id)).collect()
    }

    pub(crate) fn remove(&self, ids: &[OrderId]) {
        let mut orders = self.0.lock();
        for id in ids {
            orders.remove(id);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `remove` must take linear time: comparing each of these IDs with every other would take minutes.
    #[test]
    fn removing_a_full_set_is_fast() {
        let ids: Vec<OrderId> = (0..ORDERS_MAX)
            .map(|id| OrderId::new(&format!("{id:0128}")).unwrap())
            .collect();
        let unclear = UnclearOrders::default();
        unclear.add(ids.iter());

        unclear.remove(&ids[1..]);

        assert_eq!(*unclear.0.lock(), HashSet::from([ids[0].clone()]));
    }
}

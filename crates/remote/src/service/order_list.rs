//! Pending orders of a shop's service, for the console. Overdue's own table has such an order only once it has been
//! loaded, which is usually at its deadline.

use std::time::Duration;

use order::{Deadline, OrderId, OrderStatus};
use serde::Deserialize as _;
use store::{ListedOrder, OrderList, PageCursor, StoreError};

use super::ShopService;
use super::contract::OverdueItem;
use crate::shop::{LoadResult, Shop as _};

impl ShopService {
    /// Returns a page of the pending orders that are due within `time` or overdue, the earliest deadline first. `None`
    /// means that the service cannot list orders.
    pub async fn list_pending(
        &self,
        time: Duration,
        mut after: Option<PageCursor>,
        orders_max: usize,
    ) -> Result<Option<OrderList>, StoreError> {
        let before = self.described().await?.clock + time;
        let mut orders = Vec::new();
        while orders.len() <= orders_max {
            let wanted = orders_max + 1 - orders.len();
            let Some((items, next)) = self.page(before, after.as_ref(), wanted).await? else { return Ok(None) };
            orders.extend(items.iter().filter_map(|item| OverdueItem::deserialize(item).ok()).map(listed));
            after = next;
            if after.is_none() {
                break;
            }
        }
        let mut list = OrderList::of(orders, orders_max);
        self.add_amounts(&mut list.orders).await?;
        Ok(Some(list))
    }

    /// Loads the amounts of orders, which the pages of the service lack.
    async fn add_amounts(&self, orders: &mut [ListedOrder]) -> Result<(), StoreError> {
        let ids: Vec<OrderId> = orders.iter().filter_map(|order| OrderId::new(&order.id).ok()).collect();
        if ids.is_empty() {
            return Ok(());
        }
        let (_, mut loaded) = self.load(&ids).await?;
        for order in orders {
            if let Some(Ok(LoadResult::Order(found))) = OrderId::new(&order.id).ok().and_then(|id| loaded.remove(&id)) {
                order.amount = Some(found.amount);
            }
        }
        Ok(())
    }
}

fn listed(OverdueItem { id, payment_deadline }: OverdueItem) -> (ListedOrder, PageCursor) {
    let order = ListedOrder {
        id: id.clone(),
        status: Some(OrderStatus::Pending.as_str().to_owned()),
        deadline: payment_deadline.parse().ok().map(Deadline::instant),
        amount: None,
    };
    (order, PageCursor { deadline: payment_deadline, id })
}

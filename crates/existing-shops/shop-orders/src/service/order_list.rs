//! Pending orders of a shop's service, for the console. Overdue's own table has such an order only once it has been
//! loaded, which is usually at its deadline.

use std::time::Duration;

use order::{Deadline, OrderId, OrderStatus};
use serde::Deserialize as _;
use store::StoreError;
use store::orders::PageCursor;
use store::orders::order_list::{ListedOrder, OrderFilter, OrderList};
use store::pause::Pauses;
use tokio::time::timeout;

use super::contract::{ITEMS_MAX, OverdueItem};
use super::{ALL_DUE_WITHIN, ShopService};
use crate::backend::OrderBackend as _;

/// Maximum wait for the amounts. A list without them is better than none.
const AMOUNTS_TIMEOUT: Duration = Duration::from_secs(2);

impl ShopService {
    /// Returns a page of the pending orders that match a filter, the earliest deadline first. `None` means that the
    /// service cannot list orders.
    ///
    /// # Errors
    /// [`StoreError`] if the service fails, or if the deadline in `after` is not a time.
    pub async fn list_pending(
        &self,
        filter: OrderFilter,
        mut after: Option<PageCursor>,
        orders_max: usize,
        pauses: &Pauses,
    ) -> Result<Option<OrderList>, StoreError> {
        // The position comes from a URL. If it made the service fail, the sweep's calls might be paused, too.
        if let Some(Err(error)) = after.as_ref().map(|after| after.deadline.parse::<Deadline>()) {
            return Err(StoreError::Rejected(format!(
                "the page begins at no valid deadline: {error}"
            )));
        }

        let now = self.description().await?.clock;
        let before = match filter {
            OrderFilter::Overdue => now,
            OrderFilter::DueWithin(time) => now + time,
            _ => now + ALL_DUE_WITHIN,
        };

        // The contract has no lower bound, so overdue orders are skipped here, in pages that are as large as possible.
        // Otherwise one extra order is enough to show whether there is a next page.
        let skips_overdue = matches!(filter, OrderFilter::DueWithin(_));
        let page_max = if skips_overdue { ITEMS_MAX } else { orders_max + 1 };

        let mut orders = Vec::new();
        while orders.len() <= orders_max {
            let Some((items, next)) = self.page(before, after.as_ref(), page_max).await? else {
                return Ok(None);
            };

            let page = items
                .iter()
                .filter_map(|item| OverdueItem::deserialize(item).ok())
                .map(order_and_cursor);
            orders.extend(page.filter(|(order, _)| !skips_overdue || order.deadline > Some(now)));

            after = next;
            if after.is_none() {
                break;
            }
        }

        let mut list = OrderList::of(orders, orders_max);
        self.add_details(&mut list.orders, pauses).await;
        Ok(Some(list))
    }

    /// Adds the amounts of orders, and the time that pauses have returned. The pages of the service lack both.
    async fn add_details(&self, orders: &mut [ListedOrder], pauses: &Pauses) {
        let ids: Vec<OrderId> = orders.iter().filter_map(|order| OrderId::new(&order.id).ok()).collect();
        if ids.is_empty() {
            return;
        }

        let Ok(Ok((_, mut loaded))) = timeout(AMOUNTS_TIMEOUT, self.observe(&ids)).await else {
            return;
        };

        for order in orders {
            if let Ok(id) = OrderId::new(&order.id)
                && let Some(Ok(found)) = loaded.remove(&id)
            {
                let with_time = |stated| pauses.deadline(found.created_at, Deadline::at(stated)).instant();
                order.deadline = order.deadline.map(with_time);
                order.amount = Some(found.amount);
            }
        }
    }
}

fn order_and_cursor(OverdueItem { id, payment_deadline }: OverdueItem) -> (ListedOrder, PageCursor) {
    let order = ListedOrder {
        id: id.clone(),
        status: Some(OrderStatus::Pending.as_str().to_owned()),
        deadline: payment_deadline.parse().ok().map(Deadline::instant),
        amount: None,
    };
    let cursor = PageCursor {
        deadline: payment_deadline,
        id,
    };

    (order, cursor)
}

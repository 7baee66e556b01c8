use std::collections::HashMap;
use std::sync::Arc;

use mysql::{FoundOrder, FoundOrders, OrderTerms, ShopDatabase};
use order::{Deadline, Money, OrderId, OrderStatus, Prepay};
use store::{BegunCloses, RemoteOrder, RemotePayment, ShopSearch, StoreError, WatchLog, load_apart};
use time::OffsetDateTime;

use crate::RemoteStore;
use crate::tables::pending_order;

/// `Intake` copies the orders that the search has found in the shop's tables into Overdue's table, and arms them.
/// During a watch it writes them into the record of the watch instead.
pub(super) struct Intake {
    pub(super) database: Arc<ShopDatabase>,
    pub(super) store: RemoteStore,
    pub(super) record: ShopSearch,
    pub(super) closes: BegunCloses,
    /// Record of the watch, and the earliest deadline of its timeouts. `None` means that the deployment closes orders.
    pub(super) watch: Option<(WatchLog, OffsetDateTime)>,
}

/// Maximum number of orders that one transaction records.
const RECORD_MAX: usize = 2048;

impl Intake {
    /// Records orders that wait at the shop, with their timeouts and the position of the search. Returns how many were
    /// left alone, because they were overdue before the first search.
    pub(super) async fn take(
        &self,
        FoundOrders { waiting, ended }: FoundOrders,
        old_before: Option<OffsetDateTime>,
        position: Option<&str>,
    ) -> Result<i64, StoreError> {
        if let Some((log, arm_from)) = &self.watch {
            let waiting: Vec<_> = waiting.into_iter().map(pending_order).collect();
            log.record_found(&waiting, &ended, Some(*arm_from)).await?;
            if position.is_some() {
                self.record.record(&[], position).await?;
            }
            return Ok(0);
        }
        let known = match waiting.len() + ended.len() {
            0 => HashMap::new(),
            _ => self.record.known(&waiting.iter().map(|order| &order.id).chain(&ended).collect::<Vec<_>>()).await?,
        };
        // The customer may still have the payment of an order open that ended before it was found.
        let mut changed: Vec<OrderId> = ended.into_iter().filter(|id| !known.contains_key(id)).collect();
        let (mut new, mut old) = (Vec::new(), 0);
        for FoundOrder { id, terms } in waiting {
            let deadline = terms.as_ref().map(|terms| terms.deadline);
            match known.get(&id) {
                None if deadline.is_some_and(|deadline| old_before.is_some_and(|old| deadline.is_past(old))) => {
                    old += 1
                }
                None => new.push(remote_order(id, terms)),
                Some((OrderStatus::Pending, stored)) if deadline.is_none_or(|deadline| deadline == *stored) => {}
                Some(_) => changed.push(id),
            }
        }
        // The position is stored with the last part, after all other orders. A poll by IDs usually fits into that part.
        let (earlier, last) = new.split_at(new.len().saturating_sub(RECORD_MAX));
        for part in earlier.chunks(RECORD_MAX) {
            self.record.record(part, None).await?;
        }
        if !last.is_empty() || position.is_some() {
            self.record.record(last, position).await?;
        }
        self.load(&changed).await?;
        Ok(old)
    }

    /// Loads orders that have changed at the shop, which records their state and arms their timeouts. An order that
    /// makes a call fail is left to its message.
    pub(super) async fn load(&self, ids: &[OrderId]) -> Result<(), StoreError> {
        load_apart(&self.store, ids).await.map(drop)
    }
}

/// Returns the order as Overdue stores it until its deadline. Its trades are read then, because they may begin until
/// then.
fn remote_order(id: OrderId, terms: Option<OrderTerms>) -> RemoteOrder {
    // An order whose row has a mistake is due at once, so that an operator sees the mistake.
    let terms = terms.unwrap_or_else(|| {
        let now = OffsetDateTime::now_utc();
        OrderTerms {
            created_at: now,
            deadline: Deadline::at(now),
            amount: Money { minor: 0, currency: "CNY".to_owned() },
        }
    });
    // The gateway `none` means that no gateway is queried.
    let payment = RemotePayment { gateway: "none".to_owned(), trade_no: None, prepay: Prepay::None, begun_at: None };
    RemoteOrder {
        id,
        status: OrderStatus::Pending,
        deadline: terms.deadline,
        amount: terms.amount,
        created_at: Some(terms.created_at),
        payments: vec![payment],
    }
}

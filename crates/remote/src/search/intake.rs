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
    /// Stored state of the search in Overdue's database, through which new orders are also inserted.
    pub(super) record: ShopSearch,
    pub(super) closes: BegunCloses,
    /// During a watch: its log, and the time from which deadlines get a timeout; orders that were due earlier get none.
    /// `None` means that the deployment closes orders.
    pub(super) watch: Option<(WatchLog, OffsetDateTime)>,
}

/// Maximum number of orders that one transaction records.
const PART_ORDERS_MAX: usize = 2048;

impl Intake {
    /// Copies new pending orders into Overdue's table with their timeouts, reloads known ones that have changed, and
    /// stores `position`, at which the search continues. Unknown orders that were due before `old_before` are not
    /// copied, because they wait for an operator's decision. Returns their number.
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
        // An order that ended before the search found it is loaded too, because it may have an open trade that the
        // customer could still pay.
        let mut changed: Vec<OrderId> = ended.into_iter().filter(|id| !known.contains_key(id)).collect();
        let (mut new, mut held) = (Vec::new(), 0);
        for FoundOrder { id, terms } in waiting {
            let deadline = terms.as_ref().map(|terms| terms.deadline);
            let is_old = deadline.is_some_and(|deadline| old_before.is_some_and(|at| deadline.is_past(at)));
            match known.get(&id) {
                None if is_old => held += 1,
                None => new.push(remote_order(id, terms)),
                Some((OrderStatus::Pending, stored)) if deadline.is_none_or(|deadline| deadline == *stored) => {}
                Some(_) => changed.push(id),
            }
        }
        // The position is stored with the last part, so that no order is skipped if the process dies before. The orders
        // of one poll usually fit into that part, and need one transaction.
        let (earlier, last) = new.split_at(new.len().saturating_sub(PART_ORDERS_MAX));
        for part in earlier.chunks(PART_ORDERS_MAX) {
            self.record.record(part, None).await?;
        }
        if !last.is_empty() || position.is_some() {
            self.record.record(last, position).await?;
        }
        self.load(&changed).await?;
        Ok(held)
    }

    /// Loads orders that have changed at the shop, which updates Overdue's copy and arms their timeouts. An order whose
    /// load fails is skipped; the worker meets the same failure when the order's timeout arrives.
    pub(super) async fn load(&self, ids: &[OrderId]) -> Result<(), StoreError> {
        load_apart(&self.store, ids).await.map(drop)
    }
}

/// Returns Overdue's copy of a newly found order. The copy has no real trades: a customer may begin one until the
/// deadline, so they are read from the shop when the order is due.
fn remote_order(id: OrderId, terms: Option<OrderTerms>) -> RemoteOrder {
    // `terms` is `None` if the shop's row is invalid. The order then gets placeholder values and is due at once, so
    // that the worker loads it and reports the mistake to an operator.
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

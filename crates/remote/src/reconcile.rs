//! Resolves differences between Overdue's table and the shop.

use std::collections::HashMap;

use order::{OrderId, OrderStatus};
use store::{Actor, BegunClose, BegunCloses, CloseRequest, ItemReply, LoadedOrder, RemoteOrderTable, StoreError};

use crate::replies::{UNANSWERED, close_request, reply_to_close, reply_to_load};
use crate::shop::{LoadResult, Outcome, ReportedOrder, Shop};

/// Replies for the orders that must be loaded again, or need an operator.
type Replies = HashMap<OrderId, ItemReply<LoadedOrder>>;

/// Updates Overdue's table from the state of orders at the shop.
pub(crate) struct Reconciler<'a> {
    pub(crate) shop: &'a dyn Shop,
    pub(crate) table: &'a RemoteOrderTable,
    /// `None` if the shop remembers which closes Overdue has made.
    pub(crate) begun: Option<&'a BegunCloses>,
}

impl Reconciler<'_> {
    /// Updates Overdue's table for all orders that have another status there than at the shop. Returns replies for the
    /// orders that must be loaded again, or need an operator.
    pub(crate) async fn agree(
        &self,
        reported: &HashMap<OrderId, ReportedOrder>,
        kept: &HashMap<OrderId, LoadedOrder>,
    ) -> Result<Replies, StoreError> {
        let (mut closed, mut ended, mut ended_locally, mut pending) = (Vec::new(), Vec::new(), Vec::new(), Vec::new());
        for (id, facts) in reported {
            let Some(local) = kept.get(id).map(|kept| kept.facts.status) else { continue };
            match (local, facts.status) {
                (OrderStatus::Pending, OrderStatus::Pending) => pending.push(close_request(id, facts)),
                (local, remote) if agrees(local, remote) => {}
                (OrderStatus::Pending, OrderStatus::Closed) => closed.push(id.clone()),
                (OrderStatus::Pending, remote) => ended.push((id.clone(), local, remote)),
                _ => ended_locally.push(id.clone()),
            }
        }
        if let Some(begun) = self.begun {
            let open = reported.iter().filter(|(_, facts)| facts.status != OrderStatus::Closed);
            begun.forget_failed(&open.map(|(id, _)| id).collect::<Vec<_>>()).await?;
        }
        let mut left = self.record_own_closes(&closed, reported).await?;
        left.extend(self.closed_before(&pending).await?);
        self.table.set_statuses(&ended, "status reported by the shop").await?;
        if !ended_locally.is_empty() {
            left.extend(self.reload_ended(&ended_locally, kept).await?);
        }
        Ok(left)
    }

    /// Handles orders that have ended in Overdue's table, but had not at the shop when they were loaded. They may have
    /// ended since, so their state is loaded again and counts.
    async fn reload_ended(&self, ids: &[OrderId], kept: &HashMap<OrderId, LoadedOrder>) -> Result<Replies, StoreError> {
        let (_, mut again) = self.shop.load(ids).await?;
        let (mut others, mut pending, mut left) = (Vec::new(), Vec::new(), HashMap::new());
        for id in ids {
            let Some(local) = kept.get(id).map(|kept| kept.facts.status) else { continue };
            match again.remove(id) {
                Some(Ok(LoadResult::Order(facts))) if agrees(local, facts.status) => {}
                // Some shops accept the payment of an order that Overdue has closed. It stays closed here, so that an
                // operator decides about its payment.
                Some(Ok(LoadResult::Order(facts)))
                    if self.begun.is_some() && (local, facts.status) == (OrderStatus::Closed, OrderStatus::Paid) => {}
                Some(Ok(LoadResult::Order(facts))) if facts.status == OrderStatus::Pending => {
                    pending.push(close_request(id, &facts));
                }
                Some(Ok(LoadResult::Order(facts))) => others.push((id.clone(), local, facts.status)),
                verdict => drop(left.insert(id.clone(), reply_to_load(verdict))),
            }
        }
        left.extend(self.closed_before(&pending).await?);
        // The payment in Overdue's table would pay the order again, with the same key, each time the order is handled.
        for (id, transaction) in self.table.paying_transactions(pending.iter().map(|closing| &closing.id)).await? {
            let why =
                format!("the order was paid by {transaction} and is pending again: set it to paid, or to cancelled");
            left.insert(id, ItemReply::Refused(why));
        }
        let opened = pending.into_iter().filter(|closing| !left.contains_key(&closing.id));
        others.extend(opened.filter_map(|closing| {
            let local = kept.get(&closing.id)?.facts.status;
            Some((closing.id, local, OrderStatus::Pending))
        }));
        self.table.set_statuses(&others, "status reported by the shop after a reload").await?;
        Ok(left)
    }

    /// Returns replies for pending orders that have already been closed on the same deadline, because the shop would
    /// answer a second close with the result of the first. Another process may have closed them just now, so their
    /// state is loaded again.
    async fn closed_before(&self, pending: &[CloseRequest]) -> Result<Replies, StoreError> {
        let mut left = HashMap::new();
        if self.begun.is_some() {
            return Ok(left);
        }
        let made: Vec<OrderId> = self.table.recorded_closes(pending).await?.into_iter().collect();
        if made.is_empty() {
            return Ok(left);
        }
        let (_, mut again) = self.shop.load(&made).await?;
        for closing in pending.iter().filter(|closing| made.contains(&closing.id)) {
            let reply = match again.remove(&closing.id) {
                Some(Ok(LoadResult::Order(facts)))
                    if facts.status == OrderStatus::Pending && facts.deadline == closing.deadline =>
                {
                    let why =
                        "the order was opened again with the deadline at which it was closed: give it another deadline";
                    ItemReply::Refused(why.to_owned())
                }
                verdict => reply_to_load(verdict),
            };
            left.insert(closing.id.clone(), reply);
        }
        Ok(left)
    }

    /// Handles orders that the shop has closed, but Overdue's table has not. The close may have been Overdue's own, if
    /// a process died before it recorded it.
    async fn record_own_closes(
        &self,
        ids: &[OrderId],
        reported: &HashMap<OrderId, ReportedOrder>,
    ) -> Result<Replies, StoreError> {
        let mut left = HashMap::new();
        if ids.is_empty() {
            return Ok(left);
        }
        let by = Actor::on_timeout("worker");
        let closings: Vec<CloseRequest> = ids.iter().map(|id| close_request(id, &reported[id])).collect();
        let (mut by_overdue, mut by_shop, mut partial_failure) = (Vec::new(), Vec::new(), None);
        if let Some(begun) = self.begun {
            let begun = begun.begun(ids).await?;
            for closing in closings {
                match begun.get(&closing.id) {
                    // The process that makes the attempt knows who closed the order.
                    Some(BegunClose { may_run: true, .. }) => {
                        left.insert(closing.id.clone(), ItemReply::Later(UNANSWERED));
                    }
                    Some(BegunClose { deadline, .. }) => {
                        by_overdue.push(CloseRequest { deadline: *deadline, ..closing })
                    }
                    None => by_shop.push(closing),
                }
            }
        } else {
            // Repeating the close with the same key shows whose it was. Without a result, the order is handled again
            // later.
            let settled = self.shop.close(&closings, &by).await?;
            for closing in closings {
                match settled.verdicts.get(&closing.id) {
                    Some(Ok(Outcome::Done(_))) => by_overdue.push(closing),
                    Some(Ok(Outcome::Changed)) => by_shop.push(closing),
                    verdict => drop(left.insert(closing.id.clone(), reply_to_close(verdict))),
                }
            }
            partial_failure = settled.partial_failure;
        }
        for (id, item) in self.table.record_closes(&by_overdue, &by, None).await?.items {
            if !matches!(item, ItemReply::Done(_)) {
                left.insert(id, ItemReply::Later(UNANSWERED));
            }
        }
        let by_shop: Vec<_> =
            by_shop.into_iter().map(|closing| (closing.id, OrderStatus::Pending, OrderStatus::Cancelled)).collect();
        self.table.set_statuses(&by_shop, "closed by the shop").await?;
        if let Some(begun) = self.begun {
            let recorded =
                by_overdue.iter().map(|closing| &closing.id).filter(|id| !left.contains_key(id)).collect::<Vec<_>>();
            settle_begun(self.shop, begun, &recorded).await?;
        }
        partial_failure.map_or(Ok(left), Err)
    }
}

/// Notes that these closes are recorded. Their trades are read once more later if the shop can begin payments
/// meanwhile.
pub(crate) async fn settle_begun(
    shop: &dyn Shop,
    begun: &BegunCloses,
    recorded: &[&OrderId],
) -> Result<(), StoreError> {
    match shop.can_begin_payments_late() {
        true => begun.finish(recorded).await,
        false => begun.forget(recorded).await,
    }
}

/// Returns true if an order has the same status in Overdue's table and at the shop. An order that the shop itself has
/// closed is cancelled in Overdue's table.
fn agrees(local: OrderStatus, remote: OrderStatus) -> bool {
    local == remote || (local, remote) == (OrderStatus::Cancelled, OrderStatus::Closed)
}

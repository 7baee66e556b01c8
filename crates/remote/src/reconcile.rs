//! Resolves differences between the status of orders in Overdue's table (`kept`, `local`) and at the shop (`reported`,
//! `remote`). They arise when the shop changes an order itself, or when a process dies between a change at the shop and
//! its record in Overdue's table. `RemoteStore` calls `agree` with every load.

use std::collections::HashMap;

use connector::Outcome;
use order::{OrderId, OrderStatus};
use store::{Actor, BegunClose, BegunCloses, CloseRequest, ItemReply, LoadedOrder, RemoteOrderTable, StoreError};

use crate::backend::{LoadResult, OrderBackend, ReportedOrder};
use crate::replies::{UNANSWERED, close_request, reply_to_close, reply_to_load};

/// Replies for the orders that must be loaded again, or need an operator.
type Replies = HashMap<OrderId, ItemReply<LoadedOrder>>;

/// Updates Overdue's table from the state of orders at the shop.
pub(crate) struct Reconciler<'a> {
    pub(crate) shop: &'a dyn OrderBackend,
    pub(crate) table: &'a RemoteOrderTable,
    /// Overdue's notes of the closes that it has begun in the shop's tables. `None` if the shop is a service, which
    /// remembers Overdue's closes itself, by their idempotency keys.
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
        // `closed` and `ended` are pending in Overdue's table, while the shop has closed them, or paid or cancelled
        // them. `ended_locally` have ended in Overdue's table and have another status at the shop. `pending` are
        // pending in both.
        let (mut closed, mut ended, mut ended_locally, mut pending) = (Vec::new(), Vec::new(), Vec::new(), Vec::new());
        for (id, facts) in reported {
            let Some(local) = kept.get(id).map(|kept| kept.facts.status) else {
                continue;
            };
            match (local, facts.status) {
                (OrderStatus::Pending, OrderStatus::Pending) => pending.push(close_request(id, facts)),
                (local, remote) if is_same_status(local, remote) => {}
                (OrderStatus::Pending, OrderStatus::Closed) => closed.push(id.clone()),
                (OrderStatus::Pending, remote) => ended.push((id.clone(), local, remote)),
                _ => ended_locally.push(id.clone()),
            }
        }
        if let Some(begun) = self.begun {
            let not_closed = reported.iter().filter(|(_, facts)| facts.status != OrderStatus::Closed);
            begun
                .forget_failed(&not_closed.map(|(id, _)| id).collect::<Vec<_>>())
                .await?;
        }
        let mut replies = self.record_own_closes(&closed, reported).await?;
        replies.extend(self.reject_reopened(&pending).await?);
        self.table.set_statuses(&ended, "status reported by the shop").await?;
        if !ended_locally.is_empty() {
            replies.extend(self.reload_ended(&ended_locally, kept).await?);
        }
        Ok(replies)
    }

    /// Handles orders that have ended in Overdue's table, but had another status at the shop. The shop's report may be
    /// older than Overdue's row, so the orders are loaded from the shop again. If the difference remains, Overdue's
    /// table takes the shop's status, with the exceptions below.
    async fn reload_ended(&self, ids: &[OrderId], kept: &HashMap<OrderId, LoadedOrder>) -> Result<Replies, StoreError> {
        let (_, mut reloaded) = self.shop.load(ids).await?;
        let (mut status_changes, mut pending, mut replies) = (Vec::new(), Vec::new(), HashMap::new());
        for id in ids {
            let Some(local) = kept.get(id).map(|kept| kept.facts.status) else {
                continue;
            };
            match reloaded.remove(id) {
                Some(Ok(LoadResult::Order(facts))) if is_same_status(local, facts.status) => {}
                // Some shops accept the payment of an order that Overdue has closed. It stays closed here, so that an
                // operator decides about its payment.
                Some(Ok(LoadResult::Order(facts)))
                    if self.begun.is_some() && (local, facts.status) == (OrderStatus::Closed, OrderStatus::Paid) => {}
                Some(Ok(LoadResult::Order(facts))) if facts.status == OrderStatus::Pending => {
                    pending.push(close_request(id, &facts));
                }
                // Overdue's table has the status closed only for Overdue's own closes.
                Some(Ok(LoadResult::Order(facts))) if facts.status == OrderStatus::Closed => {
                    status_changes.push((id.clone(), local, OrderStatus::Cancelled));
                }
                Some(Ok(LoadResult::Order(facts))) => status_changes.push((id.clone(), local, facts.status)),
                verdict => drop(replies.insert(id.clone(), reply_to_load(verdict))),
            }
        }
        replies.extend(self.reject_reopened(&pending).await?);
        // An order that is paid in Overdue's table and pending at the shop goes to an operator: the shop may have lost
        // the payment by restoring a backup, or the ID may belong to a new order.
        let paid = pending
            .iter()
            .map(|closing| &closing.id)
            .filter(|id| kept[*id].facts.status == OrderStatus::Paid);
        let transactions = self.table.paying_transactions(paid.clone()).await?;
        for id in paid {
            let by = transactions
                .get(id)
                .map(|transaction| format!(" by {transaction}"))
                .unwrap_or_default();
            let why = format!("the order was paid{by} and is pending again: set it to paid, or to cancelled");
            replies.insert(id.clone(), ItemReply::Refused(why));
        }
        let reopened = pending.into_iter().filter(|closing| !replies.contains_key(&closing.id));
        status_changes.extend(reopened.filter_map(|closing| {
            let local = kept.get(&closing.id)?.facts.status;
            Some((closing.id, local, OrderStatus::Pending))
        }));
        self.table
            .set_statuses(&status_changes, "status reported by the shop after a reload")
            .await?;
        Ok(replies)
    }

    /// Finds pending orders that Overdue has closed before at the same deadline, and returns replies that keep them
    /// from being closed now. A second close would have the same idempotency key, so the shop's service would repeat
    /// its first result and change nothing. Each order is loaded again first, because another process may have closed
    /// it just now; if it is still pending, the shop has reopened it, and an operator must act.
    async fn reject_reopened(&self, pending: &[CloseRequest]) -> Result<Replies, StoreError> {
        let mut replies = HashMap::new();
        // A shop's tables have no idempotency keys, so a second close works there.
        if self.begun.is_some() {
            return Ok(replies);
        }
        let closed_before: Vec<OrderId> = self.table.recorded_closes(pending).await?.into_iter().collect();
        if closed_before.is_empty() {
            return Ok(replies);
        }
        let (_, mut reloaded) = self.shop.load(&closed_before).await?;
        for closing in pending.iter().filter(|closing| closed_before.contains(&closing.id)) {
            let reply = match reloaded.remove(&closing.id) {
                Some(Ok(LoadResult::Order(facts)))
                    if facts.status == OrderStatus::Pending && facts.deadline == closing.deadline =>
                {
                    let why =
                        "the order was opened again with the deadline at which it was closed: give it another deadline";
                    ItemReply::Refused(why.to_owned())
                }
                verdict => reply_to_load(verdict),
            };
            replies.insert(closing.id.clone(), reply);
        }
        Ok(replies)
    }

    /// Handles orders that are closed at the shop, but pending in Overdue's table. Either Overdue closed the order and
    /// its process died before recording that, or the shop closed it. The first case is recorded as a close, and the
    /// second as a cancellation. Orders whose case is still unknown get a reply.
    async fn record_own_closes(
        &self,
        ids: &[OrderId],
        reported: &HashMap<OrderId, ReportedOrder>,
    ) -> Result<Replies, StoreError> {
        let mut replies = HashMap::new();
        if ids.is_empty() {
            return Ok(replies);
        }
        let by = Actor::on_timeout("worker");
        let closings: Vec<CloseRequest> = ids.iter().map(|id| close_request(id, &reported[id])).collect();
        let (mut by_overdue, mut by_shop, mut partial_failure) = (Vec::new(), Vec::new(), None);
        if let Some(begun) = self.begun {
            let notes = begun.begun(ids).await?;
            for closing in closings {
                match notes.get(&closing.id) {
                    // Another process may still be closing the order, and will record the result itself.
                    Some(BegunClose { may_run: true, .. }) => {
                        replies.insert(closing.id.clone(), ItemReply::Later(UNANSWERED));
                    }
                    Some(BegunClose { deadline, .. }) => by_overdue.push(CloseRequest {
                        deadline: *deadline,
                        ..closing
                    }),
                    None => by_shop.push(closing),
                }
            }
        } else {
            // The close is repeated with the same idempotency key: the service returns `Done` if the close was
            // Overdue's, and `Changed` otherwise. Without a result, the order is handled again later.
            let settled = self.shop.close(&closings, &by).await?;
            for closing in closings {
                match settled.verdicts.get(&closing.id) {
                    Some(Ok(Outcome::Done(_))) => by_overdue.push(closing),
                    Some(Ok(Outcome::Changed)) => by_shop.push(closing),
                    verdict => drop(replies.insert(closing.id.clone(), reply_to_close(verdict))),
                }
            }
            partial_failure = settled.partial_failure;
        }
        for (id, item) in self.table.record_closes(&by_overdue, &by, None).await?.items {
            if !matches!(item, ItemReply::Done(_)) {
                replies.insert(id, ItemReply::Later(UNANSWERED));
            }
        }
        let by_shop: Vec<_> = by_shop
            .into_iter()
            .map(|closing| (closing.id, OrderStatus::Pending, OrderStatus::Cancelled))
            .collect();
        self.table.set_statuses(&by_shop, "closed by the shop").await?;
        if let Some(begun) = self.begun {
            let recorded = by_overdue
                .iter()
                .map(|closing| &closing.id)
                .filter(|id| !replies.contains_key(id))
                .collect::<Vec<_>>();
            settle_begun(self.shop, begun, &recorded).await?;
        }
        partial_failure.map_or(Ok(replies), Err)
    }
}

/// Ends the notes of begun closes for orders whose close is now in Overdue's table. If a customer can begin a payment
/// during a close, the notes are kept as finished instead of deleted, so that `search/pending_orders.rs` loads the
/// trades of these orders once more a minute later.
pub(crate) async fn settle_begun(
    shop: &dyn OrderBackend,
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
fn is_same_status(local: OrderStatus, remote: OrderStatus) -> bool {
    local == remote || (local, remote) == (OrderStatus::Cancelled, OrderStatus::Closed)
}

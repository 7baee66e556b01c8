//! Resolves differences between the status of orders in Overdue's table (`copies`, `local`) and at the shop
//! (`reported`, `remote`). They arise when the shop changes an order itself, or when a process dies between a change at
//! the shop and its record in Overdue's table. `RemoteStore` applies a [`CopyUpdate`] with every sync.

use std::collections::HashMap;

use connector::OrderError;
use order::OrderId;
use shop_types::{ShopOrder, ShopStatus};
use store::StoreError;
use store::orders::remote::{BegunClose, RemoteOrderTable, ShopRechecks, StatusChange, unclassified_among};
use store::orders::{Actor, CloseRequest, ItemReply, LoadedOrder};

use crate::backend::OrderBackend;
use crate::replies::{NO_RESPONSE_DELAY, UNFINISHED_DELAY, close_request, reply_to, take_result};

/// Replies for the orders that must be loaded again, or need an operator.
type Replies = HashMap<OrderId, ItemReply<LoadedOrder>>;

/// Statuses in Overdue's table.
type Statuses = HashMap<OrderId, ShopStatus>;

/// Updates Overdue's table from the state of orders at the shop.
pub(crate) struct CopyUpdate<'a> {
    pub(crate) shop: &'a dyn OrderBackend,
    pub(crate) table: &'a RemoteOrderTable,
}

impl CopyUpdate<'_> {
    /// Updates Overdue's table for all orders that have another status there than at the shop. Returns replies for the
    /// orders that must be loaded again, or need an operator. Reopened rows of a shop's table get their stored deadline
    /// in `reported`.
    pub(crate) async fn apply(
        &self,
        reported: &mut HashMap<OrderId, ShopOrder>,
        copies: &HashMap<OrderId, LoadedOrder>,
    ) -> Result<Replies, StoreError> {
        let statuses = self.local_statuses(copies).await?;

        let mut unclassified = Vec::new();
        let mut overwritten = Vec::new();
        let mut pending_in_both = Vec::new();
        let mut closed_at_shop = Vec::new();
        let mut paid_or_cancelled_at_shop = Vec::new();
        let mut ended_locally = Vec::new();

        for (id, order) in &*reported {
            let Some(&local) = statuses.get(id) else { continue };

            match (local, order.status) {
                (ShopStatus::Pending, ShopStatus::Pending) => pending_in_both.push(close_request(order)),
                (local, remote) if is_same_status(local, remote) => {}
                (ShopStatus::Pending | ShopStatus::Cancelled, ShopStatus::Unclassified) => {
                    unclassified.push(StatusChange {
                        id: id.clone(),
                        from: local,
                        to: order.status,
                    })
                }
                // An unknown status does not undo a payment.
                (ShopStatus::Paid, ShopStatus::Unclassified) => {}
                // The stock has returned. The order stays closed here, so that an operator decides once it is paid.
                (ShopStatus::Closed, ShopStatus::Paid | ShopStatus::Unclassified)
                    if !self.shop.capabilities().guards_closed_orders =>
                {
                    overwritten.push(id)
                }
                (ShopStatus::Pending, ShopStatus::Closed) => closed_at_shop.push(id.clone()),
                (ShopStatus::Pending, remote) => paid_or_cancelled_at_shop.push(StatusChange {
                    id: id.clone(),
                    from: local,
                    to: remote,
                }),
                _ => ended_locally.push(id.clone()),
            }
        }

        if !self.shop.capabilities().remembers_closes {
            let not_closed: Vec<_> = reported
                .iter()
                .filter(|(_, order)| order.status != ShopStatus::Closed)
                .map(|(id, _)| id)
                .collect();
            self.table.begun_closes().forget_failed(&not_closed).await?;
        }

        let mut replies = self.record_own_closes(&closed_at_shop, reported).await?;
        replies.extend(self.await_hook(&mut unclassified).await?);
        replies.extend(self.reject_reopened(&pending_in_both).await?);
        self.table
            .set_statuses(&paid_or_cancelled_at_shop, "status reported by the shop")
            .await?;
        self.table
            .set_statuses(&unclassified, "neither waiting, paid nor cancelled in the shop")
            .await?;
        ShopRechecks::new(self.table.client().clone()).add(&overwritten).await?;
        if !ended_locally.is_empty() {
            replies.extend(self.update_ended(&ended_locally, &statuses, reported).await?);
        }

        Ok(replies)
    }

    /// Cancels the open copies of orders that do not exist at the shop.
    pub(crate) async fn cancel_deleted(&self, ids: &[&OrderId]) -> Result<(), StoreError> {
        for from in [ShopStatus::Pending, ShopStatus::Unclassified] {
            let cancel = |&id: &&OrderId| StatusChange {
                id: id.clone(),
                from,
                to: ShopStatus::Cancelled,
            };
            let changes: Vec<_> = ids.iter().map(cancel).collect();
            self.table
                .set_statuses(&changes, "the order has disappeared from the shop")
                .await?;
        }
        Ok(())
    }

    /// Removes the orders that the shop's hook may still be closing, and returns their replies. A shop that finishes in
    /// a job may give them an intermediate status.
    async fn await_hook(&self, unclassified: &mut Vec<StatusChange>) -> Result<Replies, StoreError> {
        if unclassified.is_empty() || !self.shop.capabilities().closes_by_hook {
            return Ok(Replies::new());
        }

        let ids: Vec<OrderId> = unclassified.iter().map(|change| change.id.clone()).collect();
        let notes = self.table.begun_closes().begun(&ids).await?;

        Ok(unclassified
            .extract_if(.., |change| notes.get(&change.id).is_some_and(|note| note.is_held))
            .map(|change| (change.id, ItemReply::Later(UNFINISHED_DELAY)))
            .collect())
    }

    /// Returns the status of each copy. One that is stored as cancelled may be unclassified.
    async fn local_statuses(&self, copies: &HashMap<OrderId, LoadedOrder>) -> Result<Statuses, StoreError> {
        let cancelled: Vec<&str> = copies
            .iter()
            .filter(|(_, copy)| {
                self.shop.capabilities().reports_unclassified && copy.shop_status() == ShopStatus::Cancelled
            })
            .map(|(id, _)| id.as_str())
            .collect();
        let unclassified = unclassified_among(self.table.client(), &cancelled).await?;

        let status = |id: &OrderId, copy: &LoadedOrder| {
            if unclassified.contains(id.as_str()) {
                ShopStatus::Unclassified
            } else {
                copy.shop_status()
            }
        };
        Ok(copies.iter().map(|(id, copy)| (id.clone(), status(id, copy))).collect())
    }

    /// Handles orders that do not wait in Overdue's table, and had another status at the shop. The shop's report may be
    /// older than Overdue's row, so the orders are loaded from the shop again. If the difference remains, Overdue's
    /// table takes the shop's status, with the exceptions below.
    async fn update_ended(
        &self,
        ids: &[OrderId],
        statuses: &Statuses,
        reported: &mut HashMap<OrderId, ShopOrder>,
    ) -> Result<Replies, StoreError> {
        let (_, mut reloaded) = self.shop.observe(ids).await?;

        let mut status_changes = Vec::new();
        let mut pending = Vec::new();
        let mut pending_copies = Vec::new();
        let mut replies = HashMap::new();
        for id in ids {
            let order = match take_result(&mut reloaded, id) {
                Ok(order) => order,
                Err(error) => {
                    replies.insert(id.clone(), reply_to(error));
                    continue;
                }
            };

            let local = statuses[id];
            match order.status {
                remote if is_same_status(local, remote) => {}
                // The order has changed again. The next sync handles these two cases.
                ShopStatus::Unclassified => {
                    replies.insert(id.clone(), ItemReply::Changed);
                }
                ShopStatus::Paid if !self.shop.capabilities().guards_closed_orders && local == ShopStatus::Closed => {}
                ShopStatus::Pending => {
                    pending.push(close_request(&order));
                    pending_copies.push(order.clone());
                    if self.shop.capabilities().extends_reopened_orders
                        && let Some(first) = reported.get_mut(id)
                    {
                        first.deadline = first.deadline.max(order.deadline);
                    }
                }
                // Overdue's table has the status closed only for Overdue's own closes.
                ShopStatus::Closed => status_changes.push(StatusChange {
                    id: id.clone(),
                    from: local,
                    to: ShopStatus::Cancelled,
                }),
                remote => status_changes.push(StatusChange {
                    id: id.clone(),
                    from: local,
                    to: remote,
                }),
            }
        }

        replies.extend(self.reject_reopened(&pending).await?);

        // An order that is paid in Overdue's table and pending at the shop goes to an operator: the shop may have lost
        // the payment by restoring a backup, or the ID may belong to a new order.
        let paid = pending
            .iter()
            .map(|request| &request.id)
            .filter(|id| statuses[*id] == ShopStatus::Paid);
        let transactions = self.table.paying_transactions(paid.clone()).await?;
        for id in paid {
            let by = transactions
                .get(id)
                .map(|transaction| format!(" by {transaction}"))
                .unwrap_or_default();
            let reason = format!("the order was paid{by} and is pending again: set it to paid, or to cancelled");
            replies.insert(id.clone(), ItemReply::Rejected(reason));
        }

        // The shop has reopened the remaining orders. Their deadlines are stored first, because the first report may
        // have had an earlier one.
        if !pending_copies.is_empty() {
            self.table.upsert(&pending_copies).await?;
        }
        for request in pending {
            if !replies.contains_key(&request.id) {
                let local = statuses[&request.id];
                status_changes.push(StatusChange {
                    id: request.id,
                    from: local,
                    to: ShopStatus::Pending,
                });
            }
        }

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
        // Without idempotency keys, a second close works.
        if !self.shop.capabilities().remembers_closes {
            return Ok(replies);
        }

        let closed_before: Vec<OrderId> = self.table.recorded_closes(pending).await?.into_iter().collect();
        if closed_before.is_empty() {
            return Ok(replies);
        }

        let (_, mut reloaded) = self.shop.observe(&closed_before).await?;
        for request in pending.iter().filter(|request| closed_before.contains(&request.id)) {
            let reply = match take_result(&mut reloaded, &request.id) {
                Ok(order)
                    if order.status == ShopStatus::Pending && Some(&order.revision) == request.revision.as_ref() =>
                {
                    let reason =
                        "the order was opened again with the deadline at which it was closed: give it another deadline";
                    ItemReply::Rejected(reason.to_owned())
                }
                Ok(_) => ItemReply::Changed,
                Err(error) => reply_to(error),
            };
            replies.insert(request.id.clone(), reply);
        }

        Ok(replies)
    }

    /// Handles orders that are closed at the shop, but pending in Overdue's table. Either Overdue closed the order and
    /// its process died before recording that, or the shop closed it. The first case is recorded as a close, and the
    /// second as a cancellation. Orders whose case is still unknown get a reply.
    async fn record_own_closes(
        &self,
        ids: &[OrderId],
        reported: &HashMap<OrderId, ShopOrder>,
    ) -> Result<Replies, StoreError> {
        let mut replies = HashMap::new();
        if ids.is_empty() {
            return Ok(replies);
        }

        let by = Actor::on_timeout("worker");
        let requests: Vec<CloseRequest> = ids.iter().map(|id| close_request(&reported[id])).collect();
        let mut by_overdue = Vec::new();
        let mut by_shop = Vec::new();
        let mut partial_failure = None;

        if !self.shop.capabilities().remembers_closes {
            let notes = self.table.begun_closes().begun(ids).await?;
            for request in requests {
                match notes.get(&request.id) {
                    // Another process may still be closing the order, and will record the result itself.
                    Some(BegunClose { may_run: true, .. }) => {
                        replies.insert(request.id.clone(), ItemReply::Later(NO_RESPONSE_DELAY));
                    }
                    Some(BegunClose { deadline, .. }) => by_overdue.push(CloseRequest {
                        deadline: *deadline,
                        ..request
                    }),
                    None => by_shop.push(request),
                }
            }
        } else {
            // The close is repeated with the same idempotency key: it succeeds if the first one was
            // Overdue's, and returns `Changed` otherwise. Without a result, the order is handled again later.
            let mut reply = self.shop.close(&requests, &by).await?;
            for request in requests {
                match take_result(&mut reply.results, &request.id) {
                    Ok(_) => by_overdue.push(request),
                    Err(OrderError::Changed) => by_shop.push(request),
                    Err(error) => {
                        replies.insert(request.id.clone(), reply_to(error));
                    }
                }
            }
            partial_failure = reply.partial_failure;
        }

        for (id, item) in self.table.record_closes(&by_overdue, &by, None).await?.items {
            if !matches!(item, ItemReply::Done(_)) {
                replies.insert(id, ItemReply::Later(NO_RESPONSE_DELAY));
            }
        }

        let by_shop: Vec<_> = by_shop
            .into_iter()
            .map(|request| StatusChange {
                id: request.id,
                from: ShopStatus::Pending,
                to: ShopStatus::Cancelled,
            })
            .collect();
        self.table.set_statuses(&by_shop, "closed by the shop").await?;

        if !self.shop.capabilities().remembers_closes {
            let recorded = by_overdue
                .iter()
                .map(|request| &request.id)
                .filter(|id| !replies.contains_key(id))
                .collect::<Vec<_>>();
            self.table.begun_closes().finish(&recorded).await?;
        }

        match partial_failure {
            Some(error) => Err(error),
            None => Ok(replies),
        }
    }
}

/// Returns true if an order has the same status in Overdue's table and at the shop. An order that the shop itself has
/// closed is cancelled in Overdue's table.
fn is_same_status(local: ShopStatus, remote: ShopStatus) -> bool {
    local == remote || (local, remote) == (ShopStatus::Cancelled, ShopStatus::Closed)
}

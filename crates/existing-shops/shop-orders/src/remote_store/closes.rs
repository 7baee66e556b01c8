//! Closes orders at the shop, and records that in Overdue's table. These are two transactions, and a process may die
//! between them. A service remembers Overdue's closes by their idempotency keys. A shop's tables do not, so Overdue
//! notes each attempt beforehand in `BegunCloses`, from which `copy_update.rs` completes the record.

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use connector::{CloseResult, Closed};
use database::ServerTime;
use order::OrderId;
use shop_types::ShopStatus;
use store::StoreError;
use store::orders::{Actor, CloseRequest, ClosedOrder, ItemReply, Reply, StoreResult};
use trace::TraceParent;

use super::RemoteStore;
use crate::backend::ShopReply;
use crate::replies::{reply_to, take_result};

/// Maximum number of orders that are closed before their closes are recorded, if SQL closes them.
const CLOSES_MAX: usize = 2048;

impl RemoteStore {
    /// Closes orders, a limited number at a time if SQL closes them. A failure of the first part
    /// is returned as the error.
    pub(super) async fn close_in_parts(
        &self,
        requests: &[CloseRequest],
        by: &Actor,
        trace: Option<&TraceParent>,
    ) -> StoreResult<ClosedOrder> {
        let count = if self.notes_batches() {
            requests.len().min(CLOSES_MAX)
        } else {
            requests.len()
        };
        let (first, rest) = requests.split_at(count);
        let mut replies = self.close_and_record(first, by, trace).await?;

        let mut parts = rest.chunks(CLOSES_MAX);
        while let Some(part) = parts.next() {
            match self.close_and_record(part, by, trace).await {
                Ok(reply) => replies.items.extend(reply.items),
                Err(_) => {
                    // The error is dropped, so that the replies of the earlier parts are kept. `Changed` makes the
                    // worker load the remaining orders again, and a lasting problem then fails that attempt.
                    for request in part.iter().chain(parts.by_ref().flatten()) {
                        replies.items.insert(request.id.clone(), ItemReply::Changed);
                    }
                }
            }
        }

        Ok(replies)
    }

    /// Closes orders at the shop, and records that.
    async fn close_and_record(
        &self,
        requests: &[CloseRequest],
        by: &Actor,
        trace: Option<&TraceParent>,
    ) -> StoreResult<ClosedOrder> {
        let mut changed = self.changed_since_load(requests).await?;
        let ids: Vec<&OrderId> = requests.iter().map(|request| &request.id).collect();
        changed.extend(self.table.pause_gate().paused_among(&ids).await?);

        let unchanged: Vec<CloseRequest> = requests
            .iter()
            .filter(|request| !changed.contains(&request.id))
            .cloned()
            .collect();

        let with_groups = self.shop.with_groups(&unchanged);
        let ShopReply {
            now,
            mut results,
            partial_failure,
        } = self.close_at_shop(&with_groups, by).await?;

        let mut replies: HashMap<OrderId, ItemReply<ClosedOrder>> =
            changed.into_iter().map(|id| (id, ItemReply::Changed)).collect();
        let mut closed = Vec::new();
        for request in &with_groups {
            let reply = match take_result(&mut results, &request.id) {
                Ok(Closed { at }) => {
                    closed.push(request.clone());
                    let late = at.unwrap_or(now) - request.deadline.instant();
                    let lateness = Duration::try_from(late).unwrap_or_default();
                    ItemReply::Done(ClosedOrder {
                        lateness,
                        without_stock: None,
                    })
                }
                Err(error) => reply_to(error),
            };
            replies.insert(request.id.clone(), reply);
        }

        // The orders are closed, even if Overdue's table fails now. Missing rows are then written when the orders are
        // loaded next.
        let records = self.table.record_closes(&closed, by, trace).await.inspect_err(|_| {
            self.unclear.add(closed.iter().map(|request| &request.id));
        })?;
        let unrecorded: HashSet<OrderId> = records
            .items
            .into_iter()
            .filter(|(_, item)| !matches!(item, ItemReply::Done(_)))
            .map(|(id, _)| id)
            .collect();

        if !self.capabilities.remembers_closes {
            let recorded = closed
                .iter()
                .map(|request| &request.id)
                .filter(|id| !unrecorded.contains(id))
                .collect::<Vec<_>>();
            self.table.begun_closes().finish(&recorded).await?;
        }
        replies.extend(unrecorded.into_iter().map(|id| (id, ItemReply::Changed)));

        // After a partial failure, the caller repeats the batch. Repeating a close is harmless for the orders that were
        // closed above.
        if let Some(error) = partial_failure {
            return Err(error);
        }

        // `with_groups` has appended the orders that close together with these. The caller expects no reply for them.
        for other in &with_groups[unchanged.len()..] {
            replies.remove(&other.id);
        }
        Ok(Reply {
            time: ServerTime::from(now),
            items: replies,
        })
    }

    /// Returns the orders whose last attempt to settle had an unknown result, and that have changed since they were
    /// loaded.
    async fn changed_since_load(&self, requests: &[CloseRequest]) -> Result<HashSet<OrderId>, StoreError> {
        let unclear = self.unclear.among(requests);
        if unclear.is_empty() {
            return Ok(HashSet::new());
        }

        let ids: Vec<OrderId> = unclear.iter().map(|request| request.id.clone()).collect();
        let (_, reported) = self.shop.observe(&ids).await?;

        let is_unchanged = |request: &&CloseRequest| match reported.get(&request.id) {
            Some(Ok(order)) => {
                order.status == ShopStatus::Pending && Some(&order.revision) == request.revision.as_ref()
            }
            _ => false,
        };
        let changed = unclear
            .into_iter()
            .filter(|request| !is_unchanged(request))
            .map(|request| request.id.clone())
            .collect();

        self.unclear.remove(&ids);
        Ok(changed)
    }

    /// Closes orders at the shop. A close by SQL is noted first.
    /// Afterwards the note is deleted for orders that stayed open, and kept for those that are or may be closed.
    async fn close_at_shop(&self, requests: &[CloseRequest], by: &Actor) -> Result<ShopReply<CloseResult>, StoreError> {
        let begun = self.table.begun_closes();
        let attempt = if self.notes_batches() {
            Some(begun.begin(requests).await?)
        } else {
            None
        };

        let reply = self.shop.close(requests, by).await;
        let ids: Vec<OrderId> = requests.iter().map(|request| request.id.clone()).collect();
        self.note_unclear(&ids, &reply);

        if let Some(attempt) = attempt {
            let is_open = |id: &&OrderId| match &reply {
                Ok(reply) => matches!(reply.results.get(*id), Some(Err(error)) if !error.is_uncertain()),
                // `OrderBackend::close` guarantees that such a shop has closed no order.
                Err(_) => true,
            };
            let still_open: Vec<_> = ids.iter().filter(is_open).collect();
            begun.abandon(&attempt, &still_open).await?;
        }

        reply
    }

    /// Returns true for closes by SQL. The calls of a hook are noted one by one, and their notes outlast an error.
    fn notes_batches(&self) -> bool {
        !self.capabilities.remembers_closes && !self.capabilities.closes_by_hook
    }
}

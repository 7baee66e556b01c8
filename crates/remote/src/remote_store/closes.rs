//! Closes orders at the shop, and records that in Overdue's table. These are two transactions, and a process may die
//! between them. A service remembers Overdue's closes by their idempotency keys. A shop's tables do not, so Overdue
//! notes each attempt beforehand in `RemoteStore::begun`, from which `reconcile.rs` completes the record.

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use connector::Outcome;
use order::{OrderId, OrderStatus};
use store::{Actor, CloseRequest, ClosedOrder, ItemReply, Reply, ServerTime, StoreError, StoreResult};
use trace::TraceParent;

use super::RemoteStore;
use crate::backend::{LoadResult, Settled};
use crate::reconcile::settle_begun;
use crate::replies::reply_to_close;

/// Maximum number of orders that are closed before their closes are recorded, if the shop does not remember them.
const CLOSES_MAX: usize = 2048;

impl RemoteStore {
    /// Closes orders, a limited number at a time if the shop does not remember its closes. A failure of the first part
    /// is returned as the error.
    pub(super) async fn close_in_parts(
        &self,
        closings: &[CloseRequest],
        by: &Actor,
        trace: Option<&TraceParent>,
    ) -> StoreResult<ClosedOrder> {
        let count = if self.begun.is_some() {
            closings.len().min(CLOSES_MAX)
        } else {
            closings.len()
        };
        let (first, rest) = closings.split_at(count);
        let mut replies = self.close(first, by, trace).await?;
        let mut parts = rest.chunks(CLOSES_MAX);
        while let Some(part) = parts.next() {
            match self.close(part, by, trace).await {
                Ok(reply) => replies.items.extend(reply.items),
                Err(_) => {
                    // The error is dropped, so that the replies of the earlier parts are kept. `Changed` makes the
                    // worker load the remaining orders again, and a lasting problem then fails that attempt.
                    let open = part.iter().chain(parts.by_ref().flatten());
                    replies
                        .items
                        .extend(open.map(|closing| (closing.id.clone(), ItemReply::Changed)));
                }
            }
        }
        Ok(replies)
    }

    /// Closes orders at the shop, and records that.
    async fn close(
        &self,
        closings: &[CloseRequest],
        by: &Actor,
        trace: Option<&TraceParent>,
    ) -> StoreResult<ClosedOrder> {
        let changed = self.changed_since_load(closings).await?;
        let unchanged: Vec<CloseRequest> = closings
            .iter()
            .filter(|closing| !changed.contains(&closing.id))
            .cloned()
            .collect();
        let all = self.shop.with_groups(&unchanged);
        let Settled {
            now,
            verdicts,
            partial_failure,
        } = self.close_at_shop(&all, by).await?;
        let mut replies: HashMap<OrderId, ItemReply<ClosedOrder>> =
            changed.into_iter().map(|id| (id, ItemReply::Changed)).collect();
        let mut done = Vec::new();
        for closing in &all {
            let reply = match verdicts.get(&closing.id) {
                Some(Ok(Outcome::Done(at))) => {
                    done.push(closing.clone());
                    let late = at.unwrap_or(now) - closing.deadline.instant();
                    let lateness = Duration::try_from(late).unwrap_or_default();
                    ItemReply::Done(ClosedOrder {
                        lateness,
                        without_stock: None,
                    })
                }
                verdict => reply_to_close(verdict),
            };
            replies.insert(closing.id.clone(), reply);
        }
        // The orders are closed, even if Overdue's table fails now. Missing rows are then written when the orders are
        // loaded next.
        let kept = self.table.record_closes(&done, by, trace).await.inspect_err(|_| {
            self.unclear.add(done.iter().map(|closing| &closing.id));
        })?;
        let unrecorded: HashSet<OrderId> = kept
            .items
            .into_iter()
            .filter(|(_, item)| !matches!(item, ItemReply::Done(_)))
            .map(|(id, _)| id)
            .collect();
        if let Some(begun) = &self.begun {
            let recorded = done
                .iter()
                .map(|closing| &closing.id)
                .filter(|id| !unrecorded.contains(id))
                .collect::<Vec<_>>();
            settle_begun(&*self.shop, begun, &recorded).await?;
        }
        replies.extend(unrecorded.into_iter().map(|id| (id, ItemReply::Changed)));
        // After a partial failure, the caller repeats the batch. Repeating a close is harmless for the orders that were
        // closed above.
        partial_failure.map_or(Ok(()), Err)?;
        // `with_groups` has appended the orders that close together with these. The caller expects no reply for them.
        for other in &all[unchanged.len()..] {
            replies.remove(&other.id);
        }
        Ok(Reply {
            time: ServerTime::from(now),
            items: replies,
        })
    }

    /// Returns the orders whose last attempt to settle had an unknown result, and that have changed since they were
    /// loaded.
    async fn changed_since_load(&self, closings: &[CloseRequest]) -> Result<HashSet<OrderId>, StoreError> {
        let unclear = self.unclear.among(closings);
        if unclear.is_empty() {
            return Ok(HashSet::new());
        }
        let ids: Vec<OrderId> = unclear.iter().map(|closing| closing.id.clone()).collect();
        let (_, reported) = self.shop.load(&ids).await?;
        let is_unchanged = |closing: &&CloseRequest| match reported.get(&closing.id) {
            Some(Ok(LoadResult::Order(facts))) => {
                facts.status == OrderStatus::Pending && Some(&facts.revision) == closing.revision.as_ref()
            }
            _ => false,
        };
        let changed = unclear
            .into_iter()
            .filter(|closing| !is_unchanged(closing))
            .map(|closing| closing.id.clone())
            .collect();
        self.unclear.remove(&ids);
        Ok(changed)
    }

    /// Closes orders at the shop. If the shop does not remember closes, the attempt is noted in `begun` first.
    /// Afterwards the note is deleted for orders that stayed open, and kept for those that are or may be closed.
    async fn close_at_shop(&self, closings: &[CloseRequest], by: &Actor) -> Result<Settled, StoreError> {
        let attempt = match &self.begun {
            Some(begun) => Some((begun, begun.begin(closings).await?)),
            None => None,
        };
        let settled = self.shop.close(closings, by).await;
        let ids: Vec<OrderId> = closings.iter().map(|closing| closing.id.clone()).collect();
        self.note_unclear(&ids, &settled);
        if let Some((begun, attempt)) = attempt {
            let is_open = |id: &&OrderId| match &settled {
                Ok(Settled { verdicts, .. }) => {
                    matches!(verdicts.get(*id), Some(Ok(outcome)) if !matches!(outcome, Outcome::Done(_)))
                }
                // An error of the whole call means that no order in the shop's tables was closed.
                Err(_) => true,
            };
            begun
                .abandon(&attempt, &ids.iter().filter(is_open).collect::<Vec<_>>())
                .await?;
        }
        settled
    }
}

//! Reports payments to the shop, and records them in Overdue's table.

use std::collections::{HashMap, HashSet};

use order::{OrderId, OrderStatus, PaymentFacts, PaymentState};
use store::{Actor, ItemReply, OrderStore as _, Payment, PaymentOutcome, Reply, ServerTime, StoreError, StoreResult};
use time::OffsetDateTime;
use trace::TraceParent;

use super::RemoteStore;
use crate::replies::{missing_reply, reply_to, reply_to_load};
use crate::shop::{LoadResult, Outcome, Settled};

type PaymentReplies = HashMap<OrderId, ItemReply<PaymentOutcome>>;

impl RemoteStore {
    /// Reports payments to the shop, and records how each has found its order.
    pub(super) async fn report_and_record(
        &self,
        payments: &[Payment],
        by: &Actor,
        trace: Option<&TraceParent>,
    ) -> StoreResult<PaymentOutcome> {
        // Payments that are to be refunded, or belong to another trade, are not reported to the shop. The others are
        // recorded by their idempotency keys, so they can be repeated without loading the orders first.
        let refunded_or_shared = self.table.refunded_or_shared(payments).await?;
        let (local, to_report): (Vec<Payment>, Vec<Payment>) =
            payments.iter().cloned().partition(|payment| refunded_or_shared.contains(&payment.id));
        let mut replies = HashMap::new();
        let mut time = ServerTime::from(OffsetDateTime::now_utc());
        if !local.is_empty() {
            let credited = self.table.store().pay(&local, by, trace).await?;
            time = credited.time;
            replies.extend(credited.items);
            replies.extend(self.waiting_for_refund(&local).await?);
        }
        if !to_report.is_empty() {
            let revivable = self.table.accepting_late(&to_report).await?;
            let Settled { now, verdicts, partial_failure } = self.report_payments(&to_report, &revivable, by).await?;
            time = ServerTime::from(now);
            // Each payment to record, with the status in which it has found its order.
            let mut found = Vec::new();
            for payment in &to_report {
                match verdicts.get(&payment.id) {
                    // Overdue's table marks the order as paid itself, with everything that follows from it.
                    Some(Ok(Outcome::Done(_))) => found.push((payment, OrderStatus::Pending)),
                    Some(Ok(Outcome::Late)) => found.push((payment, OrderStatus::Cancelled)),
                    Some(Ok(Outcome::Twice)) => found.push((payment, OrderStatus::Paid)),
                    Some(verdict) => drop(replies.insert(payment.id.clone(), reply_to(verdict))),
                    None => drop(replies.insert(payment.id.clone(), missing_reply())),
                }
            }
            let (mut found, reported) = self.still_to_record(found).await?;
            replies.extend(reported);
            replies.extend(self.record_own_closes(&mut found).await?);
            replies.extend(self.table.record_payments(&found, by, trace).await?.items);
            partial_failure.map_or(Ok(()), Err)?;
        }
        Ok(Reply { time, items: replies })
    }

    /// Returns true if the shop has recorded this payment before the order ended.
    pub(super) async fn is_recorded_at_shop(&self, payment: &Payment) -> Result<bool, StoreError> {
        // A pending order must be excluded, because the request would pay it.
        if matches!(self.status_at_shop(&payment.id).await?, None | Some(OrderStatus::Pending)) {
            return Ok(false);
        }
        let by = Actor::on_timeout("worker");
        let Settled { verdicts, .. } =
            self.report_payments(std::slice::from_ref(payment), &HashSet::new(), &by).await?;
        if !matches!(verdicts.get(&payment.id), Some(Ok(Outcome::Done(_)))) {
            return Ok(false);
        }
        let (paid, taken) = self.still_to_record(vec![(payment, OrderStatus::Pending)]).await?;
        let credited = self.table.record_payments(&paid, &by, None).await?.items;
        Ok(taken.into_values().chain(credited.into_values()).any(|reply| matches!(reply, ItemReply::Done(_))))
    }

    /// Returns a reply for pending orders whose payment was made but is to be refunded by an operator. Until that is
    /// done, they can neither be paid with it nor be closed.
    async fn waiting_for_refund(&self, payments: &[Payment]) -> Result<PaymentReplies, StoreError> {
        let ids: Vec<OrderId> = payments.iter().map(|payment| payment.id.clone()).collect();
        let mut kept = self.table.store().load(&ids, None).await?.items;
        let mut stuck = HashMap::new();
        for payment in payments {
            let Some(ItemReply::Done(order)) = kept.remove(&payment.id) else { continue };
            let is_made = |known: &PaymentFacts| {
                (&known.gateway, &known.trade_no) == (&payment.gateway, &payment.trade_no)
                    && known.state == PaymentState::Paid
            };
            if order.facts.status == OrderStatus::Pending && order.facts.payments.iter().any(is_made) {
                let why = "the order was opened again while the refund of its payment needs an operator: \
                    settle the refund first";
                stuck.insert(payment.id.clone(), ItemReply::Refused(why.to_owned()));
            }
        }
        Ok(stuck)
    }

    async fn report_payments(
        &self,
        payments: &[Payment],
        revivable: &HashSet<OrderId>,
        by: &Actor,
    ) -> Result<Settled, StoreError> {
        let settled = self.shop.pay(payments, revivable, by).await;
        self.note_unclear(&payments.iter().map(|payment| payment.id.clone()).collect::<Vec<_>>(), &settled);
        settled
    }

    /// Returns the payments that still have to be recorded. The others had already been recorded by the shop, which has
    /// ended their orders since, so refunding them is up to the shop. Orders whose state cannot be loaded now get a
    /// reply instead.
    async fn still_to_record<'p>(
        &self,
        found: Vec<(&'p Payment, OrderStatus)>,
    ) -> Result<(Vec<(&'p Payment, OrderStatus)>, PaymentReplies), StoreError> {
        let (done, mut rest): (Vec<_>, Vec<_>) =
            found.into_iter().partition(|(_, status)| *status == OrderStatus::Pending);
        let (mut taken, mut replies) = (Vec::new(), HashMap::new());
        if done.is_empty() {
            return Ok((rest, replies));
        }
        let ids: Vec<OrderId> = done.iter().map(|(payment, _)| payment.id.clone()).collect();
        let (_, mut reported) = self.shop.load(&ids).await?;
        for (payment, status) in done {
            match reported.remove(&payment.id) {
                Some(Ok(LoadResult::Order(facts))) => match facts.status {
                    OrderStatus::Pending | OrderStatus::Paid => rest.push((payment, status)),
                    OrderStatus::Cancelled | OrderStatus::Closed => taken.push(payment),
                },
                verdict => drop(replies.insert(payment.id.clone(), reply_to_load(verdict))),
            }
        }
        self.table.record_paid_then_cancelled(&taken).await?;
        replies
            .extend(taken.iter().map(|payment| (payment.id.clone(), ItemReply::Done(PaymentOutcome::AlreadyRecorded))));
        Ok((rest, replies))
    }

    /// Records closes that Overdue has made at the shop but not in Overdue's table yet, for example because a process
    /// died in between. Loading the orders does that. It must come before the late payments: an order that Overdue's
    /// table has as cancelled would never be published as closed. Orders whose state cannot be loaded now are removed
    /// from `found` and get a reply.
    async fn record_own_closes(&self, found: &mut Vec<(&Payment, OrderStatus)>) -> Result<PaymentReplies, StoreError> {
        let late = found.iter().filter(|(_, status)| *status == OrderStatus::Cancelled);
        let late: Vec<OrderId> = late.map(|(payment, _)| payment.id.clone()).collect();
        let mut left = HashMap::new();
        if !late.is_empty() {
            let loaded = self.load(&late, None).await?.items.into_iter();
            left.extend(loaded.filter_map(|(id, reply)| match reply {
                ItemReply::Later(wait) => Some((id, ItemReply::Later(wait))),
                ItemReply::Locked(why) => Some((id, ItemReply::Locked(why))),
                _ => None,
            }));
            found.retain(|(payment, _)| !left.contains_key(&payment.id));
        }
        Ok(left)
    }
}

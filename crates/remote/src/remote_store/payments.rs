//! Reports payments to the shop, and records them in Overdue's table. `Payment::id` is the ID of the order.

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
    /// Reports payments to the shop, and records each in Overdue's table according to the shop's response: the payment
    /// has paid its order, has come after the order ended, or is a second payment.
    pub(super) async fn report_and_record(
        &self,
        payments: &[Payment],
        by: &Actor,
        trace: Option<&TraceParent>,
    ) -> StoreResult<PaymentOutcome> {
        // A payment whose transaction is refunded, or pays another trade, does not pay its order, so the shop is not
        // told. `pay` on Overdue's table applies the same rule, and only records it. The others are reported with
        // idempotency keys, so a report can be repeated without loading the orders first.
        let mut only_recorded = self.table.refunded_or_shared(payments).await?;
        // The shop has deleted the replaced orders.
        only_recorded.extend(self.table.reused_ids().replaced_among(payments.iter().map(|payment| &payment.id)).await?);
        let (not_reported, to_report): (Vec<Payment>, Vec<Payment>) =
            payments.iter().cloned().partition(|payment| only_recorded.contains(&payment.id));
        let mut replies = HashMap::new();
        let mut time = ServerTime::from(OffsetDateTime::now_utc());
        if !not_reported.is_empty() {
            let recorded = self.table.store().pay(&not_reported, by, trace).await?;
            time = recorded.time;
            replies.extend(recorded.items);
            // These refusals replace the replies above.
            replies.extend(self.waiting_for_refund(&not_reported).await?);
        }
        if !to_report.is_empty() {
            let revivable = self.table.accepting_late(&to_report).await?;
            let Settled { now, verdicts, partial_failure } = self.report_payments(&to_report, &revivable, by).await?;
            time = ServerTime::from(now);
            // Each payment to record, with the status that Overdue's row gets before the payment is applied to it:
            // `Pending` if the payment has paid the order, `Cancelled` if the order had ended unpaid in any way, and
            // `Paid` if another payment came first.
            let mut to_record = Vec::new();
            for payment in &to_report {
                match verdicts.get(&payment.id) {
                    // Overdue's table marks the order as paid itself, with everything that follows from it.
                    Some(Ok(Outcome::Done(_))) => to_record.push((payment, OrderStatus::Pending)),
                    Some(Ok(Outcome::Late)) => to_record.push((payment, OrderStatus::Cancelled)),
                    Some(Ok(Outcome::Twice)) => to_record.push((payment, OrderStatus::Paid)),
                    Some(verdict) => drop(replies.insert(payment.id.clone(), reply_to(verdict))),
                    None => drop(replies.insert(payment.id.clone(), missing_reply())),
                }
            }
            let (mut to_record, other_replies) = self.record_if_ended_since(to_record).await?;
            replies.extend(other_replies);
            replies.extend(self.reconcile_late_orders(&mut to_record).await?);
            replies.extend(self.table.record_payments(&to_record, by, trace).await?.items);
            // If one of several calls to the shop has failed, the caller repeats the batch, which finds these records.
            partial_failure.map_or(Ok(()), Err)?;
        }
        Ok(Reply { time, items: replies })
    }

    /// Returns true if the shop has recorded this payment before the order ended. The test is to report the payment
    /// again, because the shop returns `Done` for a payment that it has accepted before. Overdue's table then gets the
    /// payment too.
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
        let (paid, replies) = self.record_if_ended_since(vec![(payment, OrderStatus::Pending)]).await?;
        let recorded = self.table.record_payments(&paid, &by, None).await?.items;
        Ok(replies.into_values().chain(recorded.into_values()).any(|reply| matches!(reply, ItemReply::Done(_))))
    }

    /// Returns a refusal for each order that is pending although this payment of it is recorded as paid: the order was
    /// reopened while the payment's refund waits for an operator. Until the refund is settled, the order can neither be
    /// paid with this payment nor be closed.
    async fn waiting_for_refund(&self, payments: &[Payment]) -> Result<PaymentReplies, StoreError> {
        let ids: Vec<OrderId> = payments.iter().map(|payment| payment.id.clone()).collect();
        let mut kept = self.table.store().load(&ids, None).await?.items;
        let mut stuck = HashMap::new();
        for payment in payments {
            let Some(ItemReply::Done(order)) = kept.remove(&payment.id) else { continue };
            let is_paid_trade = |known: &PaymentFacts| {
                (&known.gateway, &known.trade_no) == (&payment.gateway, &payment.trade_no)
                    && known.state == PaymentState::Paid
            };
            if order.facts.status == OrderStatus::Pending && order.facts.payments.iter().any(is_paid_trade) {
                let why = "the order was opened again while the refund of its payment needs an operator: \
                    settle the refund first";
                stuck.insert(payment.id.clone(), ItemReply::Refused(why.to_owned()));
            }
        }
        Ok(stuck)
    }

    /// Sends payments to the shop, and remembers the orders for which it has returned no result.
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

    /// Reloads the orders whose payment the shop has accepted, because the shop may have cancelled or closed them
    /// since. The shop refunds such a payment itself, so it is recorded here without a refund. Returns the payments
    /// that the caller still has to record, and replies for the rest: those recorded here, and those whose order cannot
    /// be loaded now.
    async fn record_if_ended_since<'p>(
        &self,
        to_record: Vec<(&'p Payment, OrderStatus)>,
    ) -> Result<(Vec<(&'p Payment, OrderStatus)>, PaymentReplies), StoreError> {
        let (accepted, mut rest): (Vec<_>, Vec<_>) =
            to_record.into_iter().partition(|(_, status)| *status == OrderStatus::Pending);
        let (mut ended_since, mut replies) = (Vec::new(), HashMap::new());
        if accepted.is_empty() {
            return Ok((rest, replies));
        }
        let ids: Vec<OrderId> = accepted.iter().map(|(payment, _)| payment.id.clone()).collect();
        let (_, mut reported) = self.shop.load(&ids).await?;
        for (payment, status) in accepted {
            match reported.remove(&payment.id) {
                Some(Ok(LoadResult::Order(facts))) => match facts.status {
                    OrderStatus::Pending | OrderStatus::Paid => rest.push((payment, status)),
                    OrderStatus::Cancelled | OrderStatus::Closed => ended_since.push(payment),
                },
                verdict => drop(replies.insert(payment.id.clone(), reply_to_load(verdict))),
            }
        }
        self.table.record_paid_then_cancelled(&ended_since).await?;
        replies.extend(
            ended_since.iter().map(|payment| (payment.id.clone(), ItemReply::Done(PaymentOutcome::AlreadyRecorded))),
        );
        Ok((rest, replies))
    }

    /// Loads the orders of late payments, which records any close that Overdue has made at the shop but not in its own
    /// table, for example because a process died in between (`reconcile.rs`). This must come first: recording a late
    /// payment marks a pending row as cancelled, and the event `order.closed` would then never be published. Orders
    /// that cannot be loaded now are removed from `to_record` and get a reply.
    async fn reconcile_late_orders(
        &self,
        to_record: &mut Vec<(&Payment, OrderStatus)>,
    ) -> Result<PaymentReplies, StoreError> {
        let late = to_record.iter().filter(|(_, status)| *status == OrderStatus::Cancelled);
        let late: Vec<OrderId> = late.map(|(payment, _)| payment.id.clone()).collect();
        let mut replies = HashMap::new();
        if !late.is_empty() {
            let loaded = self.load(&late, None).await?.items.into_iter();
            replies.extend(loaded.filter_map(|(id, reply)| match reply {
                ItemReply::Later(wait) => Some((id, ItemReply::Later(wait))),
                ItemReply::Locked(why) => Some((id, ItemReply::Locked(why))),
                _ => None,
            }));
            to_record.retain(|(payment, _)| !replies.contains_key(&payment.id));
        }
        Ok(replies)
    }
}

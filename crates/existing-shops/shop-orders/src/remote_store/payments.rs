//! Reports payments to the shop, and records them in Overdue's table. `Payment::id` is the ID of the order.

use std::collections::{HashMap, HashSet};

use connector::PayResult;
use database::ServerTime;
use order::{OrderId, PaymentFacts, PaymentState};
use shop_types::{ShopRecord, ShopStatus, ShopView};
use store::StoreError;
use store::orders::{Actor, ItemReply, Orders as _, Payment, PaymentOutcome, ReceivedPayment, Reply, StoreResult};
use time::OffsetDateTime;
use trace::TraceParent;

use super::RemoteStore;
use crate::backend::ShopReply;
use crate::replies::{reply_to, take_result};

type PaymentReplies = HashMap<OrderId, ItemReply<PaymentOutcome>>;

/// Payments, each with the state of its order and payment at the shop. `record_payments` decides by these.
type Views<'p> = Vec<(&'p Payment, ShopView)>;

impl RemoteStore {
    /// Reports payments to the shop, and decides about each with the shop's response.
    pub(super) async fn report_and_record(
        &self,
        payments: &[Payment],
        by: &Actor,
        trace: Option<&TraceParent>,
    ) -> StoreResult<PaymentOutcome> {
        // The shop is not notified of a payment that cannot pay its order, or whose order it has replaced. `pay` on
        // Overdue's table applies the same rules, and only records it.
        let mut only_recorded = self.table.withheld_payments(payments).await?;
        let ids = payments.iter().map(|payment| &payment.id);
        only_recorded.extend(self.table.reused_ids().replaced_among(ids).await?);
        let (mut not_reported, to_report): (Vec<Payment>, Vec<Payment>) = payments
            .iter()
            .cloned()
            .partition(|payment| only_recorded.contains(&payment.id));

        let mut replies = HashMap::new();
        let mut time = ServerTime::from(OffsetDateTime::now_utc());
        if !not_reported.is_empty() {
            let recorded = self.table.store().pay(&not_reported, by, trace).await?;
            time = recorded.time;
            replies.extend(recorded.items);

            // These rejections replace the replies above.
            not_reported.retain(|payment| replies.get(&payment.id) != Some(&ItemReply::Done(PaymentOutcome::Released)));
            replies.extend(self.waiting_for_refund(&not_reported).await?);
        }

        if !to_report.is_empty() {
            // Reports have idempotency keys, so they can be repeated without loading the orders first.
            let revivable = self.table.accepting_late(&to_report).await?;
            let ShopReply {
                now,
                results,
                partial_failure,
            } = self.report_payments(&to_report, &revivable, by).await?;
            time = ServerTime::from(now);

            let views = self.shop_views(&to_report, results, &mut replies).await?;
            replies.extend(self.table.record_payments(&views, by, trace).await?.items);
            for (payment, view) in &views {
                if let Some(reply) = replies.get_mut(&payment.id) {
                    report_unrecorded(reply, payment, view);
                }
            }

            // If one of several calls to the shop has failed, the caller repeats the batch, which finds these records.
            if let Some(error) = partial_failure {
                return Err(error);
            }
        }

        Ok(Reply { time, items: replies })
    }

    /// Records a payment that can no longer be credited (after a partial refund, for example), provided that the shop
    /// already has it. To find out, the payment is reported again, because a service accepts a repeated payment.
    pub(super) async fn record_if_shop_has(&self, received: &ReceivedPayment) -> Result<(), StoreError> {
        let (Some(id), Some(receipt)) = (&received.id, received.receipt()) else {
            return Ok(());
        };

        // A pending order must be excluded, because the request would pay it. An unclassified one has no payment.
        if matches!(
            self.status_at_shop(id).await?,
            None | Some(ShopStatus::Pending | ShopStatus::Unclassified)
        ) {
            return Ok(());
        }

        // The shop's own payment is never refunded here, so it needs no refund number.
        let payment = [Payment {
            id: id.clone(),
            gateway: received.gateway.clone(),
            trade_no: received.trade_no.clone(),
            receipt,
            refund_no: String::new(),
            payer: None,
            is_accepted: false,
        }];

        let by = Actor::on_timeout("worker");
        let ShopReply { results, .. } = self.report_payments(&payment, &HashSet::new(), &by).await?;
        let Some((payment, view)) = self.shop_views(&payment, results, &mut HashMap::new()).await?.pop() else {
            return Ok(());
        };

        // The payment is recorded if the shop has accepted it, or has marked the order as paid without naming another
        // payment while the copy has no transaction yet.
        let record = match view.record {
            ShopRecord::Accepted => ShopRecord::Accepted,
            ShopRecord::This | ShopRecord::Unknown | ShopRecord::Unnamed
                if self.table.lacks_transaction(id).await? =>
            {
                ShopRecord::This
            }
            _ => return Ok(()),
        };
        self.table
            .record_payments(&[(payment, ShopView { record, ..view })], &by, None)
            .await
            .map(drop)
    }

    /// Returns `None` if the shop reports no usable state of the order.
    async fn status_at_shop(&self, id: &OrderId) -> Result<Option<ShopStatus>, StoreError> {
        let (_, mut lookups) = self.shop.observe(std::slice::from_ref(id)).await?;
        Ok(take_result(&mut lookups, id).ok().map(|order| order.status))
    }

    /// Returns a rejection for each order that is pending although this payment of it is recorded as paid: the order
    /// was reopened while the payment's refund waits for an operator. Until the refund is settled, the order can
    /// neither be paid with this payment nor be closed.
    async fn waiting_for_refund(&self, payments: &[Payment]) -> Result<PaymentReplies, StoreError> {
        let ids: Vec<OrderId> = payments.iter().map(|payment| payment.id.clone()).collect();
        let mut copies = self.table.store().load(&ids, None).await?.items;

        let mut rejections = HashMap::new();
        for payment in payments {
            let Some(ItemReply::Done(order)) = copies.remove(&payment.id) else {
                continue;
            };

            let is_paid_trade = |known: &PaymentFacts| {
                known.gateway == payment.gateway
                    && known.trade_no == payment.trade_no
                    && known.state == PaymentState::Paid
            };
            if order.shop_status() == ShopStatus::Pending && order.facts.payments.iter().any(is_paid_trade) {
                let reason = "the order was opened again while the refund of its payment needs attention: \
                    settle the refund first";
                rejections.insert(payment.id.clone(), ItemReply::Rejected(reason.to_owned()));
            }
        }

        Ok(rejections)
    }

    /// Sends payments to the shop, and remembers the orders for which it has returned no result.
    async fn report_payments(
        &self,
        payments: &[Payment],
        revivable: &HashSet<OrderId>,
        by: &Actor,
    ) -> Result<ShopReply<PayResult>, StoreError> {
        let reply = self.shop.pay(payments, revivable, by).await;

        let ids: Vec<OrderId> = payments.iter().map(|payment| payment.id.clone()).collect();
        self.note_unclear(&ids, &reply);
        reply
    }

    /// Returns the shop's view of each payment. A payment that cannot be decided now gets a reply instead.
    async fn shop_views<'p>(
        &self,
        payments: &'p [Payment],
        mut results: HashMap<OrderId, PayResult>,
        replies: &mut PaymentReplies,
    ) -> Result<Views<'p>, StoreError> {
        let mut views = Vec::new();
        let mut accepted = Vec::new();
        for payment in payments {
            match take_result(&mut results, &payment.id) {
                Ok(view) if view.record == ShopRecord::Accepted && self.capabilities.remembers_payments => {
                    accepted.push(payment)
                }
                Ok(view) => views.push((payment, view)),
                Err(error) => {
                    replies.insert(payment.id.clone(), reply_to(error));
                }
            }
        }

        views.extend(self.reload_accepted(&accepted, replies).await?);
        self.update_ended_copies(&views, replies).await?;

        views.retain(|(payment, _)| !replies.contains_key(&payment.id));
        Ok(views)
    }

    /// Reloads the orders whose payment a service has accepted, because it may have cancelled them since.
    async fn reload_accepted<'p>(
        &self,
        payments: &[&'p Payment],
        replies: &mut PaymentReplies,
    ) -> Result<Views<'p>, StoreError> {
        let mut views = Vec::new();
        if payments.is_empty() {
            return Ok(views);
        }

        let ids: Vec<OrderId> = payments.iter().map(|payment| payment.id.clone()).collect();
        let (_, mut reported) = self.shop.observe(&ids).await?;

        for payment in payments {
            match take_result(&mut reported, &payment.id) {
                Ok(order) => {
                    let status = if order.status == ShopStatus::Pending {
                        ShopStatus::Paid
                    } else {
                        order.status
                    };
                    let record = ShopRecord::Accepted;
                    views.push((*payment, ShopView { status, record }));
                }
                Err(error) => {
                    replies.insert(payment.id.clone(), reply_to(error));
                }
            }
        }
        Ok(views)
    }

    /// Syncs the orders that have ended other than by these payments. That records who ended them and when
    /// (`copy_update.rs`), on which the decision depends.
    async fn update_ended_copies(&self, views: &Views<'_>, replies: &mut PaymentReplies) -> Result<(), StoreError> {
        let has_ended = |view: &ShopView| match view.status {
            ShopStatus::Pending => false,
            ShopStatus::Paid => view.record != ShopRecord::Accepted,
            ShopStatus::Cancelled | ShopStatus::Closed | ShopStatus::Unclassified => true,
        };
        let ended: HashMap<&OrderId, &ShopView> = views
            .iter()
            .filter(|(_, view)| has_ended(view))
            .map(|(payment, view)| (&payment.id, view))
            .collect();
        if ended.is_empty() {
            return Ok(());
        }

        let ids: Vec<OrderId> = ended.keys().copied().cloned().collect();
        for (id, loaded) in self.sync(&ids, None).await?.items {
            let reply = match loaded {
                ItemReply::Later(wait) => ItemReply::Later(wait),
                ItemReply::Locked(reason) => ItemReply::Locked(reason),
                // The response of a service is final, whereas a shop's tables may have changed since they were read.
                _ if self.capabilities.remembers_payments => continue,
                ItemReply::Done(order) if order.shop_status() == ended[&id].status => continue,
                _ => ItemReply::Changed,
            };
            replies.insert(id, reply);
        }
        Ok(())
    }
}

/// Logs why the shop has not recorded a payment. If an operator has accepted it, a failure becomes the reply, so that
/// the operator gets its cause.
fn report_unrecorded(reply: &mut ItemReply<PaymentOutcome>, payment: &Payment, view: &ShopView) {
    let Payment {
        id, gateway, trade_no, ..
    } = payment;

    match (&*reply, &view.record) {
        (ItemReply::Done(PaymentOutcome::Awaited | PaymentOutcome::Missed), record) => {
            let reason = record.detail();
            tracing::warn!(order = %id, gateway, trade_no, reason, "a paid order stays pending at the shop");
        }
        (ItemReply::Done(PaymentOutcome::Released), ShopRecord::Failed(reason)) => {
            *reply = ItemReply::Locked(format!("{gateway} has received payment {trade_no}, but {reason}"));
        }
        _ => {}
    }
}

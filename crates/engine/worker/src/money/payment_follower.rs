//! Follows payments after their first handling, so that none depends on a message or on a repeated notification.

use std::collections::BTreeSet;
use std::time::Duration;

use order::{OrderFacts, OrderId, OrderStatus, PaymentFacts};
use periodic::{LoopName, Next, Periodic, Progress, Schedule, Warning};
use shop_types::{GatewayName, PayerId};
use store::StoreError;
use store::money::group::Groups;
use store::money::{FollowUps, OperatorReason, Recheck};
use store::orders::{Actor, CurrentOrder, ItemReply, Mismatch, Payment, ReceivedPayment, UnmatchedPayment, sync_apart};

use crate::gateway::gateway_client::CallKind;
use crate::gateway::gateways::Gateways;
use crate::gateway::trade_response::{NO_SUCH_ORDER, payment_of};
use crate::resolve::shared_store::SharedStore;

/// `PaymentFollower` hands undecided payments to an operator, passes accepted ones to the shop, and requests a review
/// if the shop marks an order as paid after its refund.
pub(super) struct PaymentFollower {
    pub(super) follow_ups: FollowUps,
    pub(super) groups: Groups,
    pub(super) store: SharedStore,
    pub(super) gateways: Gateways,
}

const POLL_EVERY: Duration = Duration::from_secs(2);

const BATCH_MAX: i64 = 256;

impl Periodic for PaymentFollower {
    type Error = StoreError;

    fn schedule(&self) -> Schedule {
        Schedule::new(LoopName::PaymentFollowUps, POLL_EVERY).jittered()
    }

    async fn round(&mut self, progress: &Progress) -> Result<Next, StoreError> {
        let escalated = self.escalate_undecided().await;
        let rechecked = self.recheck(progress).await;
        escalated.and(rechecked)
    }

    fn warn(error: &StoreError, warning: Warning) {
        tracing::warn!(%error, more = warning.more, "payments cannot be followed up");
    }
}

impl PaymentFollower {
    /// Hands payments that were not processed in time to an operator. Returns the first error.
    async fn escalate_undecided(&self) -> Result<(), StoreError> {
        let mut result = Ok(());
        for payment in self.follow_ups.undecided(BATCH_MAX).await? {
            let (mismatch, problem) = match payment.id {
                Some(_) => (Mismatch::Undecided, "its order could not be read or changed in time"),
                None => (Mismatch::UnknownOrder, NO_SUCH_ORDER),
            };

            let unmatched = UnmatchedPayment {
                payment,
                mismatch,
                problem: problem.to_owned(),
            };

            // One failing payment must not block the others.
            if let Err(error) = self.store.record_unmatched(&unmatched).await {
                result = result.and(Err(error));
            }
        }
        result
    }

    /// Loads the orders of payments that are due for another check. A payment that an operator has accepted is passed
    /// to the shop. The group of a refunded one is reviewed if the shop has marked an order as paid nevertheless.
    async fn recheck(&self, progress: &Progress) -> Result<Next, StoreError> {
        let due = self.follow_ups.claim_rechecks(BATCH_MAX).await?;
        if due.is_empty() {
            return Ok(Next::Idle);
        }

        let ids: BTreeSet<OrderId> = due.iter().flat_map(|recheck| recheck.orders.clone()).collect();
        let orders = sync_apart(&*self.store.inner, &Vec::from_iter(ids)).await?;

        let facts_of = |id: &OrderId| match orders.get(id) {
            Some(ItemReply::Done(order)) => Some(&order.facts),
            _ => None,
        };
        let is_paid = |id: &OrderId| facts_of(id).is_some_and(|order| order.status == OrderStatus::Paid);

        let mut result = Ok(());
        for recheck in &due {
            let Some(id) = &recheck.payment.id else { continue };

            if recheck.is_accepted {
                // One failing payment must not block the others.
                result = result.and(self.pass_to_shop(id, facts_of(id), recheck).await);
                progress.step();
            } else if recheck.orders.iter().any(is_paid) {
                self.groups.request_review(id.as_str()).await?;
            }
        }
        result.map(|()| Next::Scheduled)
    }

    /// Records a payment at the shop after an operator has accepted it.
    async fn pass_to_shop(
        &self,
        id: &OrderId,
        order: Option<&OrderFacts>,
        Recheck { refund_no, payment, .. }: &Recheck,
    ) -> Result<(), StoreError> {
        let gateway = GatewayName(&payment.gateway).current();
        let is_its_trade = |trade: &&PaymentFacts| {
            trade.trade_no == payment.trade_no && GatewayName(&trade.gateway).current() == gateway
        };

        // If the gateway has reported no usable amount, the operator has accepted the payment as the expected one.
        let trade = order.and_then(|order| order.payments.iter().find(is_its_trade));
        let mut payment = payment.clone();
        payment.money.amount = payment.money.amount.or_else(|| trade.map(|trade| trade.amount.clone()));

        let Some(receipt) = payment.receipt() else {
            return self
                .follow_ups
                .reopen_accepted(refund_no, None, "its transaction ID or amount is unknown")
                .await;
        };
        let payment = Payment {
            payer: self.query_payer(order, &payment).await,
            is_accepted: true,
            ..payment_of(id, &payment.gateway, &payment.trade_no, receipt)
        };

        let actor = Actor::on_timeout("worker");
        let reply = match self.store.inner.pay(&[payment], &actor, None).await {
            Err(StoreError::Rejected(problem)) => Some(ItemReply::Rejected(problem)),
            reply => reply?.items.remove(id),
        };

        match reply {
            Some(ItemReply::Done(_) | ItemReply::Unknown) => self.finish_acceptance(id, refund_no).await,
            Some(ItemReply::Locked(problem) | ItemReply::Rejected(problem)) => {
                tracing::error!(order = %id, problem, "an accepted payment cannot be recorded at the shop");
                self.follow_ups.reopen_accepted(refund_no, None, &problem).await
            }
            Some(ItemReply::Changed | ItemReply::Later(_)) | None => Ok(()),
        }
    }

    /// Queries who has paid, if the shop's hook will get the payment. A failure must not undo the operator's decision,
    /// so the payment then has no payer.
    async fn query_payer(&self, order: Option<&OrderFacts>, payment: &ReceivedPayment) -> Option<PayerId> {
        if !self.store.inner.capabilities().pays_by_hook || order?.status != OrderStatus::Pending {
            return None;
        }

        let client = self.gateways.client(&payment.gateway)?;
        let reference = client.gateway.payment_no(&payment.trade_no);
        let query = client.gateway.query(&payment.trade_no);
        let trade = client.call(CallKind::Query, reference, query).await.ok()?;

        client
            .payer(&trade)
            .filter(|_| trade.transaction_id == payment.money.transaction_id)
    }

    /// Reopens the entry unless the shop has recorded the payment. A shop that is unaware of the money would keep it if
    /// the customer cancels.
    async fn finish_acceptance(&self, id: &OrderId, refund_no: &str) -> Result<(), StoreError> {
        // A joint payment counts as applied as soon as it pays one of its orders.
        let order = self.store.inner.current_order(id).await?;
        if order != CurrentOrder::Pending && self.follow_ups.finish_acceptance(refund_no).await? {
            return Ok(());
        }

        let reason = match order {
            CurrentOrder::Pending => OperatorReason::MissedByShop,
            CurrentOrder::Unclassified => OperatorReason::UnclassifiedOrder,
            CurrentOrder::Paid(_) => OperatorReason::OtherPayment,
            CurrentOrder::Ended => OperatorReason::CancelledByShop,
            CurrentOrder::Missing => OperatorReason::UnknownOrder,
            CurrentOrder::Unreadable(problem) => {
                return self.follow_ups.reopen_accepted(refund_no, None, &problem).await;
            }
        };
        self.follow_ups
            .reopen_accepted(
                refund_no,
                Some(reason),
                "the shop has not recorded the accepted payment",
            )
            .await
    }
}

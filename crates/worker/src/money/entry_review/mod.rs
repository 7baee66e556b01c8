//! Compares open entries with their orders and gateways, because staff often act there without resolving the entry. A
//! review ends an entry or changes its advice, and never requests a refund. `rules` decides about entries of payments.

mod rules;

use std::time::Duration;

use payment::RefundState;
use periodic::{LoopName, Next, Periodic, Progress, Schedule, Warning};
use store::{CurrentOrder, EntryChange, OperatorReason, RefundKind, RefundProgress, RefundRecord, Refunds, StoreError};
use time::OffsetDateTime;

use self::rules::{OpenEntry, review_payment};
use super::refund_notification::{query_recorded, record_progress};
use super::surplus::funds::{Funds, FundsQuery, query_other};
use super::surplus::situation::Situation;
use super::surplus::{BECAME_SURPLUS, Surplus, verify};
use crate::gateway::gateways::Gateways;
use crate::resolve::shared_store::SharedStore;

/// `EntryReview` keeps the entries for an operator current.
pub(super) struct EntryReview<'a> {
    pub(super) refunds: &'a Refunds,
    pub(super) store: &'a SharedStore,
    pub(super) gateways: &'a Gateways,
}

const POLL_EVERY: Duration = Duration::from_secs(2);

/// The batch is small, so that these queries leave most of the rate limit to closes.
const BATCH_MAX: i64 = 8;

impl Periodic for EntryReview<'_> {
    type Error = StoreError;

    fn schedule(&self) -> Schedule {
        Schedule::new(LoopName::EntryReview, POLL_EVERY).jittered()
    }

    async fn round(&mut self, progress: &Progress) -> Result<Next, StoreError> {
        let gateways = self.gateways.names();
        let due = self.refunds.entries().claim_reviews(&gateways, BATCH_MAX).await?;
        if due.is_empty() {
            return Ok(Next::Idle);
        }

        // One failing entry must not block the others.
        let mut result = Ok(());
        for entry in due {
            result = result.and(self.review(&entry).await.inspect(|()| progress.step()));
        }
        result.map(|()| Next::Scheduled)
    }

    fn warn(error: &StoreError, warning: Warning) {
        tracing::warn!(%error, more = warning.more, "entries for an operator cannot be reviewed");
    }
}

impl EntryReview<'_> {
    async fn review(&self, entry: &RefundRecord) -> Result<(), StoreError> {
        let situation = Situation::read(self.refunds, self.store, entry).await?;

        let change = match entry.kind {
            RefundKind::Unmatched | RefundKind::Disputed => self.change_of_payment(entry, &situation).await,
            RefundKind::Refund => self.review_refund(entry, &situation).await?,
            RefundKind::Notice => change_of_notice(entry, &situation.order),
            // The transaction belongs to one of two orders, so this order alone proves nothing.
            RefundKind::Shared => None,
        };

        if let Some(change) = change.filter(|change| is_new(entry, change))
            && self.refunds.entries().apply(entry, &change).await?
        {
            tracing::info!(
                order = entry.order_id,
                entry = entry.refund_no,
                ?change,
                "an entry for an operator has changed"
            );
        }
        Ok(())
    }

    async fn change_of_payment(&self, entry: &RefundRecord, situation: &Situation) -> Option<EntryChange> {
        review_payment(&OpenEntry {
            first_reason: entry.first_reason?,
            is_accepted: entry.is_accepted,
            known_funds: if entry.went_back {
                Funds::Reduced(entry.amount_minor)
            } else {
                Funds::Intact
            },
            funds: self.query_funds(entry, situation).await,
            order: situation.order.clone(),
            names_unreported: situation.names_unreported(),
            serves_other_order: situation.serves_other_order(),
            others: self.query_others(situation).await,
        })
    }

    /// Records a held or failed refund as succeeded if the customer has the money, and otherwise returns its advice.
    async fn review_refund(
        &self,
        refund: &RefundRecord,
        situation: &Situation,
    ) -> Result<Option<EntryChange>, StoreError> {
        let Some(client) = self.gateways.client(&refund.gateway) else {
            return Ok(None);
        };
        let Ok(Some(queried)) = query_recorded(&client, refund).await else {
            return Ok(None);
        };

        let funds = match queried.state {
            RefundState::Succeeded => Funds::Returned,
            RefundState::NotFound => self.query_funds(refund, situation).await,
            _ => return Ok(None),
        };

        match funds {
            Funds::Returned => self
                .end_refund(refund, situation, queried.succeeded_at)
                .await
                .map(|()| None),
            _ if refund.operator_reason() == Some(OperatorReason::RefundReversed) => Ok(None),
            Funds::Reduced(_) => Ok(Some(EntryChange::Advise(OperatorReason::RefundedAtGateway, None))),
            Funds::Intact => Ok(self.change_of_hold(refund, situation).await),
            Funds::Contested(_) | Funds::Unknown(_) => Ok(None),
        }
    }

    /// Records that the customer has the money. If that leaves a paid order without a payment, a notice replaces the
    /// entry, so nothing is recorded while that is unknown.
    async fn end_refund(
        &self,
        refund: &RefundRecord,
        situation: &Situation,
        at: Option<OffsetDateTime>,
    ) -> Result<(), StoreError> {
        let others = self.query_others(situation).await;
        if matches!(situation.order, CurrentOrder::Unreadable(_)) || others.iter().any(Funds::is_unknown) {
            return Ok(());
        }

        let has_other_payment = others.contains(&Funds::Intact) || situation.names_unreported();
        if matches!(situation.order, CurrentOrder::Paid(_)) && !has_other_payment {
            self.refunds
                .follow_ups()
                .report_unfunded_order(&refund.refund_no)
                .await?;
        }

        let success = RefundProgress::Succeeded(at);
        record_progress(self.refunds, &self.gateways.metrics, &refund.refund_no, &success).await
    }

    /// Verifies the surplus again. A failed refund keeps its problem, which remains to be fixed.
    async fn change_of_hold(&self, refund: &RefundRecord, situation: &Situation) -> Option<EntryChange> {
        let overridden = refund.overridden_hold.filter(|_| refund.has_failed);

        let (reason, problem) = match verify(self.refunds, self.gateways, situation, overridden).await {
            Surplus::Unverified(_) => return None,
            Surplus::Confirmed if refund.has_failed => (OperatorReason::RefundFailed, None),
            Surplus::Confirmed => (OperatorReason::SurplusNow, Some(BECAME_SURPLUS.to_owned())),
            Surplus::Doubtful(reason, problem) => (reason, (!refund.has_failed).then_some(problem)),
        };
        Some(EntryChange::Advise(reason, problem))
    }

    /// Queries the other payments of a paid order.
    async fn query_others(&self, situation: &Situation) -> Vec<Funds> {
        let mut others = Vec::new();
        if matches!(situation.order, CurrentOrder::Paid(_)) {
            for other in &situation.context.others {
                others.push(query_other(self.refunds, self.gateways, other).await);
            }
        }
        others
    }

    async fn query_funds(&self, entry: &RefundRecord, situation: &Situation) -> Funds {
        let query = FundsQuery {
            gateway: &entry.gateway,
            trade_no: &entry.trade_no,
            transaction_id: entry.transaction_id.as_deref(),
            refunded_minor: situation.context.refunded_minor,
        };
        query.run(self.gateways).await
    }
}

/// A notice about a paid order stays open after a cancellation, because the stock may then have returned twice.
fn change_of_notice(notice: &RefundRecord, order: &CurrentOrder) -> Option<EntryChange> {
    let reason = match (notice.first_reason?, order) {
        (OperatorReason::PaidAfterClose | OperatorReason::PaidAfterRefund, CurrentOrder::Ended) => {
            OperatorReason::CancelledAgain
        }
        (first_reason, CurrentOrder::Paid(_)) => first_reason,
        _ => return None,
    };
    Some(EntryChange::Advise(reason, None))
}

/// Returns false if the entry has this advice already.
fn is_new(entry: &RefundRecord, change: &EntryChange) -> bool {
    match change {
        EntryChange::Advise(reason, problem) => {
            entry.operator_reason() != Some(*reason) || (problem.is_some() && *problem != entry.problem)
        }
        EntryChange::Reduce(..) | EntryChange::EndReturned | EntryChange::RepeatAcceptance => true,
    }
}

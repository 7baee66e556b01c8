use std::collections::BTreeMap;
use std::time::Duration;

use order::{Attempts, OrderId, ParkReason, Verdict};
use store::orders::{ItemReply, LoadedOrder, Payment, PaymentOutcome, Reply, TradeClose, TradeFinding, TradeNote};
use support::retry::Delays;
use time::OffsetDateTime;

use crate::call::failure_history::CallStart;
use crate::call::retry_until::SHORT_BACK_OFF;
use crate::gateway::gateway_queries::GatewayQueries;
use crate::gateway::gateways::Gateways;
use crate::gateway::trade_response::{TradeResponse, TradeResponses};
use crate::outcome::OrderOutcome;
use crate::resolve::batch_progress::BatchProgress;
use crate::resolve::plan::{DueOrder, Plan};

/// `OrderProgress` is the resolver's state of a batch between its rounds. A round loads the open orders, which are
/// those that need more work, makes a plan for them, and carries it out.
pub(crate) struct OrderProgress<'a> {
    pub(crate) batch: BatchProgress<'a, OrderId>,
    pub(crate) responses: TradeResponses,
    pub(crate) queries: GatewayQueries<'a>,
    /// Results of the attempts to close trades, until they are recorded.
    pub(crate) trade_closes: Vec<TradeClose>,
    /// Number of rounds since the last response of a gateway.
    pub(crate) round: u32,
    /// Successes of the order store before this round, from which `FailureHistory` finds the cause of a failure.
    pub(crate) start: CallStart,
    /// Back-off between rounds.
    pub(crate) delays: Delays,
}

impl<'a> OrderProgress<'a> {
    pub(crate) fn new(
        due: &'a BTreeMap<OrderId, Attempts>,
        gateways: &'a Gateways,
        gateway_time_max: Duration,
        start: CallStart,
    ) -> Self {
        Self {
            batch: BatchProgress::new(due),
            responses: TradeResponses::default(),
            queries: GatewayQueries::new(gateways, gateway_time_max),
            trade_closes: Vec::new(),
            round: 0,
            start,
            delays: SHORT_BACK_OFF.delays(),
        }
    }

    /// Stores the responses of gateways, and adds their orders to the next round.
    pub(crate) fn add_responses(&mut self, responses: Vec<TradeResponse>) {
        self.round = 0;
        self.delays.reset();

        for response in responses {
            // The responses about one order are adjacent, so comparing with the last ID avoids duplicates.
            if self.batch.open.last() != Some(&response.query.id) {
                self.batch.open.push(response.query.id.clone());
            }
            self.trade_closes
                .extend(response.query.trade_close(response.observed.has_sent_close));
            self.responses.add(response);
        }
    }

    /// Returns the loaded orders, sorted by ID.
    pub(crate) fn due_orders<'b>(&self, loaded: &'b Reply<LoadedOrder>) -> Vec<DueOrder<'b>>
    where
        'a: 'b,
    {
        let mut orders: Vec<DueOrder<'b>> = loaded
            .items
            .iter()
            .map(|(id, reply)| DueOrder {
                id,
                reply,
                attempts: self.batch.attempts(id),
            })
            .collect();

        orders.sort_unstable_by_key(|order| order.id);
        orders
    }

    /// Records the reply to a payment. The next round settles the other trades of the order: one may be paid as well,
    /// and one that a customer can still pay must be queried again.
    pub(crate) fn apply_payment_reply(
        &mut self,
        id: OrderId,
        mut reply: ItemReply<PaymentOutcome>,
        paid: &[Payment],
        now: OffsetDateTime,
    ) {
        let payment = paid.iter().find(|payment| payment.id == id);

        // The operator needs the transaction to find the money.
        if let (ItemReply::Rejected(detail), Some(payment)) = (&mut reply, payment) {
            *detail = format!(
                "paid at the gateway as {}, but: {detail}",
                payment.receipt.transaction_id
            );
        }

        let is_recorded = matches!(&reply, ItemReply::Done(outcome) if *outcome != PaymentOutcome::Unchanged);
        let has_other_trades = is_recorded && payment.is_some_and(|payment| self.responses.remove_recorded(payment));

        // If the order stays pending, another round would only query the same trade again, unless a second one is paid.
        let stays_pending = matches!(reply, ItemReply::Done(PaymentOutcome::Awaited | PaymentOutcome::Missed));
        let is_paid = |response: &TradeResponse| matches!(response.verdict, Verdict::Paid(_));
        let has_work = !stays_pending || self.responses.of_order(&id).iter().any(is_paid);

        self.batch.apply_reply(id.clone(), reply, now, outcome_of_payment);
        if has_other_trades && has_work {
            self.batch.open.push(id);
        }
    }

    /// Records the parts of a plan that need no call. Returns the notes about trades that are to be recorded.
    pub(crate) fn finish_plan(&mut self, plan: Plan) -> Vec<TradeNote> {
        for (id, outcome) in plan.outcomes {
            // An outcome that changes nothing must not replace that of an earlier round, such as `Paid`.
            let only_waits = matches!(
                outcome,
                OrderOutcome::Unchanged | OrderOutcome::Retried(_) | OrderOutcome::UnderWay | OrderOutcome::Deferred(_)
            );
            if only_waits && self.batch.result.outcomes.contains_key(&id) {
                continue;
            }
            self.batch.set_outcome(id, outcome);
        }

        self.batch.result.rechecks.extend(plan.rechecks);
        self.batch.open.extend(plan.reload);

        let mut notes = plan.notes;
        for after_close in plan.after_close {
            match self.batch.result.outcomes.get(&after_close.id) {
                Some(OrderOutcome::Closed) => {
                    notes.extend(after_close.notes);
                    self.batch.result.rechecks.extend(after_close.recheck);
                }
                // The close is only postponed, and its retries need not query a closed trade again.
                Some(OrderOutcome::ReloadLater { when, .. }) if when.back_off.is_zero() => {
                    notes.extend(
                        after_close
                            .notes
                            .into_iter()
                            .filter(|note| note.finding == TradeFinding::Gone),
                    );
                }
                _ => {}
            }
        }

        notes
    }
}

/// Returns `None` if the order must be loaded again.
fn outcome_of_payment(outcome: PaymentOutcome) -> Option<OrderOutcome> {
    match outcome {
        PaymentOutcome::Paid | PaymentOutcome::Revived => Some(OrderOutcome::Paid),
        PaymentOutcome::AlreadyRecorded | PaymentOutcome::Unclassified => Some(OrderOutcome::Unchanged),
        PaymentOutcome::Late | PaymentOutcome::Duplicate | PaymentOutcome::Disputed => Some(OrderOutcome::LatePayment),
        PaymentOutcome::Shared => {
            let detail = "the transaction that paid it is on record for another trade".to_owned();
            Some(OrderOutcome::Parked {
                reason: ParkReason::PaymentMismatch,
                detail,
            })
        }
        PaymentOutcome::PartlyReturned => {
            let detail = "a part of the payment was refunded at the gateway, but not by Overdue".to_owned();
            Some(OrderOutcome::Parked {
                reason: ParkReason::RefundedAtGateway,
                detail,
            })
        }
        PaymentOutcome::Awaited | PaymentOutcome::Missed => Some(OrderOutcome::Unrecorded),
        PaymentOutcome::Released => {
            let detail = "the gateway has received its payment, but the shop has not recorded it".to_owned();
            Some(OrderOutcome::Parked {
                reason: ParkReason::PaymentMismatch,
                detail,
            })
        }
        PaymentOutcome::Unchanged => None,
    }
}

#[cfg(test)]
mod tests;

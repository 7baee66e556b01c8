use std::collections::BTreeMap;
use std::time::Duration;

use order::{Attempts, OrderId, ParkReason};
use store::{ItemReply, LoadedOrder, Payment, PaymentOutcome, Reply, TradeNote};
use support::retry::Delays;
use time::OffsetDateTime;

use crate::call::failure_history::CallStart;
use crate::call::retry_until::SHORT_BACK_OFF;
use crate::gateway::gateway_queries::GatewayQueries;
use crate::gateway::gateways::Gateways;
use crate::gateway::trade_answer::{TradeAnswer, TradeAnswers};
use crate::outcome::Outcome;
use crate::resolve::batch_progress::BatchProgress;
use crate::resolve::plan::{AfterClose, DueOrder, Plan};

/// `OrderProgress` is the resolver's state of a batch between its rounds. A round loads the open orders, which are
/// those that need more work, makes a plan for them, and carries it out.
pub(crate) struct OrderProgress<'a> {
    pub(crate) batch: BatchProgress<'a, OrderId>,
    pub(crate) answers: TradeAnswers,
    pub(crate) queries: GatewayQueries<'a>,
    /// Number of rounds since the last answer of a gateway.
    pub(crate) round: u32,
    /// Successes of the order store before this round, by which `FailureHistory` judges the orders that fail in it.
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
            answers: TradeAnswers::default(),
            queries: GatewayQueries::new(gateways, gateway_time_max),
            round: 0,
            start,
            delays: SHORT_BACK_OFF.delays(),
        }
    }

    /// Stores the answers of gateways, and adds their orders to the next round.
    pub(crate) fn take_answers(&mut self, answers: Vec<TradeAnswer>) {
        self.round = 0;
        self.delays.reset();
        for answer in answers {
            // The answers about one order are adjacent, so comparing with the last ID avoids duplicates.
            if self.batch.open.last() != Some(&answer.query.id) {
                self.batch.open.push(answer.query.id.clone());
            }
            self.answers.add(answer);
        }
    }

    /// Returns the loaded orders, sorted by ID.
    pub(crate) fn due_orders<'b>(&self, loaded: &'b Reply<LoadedOrder>) -> Vec<DueOrder<'b>>
    where
        'a: 'b,
    {
        let orders = loaded.items.iter().map(|(id, reply)| DueOrder {
            id,
            reply,
            attempts: self.batch.attempts(id),
        });
        let mut orders: Vec<DueOrder<'b>> = orders.collect();
        orders.sort_unstable_by_key(|order| order.id);
        orders
    }

    /// Records the reply to a payment. The next round settles the other trades of the order: one may be paid as well,
    /// and one that a customer can still pay must be queried again.
    pub(crate) fn take_payment_reply(
        &mut self,
        id: OrderId,
        mut reply: ItemReply<PaymentOutcome>,
        paid: &[Payment],
        now: OffsetDateTime,
    ) {
        let payment = paid.iter().find(|payment| payment.id == id);
        // The operator needs the transaction to find the money.
        if let (ItemReply::Refused(detail), Some(payment)) = (&mut reply, payment) {
            *detail = format!(
                "paid at the gateway as {}, but: {detail}",
                payment.receipt.transaction_id
            );
        }
        let is_recorded = matches!(&reply, ItemReply::Done(outcome) if *outcome != PaymentOutcome::Unchanged);
        let has_more = is_recorded && payment.is_some_and(|payment| self.answers.remove_recorded(payment));
        self.batch.take_reply(id.clone(), reply, now, outcome_of_payment);
        if has_more {
            self.batch.open.push(id);
        }
    }

    /// Records the parts of a plan that need no call. Returns the notes about trades that are to be recorded.
    pub(crate) fn finish_plan(&mut self, plan: Plan) -> Vec<TradeNote> {
        let Plan {
            mut notes,
            after_close,
            ended,
            rechecks,
            reload,
            ..
        } = plan;
        for (id, outcome) in ended {
            // An outcome that changes nothing must not replace that of an earlier round, such as `Paid`.
            let only_waits = matches!(
                outcome,
                Outcome::Unchanged | Outcome::Retried(_) | Outcome::UnderWay | Outcome::Held(_)
            );
            if only_waits && self.batch.settled.outcomes.contains_key(&id) {
                continue;
            }
            self.batch.end(id, outcome);
        }
        self.batch.settled.rechecks.extend(rechecks);
        self.batch.open.extend(reload);
        for AfterClose {
            id,
            notes: notes_after_close,
            recheck,
        } in after_close
        {
            if self.batch.settled.outcomes.get(&id) == Some(&Outcome::Closed) {
                notes.extend(notes_after_close);
                self.batch.settled.rechecks.extend(recheck);
            }
        }
        notes
    }
}

/// Returns `None` if the order must be loaded again.
fn outcome_of_payment(outcome: PaymentOutcome) -> Option<Outcome> {
    match outcome {
        PaymentOutcome::Paid | PaymentOutcome::Revived => Some(Outcome::Paid),
        PaymentOutcome::AlreadyRecorded => Some(Outcome::Unchanged),
        PaymentOutcome::Late | PaymentOutcome::Duplicate | PaymentOutcome::Disputed => Some(Outcome::LatePayment),
        PaymentOutcome::Shared => {
            let detail = "the transaction that paid it is on record for another trade".to_owned();
            Some(Outcome::Parked {
                reason: ParkReason::PaymentMismatch,
                detail,
            })
        }
        PaymentOutcome::PartlyReturned => {
            let detail = "a part of the payment was refunded at the gateway, but not by Overdue".to_owned();
            Some(Outcome::Parked {
                reason: ParkReason::RefundedAtGateway,
                detail,
            })
        }
        PaymentOutcome::Missed => {
            let detail = "the gateway has received its payment, but the shop has not recorded it".to_owned();
            Some(Outcome::Parked {
                reason: ParkReason::PaymentMismatch,
                detail,
            })
        }
        PaymentOutcome::Unchanged | PaymentOutcome::Awaited => None,
    }
}

#[cfg(test)]
mod tests;

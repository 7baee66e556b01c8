//! Turns the decision about one loaded order into steps of a [`Plan`].

use std::time::Duration;

use order::{
    Attempts, Deadline, Decision, GatewayReport, OrderId, OrderStatus, ParkReason, PaymentFacts, Receipt, Retry,
    RetryReason, Verdict, decide,
};
use store::orders::{CloseRequest, LoadedOrder, Payment};
use support::plural::counted;
use time::OffsetDateTime;

use super::open_trades;
use super::steps::{Plan, parked};
use super::trade_query::{trade_query, with_urgency};
use super::trade_rules::TradeRules;
use crate::gateway::gateway_settings::GatewaySettings;
use crate::gateway::trade_response::{TradeQuery, TradeResponse, older_payment, payment_of};
use crate::outcome::{OrderOutcome, Recheck, RetryTime};
use crate::resolve::order_source::OrderSource;
use crate::resolve::unknown_orders::{Missing, UnknownOrders};

/// Number of attempts after which an order is parked if its gateway rejects the close. With the default back-off, they
/// take half a minute, in which a temporary cause can pass.
const REJECTED_ATTEMPTS_MAX: u32 = 5;

/// `OrderPlanner` adds the steps for one loaded order to a plan.
pub(super) struct OrderPlanner<'a> {
    pub(super) source: OrderSource,
    pub(super) gateways: &'a GatewaySettings,
    pub(super) trades: &'a TradeRules,
    pub(super) unknown: UnknownOrders,
    pub(super) id: &'a OrderId,
    pub(super) attempts: &'a Attempts,
    pub(super) order: &'a LoadedOrder,
    /// Gateway responses that still apply to the order, which may have changed during the queries.
    pub(super) responses: &'a [&'a TradeResponse],
    /// All gateway responses for the order in this batch, including outdated ones.
    pub(super) all_responses: &'a [TradeResponse],
    pub(super) now: OffsetDateTime,
    pub(super) plan: &'a mut Plan,
}

impl OrderPlanner<'_> {
    pub(super) fn add_steps(&mut self) {
        let reports: Vec<GatewayReport<'_>> = self.responses.iter().map(|response| response.report()).collect();

        match decide(Some(&self.order.facts), &reports, self.now) {
            Decision::Close(_) | Decision::Ask(_) | Decision::Retry(_) | Decision::Hold(_) | Decision::Park { .. }
                if self.order.is_paused =>
            {
                self.wait_for_resume()
            }
            Decision::Close(_) | Decision::Ask(_) if is_due_before_creation(self.order) => {
                let detail = "`payment_deadline` is before `created_at`: check the time zones of both".to_owned();
                self.set_outcome(parked(ParkReason::UnreadableOrder, detail));
            }
            Decision::Close(deadline) => self.close(deadline),
            Decision::Pay(trade, receipt) => self.pay(trade, receipt),
            Decision::Ask(trades) => self.query_trades(&trades),
            Decision::Retry(_) | Decision::Nothing(_) if self.order.keeps_trades_open(self.now) => {
                self.leave_trades_open()
            }
            Decision::Retry(_) if only_waits_for_payments(self.responses) => self.wait_for_payment(),
            Decision::Retry(retry) => self.retry(retry),
            Decision::Hold(reason) => self.defer(reason),
            Decision::Nothing(_) => self.follow_up_ended_order(),
            Decision::Wait(_) if self.needs_query_before_deadline() => self.query_without_closing(),
            Decision::Wait(deadline) => self.wait_for_deadline(deadline),
            Decision::Park { reason, detail } => {
                self.add_trade_notes();
                self.set_outcome(parked(reason, detail));
            }
            Decision::Unknown => {
                let outcome = unknown_order_outcome(self.unknown, self.id, self.attempts, self.responses, self.now);
                self.set_outcome(outcome);
            }
        }
    }

    fn close(&mut self, deadline: Deadline) {
        let trades = self.trades;
        if let Some(after_close) = trades.after_close(self.id, deadline, self.responses, self.now) {
            self.plan.after_close.push(after_close);
        }

        if self.order.has_payment_under_way() {
            self.plan.late_by_design.push(self.id.clone());
        }

        self.plan.close.push(CloseRequest {
            id: self.id.clone(),
            deadline,
            revision: self.order.revision.clone(),
            payments: self
                .responses
                .iter()
                .map(|response| response.query.payment.clone())
                .collect(),
            recheck: trades.store_recheck_delay(self.responses),
        });
    }

    /// Records the payment, unless it is older than the order and may belong to an earlier order with the same ID.
    fn pay(&mut self, trade: &PaymentFacts, receipt: &Receipt) {
        if let Some(older) = older_payment(self.id, self.order, trade, receipt, self.now) {
            self.set_outcome(parked(ParkReason::PaymentMismatch, older.problem.clone()));
            self.plan.unmatched.push(older);
            return;
        }

        let mut responses = self.responses.iter();
        let response = responses.find(|response| response.query.payment.is_of_trade(trade));

        if self.order.facts.status == OrderStatus::Pending && self.source != OrderSource::Notification {
            self.plan
                .found
                .extend(response.and_then(|response| response.received_payment()));
        }
        self.plan.pay.push(Payment {
            payer: response.and_then(|response| response.observed.payer.clone()),
            ..payment_of(self.id, &trade.gateway, &trade.trade_no, receipt.clone())
        });
    }

    /// Queries these trades, or hands the order over to a resolver that queries gateways.
    fn query_trades(&mut self, trades: &[&PaymentFacts]) {
        let source = self.source;

        if source == OrderSource::Read && self.order.has_payment_under_way() {
            // Such a payment can take weeks, and a client that polls its order must not cause a query each time.
            self.set_outcome(OrderOutcome::UnderWay);
        } else if source.queries_gateways() {
            let queries = trades
                .iter()
                .map(|trade| trade_query(self.id, self.order, trade, self.now))
                .map(|query| with_urgency(query, source))
                .collect();
            self.plan.queries.push((self.id.clone(), queries));
        } else {
            self.set_outcome(OrderOutcome::HandedOver {
                deadline: self.order.facts.deadline,
                gateways: trades.iter().map(|trade| trade.gateway.clone()).collect(),
            });
        }
    }

    /// Looks for a payment of a due order during a pause, without closing its trades. The order then needs no message,
    /// because early queries follow its trades, and the end of the pause creates a timeout.
    fn wait_for_resume(&mut self) {
        let trades: Vec<&PaymentFacts> = self.order.facts.payable().collect();

        // A client that polls its order must not cause a query each time.
        if self.all_responses.is_empty() && !trades.is_empty() && self.source != OrderSource::Read {
            self.query_trades(&trades);
            return;
        }

        // A trade that is missing now may still be created, so that is not recorded.
        let existing = self.responses.iter().filter(|response| response.exists);
        self.plan.notes.extend(existing.filter_map(|response| response.note()));
        self.set_outcome(self.failed_notification().unwrap_or(OrderOutcome::Unchanged));
    }

    /// Leaves the order to the sweep while its payment is under way.
    fn wait_for_payment(&mut self) {
        self.add_trade_notes();

        // The sweep skips orders that are on hold, so these need another message.
        if self.order.hold.is_some() {
            let when = RetryTime::at(self.now + self.gateways.back_off.max);
            self.add_recheck(Attempts::default(), when);
        }

        self.set_outcome(OrderOutcome::UnderWay);
    }

    /// Schedules another query for an order whose payment is unclear, or parks the order after the last attempt.
    fn retry(&mut self, retry: Retry) {
        let settings = self.gateways;
        self.add_trade_notes();

        // Waiting for a customer costs no attempts, up to a time limit.
        let overdue_for = self.now - self.order.facts.deadline.instant();
        let uses_attempt = retry.counts || overdue_for > settings.later_max;
        let mut attempts = self.attempts.clone();
        if uses_attempt {
            attempts = attempts.plus(self.now, &retry.why);
        }

        if let Some(detail) = self.lasting_rejection(&attempts) {
            self.set_outcome(parked(ParkReason::PaymentUnknown, detail));
            return;
        }

        if attempts.made >= settings.attempts_max {
            let detail = format!(
                "{} to clarify its payment had no result; the last: {}",
                counted(attempts.made, "attempt"),
                retry.why
            );
            self.set_outcome(parked(ParkReason::PaymentUnknown, detail));
            return;
        }

        let is_customer_paying = matches!(retry.why, RetryReason::UserPaying | RetryReason::Authorized);
        let when = match retry.at {
            Some(at) if !uses_attempt && is_customer_paying => {
                // The longer a customer takes, the rarer the queries: each pause is a tenth of the time so far.
                let pause = Duration::try_from(overdue_for / 10)
                    .unwrap_or_default()
                    .min(settings.back_off.max);
                RetryTime::at(at.max(self.now + pause))
            }
            Some(at) if !uses_attempt => RetryTime::at(at),
            // The order waits for the given time and for its back-off, whichever ends later.
            at => RetryTime {
                not_before: at.unwrap_or(self.now),
                back_off: settings.back_off.nominal(attempts.made),
            },
        };

        self.add_recheck(attempts, when);
        self.set_outcome(OrderOutcome::Retried(retry.why));
    }

    /// Returns the description of a rejected close if the order is to be parked for it. The sweep counts no attempts,
    /// so it reports the order immediately, and then creates a message that makes them.
    fn lasting_rejection(&self, attempts: &Attempts) -> Option<String> {
        if attempts.made < REJECTED_ATTEMPTS_MAX && self.source != OrderSource::SweepGateway {
            return None;
        }

        self.responses
            .iter()
            .find_map(|response| response.observed.close_rejection.clone())
    }

    /// Schedules another query without using an attempt, because the gateway is unavailable.
    fn defer(&mut self, reason: &str) {
        self.add_trade_notes();

        let when = RetryTime::at(self.now + self.gateways.unavailable_delay);
        self.add_recheck(self.attempts.clone(), when);
        self.set_outcome(OrderOutcome::Deferred(reason.to_owned()));
    }

    /// Keeps track of the trades of an order that has already ended, because a customer may still pay one.
    fn follow_up_ended_order(&mut self) {
        let (notes, recheck) = self.trades.after_end(self.responses, &self.order.facts, self.now);

        self.plan.notes.extend(notes);
        self.plan.rechecks.extend(recheck);
        self.set_outcome(OrderOutcome::Unchanged);
    }

    /// Leaves the trades of an unclassified order to the sweep, which queries them rarely.
    fn leave_trades_open(&mut self) {
        let notes = open_trades::notes(self.trades, self.order, self.responses, self.now);
        self.plan.notes.extend(notes);
        self.set_outcome(self.failed_notification().unwrap_or(OrderOutcome::Unchanged));
    }

    /// Returns true if the trades must be queried although the order is not due. These sources need that:
    ///
    /// - A notification or a found payment may mean that the order is paid.
    /// - The sweep selects such an order if its payment is undecided, or if its deadline was extended. The trade may
    ///   have been closed at the old deadline, and the customer then needs a new one.
    fn needs_query_before_deadline(&self) -> bool {
        matches!(
            self.source,
            OrderSource::SweepGateway | OrderSource::Notification | OrderSource::FoundPayment
        ) && self.all_responses.is_empty()
            && self.order.facts.payable().next().is_some()
    }

    fn query_without_closing(&mut self) {
        let queries = self.order.facts.payable().map(|trade| TradeQuery {
            closes: false,
            ..trade_query(self.id, self.order, trade, self.now)
        });
        self.plan.queries.push((self.id.clone(), queries.collect()));
    }

    fn wait_for_deadline(&mut self, deadline: Deadline) {
        for response in self.all_responses {
            self.plan.notes.extend(response.note_after_extension(&self.order.facts));
        }

        let outcome = match self.failed_notification() {
            Some(failure) => failure,
            // An order without a deadline needs no message. One is sent when the order gets a deadline.
            None if deadline.is_never() => OrderOutcome::Unchanged,
            None => OrderOutcome::Waiting(deadline),
        };
        self.set_outcome(outcome);
    }

    /// Returns the outcome that fails a notification whose query has no result, so that the gateway sends it again.
    fn failed_notification(&self) -> Option<OrderOutcome> {
        if self.source != OrderSource::Notification {
            return None;
        }

        self.all_responses.iter().find_map(|response| match &response.verdict {
            Verdict::Held(error) | Verdict::Unclear(error) => Some(OrderOutcome::Deferred(error.clone())),
            _ => None,
        })
    }

    fn add_trade_notes(&mut self) {
        let notes = self.responses.iter().filter_map(|response| response.note());
        self.plan.notes.extend(notes);
    }

    fn add_recheck(&mut self, attempts: Attempts, when: RetryTime) {
        self.plan.rechecks.push(Recheck {
            id: self.id.clone(),
            deadline: self.order.facts.deadline,
            attempts,
            when,
        });
    }

    fn set_outcome(&mut self, outcome: OrderOutcome) {
        self.plan.set_outcome(self.id, outcome);
    }
}

/// Returns true if every trade that needs another query has a payment under way.
fn only_waits_for_payments(responses: &[&TradeResponse]) -> bool {
    let is_final = |verdict: &Verdict| {
        matches!(
            verdict,
            Verdict::Unpaid | Verdict::Absent { .. } | Verdict::Person { .. }
        )
    };
    responses
        .iter()
        .all(|response| response.observed.is_under_way || is_final(&response.verdict))
}

fn is_due_before_creation(order: &LoadedOrder) -> bool {
    order.facts.status == OrderStatus::Pending && order.creation.is_some_and(|creation| creation.contradicts_deadline)
}

/// Returns the outcome for a missing order: it is retried a few times, or parked immediately if it was paid.
pub(super) fn unknown_order_outcome(
    retries: UnknownOrders,
    id: &OrderId,
    attempts: &Attempts,
    responses: &[&TradeResponse],
    now: OffsetDateTime,
) -> OrderOutcome {
    for response in responses {
        if let Verdict::Paid(Receipt { transaction_id, .. }) = &response.verdict {
            let detail = format!("order {id} does not exist, but was paid as {transaction_id}");
            return parked(ParkReason::UnknownOrder, detail);
        }
    }

    retries.outcome(attempts, now, Missing::Order)
}

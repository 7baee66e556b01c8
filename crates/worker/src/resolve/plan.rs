//! Decides what to do with each order of a batch.
//!
//! [`order::decide`] chooses the action for one order: close it, record its payment, query its gateway, wait, or park
//! it. This file turns those decisions into a [`Plan`]: lists of writes and queries, which the resolver executes in
//! bulk. An order that needs a query is planned again when the gateway has responded.
//!
//! Planning does no I/O, so the same orders, gateway responses and time always give the same plan.

mod open_trades;
mod trade_query;
mod trade_rules;

use std::time::Duration;

use order::{
    Attempts, Deadline, Decision, GatewayReport, OrderId, OrderStatus, ParkReason, PaymentFacts, Receipt, Retry,
    RetryReason, Verdict, decide,
};
use store::{CloseRequest, Hold, ItemReply, LoadedOrder, Payment, TradeClose, TradeNote, UnmatchedPayment};
use support::plural::counted;
use time::OffsetDateTime;

pub(crate) use self::trade_query::trade_query;
use self::trade_query::with_urgency;
pub(crate) use self::trade_rules::AfterClose;
use self::trade_rules::TradeRules;
use super::order_source::OrderSource;
use super::unknown_orders::{Missing, UnknownOrders};
use crate::gateway::gateway_settings::GatewaySettings;
use crate::gateway::trade_response::{TradeQuery, TradeResponse, TradeResponses, older_payment, payment_of};
use crate::outcome::{Outcome, Recheck, RetryTime};

/// Number of attempts after which an order is parked if its gateway rejects the close. With the default back-off, they
/// take half a minute, in which a temporary cause can pass.
const REJECTED_ATTEMPTS_MAX: u32 = 5;

/// `DueOrder` is an order of a batch, as the order store returned it.
pub(crate) struct DueOrder<'a> {
    pub(crate) id: &'a OrderId,
    pub(crate) reply: &'a ItemReply<LoadedOrder>,
    /// Attempts before this batch.
    pub(crate) attempts: &'a Attempts,
}

/// `Plan` lists the next steps for the orders of a batch.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Plan {
    /// Orders to close.
    pub(crate) close: Vec<CloseRequest>,
    /// Notes and later queries that depend on the result of the close.
    pub(crate) after_close: Vec<AfterClose>,
    /// Orders in `close` that have waited for a payment under way. Their delay does not count as lateness.
    pub(crate) late_by_design: Vec<OrderId>,
    /// Payments to record.
    pub(crate) pay: Vec<Payment>,
    /// States of unpaid trades to record.
    pub(crate) notes: Vec<TradeNote>,
    /// Payments that cannot be credited to their order, for example because the amount is wrong.
    pub(crate) unmatched: Vec<UnmatchedPayment>,
    /// Trades to query, by order.
    pub(crate) queries: Vec<(OrderId, Vec<TradeQuery>)>,
    /// Outcomes of the orders that need no more work in this batch.
    pub(crate) outcomes: Vec<(OrderId, Outcome)>,
    /// Orders whose gateways are to be queried later.
    pub(crate) rechecks: Vec<Recheck>,
    /// Orders to load again, because the order store returned nothing about them.
    pub(crate) reload: Vec<OrderId>,
}

/// `PlanRules` are the settings by which a resolver makes its plans.
#[derive(Debug, Clone)]
pub(crate) struct PlanRules {
    pub(crate) source: OrderSource,
    unknown: UnknownOrders,
    gateways: GatewaySettings,
    trades: TradeRules,
}

/// `OrderPlanner` adds the steps for one loaded order to a plan.
struct OrderPlanner<'a> {
    rules: &'a PlanRules,
    id: &'a OrderId,
    attempts: &'a Attempts,
    order: &'a LoadedOrder,
    /// Gateway responses that still apply to the order, which may have changed during the queries.
    responses: &'a [&'a TradeResponse],
    /// All gateway responses for the order in this batch, including outdated ones.
    all_responses: &'a [TradeResponse],
    now: OffsetDateTime,
    plan: &'a mut Plan,
}

impl PlanRules {
    pub(crate) fn new(source: OrderSource, gateways: &GatewaySettings, unknown: UnknownOrders) -> Self {
        let trades = TradeRules {
            source,
            recheck_after: gateways.look_again_after,
            payable_for: gateways.rules.payable_for,
        };

        Self {
            source,
            unknown,
            gateways: gateways.clone(),
            trades,
        }
    }

    /// Plans the next steps for these orders, given the responses of gateways and the order store's time.
    pub(crate) fn plan(&self, orders: &[DueOrder<'_>], responses: &TradeResponses, now: OffsetDateTime) -> Plan {
        let mut plan = Plan::default();

        for order in orders {
            match order.reply {
                ItemReply::Done(loaded) => self.plan_order(order, Some(loaded), responses, now, &mut plan),
                ItemReply::Unknown => self.plan_order(order, None, responses, now, &mut plan),
                ItemReply::Rejected(detail) => {
                    plan.set_outcome(order.id, parked(ParkReason::UnreadableOrder, detail.clone()))
                }
                ItemReply::Locked(why) => {
                    let outcome = Outcome::reload_when_unlocked(order.attempts, why.clone(), now);
                    plan.set_outcome(order.id, outcome);
                }
                ItemReply::Later(wait) => plan.set_outcome(order.id, Outcome::reload_at(order.attempts, now + *wait)),
                ItemReply::Changed => plan.reload.push(order.id.clone()),
            }
        }

        plan
    }

    /// Plans the next steps for one order. `None` means that the order store does not have it.
    fn plan_order(
        &self,
        order: &DueOrder<'_>,
        loaded: Option<&LoadedOrder>,
        responses: &TradeResponses,
        now: OffsetDateTime,
        plan: &mut Plan,
    ) {
        if loaded.is_some_and(|loaded| self.is_on_hold(loaded)) {
            plan.set_outcome(order.id, Outcome::Unchanged);
            return;
        }

        let facts = loaded.map(|loaded| &loaded.facts);
        let all_responses = responses.of_order(order.id);
        let responses: Vec<&TradeResponse> = all_responses
            .iter()
            .filter(|response| response.applies_to(facts))
            .filter(|response| !loaded.is_some_and(|loaded| response.is_of_replaced_order(loaded)))
            .collect();

        // Money that cannot be credited is recorded whatever happens to the order.
        for response in &responses {
            plan.unmatched.extend(response.unmatched_payment(facts));
        }
        for response in all_responses {
            plan.unmatched.extend(response.cancelled_authorization());
        }

        let Some(loaded) = loaded else {
            let outcome = self.unknown_order_outcome(order.id, order.attempts, &responses, now);
            plan.set_outcome(order.id, outcome);
            return;
        };

        let mut planner = OrderPlanner {
            rules: self,
            id: order.id,
            attempts: order.attempts,
            order: loaded,
            responses: &responses,
            all_responses,
            now,
            plan,
        };
        planner.add_steps();
    }

    /// Returns true if a long-overdue order must stay pending until an operator decides.
    fn is_on_hold(&self, order: &LoadedOrder) -> bool {
        match order.hold {
            Some(Hold::Switch) => true,
            // A timeout message still closes such an order, or finds a payment that must be followed.
            Some(Hold::FirstStart) => !self.source.is_queue() && self.source != OrderSource::FoundPayment,
            None => false,
        }
    }

    /// Returns the outcome for a missing order: it is retried a few times, or parked immediately if it was paid.
    fn unknown_order_outcome(
        &self,
        id: &OrderId,
        attempts: &Attempts,
        responses: &[&TradeResponse],
        now: OffsetDateTime,
    ) -> Outcome {
        for response in responses {
            if let Verdict::Paid(Receipt { transaction_id, .. }) = &response.verdict {
                let detail = format!("order {id} does not exist, but was paid as {transaction_id}");
                return parked(ParkReason::UnknownOrder, detail);
            }
        }

        self.unknown.outcome(attempts, now, Missing::Order)
    }
}

impl OrderPlanner<'_> {
    fn add_steps(&mut self) {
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
                let outcome = self
                    .rules
                    .unknown_order_outcome(self.id, self.attempts, self.responses, self.now);
                self.set_outcome(outcome);
            }
        }
    }

    fn close(&mut self, deadline: Deadline) {
        let trades = &self.rules.trades;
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

        let payment = payment_of(self.id, &trade.gateway, &trade.trade_no, receipt.clone());
        self.plan.pay.push(payment);
    }

    /// Queries these trades, or hands the order over to a resolver that queries gateways.
    fn query_trades(&mut self, trades: &[&PaymentFacts]) {
        let source = self.rules.source;

        if source == OrderSource::Read && self.order.has_payment_under_way() {
            // Such a payment can take weeks, and a client that polls its order must not cause a query each time.
            self.set_outcome(Outcome::UnderWay);
        } else if source.queries_gateways() {
            let queries = trades
                .iter()
                .map(|trade| trade_query(self.id, self.order, trade, self.now))
                .map(|query| with_urgency(query, source))
                .collect();
            self.plan.queries.push((self.id.clone(), queries));
        } else {
            self.set_outcome(Outcome::HandedOver {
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
        if self.all_responses.is_empty() && !trades.is_empty() && self.rules.source != OrderSource::Read {
            self.query_trades(&trades);
            return;
        }

        // A trade that is missing now may still be created, so that is not recorded.
        let existing = self.responses.iter().filter(|response| response.exists);
        self.plan.notes.extend(existing.filter_map(|response| response.note()));
        self.set_outcome(self.failed_notification().unwrap_or(Outcome::Unchanged));
    }

    /// Leaves the order to the sweep while its payment is under way.
    fn wait_for_payment(&mut self) {
        self.add_trade_notes();

        // The sweep skips orders that are on hold, so these need another message.
        if self.order.hold.is_some() {
            let when = RetryTime::at(self.now + self.rules.gateways.back_off.max);
            self.add_recheck(Attempts::default(), when);
        }

        self.set_outcome(Outcome::UnderWay);
    }

    /// Schedules another query for an order whose payment is unclear, or parks the order after the last attempt.
    fn retry(&mut self, retry: Retry) {
        let settings = &self.rules.gateways;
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
        self.set_outcome(Outcome::Retried(retry.why));
    }

    /// Returns the description of a rejected close if the order is to be parked for it. The sweep counts no attempts,
    /// so it reports the order immediately, and then creates a message that makes them.
    fn lasting_rejection(&self, attempts: &Attempts) -> Option<String> {
        if attempts.made < REJECTED_ATTEMPTS_MAX && self.rules.source != OrderSource::SweepGateway {
            return None;
        }

        self.responses
            .iter()
            .find_map(|response| response.observed.close_rejection.clone())
    }

    /// Schedules another query without using an attempt, because the gateway is unavailable.
    fn defer(&mut self, reason: &str) {
        self.add_trade_notes();

        let when = RetryTime::at(self.now + self.rules.gateways.unavailable_delay);
        self.add_recheck(self.attempts.clone(), when);
        self.set_outcome(Outcome::Deferred(reason.to_owned()));
    }

    /// Keeps track of the trades of an order that has already ended, because a customer may still pay one.
    fn follow_up_ended_order(&mut self) {
        let (notes, recheck) = self.rules.trades.after_end(self.responses, &self.order.facts, self.now);

        self.plan.notes.extend(notes);
        self.plan.rechecks.extend(recheck);
        self.set_outcome(Outcome::Unchanged);
    }

    /// Leaves the trades of an unclassified order to the sweep, which queries them rarely.
    fn leave_trades_open(&mut self) {
        let notes = open_trades::notes(&self.rules.trades, self.order, self.responses, self.now);
        self.plan.notes.extend(notes);
        self.set_outcome(self.failed_notification().unwrap_or(Outcome::Unchanged));
    }

    /// Returns true if the trades must be queried although the order is not due. These sources need that:
    ///
    /// - A notification or a found payment may mean that the order is paid.
    /// - The sweep selects such an order if its payment is undecided, or if its deadline was extended. The trade may
    ///   have been closed at the old deadline, and the customer then needs a new one.
    fn needs_query_before_deadline(&self) -> bool {
        matches!(
            self.rules.source,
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
            None if deadline.is_never() => Outcome::Unchanged,
            None => Outcome::Waiting(deadline),
        };
        self.set_outcome(outcome);
    }

    /// Returns the outcome that fails a notification whose query has no result, so that the gateway sends it again.
    fn failed_notification(&self) -> Option<Outcome> {
        if self.rules.source != OrderSource::Notification {
            return None;
        }

        self.all_responses.iter().find_map(|response| match &response.verdict {
            Verdict::Held(error) | Verdict::Unclear(error) => Some(Outcome::Deferred(error.clone())),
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

    fn set_outcome(&mut self, outcome: Outcome) {
        self.plan.set_outcome(self.id, outcome);
    }
}

impl Plan {
    /// Returns the attempts to close trades that the queries begin.
    pub(crate) fn trade_closes(&self) -> Vec<TradeClose> {
        self.queries
            .iter()
            .filter_map(|(_, queries)| queries.first()?.trade_close(false))
            .collect()
    }

    fn set_outcome(&mut self, id: &OrderId, outcome: Outcome) {
        self.outcomes.push((id.clone(), outcome));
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

fn parked(reason: ParkReason, detail: String) -> Outcome {
    Outcome::Parked { reason, detail }
}

#[cfg(test)]
mod tests;

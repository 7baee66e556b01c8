//! Decisions about loaded orders: `order::decide` chooses the action for each, and the plan collects them into lists
//! that the resolver carries out. Nothing here makes calls: the same orders, answers and time give the same plan.

mod trade_rules;

use std::time::Duration;

use order::{
    Attempts, Deadline, Decision, GatewayReport, OrderId, OrderStatus, ParkReason, PaymentFacts, Retry, RetryReason,
    Verdict, decide,
};
use store::{CloseRequest, Hold, ItemReply, LoadedOrder, Payment, TradeNote, UnmatchedPayment};
use time::OffsetDateTime;

pub(crate) use self::trade_rules::AfterClose;
use self::trade_rules::TradeRules;
use super::order_source::OrderSource;
use super::unknown_orders::UnknownOrders;
use crate::gateway::gateway_settings::GatewaySettings;
use crate::gateway::trade_answer::{TradeAnswer, TradeAnswers, TradeQuery, older_payment, payment_of};
use crate::outcome::{Outcome, Recheck, RetryTime};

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
    pub(crate) close: Vec<CloseRequest>,
    /// Notes and later queries that apply only if the close of their order succeeds.
    pub(crate) after_close: Vec<AfterClose>,
    /// Orders in `close` that have waited for a payment under way. Their delay does not count as lateness.
    pub(crate) late_by_design: Vec<OrderId>,
    /// Payments to record.
    pub(crate) pay: Vec<Payment>,
    /// Answers of gateways to record.
    pub(crate) notes: Vec<TradeNote>,
    /// Money to record that cannot be credited.
    pub(crate) unmatched: Vec<UnmatchedPayment>,
    /// Trades to query, by order.
    pub(crate) queries: Vec<(OrderId, Vec<TradeQuery>)>,
    /// Orders that need nothing more in this batch.
    pub(crate) ended: Vec<(OrderId, Outcome)>,
    /// Orders whose gateways are to be queried later.
    pub(crate) rechecks: Vec<Recheck>,
    /// Orders to load again, because the order store returned nothing about them.
    pub(crate) reload: Vec<OrderId>,
}

/// `PlanRules` decide the next steps for orders.
#[derive(Debug, Clone)]
pub(crate) struct PlanRules {
    pub(crate) source: OrderSource,
    unknown: UnknownOrders,
    gateways: GatewaySettings,
    trades: TradeRules,
}

impl PlanRules {
    pub(crate) fn new(source: OrderSource, gateways: &GatewaySettings, unknown: UnknownOrders) -> Self {
        let (look_again_after, payable_for) = (gateways.look_again_after, gateways.rules.payable_for);
        let trades = TradeRules {
            source,
            look_again_after,
            payable_for,
        };
        Self {
            source,
            unknown,
            gateways: gateways.clone(),
            trades,
        }
    }

    /// Plans the next steps for these orders, given the answers of gateways and the order store's time.
    pub(crate) fn plan(&self, orders: &[DueOrder<'_>], answers: &TradeAnswers, now: OffsetDateTime) -> Plan {
        let mut plan = Plan::default();
        for order in orders {
            match order.reply {
                ItemReply::Done(loaded) => self.plan_order(order, Some(loaded), answers, now, &mut plan),
                ItemReply::Unknown => self.plan_order(order, None, answers, now, &mut plan),
                ItemReply::Refused(detail) => plan.end(order.id, parked(ParkReason::UnreadableOrder, detail.clone())),
                ItemReply::Locked(why) => plan.end(
                    order.id,
                    Outcome::reload_when_unlocked(order.attempts, why.clone(), now),
                ),
                ItemReply::Later(wait) => plan.end(order.id, Outcome::reload_at(order.attempts, now + *wait)),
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
        answers: &TradeAnswers,
        now: OffsetDateTime,
        plan: &mut Plan,
    ) {
        let id = order.id;
        // A held order stays pending until an operator decides. `Hold::Switch` always applies. `Hold::FirstStart`
        // applies only to the sweep and to requests: a timeout message still closes such an order.
        let is_held = |hold| hold == Hold::Switch || !self.source.is_queue();
        if loaded.and_then(|loaded| loaded.hold).is_some_and(is_held) {
            plan.end(id, Outcome::Unchanged);
            return;
        }
        let facts = loaded.map(|loaded| &loaded.facts);
        let all_answers = answers.of_order(id);
        let applies = |answer: &&TradeAnswer| {
            answer.applies_to(facts) && !loaded.is_some_and(|loaded| answer.is_of_replaced_order(loaded))
        };
        let answers: Vec<&TradeAnswer> = all_answers.iter().filter(applies).collect();
        let reports: Vec<GatewayReport<'_>> = answers.iter().map(|answer| answer.report()).collect();
        plan.unmatched
            .extend(answers.iter().filter_map(|answer| answer.unmatched_payment(facts)));
        plan.unmatched
            .extend(all_answers.iter().filter_map(TradeAnswer::cancelled_authorization));
        let notes = answers.iter().filter_map(|answer| answer.note());
        match (decide(facts, &reports, now), loaded) {
            (Decision::Unknown, _) | (_, None) => plan.end(id, self.unknown_order(order, &reports, now)),
            (Decision::Close(_) | Decision::Ask(_), Some(loaded)) if is_due_before_creation(loaded) => {
                let detail = "`payment_deadline` is before `created_at`: check the time zones of both".to_owned();
                plan.end(id, parked(ParkReason::UnreadableOrder, detail));
            }
            (Decision::Close(deadline), Some(loaded)) => self.close(id, deadline, loaded, &answers, now, plan),
            (Decision::Pay(paid, receipt), Some(loaded)) => match older_payment(id, loaded, paid, receipt, now) {
                Some(older) => {
                    plan.end(id, parked(ParkReason::PaymentMismatch, older.problem.clone()));
                    plan.unmatched.push(older);
                }
                None => plan
                    .pay
                    .push(payment_of(id, &paid.gateway, &paid.trade_no, receipt.clone())),
            },
            // A client may poll its order for weeks.
            (Decision::Ask(_), Some(loaded)) if self.source == OrderSource::Read && loaded.has_payment_under_way() => {
                plan.end(id, Outcome::UnderWay);
            }
            (Decision::Ask(payments), Some(loaded)) if self.source.queries_gateways() => {
                let queries = payments
                    .into_iter()
                    .map(|payment| trade_query(id, loaded, payment, now));
                plan.queries.push((id.clone(), queries.collect()));
            }
            (Decision::Ask(_), Some(loaded)) => plan.end(id, Outcome::HandedOver(loaded.facts.deadline)),
            (Decision::Retry(_), Some(loaded)) if only_waits_for_payments(&answers) => {
                plan.notes.extend(notes);
                self.wait_for_payment(id, loaded, now, plan);
            }
            (Decision::Retry(retry), Some(loaded)) => {
                plan.notes.extend(notes);
                self.retry(order, loaded.facts.deadline, retry, now, plan);
            }
            (Decision::Hold(why), Some(LoadedOrder { facts, .. })) => {
                plan.notes.extend(notes);
                let (when, attempts) = (
                    RetryTime::at(now + self.gateways.unavailable_delay),
                    order.attempts.clone(),
                );
                plan.rechecks.push(Recheck {
                    id: id.clone(),
                    deadline: facts.deadline,
                    attempts,
                    when,
                });
                plan.end(id, Outcome::Held(why.to_owned()));
            }
            (Decision::Nothing(_), Some(loaded)) => {
                let (notes, recheck) = self.trades.after_end(&answers, &loaded.facts, now);
                plan.notes.extend(notes);
                plan.rechecks.extend(recheck);
                plan.end(id, Outcome::Unchanged);
            }
            (Decision::Wait(_), Some(loaded)) if self.queries_before_deadline(loaded, all_answers) => {
                let query = |payment| TradeQuery {
                    closes: false,
                    ..trade_query(id, loaded, payment, now)
                };
                plan.queries
                    .push((id.clone(), loaded.facts.payable().map(query).collect()));
            }
            (Decision::Wait(deadline), Some(loaded)) => {
                plan.notes.extend(
                    all_answers
                        .iter()
                        .filter_map(|answer| answer.note_after_extension(&loaded.facts)),
                );
                plan.end(id, self.outcome_before_deadline(deadline, all_answers));
            }
            (Decision::Park { reason, detail }, _) => {
                plan.notes.extend(notes);
                plan.end(id, parked(reason, detail));
            }
        }
    }

    /// Returns true if the gateways are to be queried about an order that is not due. A notification may mean
    /// that it is paid. The sweep brings such an order if its payment is undecided, or if its deadline was extended:
    /// its trade may have been closed at the old deadline, and the customer then needs a new one.
    fn queries_before_deadline(&self, loaded: &LoadedOrder, answers: &[TradeAnswer]) -> bool {
        matches!(self.source, OrderSource::SweepGateway | OrderSource::Notification)
            && answers.is_empty()
            && loaded.facts.payable().next().is_some()
    }

    fn outcome_before_deadline(&self, deadline: Deadline, answers: &[TradeAnswer]) -> Outcome {
        let failure = answers.iter().find_map(|answer| match &answer.verdict {
            Verdict::Held(why) | Verdict::Unclear(why) => Some(why),
            _ => None,
        });

        match failure {
            // The gateway then repeats its notification.
            Some(why) if self.source == OrderSource::Notification => Outcome::Held(why.clone()),
            // An order without a deadline needs no message. One is sent when the order gets a deadline.
            _ if deadline.is_never() => Outcome::Unchanged,
            _ => Outcome::Waiting(deadline),
        }
    }

    fn close(
        &self,
        id: &OrderId,
        deadline: Deadline,
        loaded: &LoadedOrder,
        answers: &[&TradeAnswer],
        now: OffsetDateTime,
        plan: &mut Plan,
    ) {
        let (after_close, recheck) = self.trades.after_close(id, deadline, answers, now);
        plan.after_close.extend(after_close);
        plan.late_by_design
            .extend(loaded.has_payment_under_way().then(|| id.clone()));

        let payments = answers.iter().map(|answer| answer.query.payment.clone()).collect();
        let revision = loaded.revision.clone();
        plan.close.push(CloseRequest {
            id: id.clone(),
            deadline,
            revision,
            payments,
            recheck,
        });
    }

    /// Leaves an order to the sweep while its payment is under way. The sweep skips held orders, so these keep their
    /// message.
    fn wait_for_payment(&self, id: &OrderId, loaded: &LoadedOrder, now: OffsetDateTime, plan: &mut Plan) {
        if loaded.hold.is_some() {
            let when = RetryTime::at(now + self.gateways.back_off.max);
            let deadline = loaded.facts.deadline;
            plan.rechecks.push(Recheck {
                id: id.clone(),
                deadline,
                attempts: Attempts::default(),
                when,
            });
        }
        plan.end(id, Outcome::UnderWay);
    }

    /// Plans the next attempt at an order whose payment is not clear, or parks the order after the last one.
    fn retry(&self, order: &DueOrder<'_>, deadline: Deadline, retry: Retry, now: OffsetDateTime, plan: &mut Plan) {
        // `counts` is true if this retry uses up an attempt.
        let Retry { at, counts, why } = retry;
        // Waiting for a customer costs no attempts, up to a limit.
        let waited = now - deadline.instant();
        let counts = counts || waited > self.gateways.later_max;
        let attempts = if counts {
            order.attempts.clone().plus(now, &why)
        } else {
            order.attempts.clone()
        };
        if attempts.made >= self.gateways.attempts_max {
            let detail = format!(
                "{} attempts to clarify its payment had no result; the last: {why}",
                attempts.made
            );
            plan.end(order.id, parked(ParkReason::PaymentUnknown, detail));
            return;
        }
        let when = match at {
            // The longer a customer takes to pay, the less often the trade is queried.
            Some(at) if !counts && matches!(why, RetryReason::UserPaying | RetryReason::Authorized) => {
                let pause = Duration::try_from(waited / 10)
                    .unwrap_or_default()
                    .min(self.gateways.back_off.max);
                RetryTime::at(at.max(now + pause))
            }
            Some(at) if !counts => RetryTime::at(at),
            // The order waits for the given time and for its back-off, whichever ends later.
            at => RetryTime {
                not_before: at.unwrap_or(now),
                back_off: self.gateways.back_off.nominal(attempts.made),
            },
        };
        plan.rechecks.push(Recheck {
            id: order.id.clone(),
            deadline,
            attempts,
            when,
        });
        plan.end(order.id, Outcome::Retried(why));
    }

    fn unknown_order(&self, order: &DueOrder<'_>, reports: &[GatewayReport<'_>], now: OffsetDateTime) -> Outcome {
        let transaction_id = reports.iter().find_map(|report| match report.verdict {
            Verdict::Paid(receipt) => Some(&receipt.transaction_id),
            _ => None,
        });
        if let Some(transaction_id) = transaction_id {
            let detail = format!("order {} does not exist, but was paid as {transaction_id}", order.id);
            return parked(ParkReason::UnknownOrder, detail);
        }
        let parking = (ParkReason::UnknownOrder, "there is no such order");
        self.unknown
            .outcome(order.attempts, now, &RetryReason::UnknownOrder, parking)
    }
}

impl Plan {
    fn end(&mut self, id: &OrderId, outcome: Outcome) {
        self.ended.push((id.clone(), outcome));
    }
}

/// Returns true if every trade that needs another query has a payment under way.
fn only_waits_for_payments(answers: &[&TradeAnswer]) -> bool {
    let is_final = |verdict: &Verdict| {
        matches!(
            verdict,
            Verdict::Unpaid | Verdict::Absent { .. } | Verdict::Person { .. }
        )
    };
    answers
        .iter()
        .all(|answer| answer.observed.is_under_way || is_final(&answer.verdict))
}

fn is_due_before_creation(order: &LoadedOrder) -> bool {
    order.facts.status == OrderStatus::Pending && order.creation.is_some_and(|creation| creation.contradicts_deadline)
}

fn trade_query(id: &OrderId, loaded: &LoadedOrder, payment: &PaymentFacts, now: OffsetDateTime) -> TradeQuery {
    let seen = loaded
        .trades
        .iter()
        .filter(|trade| trade.is_seen && trade.gateway == payment.gateway);
    let (own, others): (Vec<_>, Vec<_>) = seen.partition(|trade| trade.trade_no == payment.trade_no);

    // The recorded trades of a remote order may be older than its status.
    let has_ended = matches!(loaded.facts.status, OrderStatus::Closed | OrderStatus::Cancelled);
    let recorded = loaded
        .trades
        .iter()
        .find(|trade| trade.gateway == payment.gateway && trade.trade_no == payment.trade_no);

    TradeQuery {
        received: loaded
            .trades
            .iter()
            .filter(|trade| trade.transaction_id.is_some())
            .cloned()
            .collect(),
        is_abandoned: has_ended && recorded.is_some_and(|trade| trade.is_abandoned),
        creation: loaded.creation,
        is_seen: !own.is_empty(),
        is_other_seen: !others.is_empty(),
        ..TradeQuery::new(id.clone(), loaded.facts.deadline, payment.clone(), now)
    }
}

fn parked(reason: ParkReason, detail: String) -> Outcome {
    Outcome::Parked { reason, detail }
}

#[cfg(test)]
mod tests;

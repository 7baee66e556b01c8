//! Decides what to do with each order of a batch.
//!
//! [`order::decide`] chooses the action for one order: close it, record its payment, query its gateway, wait, or park
//! it. This module turns those decisions into a [`Plan`]: lists of writes and queries, which the resolver executes in
//! bulk. An order that needs a query is planned again when the gateway has responded.
//!
//! Planning does no I/O, so the same orders, gateway responses and time always give the same plan.

mod open_trades;
mod order_planner;
mod trade_query;
mod trade_rules;

use order::{Attempts, OrderId, ParkReason, Receipt, Verdict};
use store::{CloseRequest, Hold, ItemReply, LoadedOrder, Payment, TradeClose, TradeNote, UnmatchedPayment};
use time::OffsetDateTime;

use self::order_planner::OrderPlanner;
pub(crate) use self::trade_query::trade_query;
pub(crate) use self::trade_rules::AfterClose;
use self::trade_rules::TradeRules;
use super::order_source::OrderSource;
use super::unknown_orders::{Missing, UnknownOrders};
use crate::gateway::gateway_settings::GatewaySettings;
use crate::gateway::trade_response::{TradeQuery, TradeResponse, TradeResponses};
use crate::outcome::{Outcome, Recheck};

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

fn parked(reason: ParkReason, detail: String) -> Outcome {
    Outcome::Parked { reason, detail }
}

#[cfg(test)]
mod tests;

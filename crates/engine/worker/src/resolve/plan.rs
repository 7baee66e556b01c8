//! Decides what to do with each order of a batch.
//!
//! [`order::decide`] chooses the action for one order: close it, record its payment, query its gateway, wait, or park
//! it. This module turns those decisions into a [`Plan`]: lists of writes and queries, which the resolver executes in
//! bulk. An order that needs a query is planned again when the gateway has responded.
//!
//! Planning does no I/O, so the same orders, gateway responses and time always give the same plan.

mod open_trades;
mod order_planner;
mod steps;
mod trade_query;
mod trade_rules;

use order::{Attempts, OrderId, ParkReason};
use store::orders::{Hold, ItemReply, LoadedOrder};
use time::OffsetDateTime;

use self::order_planner::{OrderPlanner, unknown_order_outcome};
pub(crate) use self::steps::Plan;
use self::steps::parked;
pub(crate) use self::trade_query::trade_query;
#[cfg(test)]
pub(crate) use self::trade_rules::AfterClose;
use self::trade_rules::TradeRules;
use super::order_source::OrderSource;
use super::unknown_orders::UnknownOrders;
use crate::gateway::gateway_settings::GatewaySettings;
use crate::gateway::trade_response::{TradeResponse, TradeResponses};
use crate::outcome::OrderOutcome;

/// `DueOrder` is an order of a batch, as the order store returned it.
pub(crate) struct DueOrder<'a> {
    pub(crate) id: &'a OrderId,
    pub(crate) reply: &'a ItemReply<LoadedOrder>,
    /// Attempts before this batch.
    pub(crate) attempts: &'a Attempts,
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
                    let outcome = OrderOutcome::reload_when_unlocked(order.attempts, why.clone(), now);
                    plan.set_outcome(order.id, outcome);
                }
                ItemReply::Later(wait) => {
                    plan.set_outcome(order.id, OrderOutcome::reload_at(order.attempts, now + *wait))
                }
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
            plan.set_outcome(order.id, OrderOutcome::Unchanged);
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
            let outcome = unknown_order_outcome(self.unknown, order.id, order.attempts, &responses, now);
            plan.set_outcome(order.id, outcome);
            return;
        };

        let mut planner = OrderPlanner {
            source: self.source,
            gateways: &self.gateways,
            trades: &self.trades,
            unknown: self.unknown,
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
}

#[cfg(test)]
mod tests;

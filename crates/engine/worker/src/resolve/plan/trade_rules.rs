//! Part of the plan that follows up the trades of ended orders, because a customer may still pay a trade that its
//! gateway did not find. A note is a fact about a trade that the order store records; a recheck is a later query that a
//! message schedules.

use std::time::Duration;

use order::{Attempts, Deadline, OrderFacts, OrderId, ParkReason, Prepay, Verdict};
use store::orders::{TradeFinding, TradeNote};
use time::OffsetDateTime;

use crate::gateway::trade_response::TradeResponse;
use crate::outcome::{Recheck, RetryTime};
use crate::resolve::order_source::OrderSource;

/// `TradeRules` decide what is recorded about the trades of an order that has ended, and when they are queried again.
#[derive(Debug, Clone)]
pub(crate) struct TradeRules {
    pub(crate) source: OrderSource,
    /// Delay after which a trade that its gateway did not find is queried once more.
    pub(crate) recheck_after: Duration,
    /// Time after its creation during which a trade may still appear at the gateway, unless the shop has set a limit.
    pub(crate) payable_for: Duration,
}

/// `AfterClose` is what follows for the trades of an order if its close succeeds.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct AfterClose {
    pub(crate) id: OrderId,
    pub(crate) notes: Vec<TradeNote>,
    pub(crate) recheck: Option<Recheck>,
}

/// Status of a trade of an ended order, according to its gateway's response.
enum TradeStatus {
    /// The gateway has no such trade, but it may appear until this time.
    Missing { payable_until: OffsetDateTime },
    /// The gateway has issued the number, so the trade exists. It stays open until the right account reports it.
    AtOtherAccount,
    /// The response is conclusive, and this finding is recorded.
    Final(TradeFinding),
}

impl TradeRules {
    /// Plans what follows the close of an order. A trade that its gateway did not find may still appear, so it is
    /// queried once more. For an order from a queue, a message schedules that query.
    pub(crate) fn after_close(
        &self,
        id: &OrderId,
        deadline: Deadline,
        responses: &[&TradeResponse],
        now: OffsetDateTime,
    ) -> Option<AfterClose> {
        if responses.is_empty() {
            return None;
        }

        let needs_message = self.source.is_queue() && has_absent_trade(responses);
        Some(AfterClose {
            id: id.clone(),
            notes: responses
                .iter()
                .map(|response| self.note_after_close(response))
                .collect(),
            recheck: needs_message.then(|| recheck(id, deadline, now + self.recheck_after)),
        })
    }

    /// Returns the delay of the recheck that the order store schedules as part of the close. It replaces the message
    /// for sources that publish none.
    pub(crate) fn store_recheck_delay(&self, responses: &[&TradeResponse]) -> Option<Duration> {
        let is_needed = !self.source.is_queue() && has_absent_trade(responses);
        is_needed.then_some(self.recheck_after)
    }

    fn note_after_close(&self, response: &TradeResponse) -> TradeNote {
        match response.verdict {
            // The sweep also queries the trade, in case the message is lost. Its delay is a third longer, so that the
            // message normally comes first.
            Verdict::Absent { .. } => TradeNote {
                next_query: Some(self.recheck_after + self.recheck_after / 3),
                ..response.note_finding(TradeFinding::Missed)
            },
            _ => response.note_finding(TradeFinding::Gone),
        }
    }

    /// Plans what follows for the trades of an order that had ended before. A trade that can no longer be paid needs
    /// nothing more. A trade that is not found is queried once more after a message, and then by the sweep, until it
    /// can no longer appear.
    pub(crate) fn after_end(
        &self,
        responses: &[&TradeResponse],
        facts: &OrderFacts,
        now: OffsetDateTime,
    ) -> (Vec<TradeNote>, Option<Recheck>) {
        let mut notes = Vec::new();
        let mut recheck_at: Option<OffsetDateTime> = None;

        for response in responses {
            let queried = &response.query.payment;
            let queried_at = response.query.queried_at;
            let payable_until = match self.status_of(response) {
                TradeStatus::Missing { payable_until } => payable_until,
                TradeStatus::AtOtherAccount => continue,
                TradeStatus::Final(finding) => {
                    notes.push(response.note_finding(finding));
                    continue;
                }
            };

            let recorded = facts.payments.iter().find(|payment| payment.is_of_trade(queried));
            let first_missed_at = recorded.and_then(|payment| payment.not_found_at).unwrap_or(now);
            let recheck_due_at = first_missed_at + self.recheck_after;
            // The time of the query counts, because the trade may have appeared between query and response.
            let is_rechecked = recheck_due_at <= queried_at;

            if is_rechecked && payable_until <= queried_at {
                notes.push(response.note_finding(final_finding_of_missing(response)));
                continue;
            }

            notes.push(response.note_finding(TradeFinding::NotFound));
            if !is_rechecked {
                recheck_at = recheck_at.max(Some(recheck_due_at));
            }
        }

        let by_message = recheck_at
            .zip(responses.first())
            .map(|(at, response)| recheck(&response.query.id, response.query.deadline, at));
        (notes, by_message)
    }

    fn status_of(&self, response: &TradeResponse) -> TradeStatus {
        let trade = &response.query.payment;

        match response.verdict {
            Verdict::Absent { payable_until } => TradeStatus::Missing { payable_until },
            Verdict::Person {
                reason: ParkReason::TradeMissing,
                ..
            } if response.observed.is_number_unique => TradeStatus::AtOtherAccount,
            // The trade needs an operator, but no money has arrived, so it is treated as missing.
            Verdict::Person { money: None, .. } => TradeStatus::Missing {
                payable_until: trade.payable_until.unwrap_or(trade.created_at + self.payable_for),
            },
            Verdict::Person { .. } => TradeStatus::Final(TradeFinding::Misplaced),
            _ => TradeStatus::Final(TradeFinding::Gone),
        }
    }
}

/// Returns the finding that ends the queries for a missing trade whose time to appear is over.
///
/// The order store ignores `Absent` for a trade that is on record as created, so such a trade is noted as `Gone`: the
/// gateway denies it, or no customer has scanned its QR code.
fn final_finding_of_missing(response: &TradeResponse) -> TradeFinding {
    let needs_operator = matches!(response.verdict, Verdict::Person { .. });

    if needs_operator || response.query.payment.prepay == Prepay::Created {
        TradeFinding::Gone
    } else {
        TradeFinding::Absent
    }
}

fn has_absent_trade(responses: &[&TradeResponse]) -> bool {
    responses
        .iter()
        .any(|response| matches!(response.verdict, Verdict::Absent { .. }))
}

fn recheck(id: &OrderId, deadline: Deadline, at: OffsetDateTime) -> Recheck {
    Recheck {
        id: id.clone(),
        deadline,
        attempts: Attempts::default(),
        when: RetryTime::at(at),
    }
}

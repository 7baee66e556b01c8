//! Part of the plan that follows up the trades of ended orders, because a customer may still pay a trade that its
//! gateway did not find. A note is a fact about a trade that the order store records; a recheck is a later query that a
//! message schedules.

use std::time::Duration;

use order::{Attempts, Deadline, OrderFacts, OrderId, ParkReason, Prepay, Verdict};
use store::{TradeFinding, TradeNote};
use time::OffsetDateTime;

use crate::gateway::trade_answer::{TradeAnswer, TradeQuery};
use crate::outcome::{Recheck, RetryTime};
use crate::resolve::order_source::OrderSource;

/// `TradeRules` decide what is recorded about the trades of an order that has ended, and when they are queried again.
#[derive(Debug, Clone)]
pub(crate) struct TradeRules {
    pub(crate) source: OrderSource,
    /// Delay after which a trade that its gateway did not find is queried once more.
    pub(crate) look_again_after: Duration,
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

impl TradeRules {
    /// Plans what follows the close of an order. A trade that its gateway did not find may have been under way, so it
    /// is queried once more. For an order from a queue, the `recheck` of the first result schedules that query as a
    /// message. Other sources publish no messages, so the second result is the delay after which the order store
    /// schedules the query, as part of the close.
    pub(crate) fn after_close(
        &self,
        id: &OrderId,
        deadline: Deadline,
        answers: &[&TradeAnswer],
        now: OffsetDateTime,
    ) -> (Option<AfterClose>, Option<Duration>) {
        if answers.is_empty() {
            return (None, None);
        }
        let is_absent = |answer: &TradeAnswer| matches!(answer.verdict, Verdict::Absent { .. });
        // The sweep also queries the trade, in case the message is lost. Its delay is a third longer, so that the
        // message normally comes first.
        let next_query = Some(self.look_again_after + self.look_again_after / 3);
        let note = |answer: &&TradeAnswer| match is_absent(answer) {
            true => TradeNote {
                next_query,
                ..answer.note_finding(TradeFinding::Missed)
            },
            false => answer.note_finding(TradeFinding::Gone),
        };
        let notes = answers.iter().map(note).collect();
        let has_absent = answers.iter().any(|answer| is_absent(answer));
        let by_message =
            (has_absent && self.source.is_queue()).then(|| recheck(id, deadline, now + self.look_again_after));
        let by_store = (has_absent && !self.source.is_queue()).then_some(self.look_again_after);
        (
            Some(AfterClose {
                id: id.clone(),
                notes,
                recheck: by_message,
            }),
            by_store,
        )
    }

    /// Plans what follows for the trades of an order that had ended before. A trade that can no longer be paid needs
    /// nothing more. A trade that is not found is queried once more after a message, and then by the sweep, until it
    /// can no longer appear.
    pub(crate) fn after_end(
        &self,
        answers: &[&TradeAnswer],
        facts: &OrderFacts,
        now: OffsetDateTime,
    ) -> (Vec<TradeNote>, Option<Recheck>) {
        let mut notes = Vec::new();
        let mut recheck_at: Option<OffsetDateTime> = None;
        for answer in answers {
            let TradeQuery {
                payment: queried,
                queried_at,
                ..
            } = &answer.query;
            let payable_until = match &answer.verdict {
                Verdict::Absent { payable_until } => *payable_until,
                // The trade exists, so it stays open until the right account reports it.
                Verdict::Person {
                    reason: ParkReason::TradeMissing,
                    ..
                } if answer.observed.is_number_unique => {
                    continue;
                }
                // `Person` means that an operator must decide. Without money, the trade is followed like an absent one.
                Verdict::Person { money: None, .. } => {
                    queried.payable_until.unwrap_or(queried.created_at + self.payable_for)
                }
                Verdict::Person { .. } => {
                    notes.push(answer.note_finding(TradeFinding::Misplaced));
                    continue;
                }
                _ => {
                    notes.push(answer.note_finding(TradeFinding::Gone));
                    continue;
                }
            };
            let recorded = facts.payments.iter().find(|payment| payment.is_of_trade(queried));
            let first_missed_at = recorded.and_then(|payment| payment.not_found_at).unwrap_or(now);
            let recheck_due_at = first_missed_at + self.look_again_after;
            // The time of the query counts, because the trade may have appeared between query and answer.
            let is_rechecked = recheck_due_at <= *queried_at;
            if is_rechecked && payable_until <= *queried_at {
                // The order store ignores the finding `Absent` for a trade that is on record as created. Such a trade
                // is noted as `Gone`, so that its queries end: the gateway denies it, or no customer has scanned its QR
                // code.
                let is_created = matches!(answer.verdict, Verdict::Person { .. }) || queried.prepay == Prepay::Created;
                notes.push(answer.note_finding(if is_created {
                    TradeFinding::Gone
                } else {
                    TradeFinding::Absent
                }));
                continue;
            }
            notes.push(answer.note_finding(TradeFinding::NotFound));
            if !is_rechecked {
                recheck_at = recheck_at.max(Some(recheck_due_at));
            }
        }
        let by_message = recheck_at
            .zip(answers.first())
            .map(|(at, answer)| recheck(&answer.query.id, answer.query.deadline, at));
        (notes, by_message)
    }
}

fn recheck(id: &OrderId, deadline: Deadline, at: OffsetDateTime) -> Recheck {
    Recheck {
        id: id.clone(),
        deadline,
        attempts: Attempts::default(),
        when: RetryTime::at(at),
    }
}

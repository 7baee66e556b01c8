//! Part of the plan for the trades of an unclassified order, which are queried but not closed. Some never expire, so
//! the pauses between their queries grow without a limit.

use std::time::Duration;

use order::Verdict;
use store::orders::{LoadedOrder, TradeFinding, TradeNote};
use time::OffsetDateTime;

use super::trade_rules::TradeRules;
use crate::gateway::trade_response::TradeResponse;

const PAUSE_MIN: Duration = Duration::from_mins(1);

/// Maximum pause for a payment that is under way, and so is likely to arrive.
const UNDER_WAY_PAUSE_MAX: Duration = Duration::from_hours(6);

/// Returns the notes about the trades, each with its next query if it can still be paid.
pub(super) fn notes(
    rules: &TradeRules,
    order: &LoadedOrder,
    responses: &[&TradeResponse],
    now: OffsetDateTime,
) -> Vec<TradeNote> {
    let note_of = |&response: &&TradeResponse| {
        let mut note = match response.verdict {
            Verdict::Absent { .. } | Verdict::Person { .. } => {
                let (mut notes, _) = rules.after_end(&[response], &order.facts, now);
                notes.pop()?
            }
            _ => response.note()?,
        };

        if matches!(
            note.finding,
            TradeFinding::Exists | TradeFinding::UnderWay | TradeFinding::NotFound
        ) {
            note.next_query = Some(pause(order, response, now));
        }
        Some(note)
    };

    responses.iter().filter_map(note_of).collect()
}

/// Returns half the age of the trade, or the time until it is to be closed if that is shorter.
fn pause(order: &LoadedOrder, response: &TradeResponse, now: OffsetDateTime) -> Duration {
    let age = Duration::try_from(now - response.query.payment.created_at).unwrap_or_default();

    let mut pause = PAUSE_MIN.max(age / 2);
    if response.observed.is_under_way {
        pause = pause.min(UNDER_WAY_PAUSE_MAX);
    }

    order
        .trades_open_until
        .map_or(pause, |until| pause.min(until.remaining(now)))
}

//! Turns the outcomes of a batch into follow-up messages, which carry the orders that need more work. Orders with the
//! same next step share a message.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

use broker::{TimeoutMessage, wire};
use order::{Attempts, Deadline, ParkReason, TimeoutId, coalesce};
use serde_json::value::RawValue;
use time::OffsetDateTime;

use crate::outcome::{BatchOutcome, OrderOutcome, Recheck, RetryTime};

/// Message that results from a batch and must be confirmed by the broker before the batch is acknowledged. Its lane is
/// chosen only when it is published, because the broker may be unavailable for long before that.
pub(crate) enum FollowUp<'a> {
    /// Orders or timers that are not due yet, sorted by deadline. All deadlines lie within the coalescing window.
    Wait(Vec<(TimeoutId, Deadline)>),
    /// Orders for the pipelines that query gateways.
    HandOver(Vec<(TimeoutId, Deadline)>),
    /// Orders whose gateways are queried again later.
    Recheck {
        orders: Vec<(TimeoutId, Deadline)>,
        attempts: Attempts,
        when: RetryTime,
    },
    /// Orders of a message that are loaded again later.
    ReloadLater {
        message: &'a TimeoutMessage,
        orders: Vec<TimeoutId>,
        attempts: Attempts,
        when: RetryTime,
    },
    /// Message, or part of one, for the parked queue.
    Park {
        message: &'a TimeoutMessage,
        part: ParkedPart<'a>,
        reason: ParkReason,
        detail: String,
    },
}

/// Part of a message that is parked.
#[derive(Debug, Clone)]
pub(crate) enum ParkedPart<'a> {
    Whole,
    /// Entries that name no valid order.
    Entries(Vec<&'a RawValue>),
    Orders(Vec<&'a TimeoutId>),
}

/// Maximum number of orders in a message for the pipelines that query gateways.
pub(crate) const GATEWAY_ORDERS_MAX: usize = 64;

/// Orders whose gateways are queried again within this time of each other may share a message.
const RECHECK_WINDOW: Duration = Duration::from_secs(1);

/// Returns the follow-up messages of a batch: `messages` with their outcomes, and orders that are forwarded to another
/// lane. Orders with deadlines within `window` of each other share a message.
pub(crate) fn follow_ups<'a>(
    messages: &[&'a TimeoutMessage],
    settled: &'a BatchOutcome<TimeoutId>,
    forwarded: Vec<(TimeoutId, Deadline)>,
    window: Duration,
    now: OffsetDateTime,
) -> Vec<FollowUp<'a>> {
    let BatchOutcome { outcomes, rechecks, .. } = settled;
    let mut waiting = forwarded;
    let mut handed_over = Vec::new();
    let mut to_reload = HashMap::new();
    let mut parked = HashMap::new();

    for (id, outcome) in outcomes {
        match outcome {
            OrderOutcome::Waiting(deadline) => waiting.push((id.clone(), *deadline)),
            OrderOutcome::HandedOver { deadline, .. } => handed_over.push((id.clone(), *deadline)),
            OrderOutcome::ReloadLater { attempts, when } => {
                to_reload.insert(id, (attempts, *when));
            }
            OrderOutcome::Parked { reason, detail } => {
                parked.insert(id, (*reason, detail.as_str()));
            }
            _ => {}
        }
    }

    let waiting = coalesce(waiting, |(_, due)| *due, now, window, wire::ORDERS_MAX);
    let handed_over = handed_over
        .chunks(GATEWAY_ORDERS_MAX)
        .map(|orders| FollowUp::HandOver(orders.to_vec()));

    let mut follow_ups: Vec<FollowUp<'a>> = waiting.into_iter().map(FollowUp::Wait).collect();
    follow_ups.extend(handed_over);
    follow_ups.extend(recheck(rechecks, now));
    follow_ups.extend(messages.iter().flat_map(|message| reload_later(message, &to_reload)));
    follow_ups.extend(messages.iter().flat_map(|message| park(message, &parked)));
    follow_ups
}

/// Groups orders by attempts and back-off, because a message counts attempts for all its orders together.
fn recheck(rechecks: &[Recheck], now: OffsetDateTime) -> Vec<FollowUp<'static>> {
    let mut groups: BTreeMap<(&Attempts, Duration), Vec<&Recheck>> = BTreeMap::new();
    for recheck in rechecks {
        groups
            .entry((&recheck.attempts, recheck.when.back_off))
            .or_default()
            .push(recheck);
    }

    let mut follow_ups = Vec::new();
    for ((attempts, back_off), rechecks) in groups {
        let due = |recheck: &&Recheck| Deadline::at(recheck.when.not_before);
        for group in coalesce(rechecks, due, now, RECHECK_WINDOW, GATEWAY_ORDERS_MAX) {
            let not_before = group.last().map_or(now, |latest| latest.when.not_before);
            let orders = group
                .into_iter()
                .map(|recheck| (recheck.id.clone().into(), recheck.deadline))
                .collect();
            let when = RetryTime { not_before, back_off };
            follow_ups.push(FollowUp::Recheck {
                orders,
                attempts: attempts.clone(),
                when,
            });
        }
    }

    follow_ups
}

/// Returns the follow-ups for the orders of a message that must be loaded again. Orders stay together, with the latest
/// of their times, unless one would inherit the attempts of another, or would wait although it has not failed.
fn reload_later<'a>(
    message: &'a TimeoutMessage,
    to_reload: &HashMap<&TimeoutId, (&Attempts, RetryTime)>,
) -> Vec<FollowUp<'a>> {
    let mut groups: BTreeMap<(u32, bool), Vec<TimeoutId>> = BTreeMap::new();
    for id in message.content.iter().flat_map(|content| &content.ids) {
        let Some((attempts, when)) = to_reload.get(id) else {
            continue;
        };

        let orders = groups.entry((attempts.made, *when == RetryTime::AT_ONCE)).or_default();
        if !orders.contains(id) {
            orders.push(id.clone());
        }
    }

    let follow_up = |orders: Vec<TimeoutId>| {
        let (attempts, when) = orders
            .iter()
            .map(|id| to_reload[id])
            .max_by_key(|(_, when)| when.nominal())?;
        Some(FollowUp::ReloadLater {
            message,
            orders,
            attempts: attempts.clone(),
            when,
        })
    };
    groups.into_values().filter_map(follow_up).collect()
}

/// Returns the follow-ups that park parts of this message: entries that name no order, and orders that cannot be
/// handled. Parts with the same reason and detail are parked together. The message is parked unchanged if it names no
/// order, or if all of it fails in the same way, so that it can be read again after a setting was corrected.
fn park<'a>(message: &'a TimeoutMessage, parked: &HashMap<&TimeoutId, (ParkReason, &str)>) -> Vec<FollowUp<'a>> {
    let park_part = |part, reason, detail| FollowUp::Park {
        message,
        part,
        reason,
        detail,
    };

    let content = match &message.content {
        Ok(content) => content,
        Err(error) => return vec![park_part(ParkedPart::Whole, error.reason(), error.to_string())],
    };
    if content.ids.is_empty()
        && let Some(entry) = content.bad_entries.first()
    {
        return vec![park_part(
            ParkedPart::Whole,
            entry.error.reason(),
            entry.error.to_string(),
        )];
    }

    let mut entries: BTreeMap<(ParkReason, String), Vec<&RawValue>> = BTreeMap::new();
    for entry in &content.bad_entries {
        entries
            .entry((entry.error.reason(), entry.error.to_string()))
            .or_default()
            .push(&entry.json);
    }

    // A set, because a message may name an order twice.
    let mut orders: BTreeMap<(ParkReason, &str), BTreeSet<&TimeoutId>> = BTreeMap::new();
    for id in &content.ids {
        if let Some(why) = parked.get(id) {
            orders.entry(*why).or_default().insert(id);
        }
    }

    let is_whole = content.bad_entries.is_empty() && content.ids.iter().all(|id| parked.contains_key(id));
    if is_whole && orders.len() == 1 {
        return orders
            .into_keys()
            .map(|(reason, detail)| park_part(ParkedPart::Whole, reason, detail.to_owned()))
            .collect();
    }

    let mut follow_ups = Vec::new();
    for ((reason, detail), entries) in entries {
        follow_ups.push(park_part(ParkedPart::Entries(entries), reason, detail));
    }
    for ((reason, detail), orders) in orders {
        let part = ParkedPart::Orders(orders.into_iter().collect());
        follow_ups.push(park_part(part, reason, detail.to_owned()));
    }
    follow_ups
}

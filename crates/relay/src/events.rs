//! Turns claimed events into messages.

use std::borrow::Cow;

use broker::{Event, OutgoingMessage};
use order::{Deadline, OrderId, ParkReason};
use serde::Deserialize;
use serde_json::value::RawValue;
use trace::TraceParent;

use crate::claim::{ClaimedEvent, UnsendableRow};
use crate::publication::Publication;
use crate::trail::TrailEntry;

/// Event type of rows that hold a list of events. Each event still gets a message of its own, because otherwise every
/// consumer would have to support lists.
const BATCH: &str = "batch";

/// Event in such a list, as the store's `close_orders.sql`, `record_payments.sql` and `fire.sql` write it.
#[derive(Deserialize)]
struct BatchEntry<'a> {
    #[serde(borrow)]
    event: Cow<'a, str>,
    #[serde(borrow)]
    id: Cow<'a, str>,
    #[serde(borrow)]
    order_id: Cow<'a, str>,
    #[serde(borrow)]
    time: Cow<'a, str>,
    #[serde(borrow)]
    data: &'a RawValue,
}

/// Returns the messages for these events, with `source` as their CloudEvents source, and the rows that are invalid.
/// With `with_trail`, each event also gets an entry for the history of its order (`trail.rs`).
pub(crate) fn publications(
    claimed: &[ClaimedEvent],
    source: &str,
    with_trail: bool,
) -> (Vec<Publication>, Vec<UnsendableRow>) {
    let (mut publications, mut unsendable) = (Vec::with_capacity(claimed.len()), Vec::new());
    for row in claimed {
        let mut trail = Vec::new();
        match messages(row, source, with_trail.then_some(&mut trail)) {
            Ok(messages) => publications.push(Publication {
                rows: vec![row.id],
                messages,
                trail,
                probe: None,
            }),
            Err((reason, detail)) => unsendable.push(UnsendableRow {
                id: row.id,
                reason,
                detail,
            }),
        }
    }
    (publications, unsendable)
}

/// Returns one message per event of the row, or the reason and the detail with which the row is to be parked.
fn messages(
    row: &ClaimedEvent,
    source: &str,
    mut trail: Option<&mut Vec<TrailEntry>>,
) -> Result<Vec<OutgoingMessage>, (ParkReason, String)> {
    let not_json = |error: serde_json::Error| (ParkReason::NotJson, error.to_string());
    let traceparent = row
        .traceparent
        .as_ref()
        .and_then(|text| text.parse::<TraceParent>().ok());
    let mut message = |kind: &str, id: &str, order: &str, time, data: &RawValue| {
        if let Some(trail) = trail.as_deref_mut() {
            trail.push(TrailEntry {
                subject: order.to_owned(),
                detail: kind.to_owned(),
                at: row.claimed_at,
            });
        }
        let order = OrderId::new(order).map_err(|error| (ParkReason::IllegalOrderId, error.to_string()))?;
        Ok(Event {
            id,
            source,
            kind,
            subject: &order,
            time,
            data,
            traceparent: traceparent.as_ref(),
        }
        .into())
    };
    if row.event != BATCH {
        let data = serde_json::from_str(&row.data).map_err(not_json)?;
        return Ok(vec![message(
            &row.event,
            &row.event_id,
            &row.order_id,
            Deadline::at(row.due_at),
            data,
        )?]);
    }
    let entries: Vec<BatchEntry<'_>> = serde_json::from_str(&row.data).map_err(not_json)?;
    let mut entry_message = |entry: &BatchEntry<'_>| {
        let time = entry
            .time
            .parse()
            .map_err(|error: order::BadDeadline| (ParkReason::NotJson, error.to_string()))?;
        message(&entry.event, &entry.id, &entry.order_id, time, entry.data)
    };
    entries.iter().map(&mut entry_message).collect()
}

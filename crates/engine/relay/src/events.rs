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

/// Event type of rows that contain a list of events. Each event still gets a separate message, because otherwise every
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
    let mut publications = Vec::with_capacity(claimed.len());
    let mut unsendable = Vec::new();

    for row in claimed {
        match publication(row, source, with_trail) {
            Ok(publication) => publications.push(publication),
            Err(row) => unsendable.push(row),
        }
    }

    (publications, unsendable)
}

/// Returns a publication with one message per event of the row. Fails if any of the events is invalid.
fn publication(row: &ClaimedEvent, source: &str, with_trail: bool) -> Result<Publication, UnsendableRow> {
    let traceparent: Option<TraceParent> = row.traceparent.as_ref().and_then(|text| text.parse().ok());
    let mut messages = Vec::new();
    let mut trail = Vec::new();

    let mut add_event = |kind: &str, id: &str, order_id: &str, time, data: &RawValue| {
        let subject =
            OrderId::new(order_id).map_err(|error| UnsendableRow::new(row.id, ParkReason::IllegalOrderId, &error))?;
        messages.push(OutgoingMessage::from(Event {
            id,
            source,
            kind,
            subject: &subject,
            time,
            data,
            traceparent: traceparent.as_ref(),
        }));

        if with_trail {
            trail.push(TrailEntry {
                subject: order_id.to_owned(),
                detail: kind.to_owned(),
                at: row.claimed_at,
            });
        }
        Ok(())
    };

    if row.event == BATCH {
        let entries: Vec<BatchEntry<'_>> = parse_data(row)?;
        for entry in entries {
            let time = entry
                .time
                .parse::<Deadline>()
                .map_err(|error| UnsendableRow::new(row.id, ParkReason::NotJson, &error))?;
            add_event(&entry.event, &entry.id, &entry.order_id, time, entry.data)?;
        }
    } else {
        let data = parse_data(row)?;
        add_event(&row.event, &row.event_id, &row.order_id, Deadline::at(row.due_at), data)?;
    }

    Ok(Publication {
        rows: vec![row.id],
        messages,
        trail,
        probe: None,
    })
}

fn parse_data<'a, T: Deserialize<'a>>(row: &'a ClaimedEvent) -> Result<T, UnsendableRow> {
    serde_json::from_str(&row.data).map_err(|error| UnsendableRow::new(row.id, ParkReason::NotJson, &error))
}

//! The recorded steps in the technical details of an order. They merge its timeline (log, refunds, timers), operators'
//! actions, parked messages, and the trail: the steps that relay, worker and webhooks have recorded in the step log.

use helpdesk::ActionDescription;
use store::monitoring::ActionRow;
use store::parked::ParkedEntry;
use time::OffsetDateTime;

use super::records::OrderRecords;
use crate::format::plain;
use crate::layout::Layout;
use crate::page::parked::selection::operator_of;
use crate::text::order::Texts;

/// A past event of an order.
pub(super) struct HistoryEntry {
    pub(super) at: OffsetDateTime,
    pub(super) title: String,
    pub(super) detail: String,
    pub(super) actor: String,
    /// CSS class for the colour: `good`, `warn`, `bad` or `plain`.
    pub(super) tone: &'static str,
}

/// Returns all past events of an order, the oldest first.
pub(super) fn history(records: &OrderRecords, layout: &Layout) -> Vec<HistoryEntry> {
    let texts = Texts::of(layout.language());
    let mut entries = Vec::new();

    for entry in &records.timeline {
        let actor = match &entry.operator {
            Some(name) => format!("{} · {name}", entry.actor),
            None => entry.actor.clone(),
        };
        let (title, tone) = timeline_title(&entry.what, texts);
        let detail = if entry.detail == entry.what { "" } else { &entry.detail };
        entries.push(HistoryEntry::new(entry.at, title, detail, &actor, tone));
    }

    for row in &records.steps {
        let (title, tone) = trail_title(&row.step, texts);
        entries.push(HistoryEntry::new(row.at, title, &row.detail, &row.actor, tone));
    }

    entries.extend(records.actions.iter().map(|row| action_entry(row, layout)));
    entries.extend(records.parked.iter().flat_map(|row| parked_entries(row, texts)));

    // The sort is stable, so entries of the same time keep their order.
    entries.sort_by_key(|entry| entry.at);
    entries
}

impl HistoryEntry {
    fn new(at: OffsetDateTime, title: &str, detail: &str, actor: &str, tone: &'static str) -> Self {
        Self {
            at,
            title: plain(title),
            detail: plain(detail),
            actor: plain(actor),
            tone,
        }
    }
}

fn action_entry(row: &ActionRow, layout: &Layout) -> HistoryEntry {
    let (tone, _) = layout.action_state(row);
    let description = ActionDescription::of(row, &layout.locale());
    let detail = description.detail.as_deref().unwrap_or_default();

    HistoryEntry::new(row.at, &description.summary(), detail, &row.action.operator, tone)
}

/// Returns when a message was parked and, if an operator has handled it, when and how.
fn parked_entries(row: &ParkedEntry, texts: Texts) -> Vec<HistoryEntry> {
    let detail = match &row.detail {
        Some(detail) => format!("#{} {}: {detail}", row.id, row.reason),
        None => format!("#{} {}", row.id, row.reason),
    };

    // `first_at` is the timestamp of the message, which has only whole seconds, and so may precede the steps that led
    // to it. `last_at` is exact, but moves if the message is parked again.
    let at = row.last_at.min(row.first_at.saturating_add(time::Duration::SECOND));
    let mut entries = vec![HistoryEntry::new(at, texts.history_parked(), &detail, "", "bad")];

    // A message in the state `held` is still waiting for an operator.
    if row.state != "held"
        && let Some(at) = row.changed_at
    {
        let title = if row.state == "dropped" {
            texts.history_dropped()
        } else {
            texts.history_requeued()
        };
        let note = row.note.as_deref().unwrap_or_default();
        let operator = operator_of(row.changed_by.as_deref().unwrap_or_default());
        entries.push(HistoryEntry::new(at, title, note, operator, "plain"));
    }
    entries
}

/// Returns title and tone for an entry of the order's timeline.
fn timeline_title(event: &str, texts: Texts) -> (&str, &'static str) {
    match event {
        "created" => (texts.history_created(), "plain"),
        "deadline moved" => (texts.history_deadline_moved(), "plain"),
        "paid" => (texts.history_paid(), "good"),
        "cancelled" => (texts.history_cancelled(), "plain"),
        "unclassified" => (texts.history_unclassified(), "plain"),
        "closed" => (texts.history_closed(), "plain"),
        "pending" => (texts.history_pending(), "plain"),
        "refund recorded" => (texts.history_refund_recorded(), "warn"),
        "entry opened" => (texts.history_entry_opened(), "warn"),
        "entry resolved" => (texts.history_resolved(), "plain"),
        "refund succeeded" => (texts.history_refund_succeeded(), "good"),
        "trade not found" => (texts.history_trade_not_found(), "warn"),
        "timer armed" => (texts.history_timer_armed(), "plain"),
        "timer fired" => (texts.history_timer_fired(), "plain"),
        "timer cancelled" => (texts.history_timer_cancelled(), "plain"),
        other => (other, "plain"),
    }
}

/// Returns title and tone for a step of the trail.
fn trail_title(step: &str, texts: Texts) -> (&str, &'static str) {
    match step {
        "relayed" => (texts.history_relayed(), "plain"),
        "announced" => (texts.history_announced(), "plain"),
        "came" => (texts.history_received(), "plain"),
        "sent_on" => (texts.history_forwarded(), "plain"),
        "asked" => (texts.history_queried(), "plain"),
        "blocked" => (texts.history_blocked(), "warn"),
        "notified" => (texts.history_notified(), "plain"),
        "refund" => (texts.history_refund(), "plain"),
        "delivered" => (texts.history_delivered(), "plain"),
        "undelivered" => (texts.history_undelivered(), "warn"),
        other => (other, "plain"),
    }
}

//! The history on an order's page. It merges the order's timeline (log, refunds, timers), its payments, operators'
//! actions, parked messages, and the trail: the steps that relay, worker and webhooks have recorded in the step log.

use store::{ActionRow, ParkedEntry};
use time::OffsetDateTime;

use super::records::OrderRecords;
use crate::format::plain;
use crate::layout::Layout;
use crate::text::Texts;

/// A past event of an order.
pub(super) struct HistoryEntry {
    pub(super) at: OffsetDateTime,
    pub(super) title: String,
    pub(super) detail: String,
    pub(super) actor: String,
    /// CSS class for the colour: `good`, `warn`, `bad` or `plain`.
    pub(super) tone: &'static str,
    pub(super) href: Option<String>,
}

/// Returns all past events of an order, the oldest first.
pub(super) fn history(records: &OrderRecords, l: &Layout) -> Vec<HistoryEntry> {
    let t = l.t;
    let mut entries = Vec::new();
    for entry in &records.timeline {
        let actor = entry
            .operator
            .as_ref()
            .map_or_else(|| entry.actor.clone(), |name| format!("{} · {name}", entry.actor));
        let (title, tone) = timeline_title(&entry.what, t);
        let detail = if entry.detail == entry.what { "" } else { &entry.detail };
        entries.push(HistoryEntry::new(entry.at, title, detail, &actor, tone));
    }
    // `prepay` is `none` as long as the gateway has not been called to create the trade.
    let payments = records.order.iter().flat_map(|order| &order.payments);
    for payment in payments.filter(|payment| payment.prepay != "none") {
        let title = t.history_payment_begun;
        entries.push(HistoryEntry::new(
            payment.begun_at,
            title,
            &payment.trade_no,
            &payment.gateway,
            "plain",
        ));
    }
    for row in &records.steps {
        let (title, tone) = trail_title(&row.step, t);
        entries.push(HistoryEntry::new(row.at, title, &row.detail, &row.actor, tone));
    }
    entries.extend(records.actions.iter().map(|row| action_entry(row, l)));
    entries.extend(records.parked.iter().flat_map(|row| parked_entries(row, l)));
    // The sort is stable, so entries of the same time keep their order.
    entries.sort_by_key(|entry| entry.at);
    entries
}

impl HistoryEntry {
    fn new(at: OffsetDateTime, title: &str, detail: &str, actor: &str, tone: &'static str) -> Self {
        Self {
            at,
            title: title.to_owned(),
            detail: plain(detail),
            actor: plain(actor),
            tone,
            href: None,
        }
    }
}

fn action_entry(row: &ActionRow, l: &Layout) -> HistoryEntry {
    let (tone, state) = l.action_state(row);
    let after = row
        .after
        .as_deref()
        .map(|after| format!(": {after}"))
        .unwrap_or_default();
    let note = row
        .action
        .note
        .as_deref()
        .map(|note| format!(" ({note})"))
        .unwrap_or_default();
    let detail = format!("{} {state}{after}{note}", row.action.action);
    HistoryEntry::new(row.at, l.t.history_operator, &detail, &row.action.operator, tone)
}

/// Returns when a message was parked and, if an operator has handled it, when and how.
fn parked_entries(row: &ParkedEntry, l: &Layout) -> Vec<HistoryEntry> {
    let href = Some(l.link(&format!("/console/parked/{}", row.id)));
    let detail = row
        .detail
        .as_deref()
        .map(|detail| format!(": {detail}"))
        .unwrap_or_default();
    // `first_at` is the timestamp of the message, which has only whole seconds, and so may precede the steps that led
    // to it. `last_at` is exact, but moves if the message is parked again.
    let at = row.last_at.min(row.first_at.saturating_add(time::Duration::SECOND));
    let parked = HistoryEntry::new(at, l.t.history_parked, &format!("{}{detail}", row.reason), "", "bad");
    let mut entries = vec![HistoryEntry {
        href: href.clone(),
        ..parked
    }];
    // A message in the state `held` is still waiting for an operator.
    if let Some(at) = row.changed_at.filter(|_| row.state != "held") {
        let title = if row.state == "dropped" {
            l.t.history_dropped
        } else {
            l.t.history_requeued
        };
        let (note, operator) = (
            row.note.as_deref().unwrap_or_default(),
            row.changed_by.as_deref().unwrap_or_default(),
        );
        entries.push(HistoryEntry {
            href,
            ..HistoryEntry::new(at, title, note, operator, "plain")
        });
    }
    entries
}

/// Returns title and tone for an entry of the order's timeline.
fn timeline_title<'a>(what: &'a str, t: &Texts) -> (&'a str, &'static str) {
    match what {
        "created" => (t.history_created, "plain"),
        "deadline moved" => (t.history_deadline_moved, "plain"),
        "paid" => (t.history_paid, "good"),
        "cancelled" => (t.history_cancelled, "plain"),
        "closed" => (t.history_closed, "plain"),
        "pending" => (t.history_pending, "plain"),
        "refund recorded" => (t.history_refund_recorded, "warn"),
        "entry resolved" => (t.history_resolved, "plain"),
        "refund succeeded" => (t.history_refund_succeeded, "good"),
        "trade not found" => (t.history_trade_not_found, "warn"),
        "timer armed" => (t.history_timer_armed, "plain"),
        "timer fired" => (t.history_timer_fired, "plain"),
        "timer cancelled" => (t.history_timer_cancelled, "plain"),
        other => (other, "plain"),
    }
}

/// Returns title and tone for a step of the trail.
fn trail_title<'a>(step: &'a str, t: &Texts) -> (&'a str, &'static str) {
    match step {
        "relayed" => (t.history_relayed, "plain"),
        "announced" => (t.history_announced, "plain"),
        "came" => (t.history_received, "plain"),
        "sent_on" => (t.history_forwarded, "plain"),
        "asked" => (t.history_queried, "plain"),
        "blocked" => (t.history_blocked, "warn"),
        "notified" => (t.history_notified, "plain"),
        "refund" => (t.history_refund, "plain"),
        "delivered" => (t.history_delivered, "plain"),
        "undelivered" => (t.history_undelivered, "warn"),
        other => (other, "plain"),
    }
}

//! The prediction on an order's page of what happens to it next. The trail (`records.steps`) is the past: steps that
//! processes have recorded, such as `relayed` (published by the relay) and `sent_on` (published again by a worker).

#[cfg(test)]
mod tests;

use helpdesk::Locale;
use order::{Deadline, Hop, Lanes, TimerState};
use shop::OrderView;
use store::money::{RecordStatus, RefundRecord};
use time::OffsetDateTime;

use super::records::OrderRecords;
use crate::format::money;
use crate::text::order::Texts;

/// An event that is expected to happen to an order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct NextStep {
    /// Expected time. `None` means that the step waits for a process.
    pub(super) at: Option<OffsetDateTime>,
    pub(super) text: String,
}

impl NextStep {
    fn new(at: Option<OffsetDateTime>, text: impl Into<String>) -> Self {
        Self { at, text: text.into() }
    }
}

/// `RunningRoles` states for each role whether any running process has it. `None` means that the database has not
/// responded yet.
#[derive(Clone, Copy)]
pub(super) struct RunningRoles {
    pub(super) relay: Option<bool>,
    pub(super) worker: Option<bool>,
}

/// Time after the deadline by which the sweep has checked the order with its default settings: it leaves an overdue
/// order to its message for one minute, and runs every half minute.
const SWEPT_AFTER: time::Duration = time::Duration::seconds(90);

/// Maximum number of lanes that a message is predicted to pass.
const HOPS_MAX: usize = 32;

/// Predicts the next steps. Those that wait for a process come first, the others follow by time.
pub(super) fn next_steps(records: &OrderRecords, roles: RunningRoles, lanes: &Lanes, locale: &Locale) -> Vec<NextStep> {
    let (now, texts) = (locale.now, Texts::of(locale.language));
    let mut steps = outbox_steps(records, roles, texts);

    match &records.order {
        Some(order) if records.awaits_deadline => {
            steps.extend(payment_steps(order, locale));
            steps.extend(pending_steps(order, records, lanes, now, texts));
        }
        Some(order) if order.status != "pending" && !records.is_dry_run => {
            steps.extend(payment_steps(order, locale));
        }
        _ => {}
    }

    steps.extend(refund_steps(&records.refunds, roles, locale));
    for timer in records.timers.iter().filter(|timer| timer.state == TimerState::Armed) {
        steps.push(NextStep::new(Some(timer.due_at), texts.next_timer(&timer.id)));
    }

    steps.sort_by_key(|step| step.at.unwrap_or(OffsetDateTime::UNIX_EPOCH));
    steps
}

/// Returns the steps for the order's timeouts and events that wait in the outbox.
fn outbox_steps(records: &OrderRecords, roles: RunningRoles, texts: Texts) -> Vec<NextStep> {
    let mut steps = Vec::new();
    if records.outbox_timeouts > 0 {
        steps.push(NextStep::new(None, texts.next_outbox()));
    }
    if records.outbox_events > 0 {
        let text = texts.next_outbox_events(records.outbox_events);
        steps.push(NextStep::new(None, text));
    }

    if !steps.is_empty() && roles.relay == Some(false) {
        steps.push(NextStep::new(None, texts.next_no_relay()));
    }
    steps
}

/// Returns a step for each trade that may still be paid.
fn payment_steps(order: &OrderView, locale: &Locale) -> Vec<NextStep> {
    let (now, texts) = (locale.now, Texts::of(locale.language));
    let future_deadline = (order.payment_deadline > now).then_some(order.payment_deadline);

    let mut steps = Vec::new();
    for payment in order.payments.iter().filter(|payment| payment.state == "open") {
        let (trade, gateway) = (&payment.trade_no, locale.gateway(&payment.gateway));
        let (at, text) = match order.status.as_str() {
            // The gateway was never called for this trade, so it is not queried.
            "pending" if payment.prepay == "none" => continue,
            "pending" => {
                let early_or_due = future_deadline.map(|deadline| payment.ask_at.clamp(now, deadline));
                (early_or_due, texts.next_query_at_deadline(trade, gateway))
            }
            _ => (Some(payment.ask_at.max(now)), texts.next_query(trade, gateway)),
        };
        steps.push(NextStep::new(at, text));
    }
    steps
}

/// Returns a step for each unfinished refund.
fn refund_steps(refunds: &[RefundRecord], roles: RunningRoles, locale: &Locale) -> Vec<NextStep> {
    let texts = Texts::of(locale.language);
    let mut steps: Vec<NextStep> = refunds
        .iter()
        .filter_map(|refund| refund_step(refund, locale))
        .collect();

    if roles.worker == Some(false) && steps.iter().any(|step| step.at.is_some()) {
        steps.push(NextStep::new(None, texts.next_no_refunder()));
    }
    steps
}

fn refund_step(refund: &RefundRecord, locale: &Locale) -> Option<NextStep> {
    let texts = Texts::of(locale.language);
    let amount = money(refund.amount_minor?, refund.currency.as_deref()?);
    let gateway = locale.gateway(&refund.gateway);

    let text = match refund.status {
        RecordStatus::Refunded | RecordStatus::Resolved(_) | RecordStatus::NeedsOperator => return None,
        RecordStatus::Requested => texts.next_refund_request(&refund.trade_no, amount, gateway),
        RecordStatus::Processing => texts.next_refund_query(&refund.trade_no, amount, gateway),
    };
    Some(NextStep::new(Some(refund.times.next_attempt_at), text))
}

/// Returns the steps of a pending order: its remaining lanes, its deadline and the sweep.
fn pending_steps(
    order: &OrderView,
    records: &OrderRecords,
    lanes: &Lanes,
    now: OffsetDateTime,
    texts: Texts,
) -> Vec<NextStep> {
    let due = order.payment_deadline;
    if due <= now {
        return Vec::new();
    }

    let mut steps = Vec::new();
    // Lanes can be predicted only if no timeout of the order waits in the outbox.
    if records.outbox_timeouts == 0 {
        let exits = lane_exits(published_at(order, records), due, lanes);
        for exit in exits.into_iter().filter(|exit| exit.at > now) {
            let text = match exit.next_lane {
                Some(lane) => texts.next_hop(&lane),
                None => texts.next_lane().to_owned(),
            };
            steps.push(NextStep::new(Some(exit.at), text));
        }
    }

    steps.push(NextStep::new(Some(due), texts.next_due()));
    steps.push(NextStep::new(due.checked_add(SWEPT_AFTER), texts.next_sweep()));
    steps
}

/// Returns when the order's message was last published. The trail can lack that step; then the order's creation is the
/// best estimate.
fn published_at(order: &OrderView, records: &OrderRecords) -> OffsetDateTime {
    let published = records
        .steps
        .iter()
        .rev()
        .find(|row| matches!(row.step.as_str(), "relayed" | "sent_on"));
    published.map_or(order.created_at, |row| row.at)
}

/// The moment at which a message leaves a lane.
struct LaneExit {
    at: OffsetDateTime,
    /// `None` after the last lane: a worker then buffers the order until its deadline.
    next_lane: Option<String>,
}

/// Predicts the route of a message that was published at `at`.
fn lane_exits(mut at: OffsetDateTime, due: OffsetDateTime, lanes: &Lanes) -> Vec<LaneExit> {
    let mut exits: Vec<LaneExit> = Vec::new();
    while exits.len() < HOPS_MAX {
        let hop = lanes.choose(Deadline::at(due).remaining(at));
        let Hop::Lane { lane, .. } = hop else { break };
        if let Some(last) = exits.last_mut() {
            last.next_lane = Some(lane.to_string());
        }

        at += hop.wait();
        exits.push(LaneExit { at, next_lane: None });
    }
    exits
}

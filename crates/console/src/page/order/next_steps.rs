//! The prediction on an order's page of what happens to it next. The trail (`records.steps`) is the past: steps that
//! processes have recorded, such as `relayed` (published by the relay) and `sent_on` (published again by a worker).

#[cfg(test)]
mod tests;

use order::{Deadline, Hop, Lanes, TimerState};
use shop::{OrderView, PaymentView};
use store::RefundRecord;
use time::OffsetDateTime;

use super::records::OrderRecords;
use crate::format::money;
use crate::text::{Texts, fill};

/// An event that is expected to happen to an order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct NextStep {
    /// Expected time. `None` means that the step waits for a process or an operator.
    pub(super) at: Option<OffsetDateTime>,
    pub(super) text: String,
    pub(super) href: Option<String>,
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

/// Predicts the next steps. Those that wait for a process or an operator come first, the others follow by time.
pub(super) fn next_steps(
    records: &OrderRecords,
    roles: RunningRoles,
    lanes: &Lanes,
    now: OffsetDateTime,
    t: &Texts,
) -> Vec<NextStep> {
    let mut steps = outbox_steps(records.in_outbox, roles, t);
    for row in records.parked.iter().filter(|row| row.state == "held") {
        let text = fill(t.next_parked, &[&row.id, &row.reason]);
        steps.push(NextStep {
            at: None,
            text,
            href: Some(format!("/console/parked/{}", row.id)),
        });
    }
    if let Some(order) = &records.order {
        steps.extend(payment_steps(order, now, t));
        if order.status == "pending" {
            steps.extend(pending_steps(order, records, roles, lanes, now, t));
        }
    }
    steps.extend(refund_steps(&records.refunds, roles, t));
    for timer in records.timers.iter().filter(|timer| timer.state == TimerState::Armed) {
        steps.push(NextStep {
            at: Some(timer.due_at),
            text: fill(t.next_timer, &[&timer.id]),
            href: None,
        });
    }
    if steps.is_empty() && records.order.is_some() {
        steps.push(NextStep {
            at: None,
            text: t.next_nothing.to_owned(),
            href: None,
        });
    }
    steps.sort_by_key(|step| step.at.unwrap_or(OffsetDateTime::UNIX_EPOCH));
    steps
}

/// Returns the steps for the order's timeouts and events that wait in the outbox, given their numbers.
fn outbox_steps((timeouts, events): (i64, i64), roles: RunningRoles, t: &Texts) -> Vec<NextStep> {
    let mut steps = Vec::new();
    if timeouts > 0 {
        steps.push(NextStep {
            at: None,
            text: t.next_outbox.to_owned(),
            href: None,
        });
    }
    if events > 0 {
        steps.push(NextStep {
            at: None,
            text: fill(t.next_outbox_events, &[&events]),
            href: None,
        });
    }
    if timeouts + events > 0 && roles.relay == Some(false) {
        steps.push(NextStep {
            at: None,
            text: t.next_no_relay.to_owned(),
            href: Some("/console/processes".to_owned()),
        });
    }
    steps
}

/// Returns a step for each trade that may still bring money.
fn payment_steps(order: &OrderView, now: OffsetDateTime, t: &Texts) -> Vec<NextStep> {
    let step = |payment: &PaymentView| {
        let (at, text) = match order.status.as_str() {
            // The gateway was never called for this trade, so it is not queried.
            "pending" if payment.prepay == "none" => return None,
            "pending" => (
                Some(order.payment_deadline).filter(|due| *due > now),
                t.next_query_at_deadline,
            ),
            _ => (Some(payment.ask_at.max(now)), t.next_query),
        };
        Some(NextStep {
            at,
            text: fill(text, &[&payment.trade_no, &payment.gateway]),
            href: None,
        })
    };
    order
        .payments
        .iter()
        .filter(|payment| payment.state == "open")
        .filter_map(step)
        .collect()
}

/// Returns a step for each refund that has not ended.
fn refund_steps(refunds: &[RefundRecord], roles: RunningRoles, t: &Texts) -> Vec<NextStep> {
    let step = |refund: &RefundRecord| {
        let text = match refund.state.as_str() {
            "succeeded" => return None,
            "needs_person" => {
                let text = fill(t.next_refund_operator, &[&refund.refund_no]);
                return Some(NextStep {
                    at: None,
                    text,
                    href: Some("/console/refunds".to_owned()),
                });
            }
            "requested" => t.next_refund_request,
            _ => t.next_refund_query,
        };
        let amount = refund.amount_minor.zip(refund.currency.as_ref());
        let amount = amount.map_or(t.not_known.to_owned(), |(minor, currency)| money(minor, currency));
        let text = fill(text, &[&refund.trade_no, &amount, &refund.gateway]);
        Some(NextStep {
            at: Some(refund.next_attempt_at),
            text,
            href: None,
        })
    };
    let mut steps: Vec<NextStep> = refunds.iter().filter_map(step).collect();
    if roles.worker == Some(false) && steps.iter().any(|step| step.at.is_some()) {
        let href = Some("/console/processes".to_owned());
        steps.push(NextStep {
            at: None,
            text: t.next_no_refunder.to_owned(),
            href,
        });
    }
    steps
}

/// Returns the steps of a pending order: its remaining lanes, its deadline and the sweep. For an overdue order, it
/// returns why the order is still pending.
fn pending_steps(
    order: &OrderView,
    records: &OrderRecords,
    roles: RunningRoles,
    lanes: &Lanes,
    now: OffsetDateTime,
    t: &Texts,
) -> Vec<NextStep> {
    let due = order.payment_deadline;
    if due <= now {
        // If a worker has postponed the order, the last step of the trail has the reason.
        let postponed = records
            .steps
            .last()
            .filter(|row| row.step == "sent_on")
            .map(|row| row.detail.as_str());
        let text = fill(t.next_past, &[&postponed.unwrap_or(t.next_past_worker)]);
        let mut steps = vec![NextStep {
            at: None,
            text,
            href: None,
        }];
        if roles.worker == Some(false) {
            let href = Some("/console/processes".to_owned());
            steps.push(NextStep {
                at: None,
                text: t.next_no_worker.to_owned(),
                href,
            });
        }
        return steps;
    }
    let mut steps = Vec::new();
    // Lanes can be predicted only if no timeout of the order waits in the outbox.
    if records.in_outbox.0 == 0 {
        for (at, next_lane) in hops(published_at(order, records), due, lanes)
            .into_iter()
            .filter(|(at, _)| *at > now)
        {
            let text = next_lane.map_or_else(|| t.next_lane.to_owned(), |lane| fill(t.next_hop, &[&lane]));
            steps.push(NextStep {
                at: Some(at),
                text,
                href: None,
            });
        }
    }
    steps.push(NextStep {
        at: Some(due),
        text: t.next_due.to_owned(),
        href: None,
    });
    steps.push(NextStep {
        at: due.checked_add(SWEPT_AFTER),
        text: t.next_sweep.to_owned(),
        href: None,
    });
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

/// Returns one pair for each lane that a message published at `at` passes: the time when it leaves the lane, and the
/// name of the next lane. The last pair has no next lane, because a worker then receives the message and holds it until
/// the deadline.
fn hops(mut at: OffsetDateTime, due: OffsetDateTime, lanes: &Lanes) -> Vec<(OffsetDateTime, Option<String>)> {
    let mut hops: Vec<(OffsetDateTime, Option<String>)> = Vec::new();
    while hops.len() < HOPS_MAX {
        let hop = lanes.choose(Deadline::at(due).remaining(at));
        let Hop::Lane { lane, .. } = hop else { break };
        if let Some(last) = hops.last_mut() {
            last.1 = Some(lane.to_string());
        }
        at += hop.wait();
        hops.push((at, None));
    }
    hops
}

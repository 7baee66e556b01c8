//! The prediction on an order's page of what happens to it next. The trail (`records.steps`) is the past: steps that
//! processes have recorded, such as `relayed` (published by the relay) and `sent_on` (published again by a worker).

use order::{Deadline, Hop, Lanes, TimerState};
use shop::OrderView;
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
        steps.push(NextStep { at: None, text, href: Some(format!("/console/parked/{}", row.id)) });
    }
    match &records.order {
        Some(order) if order.status == "pending" => steps.extend(pending_steps(order, records, roles, lanes, now, t)),
        Some(order) => {
            for payment in order.payments.iter().filter(|payment| payment.state == "open") {
                let text = fill(t.next_query, &[&payment.trade_no, &payment.gateway]);
                steps.push(NextStep { at: Some(payment.ask_at.max(now)), text, href: None });
            }
        }
        None => {}
    }
    for refund in &records.refunds {
        match refund.state.as_str() {
            "succeeded" => {}
            "needs_person" => {
                let text = fill(t.next_refund_operator, &[&refund.refund_no]);
                steps.push(NextStep { at: None, text, href: Some("/console/refunds".to_owned()) });
            }
            state => {
                let amount = refund.amount_minor.zip(refund.currency.as_ref());
                let amount = amount.map_or(t.not_known.to_owned(), |(minor, currency)| money(minor, currency));
                let text = if state == "requested" { t.next_refund_request } else { t.next_refund_query };
                let text = fill(text, &[&refund.trade_no, &amount, &refund.gateway]);
                steps.push(NextStep { at: Some(refund.next_attempt_at.max(now)), text, href: None });
            }
        }
    }
    for timer in records.timers.iter().filter(|timer| timer.state == TimerState::Armed) {
        steps.push(NextStep { at: Some(timer.due_at), text: fill(t.next_timer, &[&timer.id]), href: None });
    }
    if steps.is_empty() && records.order.is_some() {
        steps.push(NextStep { at: None, text: t.next_nothing.to_owned(), href: None });
    }
    steps.sort_by_key(|step| step.at.unwrap_or(OffsetDateTime::UNIX_EPOCH));
    steps
}

/// Returns the steps for the order's timeouts and events that wait in the outbox, given their numbers.
fn outbox_steps((timeouts, events): (i64, i64), roles: RunningRoles, t: &Texts) -> Vec<NextStep> {
    let mut steps = Vec::new();
    if timeouts > 0 {
        steps.push(NextStep { at: None, text: t.next_outbox.to_owned(), href: None });
    }
    if events > 0 {
        steps.push(NextStep { at: None, text: fill(t.next_outbox_events, &[&events]), href: None });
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
        let postponed = records.steps.last().filter(|row| row.step == "sent_on").map(|row| row.detail.as_str());
        let text = fill(t.next_past, &[&postponed.unwrap_or(t.next_past_worker)]);
        let mut steps = vec![NextStep { at: None, text, href: None }];
        if roles.worker == Some(false) {
            let href = Some("/console/processes".to_owned());
            steps.push(NextStep { at: None, text: t.next_no_worker.to_owned(), href });
        }
        return steps;
    }
    let mut steps = Vec::new();
    // Lanes can be predicted only if no timeout of the order waits in the outbox.
    if records.in_outbox.0 == 0 {
        for (at, next_lane) in hops(published_at(order, records), due, lanes).into_iter().filter(|(at, _)| *at > now) {
            let text = next_lane.map_or_else(|| t.next_lane.to_owned(), |lane| fill(t.next_hop, &[&lane]));
            steps.push(NextStep { at: Some(at), text, href: None });
        }
    }
    steps.push(NextStep { at: Some(due), text: t.next_due.to_owned(), href: None });
    steps.push(NextStep { at: due.checked_add(SWEPT_AFTER), text: t.next_sweep.to_owned(), href: None });
    steps
}

/// Returns when the order's message was last published. The trail can lack that step; then the order's creation is the
/// best estimate.
fn published_at(order: &OrderView, records: &OrderRecords) -> OffsetDateTime {
    let published = records.steps.iter().rev().find(|row| matches!(row.step.as_str(), "relayed" | "sent_on"));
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

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::text::EN;

    const RUNNING: RunningRoles = RunningRoles { relay: Some(true), worker: Some(true) };

    fn at(s: u64) -> OffsetDateTime {
        OffsetDateTime::UNIX_EPOCH + Duration::from_secs(1_700_000_000 + s)
    }

    fn order(status: &str, due_in_s: u64) -> OrderRecords {
        let order = OrderView {
            id: order::OrderId::new("A-1").unwrap(),
            status: status.to_owned(),
            amount_minor: 1,
            currency: "CNY".to_owned(),
            payment_deadline: at(due_in_s),
            has_deadline: true,
            overdue: false,
            created_at: at(0),
            paid_at: None,
            closed_at: None,
            transaction_id: None,
            payments: Vec::new(),
            items: Vec::new(),
            log: Vec::new(),
        };
        OrderRecords { order: Some(order), ..OrderRecords::default() }
    }

    /// Returns the steps with their times in seconds after `at(0)`.
    fn steps(records: &OrderRecords, roles: RunningRoles, now: OffsetDateTime) -> Vec<(Option<i64>, String)> {
        let steps = next_steps(records, roles, &Lanes::standard(&[]), now, &EN).into_iter();
        steps.map(|step| (step.at.map(|at| at.unix_timestamp() - 1_700_000_000), step.text)).collect()
    }

    #[test]
    fn a_pending_order_passes_its_lanes_and_is_then_due() {
        let order = order("pending", 1_800);
        let steps_at_start = steps(&order, RUNNING, at(1));
        let last: Vec<&str> = steps_at_start.iter().rev().take(3).map(|(_, text)| text.as_str()).collect();
        assert_eq!(last, [EN.next_sweep, EN.next_due, EN.next_lane]);
        let times: Vec<i64> = steps_at_start.iter().filter_map(|(at, _)| *at).collect();
        assert!(times.is_sorted() && times.iter().all(|at| *at > 1), "{steps_at_start:?}");
        let received = steps_at_start.iter().find(|(_, text)| text == EN.next_lane).unwrap().0.unwrap();
        assert!((1_780..1_800).contains(&received), "a worker receives it some seconds early: {received}");
        assert_eq!(steps(&order, RUNNING, at(1_799)).len(), 2, "the worker holds it");
    }

    #[test]
    fn steps_that_wait_for_a_process_come_first() {
        let in_outbox = OrderRecords { in_outbox: (1, 2), ..order("pending", 10) };
        let waiting = steps(&in_outbox, RunningRoles { relay: Some(false), ..RUNNING }, at(1));
        assert!(
            waiting[0].1 == EN.next_outbox && waiting[1].1.contains("2 events") && waiting[2].1 == EN.next_no_relay,
            "{waiting:?}"
        );
        let overdue = steps(&order("pending", 10), RunningRoles { worker: Some(false), ..RUNNING }, at(20));
        assert!(overdue[0].1.contains(EN.next_past_worker) && overdue[1].1 == EN.next_no_worker, "{overdue:?}");
    }

    #[test]
    fn a_closed_order_has_no_next_steps() {
        assert_eq!(steps(&order("closed", 10), RUNNING, at(20)), [(None, EN.next_nothing.to_owned())]);
    }
}

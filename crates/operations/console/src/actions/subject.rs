//! The subject of an action, which is the order, refund or other object that it concerns, and the page that shows its
//! result.

use helpdesk::Action;
use store::monitoring::NewAction;
use support::plural::counted;

use crate::access::Visitor;
use crate::format::{encode, order_path};
use crate::page::parked::selection::back_path;
use crate::parameters::Parameters;
use crate::reference::is_console_path;

/// Length at which a subject is truncated.
const SUBJECT_CHARACTERS_MAX: usize = 200;

/// Builds the row for `operator_actions`. `action` is `None` if a rejected request names no known action.
pub(crate) fn new_record(visitor: &Visitor, action: Option<Action>, form: &Parameters) -> NewAction {
    NewAction {
        operator: visitor.name.clone(),
        role: visitor.role.as_str().to_owned(),
        address: visitor.address.clone(),
        action: action.map_or_else(|| "unknown".to_owned(), Action::name),
        subject: action.map_or_else(|| "-".to_owned(), |action| subject(action, form)),
        note: None,
        before: None,
        total: None,
    }
}

/// Returns the subject of an action. A form may contain any fields, so the subject is read from the same field as the
/// action reads: the row then names the object that is really changed.
fn subject(action: Action, form: &Parameters) -> String {
    let field = |name| sanitize(form.exact(name).unwrap_or("-"));

    match action {
        Action::OrderClose | Action::OrderExtend | Action::OrderLook => field("order"),
        Action::ParkedRequeue | Action::ParkedDrop | Action::ParkedRestore => parked_subject(form),
        Action::RefundResolve
        | Action::RefundRetry
        | Action::PaymentAccept
        | Action::PaymentReturn
        | Action::PaymentCheck => field("refund_no"),
        Action::PaymentAssign | Action::PaymentDismiss => field("transaction_id"),
        Action::CircuitProbe | Action::EndpointStop | Action::EndpointResume => field("name"),
        Action::ProcessForget => field("process"),
        Action::TimerFire | Action::TimerCancel => field("timer"),
        Action::ClosingPause | Action::ClosingResume | Action::DoctorRun | Action::AuditRun => "-".to_owned(),
    }
}

/// Returns the path of the page that shows the result of an action.
pub(super) fn result_page(action: Action, form: &Parameters) -> String {
    match action {
        Action::OrderClose | Action::OrderExtend | Action::OrderLook => {
            order_path(form.exact("order").unwrap_or_default())
        }
        Action::ParkedRequeue | Action::ParkedDrop | Action::ParkedRestore => back_path(form),
        Action::RefundResolve
        | Action::RefundRetry
        | Action::PaymentAccept
        | Action::PaymentReturn
        | Action::PaymentCheck
        | Action::PaymentAssign
        | Action::PaymentDismiss => {
            let back = form.optional("back").filter(|path| is_console_path(path));
            back.unwrap_or("/console/attention").to_owned()
        }
        Action::CircuitProbe | Action::EndpointStop | Action::EndpointResume => "/console/gateways".to_owned(),
        Action::ClosingPause | Action::ClosingResume => "/console".to_owned(),
        Action::ProcessForget => "/console/processes".to_owned(),
        Action::TimerFire | Action::TimerCancel => timers_path(form),
        Action::DoctorRun => "/console/doctor".to_owned(),
        Action::AuditRun => "/console/audit".to_owned(),
    }
}

/// Returns the path of the page that lists the form's timer. A timer's ID has the form `KIND:SUBJECT`.
fn timers_path(form: &Parameters) -> String {
    match form.exact("timer").and_then(|timer| timer.split_once(':')) {
        Some((_, subject)) => format!("/console/timers?subject={}", encode(subject)),
        None => "/console/timers".to_owned(),
    }
}

/// Returns the subject of an action on parked messages: the ID of a single message, the number of several, or the
/// reason for parking if a whole group is selected.
fn parked_subject(form: &Parameters) -> String {
    match form.numbers("id").as_slice() {
        [] => sanitize(form.get("reason")),
        [id] => format!("#{id}"),
        ids => counted(ids.len(), "message"),
    }
}

/// Removes control characters, which PostgreSQL may reject, and limits the length. A form can contain anything.
fn sanitize(text: &str) -> String {
    text.chars()
        .filter(|c| !c.is_control())
        .take(SUBJECT_CHARACTERS_MAX)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_recorded_subject_is_the_one_that_is_changed() {
        let form = Parameters::parse(b"order=A-1&refund_no=r-7&name=shop&timer=sms:1&reason=not_json&id=3&id=4");
        for (action, expected) in [
            (Action::OrderClose, "A-1"),
            (Action::RefundResolve, "r-7"),
            (Action::EndpointStop, "shop"),
            (Action::TimerFire, "sms:1"),
            (Action::ParkedDrop, "2 messages"),
            (Action::AuditRun, "-"),
        ] {
            assert_eq!(subject(action, &form), expected);
        }
    }

    #[test]
    fn subject_of_a_parked_group_is_its_reason() {
        let form = Parameters::parse(b"order=A-1&reason=not_json&until=9");
        assert_eq!(subject(Action::ParkedDrop, &form), "not_json");
    }

    #[test]
    fn control_characters_are_removed_from_the_subject() {
        let form = Parameters::parse(b"order=A%00%0A-1");
        assert_eq!(subject(Action::OrderClose, &form), "A-1");
    }
}

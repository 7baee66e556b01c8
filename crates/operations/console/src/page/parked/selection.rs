//! Selection of parked messages, as the confirmation page and the actions read it from their parameters.

use order::ParkReason;
use store::parked::ParkedFilter;
use worker::ParkedSelection;

use crate::parameters::Parameters;

/// Returns the messages that a form or a query selects: those with the given IDs, or those of a reason up to an ID.
/// `None` means that none are selected, never that all are.
pub(crate) fn selected_messages(parameters: &Parameters) -> Option<ParkedSelection> {
    let ids = parameters.numbers("id");
    if !ids.is_empty() {
        return Some(ParkedSelection {
            filter: ParkedFilter {
                ids,
                ..ParkedFilter::default()
            },
            until: i64::MAX,
        });
    }

    let reason = parameters.optional("reason")?;
    let until = parameters.optional("until")?.parse().ok()?;

    let filter = ParkedFilter {
        reason: Some(reason.to_owned()),
        ..ParkedFilter::default()
    };
    Some(ParkedSelection { filter, until })
}

/// Returns the path of the page on which the messages were selected.
pub(crate) fn back_path(parameters: &Parameters) -> String {
    match parameters.numbers("id").as_slice() {
        [id] => format!("/console/parked/{id}"),
        _ => "/console/parked".to_owned(),
    }
}

/// Returns the text that an action stores in the column `changed_by` of the messages that it changes. The text includes
/// the action's ID, so that an undo can select these messages.
pub(crate) fn changed_by(operator: &str, action: i64) -> String {
    format!("{operator} (action {action})")
}

/// Returns the operator's name from the column `changed_by`.
pub(crate) fn operator_of(changed_by: &str) -> &str {
    changed_by
        .rsplit_once(" (action ")
        .map_or(changed_by, |(operator, _)| operator)
}

/// Returns false if the fault is in the bytes of the message, so that it would only be parked again.
pub(super) fn can_requeue(reason: &str) -> bool {
    !matches!(
        reason.parse(),
        Ok(ParkReason::TooLarge
            | ParkReason::NotUtf8
            | ParkReason::NotCompressed
            | ParkReason::JavaSerialized
            | ParkReason::NotJson
            | ParkReason::TooManyOrders
            | ParkReason::IllegalTimerId
            | ParkReason::IllegalCommand
            | ParkReason::EventTooLarge)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_incomplete_form_selects_no_messages() {
        for incomplete in [
            "",
            "id=",
            "reason=unknown_order",
            "until=7",
            "reason=&until=7",
            "reason=a&until=x",
        ] {
            assert!(
                selected_messages(&Parameters::parse(incomplete.as_bytes())).is_none(),
                "{incomplete}"
            );
        }
    }

    #[test]
    fn reason_and_until_select_a_group() {
        let group = selected_messages(&Parameters::parse(b"reason=a&until=7")).unwrap();

        assert_eq!(group.filter.reason.as_deref(), Some("a"));
        assert_eq!(group.until, 7);
    }

    #[test]
    fn ids_take_precedence_over_the_reason() {
        let by_id = selected_messages(&Parameters::parse(b"reason=a&until=7&id=3&id=4")).unwrap();

        assert_eq!(by_id.filter.ids, [3, 4]);
        assert_eq!(by_id.filter.reason, None);
    }
}

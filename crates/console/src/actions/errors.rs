//! Classification of the errors that actions return.

use helpdesk::ActionError;
use shop::OrderError;

/// Returns the reason that readers get for an error. An action sets it by returning an [`ActionError`], or with
/// [`explained`].
pub(super) fn reason_of(error: &anyhow::Error) -> ActionError {
    if let Some(reason) = error.downcast_ref::<ActionError>() {
        return reason.clone();
    }

    error
        .downcast_ref::<OrderError>()
        .map_or(ActionError::Unexpected, ActionError::from)
}

/// Returns an error with a reason for readers, and a message that becomes its technical detail.
pub(super) fn explained(reason: ActionError, message: impl std::fmt::Display) -> anyhow::Error {
    anyhow::Error::new(reason).context(message.to_string())
}

/// Returns the error for a form field that cannot be parsed.
pub(super) fn invalid_form(message: impl std::fmt::Display) -> anyhow::Error {
    explained(ActionError::InvalidForm, message)
}

//! Classification of the errors that actions return.

use axum::response::Response;
use helpdesk::ActionError;
use order_actions::ChangeError;
use shop::OrderError;
use worker::CheckError;

use crate::console::Console;
use crate::page::failure;
use crate::page_request::PageRequest;

/// Returns the page that explains why an action was not started. `back` is the path of the page with its form.
pub(super) async fn failed(console: &Console, page: PageRequest, error: &anyhow::Error, back: &str) -> Response {
    failure::failed(console, page, &reason_of(error), &error.to_string(), back).await
}

/// Returns the reason that readers get for an error. An action sets it by returning an [`ActionError`], or with
/// [`explained`].
pub(super) fn reason_of(error: &anyhow::Error) -> ActionError {
    if let Some(reason) = error.downcast_ref::<ActionError>() {
        return reason.clone();
    }
    match error.downcast_ref::<ChangeError>() {
        Some(ChangeError::Rejected(reason)) => return reason.clone(),
        Some(ChangeError::Order(error)) => return error.into(),
        Some(ChangeError::Read(CheckError::UnknownOrder(id))) => return ActionError::UnknownOrder(id.to_string()),
        Some(ChangeError::Read(CheckError::Busy(..) | CheckError::Invalid(..))) => return ActionError::NotSynced,
        _ => {}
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

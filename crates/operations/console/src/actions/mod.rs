//! Actions of operators: [`Action`] lists them, and each has its function in the file of its topic.
//! `action_request.rs` writes every action into `operator_actions` before it runs and when it has ended.

mod action_request;
mod checks;
mod circuits;
mod confirmation;
mod decision;
mod errors;
mod orders;
mod parked;
mod pause;
mod processes;
mod refunds;
mod subject;
mod timers;
mod unknown_payments;

use std::pin::Pin;

use anyhow::Result;
use axum::response::{IntoResponse, Redirect, Response};
use helpdesk::Action;
use http::StatusCode;

use self::action_request::ActionId;
pub(crate) use self::action_request::ActionRequest;
pub(crate) use self::confirmation::confirm;
use self::errors::failed;
pub(crate) use self::subject::new_record;
use self::subject::result_page;

/// Runs the action of a submitted form and redirects to the page that shows its result.
pub(crate) async fn run(request: ActionRequest) -> Response {
    // At a double click, the browser drops its first connection, which would cancel an action that runs in the handler.
    let tasks = request.console.context.tasks.clone();
    let response = tasks.spawn(respond(request)).await;

    response.unwrap_or_else(|_| StatusCode::INTERNAL_SERVER_ERROR.into_response())
}

async fn respond(mut request: ActionRequest) -> Response {
    let started = async {
        if matches!(
            request.action,
            Action::OrderClose | Action::OrderExtend | Action::OrderLook
        ) {
            orders::identify(&mut request).await?;
        }
        dispatch(&request).await
    };
    let started = started.await;

    let back = result_page(request.action, &request.form);
    let id = match started {
        Ok(id) => id,
        Err(error) => return failed(&request.console, request.page, &error, &back).await,
    };

    // The snapshot is renewed first, so that the page shows the effect.
    request.console.snapshots.renew().await;

    let separator = if back.contains('?') { '&' } else { '?' };
    Redirect::to(&request.page.link(&format!("{back}{separator}done={id}"))).into_response()
}

/// Returns the future that runs the action. Each is boxed, because a single future for all actions would exceed a
/// thread's stack in a debug build.
fn dispatch(request: &ActionRequest) -> Pin<Box<dyn Future<Output = Result<ActionId>> + Send + '_>> {
    match request.action {
        Action::OrderClose => Box::pin(orders::close(request)),
        Action::OrderExtend => Box::pin(orders::extend(request)),
        Action::OrderLook => Box::pin(orders::check_again(request)),
        Action::ClosingPause => Box::pin(request.execute(request.record(), pause::pause(request))),
        Action::ClosingResume => Box::pin(pause::resume(request)),
        Action::ParkedRequeue | Action::ParkedDrop | Action::ParkedRestore => Box::pin(parked::run(request)),
        Action::RefundResolve => Box::pin(refunds::resolve(request)),
        Action::RefundRetry => Box::pin(refunds::retry(request)),
        Action::PaymentAccept | Action::PaymentReturn => Box::pin(refunds::decide(request)),
        Action::PaymentCheck => Box::pin(request.execute(request.record(), refunds::check(request))),
        Action::PaymentAssign => Box::pin(request.execute(request.record(), unknown_payments::assign(request))),
        Action::PaymentDismiss => Box::pin(request.execute(request.record(), unknown_payments::dismiss(request))),
        Action::CircuitProbe => Box::pin(request.execute(request.record(), circuits::probe(request))),
        Action::EndpointStop => Box::pin(request.execute(request.record(), circuits::stop(request))),
        Action::EndpointResume => Box::pin(request.execute(request.record(), circuits::resume(request))),
        Action::ProcessForget => Box::pin(request.execute(request.record(), processes::forget(request))),
        Action::TimerFire => Box::pin(request.execute(request.record(), timers::fire(request))),
        Action::TimerCancel => Box::pin(request.execute(request.record(), timers::cancel(request))),
        Action::DoctorRun | Action::AuditRun => Box::pin(checks::run(request)),
    }
}

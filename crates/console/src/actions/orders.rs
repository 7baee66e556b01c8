use std::sync::Arc;
use std::time::Duration;

use axum::response::Response;
use order::{Deadline, Operator, OrderId};
use shop::OrderView;
use store::Actor;

use super::action::Action;
use super::recorded_action::{RecordedAction, error_text, execute};
use crate::console::Console;
use crate::format::order_path;
use crate::page::failure;
use crate::page_request::PageRequest;
use crate::parameters::Parameters;

/// Maximum time for which the response waits for a close. The close itself continues.
const CLOSE_WAIT_MAX: Duration = Duration::from_secs(2);

/// Maximum extension of a deadline in one step: a year.
const EXTENSION_MINUTES_MAX: u64 = 525_600;

pub(super) async fn close(console: Arc<Console>, request: PageRequest, form: &Parameters) -> Response {
    let (id, view, action) = match prepare(&console, Action::OrderClose, form).await {
        Ok(prepared) => prepared,
        Err(why) => return failed(&console, request, form, &why).await,
    };
    let (operator, reason) = (operator(&request), reason(form, "closed from the console"));
    let work = async {
        console.check_orders_are_local()?;
        if view.status != "pending" {
            return Err(format!("the order is {}", view.status));
        }
        let mut connection = console.context.pool.get().await.map_err(error_text)?;
        shop::make_due(&mut connection, &id, &reason, Some(&operator)).await.map_err(error_text)?;
        drop(connection);
        if let Some(passive) = &console.context.passive {
            let actor = Actor { name: "console".to_owned(), reason: reason.clone(), operator: Some(operator.clone()) };
            passive.settle_if_due(&id, Some(actor), CLOSE_WAIT_MAX).await;
        }
        current_state(&console, &id).await
    };
    execute(&console, request, action, work).await
}

pub(super) async fn extend(console: Arc<Console>, request: PageRequest, form: &Parameters) -> Response {
    let (id, view, action) = match prepare(&console, Action::OrderExtend, form).await {
        Ok(prepared) => prepared,
        Err(why) => return failed(&console, request, form, &why).await,
    };
    let (operator, reason) = (operator(&request), reason(form, "extended from the console"));
    let work = async {
        console.check_orders_are_local()?;
        let minutes = form.get("minutes").parse().ok().filter(|minutes| (1..=EXTENSION_MINUTES_MAX).contains(minutes));
        let minutes = minutes.ok_or_else(|| format!("extend by 1 to {EXTENSION_MINUTES_MAX} minutes"))?;
        let extension = time::Duration::seconds(i64::try_from(minutes * 60).unwrap_or(0));
        let deadline = view.due_at().checked_add(extension).ok_or("the new deadline is too far away")?;
        let mut connection = console.context.pool.get().await.map_err(error_text)?;
        shop::extend(&mut connection, &id, Deadline::at(deadline), &reason, Some(&operator))
            .await
            .map_err(error_text)?;
        drop(connection);
        current_state(&console, &id).await
    };
    execute(&console, request, action, work).await
}

/// Publishes a timeout message for an order, so that a worker checks it now. The order closes only if it is due.
pub(super) async fn check_again(console: Arc<Console>, request: PageRequest, form: &Parameters) -> Response {
    let (id, _, action) = match prepare(&console, Action::OrderLook, form).await {
        Ok(prepared) => prepared,
        Err(why) => return failed(&console, request, form, &why).await,
    };
    let work = async {
        let mut connection = console.context.pool.get().await.map_err(error_text)?;
        let now = database::read_clock(&mut connection).await.map_err(error_text)?;
        outbox::arm(&mut connection, &id, Deadline::at(now)).await.map_err(error_text)?;
        Ok("a worker checks the order in a moment".to_owned())
    };
    execute(&console, request, action, work).await
}

/// Loads the order of a form, because its current state is recorded before it is changed.
async fn prepare(
    console: &Console,
    action: Action,
    form: &Parameters,
) -> Result<(OrderId, OrderView, RecordedAction), String> {
    let id = OrderId::new(form.exact("order").unwrap_or_default()).map_err(error_text)?;
    let mut connection = console.context.pool.get().await.map_err(error_text)?;
    let view = shop::show(&mut connection, &id).await.map_err(error_text)?;
    let mut recorded = RecordedAction::new(action, form, order_path(id.as_str()));
    recorded.note = recorded.note.or_else(|| form.optional("why").map(str::to_owned));
    recorded.before = Some(state_text(&view));
    Ok((id, view, recorded))
}

async fn current_state(console: &Console, id: &OrderId) -> Result<String, String> {
    let mut connection = console.context.pool.get().await.map_err(error_text)?;
    Ok(state_text(&shop::show(&mut connection, id).await.map_err(error_text)?))
}

fn state_text(view: &OrderView) -> String {
    format!("{}, due at {}", view.status, Deadline::at(view.due_at()))
}

fn operator(request: &PageRequest) -> Operator {
    Operator { kind: "operator".to_owned(), name: request.visitor.name.clone() }
}

fn reason(form: &Parameters, default: &str) -> String {
    form.optional("why").map_or_else(|| default.to_owned(), |why| why.chars().take(500).collect())
}

async fn failed(console: &Console, request: PageRequest, form: &Parameters, why: &str) -> Response {
    let back = order_path(form.exact("order").unwrap_or_default());
    failure::failed(console, request, why, &back).await
}

use std::sync::Arc;

use axum::response::Response;
use broker::{Broker, Publisher};
use store::{OperatorActions, ParkedFilter, ParkedState, ParkedTable};
use worker::{ParkedSelection, RequeueResult, move_parked, requeue};

use super::action::Action;
use super::recorded_action::{RecordedAction, execute_in_background, signed};
use crate::console::Console;
use crate::page::failure;
use crate::page::parked::selection::{back_path, selected_messages};
use crate::page_request::PageRequest;
use crate::parameters::Parameters;
use crate::text::Texts;

/// Requeues, drops or restores the messages of a form.
pub(super) async fn run(console: Arc<Console>, request: PageRequest, action: Action, form: &Parameters) -> Response {
    let back = back_path(form);
    let (choice, subject) = match choice(&console, request.texts(), form).await {
        Ok(choice) => choice,
        Err(why) => return failure::failed(&console, request, &why, &back).await,
    };
    let table = ParkedTable::new(console.context.client.clone());
    let state = if action == Action::ParkedRestore { ParkedState::Dropped } else { ParkedState::Held };
    let total = match table.count_up_to(&choice.filter, state, choice.until, i64::MAX).await {
        Ok(total) => total,
        Err(error) => return failure::failed(&console, request, &error.to_string(), &back).await,
    };
    let mut recorded = RecordedAction { total: Some(total), ..RecordedAction::new(action, form, back) };
    if let Some(subject) = subject {
        recorded.subject = subject;
    }
    match (action, console.context.broker.clone()) {
        (Action::ParkedRequeue, Some(broker)) => requeued(console, request, recorded, (table, choice), broker).await,
        (Action::ParkedRequeue, None) => {
            let why = request.texts().why_no_broker;
            failure::failed(&console, request, why, &recorded.back).await
        }
        (Action::ParkedRestore, _) => {
            let states = (ParkedState::Dropped, ParkedState::Held);
            moved(console, request, recorded, (table, choice), states, "restored").await
        }
        _ => {
            let states = (ParkedState::Held, ParkedState::Dropped);
            moved(console, request, recorded, (table, choice), states, "dropped").await
        }
    }
}

/// Returns the messages of a form. An undo also returns its subject, because its form contains only the number of the
/// action that dropped them.
async fn choice(console: &Console, t: &Texts, form: &Parameters) -> Result<(ParkedSelection, Option<String>), String> {
    let Some(undone) = form.optional("undo") else {
        let choice = selected_messages(form).ok_or(t.nothing_chosen)?;
        return Ok((choice, None));
    };
    let id: i64 = undone.parse().map_err(|_| "no such action".to_owned())?;
    let action =
        OperatorActions::new(console.context.client.clone()).get(id).await.map_err(|error| error.to_string())?;
    let action = action.filter(|row| row.action.action == Action::ParkedDrop.name()).ok_or("no such action")?;
    let filter = ParkedFilter { changed_by: Some(changed_by(&action.action.operator, id)), ..ParkedFilter::default() };
    Ok((ParkedSelection { filter, until: i64::MAX }, Some(format!("action {id}"))))
}

async fn requeued(
    console: Arc<Console>,
    request: PageRequest,
    recorded: RecordedAction,
    (table, choice): (ParkedTable, ParkedSelection),
    broker: Broker,
) -> Response {
    let (operator, confirm_timeout) = (request.visitor.name.clone(), console.context.confirm_timeout);
    execute_in_background(console, request, recorded, move |id, progress| async move {
        let mut publisher = Publisher::new(broker, Publisher::SHARED, confirm_timeout);
        let RequeueResult { count, unknown, ended } =
            requeue(&table, &mut publisher, &choice, &changed_by(&operator, id), &progress).await;
        publisher.close().await;
        let count = signed(count);
        let result = match (ended, unknown) {
            (Err(error), _) => Err(format!("{count} requeued before this error: {error}")),
            (Ok(()), Some(kind)) => Err(format!("{count} requeued; the others stay parked: {kind}")),
            (Ok(()), None) => Ok(format!("{count} requeued")),
        };
        (result, count)
    })
    .await
}

async fn moved(
    console: Arc<Console>,
    request: PageRequest,
    recorded: RecordedAction,
    (table, choice): (ParkedTable, ParkedSelection),
    states: (ParkedState, ParkedState),
    done: &'static str,
) -> Response {
    let operator = request.visitor.name.clone();
    execute_in_background(console, request, recorded, move |id, progress| async move {
        match move_parked(&table, &choice, states, &changed_by(&operator, id), &progress).await {
            Ok(count) => (Ok(format!("{count} {done}")), signed(count)),
            Err(error) => {
                let checked = progress.handled();
                (Err(format!("{checked} checked before this error: {error}")), signed(checked))
            }
        }
    })
    .await
}

/// Returns the value of `changed_by` in the rows of one action. An undo finds all rows of that action by it.
fn changed_by(operator: &str, action: i64) -> String {
    format!("{operator} (action {action})")
}

//! Actions on parked messages. They run in the background, because there may be many. A message in the state
//! `ParkedState::OnHold` waits for an operator.

use std::sync::Arc;

use anyhow::{Context, Result};
use broker::Publisher;
use helpdesk::{Action, ActionError, ActionResult};
use store::monitoring::{NewAction, OperatorActions};
use store::parked::{ParkedFilter, ParkedState, ParkedTable, ParkedTransition};
use worker::{BulkProgress, ParkedSelection, RequeueResult, move_parked, requeue};

use super::action_request::{ActionId, ActionOutcome, ActionRequest, to_bigint};
use super::errors::explained;
use crate::page::parked::selection::{changed_by, selected_messages};

/// Requeues, drops or restores the messages of a form.
pub(super) async fn run(request: &ActionRequest) -> Result<ActionId> {
    let mut record = request.record();
    let selection = match request.form.optional("undo") {
        None => selected_messages(&request.form).context(ActionError::NothingSelected)?,
        // The button that undoes a drop sends no message IDs, but the ID of that drop action in the field `undo`.
        Some(id) => {
            let id = id.parse().context(ActionError::NothingToUndo)?;
            record.subject = format!("action {id}");
            dropped_by(request, id).await?
        }
    };

    let table = ParkedTable::new(request.console.client());
    let is_restore = request.action == Action::ParkedRestore;
    let from = if is_restore {
        ParkedState::Dropped
    } else {
        ParkedState::OnHold
    };
    let total = table
        .count_up_to(&selection.filter, from, selection.until, i64::MAX)
        .await?;
    record.total = Some(total);

    if request.action == Action::ParkedRequeue {
        return requeue_selected(request, record, table, selection).await;
    }

    let (to, result): (_, fn(u64) -> ActionResult) = if is_restore {
        (ParkedState::OnHold, ActionResult::Restored)
    } else {
        (ParkedState::Dropped, ActionResult::Dropped)
    };
    let transition = ParkedTransition { from, to };

    let operator = record.operator.clone();
    let work = move |id, progress: Arc<BulkProgress>| async move {
        match move_parked(&table, &selection, transition, &changed_by(&operator, id), &progress).await {
            Ok(count) => ActionOutcome {
                result: Ok(result(count)),
                count: to_bigint(count),
            },
            Err(error) => {
                let checked = progress.handled();
                let message = format!("{checked} checked before this error: {error}");
                ActionOutcome {
                    result: Err(explained(ActionError::PartlyChecked(checked), message)),
                    count: to_bigint(checked),
                }
            }
        }
    };
    request.execute_in_background(record, work).await
}

/// Returns the messages that an earlier action has dropped.
async fn dropped_by(request: &ActionRequest, id: ActionId) -> Result<ParkedSelection> {
    let row = OperatorActions::new(request.console.client())
        .get(id)
        .await?
        .filter(|row| row.action.action == Action::ParkedDrop.name())
        .context(ActionError::NothingToUndo)?;

    let filter = ParkedFilter {
        changed_by: Some(changed_by(&row.action.operator, id)),
        ..ParkedFilter::default()
    };
    Ok(ParkedSelection {
        filter,
        until: i64::MAX,
    })
}

async fn requeue_selected(
    request: &ActionRequest,
    record: NewAction,
    table: ParkedTable,
    selection: ParkedSelection,
) -> Result<ActionId> {
    let context = &request.console.context;
    let broker = context.broker.clone().context(ActionError::NoBroker)?;
    let confirm_timeout = context.confirm_timeout;
    let operator = record.operator.clone();

    let work = move |id, progress: Arc<BulkProgress>| async move {
        let mut publisher = Publisher::new(broker, Publisher::SHARED, confirm_timeout);
        let actor = changed_by(&operator, id);
        let RequeueResult { count, unknown, status } =
            requeue(&table, &mut publisher, &selection, &actor, &progress).await;
        publisher.close().await;

        let partly = |message: String| Err(explained(ActionError::PartlyRequeued(count), message));
        let result = match (status, unknown) {
            (Err(error), _) => partly(format!("{count} requeued before this error: {error}")),
            (Ok(()), Some(kind)) => partly(format!("{count} requeued; the others stay parked: {kind}")),
            (Ok(()), None) => Ok(ActionResult::Requeued(count)),
        };
        ActionOutcome {
            result,
            count: to_bigint(count),
        }
    };

    request.execute_in_background(record, work).await
}

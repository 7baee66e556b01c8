//! Actions on an order: close it now, extend its deadline, or check its payment.

use std::time::Duration;

use anyhow::{Result, bail, ensure};
use helpdesk::{ActionError, ActionResult, TradeWarning};
use order::{Deadline, OrderId};
use order_actions::deadline_after;
use shop::{OrderError, OrderView};
use store::monitoring::NewAction;
use store::orders::Actor;
use store::orders::order_checks::CheckedPayment;
use worker::CheckError;

use super::action_request::{ActionId, ActionRequest};
use super::errors::{explained, invalid_form};
use crate::console::Console;

/// Maximum time for which the response waits for a close. The close itself continues.
const CLOSE_WAIT_MAX: Duration = Duration::from_secs(2);

/// Maximum time for which a check waits for the gateway.
const CHECK_WAIT_MAX: Duration = Duration::from_secs(10);

/// Maximum extension of a deadline in one step: a year.
const EXTENSION_MINUTES_MAX: i64 = 525_600;

/// Length at which a reason for the order log is truncated.
const REASON_CHARACTERS_MAX: usize = 500;

/// Closes a pending order by making it due now. The usual rules then apply, so an order that was paid is not closed.
pub(super) async fn close(request: &ActionRequest) -> Result<ActionId> {
    let console = &request.console;
    let deadlines = &console.context.deadlines;
    let id = OrderId::new(request.field("order")).map_err(invalid_form)?;
    let by = actor(request, "closed from the console");

    let work = async {
        deadlines.prepare(&id).await?;
        deadlines.make_due(&mut *deadlines.pool.get().await?, &id, &by).await?;

        let warnings = deadlines.finish_close(&id, by, CLOSE_WAIT_MAX).await?;
        Ok(state(&load(console, &id).await?, warnings))
    };

    request.execute(action_record(request, &id).await?, work).await
}

pub(super) async fn extend(request: &ActionRequest) -> Result<ActionId> {
    let console = &request.console;
    let deadlines = &console.context.deadlines;
    let id = OrderId::new(request.field("order")).map_err(invalid_form)?;
    let by = actor(request, "extended from the console");

    let work = async {
        let minutes: i64 = request.form.get("minutes").parse().unwrap_or(0);
        ensure!(
            (1..=EXTENSION_MINUTES_MAX).contains(&minutes),
            ActionError::InvalidExtension(EXTENSION_MINUTES_MAX)
        );
        deadlines.prepare(&id).await?;

        let mut connection = deadlines.pool.get().await?;
        let to = deadline_after(&mut connection, &id, Duration::from_mins(minutes.unsigned_abs())).await?;
        deadlines.extend(&mut connection, &id, to, &by).await?;
        drop(connection);

        let warnings = deadlines.finish_extension(&id).await?;
        Ok(state(&load(console, &id).await?, warnings))
    };

    request.execute(action_record(request, &id).await?, work).await
}

/// Queries the gateway about an order, as `overdue order check` does. The order closes only if it is due.
pub(super) async fn check_again(request: &ActionRequest) -> Result<ActionId> {
    let id = OrderId::new(request.field("order")).map_err(invalid_form)?;
    let Some(checker) = &request.console.context.checker else {
        return pass_to_worker(request, id).await;
    };

    let work = async {
        let report = match checker.check(&id, CHECK_WAIT_MAX).await {
            Err(CheckError::UnknownOrder(id)) => bail!(ActionError::UnknownOrder(id.to_string())),
            report => report?,
        };

        match report.payment {
            CheckedPayment::Paid | CheckedPayment::NotCredited => Ok(ActionResult::CheckedPaid),
            CheckedPayment::InProgress => Ok(ActionResult::CheckedInProgress),
            CheckedPayment::Unpaid => Ok(ActionResult::CheckedUnpaid),
            CheckedPayment::NoTrade => Ok(ActionResult::CheckedNoTrade),
            CheckedPayment::Unknown => Err(explained(ActionError::PaymentUnknown, report.detail())),
        }
    };

    request.execute(action_record(request, &id).await?, work).await
}

/// Publishes a timeout message for an order, in a process that has no access to the gateways.
async fn pass_to_worker(request: &ActionRequest, id: OrderId) -> Result<ActionId> {
    // An order without a copy may be on hold, and must not get a message.
    load(&request.console, &id).await?;
    let record = action_record(request, &id).await?;

    let work = async {
        let mut connection = request.console.context.pool.get().await?;
        let now = database::read_clock(&mut connection).await?;
        outbox::arm(&mut connection, &id, Deadline::at(now)).await?;
        Ok(ActionResult::CheckRequested)
    };

    request.execute(record, work).await
}

/// Builds the row for `operator_actions`, with the order's state before the action.
async fn action_record(request: &ActionRequest, id: &OrderId) -> Result<NewAction> {
    let console = &request.console;
    let mut record = request.record();
    record.note = record.note.or_else(|| request.form.optional("why").map(str::to_owned));

    record.before = match shop::show(&mut *console.context.pool.get().await?, id).await {
        // A remote order may have no copy yet.
        Err(OrderError::Unknown(_)) if console.has_remote_orders() => None,
        order => Some(state(&order?, Vec::new()).stored_text()),
    };
    Ok(record)
}

async fn load(console: &Console, id: &OrderId) -> Result<OrderView> {
    Ok(shop::show(&mut *console.context.pool.get().await?, id).await?)
}

fn state(order: &OrderView, warnings: Vec<TradeWarning>) -> ActionResult {
    ActionResult::OrderChanged {
        status: order.status.clone(),
        deadline: order.payment_deadline,
        warnings,
    }
}

/// Returns the author for the order log. The reason is the text of the form field `why`, or else `default_reason`.
fn actor(request: &ActionRequest, default_reason: &str) -> Actor {
    let reason = request.form.optional("why").unwrap_or(default_reason);

    Actor {
        name: "console".to_owned(),
        reason: reason.chars().take(REASON_CHARACTERS_MAX).collect(),
        operator: Some(request.operator()),
    }
}

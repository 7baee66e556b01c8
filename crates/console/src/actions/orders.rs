//! Actions on an order: close it now, extend its deadline, or check its payment.

use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use helpdesk::{ActionError, ActionResult};
use order::{Deadline, OrderId};
use shop::OrderView;
use store::{Actor, CheckedPayment, NewAction};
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
    let id = OrderId::new(request.field("order")).map_err(invalid_form)?;
    let order = load(console, &id).await?;
    let record = action_record(request, &order);
    let operator = request.operator();
    let reason = reason(request, "closed from the console");

    let work = async {
        console.check_orders_are_local()?;
        ensure!(order.status == "pending", ActionError::NotPending(order.status.clone()));

        shop::make_due(&mut *console.context.pool.get().await?, &id, &reason, Some(&operator)).await?;

        // `PassiveClose` settles the order in this process, so that the response can show the result. Without it, a
        // worker settles the order.
        if let Some(passive) = &console.context.passive {
            let actor = Actor {
                name: "console".to_owned(),
                reason,
                operator: Some(operator),
            };
            passive.settle_if_due(&id, Some(actor), CLOSE_WAIT_MAX).await;
        }

        Ok(state(&load(console, &id).await?))
    };

    request.execute(record, work).await
}

pub(super) async fn extend(request: &ActionRequest) -> Result<ActionId> {
    let console = &request.console;
    let id = OrderId::new(request.field("order")).map_err(invalid_form)?;
    let order = load(console, &id).await?;
    let record = action_record(request, &order);
    let reason = reason(request, "extended from the console");

    let work = async {
        console.check_orders_are_local()?;
        let minutes = request.form.get("minutes").parse().unwrap_or(0);
        ensure!(
            (1..=EXTENSION_MINUTES_MAX).contains(&minutes),
            ActionError::InvalidExtension(EXTENSION_MINUTES_MAX)
        );

        let deadline = order.payment_deadline.checked_add(time::Duration::minutes(minutes));
        let deadline = Deadline::at(deadline.context(ActionError::DeadlineTooFar)?);
        shop::extend(
            &mut *console.context.pool.get().await?,
            &id,
            deadline,
            &reason,
            Some(&request.operator()),
        )
        .await?;

        Ok(state(&load(console, &id).await?))
    };

    request.execute(record, work).await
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

    // A remote order needs no copy.
    let record = if request.console.has_remote_orders() {
        request.record()
    } else {
        action_record(request, &load(&request.console, &id).await?)
    };
    request.execute(record, work).await
}

/// Publishes a timeout message for an order, in a process that has no access to the gateways.
async fn pass_to_worker(request: &ActionRequest, id: OrderId) -> Result<ActionId> {
    let order = load(&request.console, &id).await?;
    let record = action_record(request, &order);

    let work = async {
        let mut connection = request.console.context.pool.get().await?;
        let now = database::read_clock(&mut connection).await?;
        outbox::arm(&mut connection, &id, Deadline::at(now)).await?;
        Ok(ActionResult::CheckRequested)
    };

    request.execute(record, work).await
}

/// Builds the row for `operator_actions`, with the order's state before the action.
fn action_record(request: &ActionRequest, order: &OrderView) -> NewAction {
    let mut record = request.record();
    record.note = record.note.or_else(|| request.form.optional("why").map(str::to_owned));
    record.before = Some(state(order).stored_text());
    record
}

async fn load(console: &Console, id: &OrderId) -> Result<OrderView> {
    Ok(shop::show(&mut *console.context.pool.get().await?, id).await?)
}

fn state(order: &OrderView) -> ActionResult {
    ActionResult::OrderChanged {
        status: order.status.clone(),
        deadline: order.payment_deadline,
    }
}

/// Returns the reason for the order log: the operator's text from the form field `why`, or else `default`.
fn reason(request: &ActionRequest, default: &str) -> String {
    let reason = request.form.optional("why").unwrap_or(default);
    reason.chars().take(REASON_CHARACTERS_MAX).collect()
}

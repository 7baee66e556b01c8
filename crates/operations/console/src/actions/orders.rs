//! Actions on an order: close it now, extend its deadline, or check its payment.

use std::time::Duration;

use anyhow::{Context as _, Error, Result, bail, ensure};
use helpdesk::{ActionError, ActionResult, SearchText, TradeWarning};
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
    let console = &request.console;
    if !console.can_query() {
        // An order without a copy may be on hold, and must not get a message.
        load(console, &id).await?;
        let work = async {
            pass_to_worker(console, &id)
                .await
                .map(|()| ActionResult::CheckRequested)
        };
        return request.execute(action_record(request, &id).await?, work).await;
    }

    let work = async {
        let settling = &console.context.deadlines.checker;
        let checker = match settling {
            Some(checker) => checker.clone(),
            None => console.context.checks.order_checker().await.map_err(Error::msg)?,
        };
        let report = match checker.check(&id, CHECK_WAIT_MAX).await {
            Err(CheckError::UnknownOrder(id)) => bail!(ActionError::UnknownOrder(id.to_string())),
            report => report?,
        };
        if settling.is_none() && report.is_overdue && !report.is_finished() && load(console, &id).await.is_ok() {
            pass_to_worker(console, &id).await?;
        }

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

/// Publishes a timeout message that is due now, so that a worker reads the order.
pub(super) async fn pass_to_worker(console: &Console, id: &OrderId) -> Result<()> {
    let mut connection = console.context.pool.get().await?;
    let now = database::read_clock(&mut connection).await?;

    outbox::arm(&mut connection, id, Deadline::at(now)).await?;
    Ok(())
}

/// Replaces another number in the field `order` by the ID of its order. The console's own forms have IDs, and must not
/// reach another order if theirs was deleted.
pub(super) async fn identify(request: &mut ActionRequest) -> Result<()> {
    let is_own_form = request.page.query.optional("once").is_some();
    let (Ok(text), false) = (SearchText::parse(request.field("order")), is_own_form) else {
        return Ok(());
    };

    let found = request.console.context.helpdesk.search(&text).await?;
    if !found.hits.is_empty() {
        let hit = found.target(&text).context(ActionError::OrderRequired)?;
        request.form.set("order", &hit.order.id);
    }
    Ok(())
}

/// Builds the row for `operator_actions`, with the order's state before the action.
async fn action_record(request: &ActionRequest, id: &OrderId) -> Result<NewAction> {
    let console = &request.console;
    let mut record = request.record();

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

/// Returns the author for the order log. The reason is the note, or else `default_reason`.
fn actor(request: &ActionRequest, default_reason: &str) -> Actor {
    let reason = request.note().unwrap_or(default_reason);

    Actor {
        name: "console".to_owned(),
        reason: reason.chars().take(REASON_CHARACTERS_MAX).collect(),
        operator: Some(request.operator()),
    }
}

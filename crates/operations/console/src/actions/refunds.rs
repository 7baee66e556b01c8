//! Actions on refunds: resolve or retry a refund, and accept, return or check a payment that needs an operator.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use helpdesk::{Action, ActionError, ActionResult, OpenProblems};
use order::OrderId;
use order_actions::{DecisionKind, DecisionRequest, DecisionState};
use shop::PaymentDecision;
use store::StoreError;
use store::money::{RecordStatus, Refunds};
use store::monitoring::NewAction;
use time::OffsetDateTime;

use super::action_request::{ActionId, ActionRequest};
use super::decision::{current_offer, required_note, signed_note};
use super::errors::explained;
use super::orders::pass_to_worker;

/// Maximum time for which the response waits for a gateway or a worker. The work itself continues.
const WAIT_MAX: Duration = Duration::from_secs(5);

const CHECK_POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Marks an entry as resolved outside Overdue. The operator must explain how in a note.
pub(super) async fn resolve(request: &ActionRequest) -> Result<ActionId> {
    let note = signed_note(request)?;
    let refunds = Refunds::new(request.console.client());
    let refund_no = request.field("refund_no");
    let record = action_record(request, &refunds, refund_no).await;

    let work = async {
        let resolve = async |updated_at| refunds.entries().resolve_as_of(refund_no, &note, updated_at).await;
        ensure!(
            change_as_shown(request, &refunds, resolve).await?,
            ActionError::NoWaitingEntry(refund_no.to_owned())
        );
        Ok(ActionResult::Resolved)
    };

    request.execute(record, work).await
}

pub(super) async fn retry(request: &ActionRequest) -> Result<ActionId> {
    let refunds = Refunds::new(request.console.client());
    let refund_no = request.field("refund_no");
    let record = action_record(request, &refunds, refund_no).await;

    let work = async {
        let retry = async |updated_at| Ok(refunds.retry_as_of(refund_no, updated_at).await?.is_some());
        ensure!(
            change_as_shown(request, &refunds, retry).await?,
            ActionError::NotRetryable(refund_no.to_owned())
        );
        Ok(ActionResult::RefundRetried)
    };

    request.execute(record, work).await
}

/// Accepts or returns a payment that Overdue could not credit by itself.
pub(super) async fn decide(request: &ActionRequest) -> Result<ActionId> {
    let reason = required_note(request)?.to_owned();
    let refunds = Refunds::new(request.console.client());
    let refund_no = request.field("refund_no");
    let record = action_record(request, &refunds, refund_no).await;
    let decision = PaymentDecision {
        payment: Some(refund_no.to_owned()),
        reason,
        operator: Some(request.operator()),
    };

    let work = async {
        require_unchanged(request, &refunds).await?;
        let payment = refunds.get(refund_no).await?;
        let payment = payment.with_context(|| ActionError::NoWaitingEntry(refund_no.to_owned()))?;

        // If the gateway has refunded a part of the payment, the operator enters the amount that is left.
        let is_acceptance = request.action == Action::PaymentAccept;
        let rest = request.form.optional("rest_minor").filter(|_| is_acceptance);
        let decision = DecisionRequest {
            order: OrderId::new(&payment.order_id)?,
            kind: if is_acceptance {
                DecisionKind::Accept
            } else {
                DecisionKind::Return
            },
            decision,
            rest_minor: rest.map(str::parse).transpose().context(ActionError::InvalidAmount)?,
        };

        let decisions = &request.console.context.decisions;
        let id = decisions
            .submit_if(&decision, require_unchanged(request, &refunds))
            .await?;
        Ok(match decisions.finish(id, WAIT_MAX).await?.state {
            DecisionState::Rejected(problem) => return Err(explained(ActionError::EntryChanged, problem)),
            DecisionState::Pending(_) => ActionResult::DecisionPending,
            DecisionState::Unverified(_) => ActionResult::DecisionUnverified,
            DecisionState::Applied if !is_acceptance => ActionResult::RefundOrdered,
            DecisionState::Applied if decisions.is_remote().await? => ActionResult::PaymentKept,
            DecisionState::Applied => ActionResult::OrderPaid(payment.order_id),
        })
    };

    request.execute(record, work).await
}

/// Has a worker read the order of an entry again, and waits briefly for the entry to end.
pub(super) async fn check(request: &ActionRequest) -> Result<ActionResult> {
    let context = &request.console.context;
    let refund_no = request.field("refund_no");
    let problems = OpenProblems::new(&context.client);

    let entry = Refunds::new(request.console.client()).get(refund_no).await?;
    let entry = entry.with_context(|| ActionError::NoWaitingEntry(refund_no.to_owned()))?;
    let Some(before) = problems.record(refund_no).await? else {
        return Ok(ActionResult::EntryEnded);
    };

    pass_to_worker(&request.console, &OrderId::new(&entry.order_id)?).await?;
    Refunds::new(request.console.client())
        .groups()
        .request_review(&entry.order_id)
        .await?;

    let started = Instant::now();
    while let Some(current) = problems.record(refund_no).await? {
        if started.elapsed() > WAIT_MAX {
            let is_same = current.record.cause == before.record.cause && current.facts == before.facts;
            return Ok(if is_same {
                ActionResult::EntryUnchanged
            } else {
                ActionResult::EntryRevised
            });
        }
        tokio::time::sleep(CHECK_POLL_INTERVAL).await;
    }
    Ok(ActionResult::EntryEnded)
}

/// Changes an open entry only as the operator has seen it, although a review may revise it at any time. `change` must
/// return false unless the entry still has the given time of its last update.
async fn change_as_shown(
    request: &ActionRequest,
    refunds: &Refunds,
    change: impl AsyncFnOnce(Option<OffsetDateTime>) -> Result<bool, StoreError>,
) -> Result<bool> {
    let last_update = async || -> Result<_> {
        let entry = refunds.get(request.field("refund_no")).await?;
        let open = entry.filter(|entry| entry.status == RecordStatus::NeedsOperator);
        Ok(open.map(|entry| entry.times.updated_at))
    };

    let updated_at = last_update().await?;
    require_unchanged(request, refunds).await?;
    if updated_at.is_some() && change(updated_at).await? {
        return Ok(true);
    }

    ensure!(last_update().await? == updated_at, ActionError::EntryChanged);
    Ok(false)
}

/// Fails if the entry differs from what the operator has seen. Pages send its `revision`; scripts may send its `cause`.
async fn require_unchanged(request: &ActionRequest, refunds: &Refunds) -> Result<()> {
    if request.form.exact("revision").is_some() {
        return current_offer(request).await.map(drop);
    }

    let entry = refunds.get(request.field("refund_no")).await?;
    let reason = entry.and_then(|entry| entry.operator_reason());

    if let Some((shown, reason)) = request.form.optional("cause").zip(reason) {
        ensure!(shown == reason.code(), ActionError::EntryChanged);
    }
    Ok(())
}

/// Builds the row for `operator_actions`, with the refund's state before the action if it can be loaded.
async fn action_record(request: &ActionRequest, refunds: &Refunds, refund_no: &str) -> NewAction {
    let refund = refunds.get(refund_no).await.ok().flatten();
    let before = refund.map(|refund| match refund.problem {
        Some(problem) => format!("{}: {problem}", refund.status.stored()),
        None => refund.status.stored().to_owned(),
    });

    NewAction {
        before,
        ..request.record()
    }
}

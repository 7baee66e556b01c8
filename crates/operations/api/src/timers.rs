//! Handlers that arm, show, cancel, fire and list timers. The crate `outbox` stores the timers.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Bytes;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Query, State};
use axum::response::{IntoResponse, Response};
use http::header::ETAG;
use http::{HeaderMap, StatusCode};
use order::{Deadline, TimerId, TimerState, check_timer_due};
use outbox::{Timer, TimerDue, TimerFilter};
use serde::Deserialize;
use serde_json::value::RawValue;
use shop::PgConnection;

use crate::body::{ArmTimer, TimerList, TimerView};
use crate::etag::{fails_if_match, json_line, matches_if_none_match, tagged, tagged_as};
use crate::idempotency::JsonResponse;
use crate::input::{PathTimer, invalid, parse};
use crate::service::{OrderService, SETTLE_WAIT};
use crate::transaction::in_transaction;
use crate::{Problem, ProblemKind};

/// Maximum number of timers in a list.
const LIST_MAX: usize = 1_000;

/// Maximum delay of a timer: ten years.
const AFTER_MAX_S: f64 = 315_619_200.0;

/// Query parameters for a list of timers.
#[derive(Debug, Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
#[serde(deny_unknown_fields)]
pub(crate) struct TimerQuery {
    /// Subject of the timers, such as an order ID.
    #[cfg_attr(test, param(required = true))]
    subject: Option<String>,
    /// Kind of the timers.
    kind: Option<String>,
    /// State of the timers: `armed`, `fired` or `cancelled`.
    state: Option<String>,
}

/// Arms a timer, or moves it if it is armed already.
///
/// The last request wins, and repeating a request changes nothing. With `If-Match` and an `ETag`, the timer is moved
/// only if it has not changed since. With `If-None-Match: *`, it is armed only if it does not exist.
#[cfg_attr(test, utoipa::path(put, path = "/timers/{kind}/{subject}", request_body = ArmTimer,
    tag = "timers", security(("bearer" = [])),
    params(PathTimer, ("If-Match" = Option<String>, Header), ("If-None-Match" = Option<String>, Header)),
    responses((status = 200, description = "The timer was moved, or is unchanged", body = TimerView),
              (status = 201, body = TimerView, description = "The timer did not exist before"))))]
pub(crate) async fn arm(
    State(service): State<Arc<OrderService>>,
    PathTimer(id): PathTimer,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Response, Problem> {
    let timer: ArmTimer = parse(&body)?;
    let due = due(&timer)?;
    check_is_expected(&service, &id)?;

    let arm = async |connection: &mut PgConnection| {
        let current_tag = outbox::lock_timer(connection, &id).await?.as_ref().map(tag);
        let fails_if_none_match = current_tag
            .as_ref()
            .is_some_and(|tag| matches_if_none_match(&headers, tag));
        if fails_if_match(&headers, current_tag.as_deref()) || fails_if_none_match {
            return Err(precondition_failed(&id, current_tag));
        }

        outbox::arm_timer(connection, &id, due, timer.data.as_deref().map(RawValue::get)).await?;
        Ok(current_tag.is_none())
    };

    // `in_transaction` returns `None` only for a repeated request with an idempotency key, and timers use no keys.
    let is_new = in_transaction(&service.pool, None, arm).await?.unwrap_or_default();
    let status = if is_new { StatusCode::CREATED } else { StatusCode::OK };
    Ok(timer_response(status, load(&service, &id).await?))
}

/// Returns a timer.
#[cfg_attr(test, utoipa::path(get, path = "/timers/{kind}/{subject}",
    operation_id = "show_timer", tag = "timers", security(("bearer" = [])),
    params(PathTimer, ("If-None-Match" = Option<String>, Header)),
    responses((status = 200, description = "The timer", body = TimerView),
              (status = 304, description = "The client already has the current state"))))]
pub(crate) async fn show(
    State(service): State<Arc<OrderService>>,
    PathTimer(id): PathTimer,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    let timer = load(&service, &id).await?;
    Ok(tagged_as(&headers, &tag(&timer), json_line(&TimerView::from(timer))))
}

/// Cancels a timer.
///
/// Status 409 means that the timer has already fired.
#[cfg_attr(test, utoipa::path(delete, path = "/timers/{kind}/{subject}",
    operation_id = "cancel_timer", tag = "timers", security(("bearer" = [])),
    params(PathTimer, ("If-Match" = Option<String>, Header)),
    responses((status = 200, description = "The timer is cancelled", body = TimerView))))]
pub(crate) async fn cancel(
    State(service): State<Arc<OrderService>>,
    PathTimer(id): PathTimer,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    let cancel = async |connection: &mut PgConnection| {
        let timer = outbox::lock_timer(connection, &id).await?.ok_or_else(|| unknown(&id))?;
        // `If-Match` is ignored for a timer that is cancelled already, so that a repeated request succeeds.
        if timer.state != TimerState::Cancelled && fails_if_match(&headers, Some(&tag(&timer))) {
            return Err(precondition_failed(&id, Some(tag(&timer))));
        }

        let is_cancelled = outbox::cancel_timer(connection, &id).await?;
        if !is_cancelled {
            return Err(Problem::new(
                ProblemKind::TimerNotArmed,
                format!("timer {id} has fired already"),
            ));
        }
        Ok(())
    };

    in_transaction(&service.pool, None, cancel).await?;
    Ok(timer_response(StatusCode::OK, load(&service, &id).await?))
}

/// Fires an armed timer now.
///
/// Status 202 means that the timer has not fired yet, and fires in the background. A timer that has already fired does
/// not change.
#[cfg_attr(test, utoipa::path(post, path = "/timers/{kind}/{subject}/fire",
    tag = "timers", security(("bearer" = [])), params(PathTimer),
    responses((status = 200, description = "The timer has fired", body = TimerView),
              (status = 202, description = "The timer fires in the background", body = TimerView))))]
pub(crate) async fn fire(
    State(service): State<Arc<OrderService>>,
    PathTimer(id): PathTimer,
) -> Result<Response, Problem> {
    check_is_expected(&service, &id)?;

    let make_due = async |connection: &mut PgConnection| Ok(outbox::make_timer_due(connection, &id).await?.is_some());
    // Without an idempotency key, `in_transaction` never returns `None`.
    let was_armed = in_transaction(&service.pool, None, make_due).await?.unwrap_or_default();
    if was_armed {
        service.timers.fire_now(&id, SETTLE_WAIT).await;
    }

    let timer = load(&service, &id).await?;
    match timer.state {
        TimerState::Fired => Ok(timer_response(StatusCode::OK, timer)),
        TimerState::Armed => Ok(timer_response(StatusCode::ACCEPTED, timer)),
        TimerState::Cancelled => Err(Problem::new(
            ProblemKind::TimerNotArmed,
            format!("timer {id} was cancelled; arm it again"),
        )),
    }
}

/// Returns the timers of a subject, such as an order.
#[cfg_attr(test, utoipa::path(get, path = "/timers", tag = "timers", security(("bearer" = [])),
    params(TimerQuery, ("If-None-Match" = Option<String>, Header)),
    responses((status = 200, description = "The timers of the subject", body = TimerList),
              (status = 304, description = "The client already has the current state"))))]
pub(crate) async fn list(
    State(service): State<Arc<OrderService>>,
    headers: HeaderMap,
    query: Result<Query<TimerQuery>, QueryRejection>,
) -> Result<Response, Problem> {
    let Query(TimerQuery { subject, kind, state }) = query.map_err(|error| invalid(error.body_text()))?;
    if subject.is_none() {
        return Err(invalid(
            "the parameter subject is missing: give it as in ?subject=842317",
        ));
    }

    let state = state.map(|state| state.parse().map_err(invalid));
    let filter = TimerFilter {
        subject,
        kind,
        state: state.transpose()?,
    };

    // PostgreSQL cannot store NUL characters, so no timer can match a filter that has one.
    let has_nul = |value: &Option<String>| value.as_ref().is_some_and(|value| value.contains('\0'));
    let found = if has_nul(&filter.subject) || has_nul(&filter.kind) {
        Vec::new()
    } else {
        outbox::timers(&mut *service.pool.get().await?, &filter, LIST_MAX).await?
    };

    let timers = found.into_iter().map(TimerView::from).collect();
    Ok(tagged(&headers, &TimerList { timers }))
}

/// Returns when the timer is to fire, from the request's `due_at` or `after_s`.
fn due(timer: &ArmTimer) -> Result<TimerDue, Problem> {
    match (&timer.due_at, timer.after_s) {
        (Some(at), None) => {
            let at: Deadline = at.parse().map_err(invalid)?;
            check_timer_due(at).map_err(invalid)?;
            Ok(TimerDue::At(at))
        }
        (None, Some(after_s)) if (0.0..=AFTER_MAX_S).contains(&after_s) => {
            Ok(TimerDue::After(Duration::from_secs_f64(after_s)))
        }
        (None, Some(_)) => Err(invalid(
            "after_s must be 0 to 315619200 seconds (ten years); for later times give due_at",
        )),
        _ => Err(invalid("give either due_at or after_s")),
    }
}

/// Returns an error if no worker would fire timers of this kind.
fn check_is_expected(service: &OrderService, id: &TimerId) -> Result<(), Problem> {
    if service.timers.is_expected(id) {
        return Ok(());
    }

    let kind = id.kind();
    let detail = format!("timers of the kind {kind} are not expected here: see OVERDUE_TIMER_KINDS");
    Err(Problem::new(ProblemKind::UnexpectedTimer, detail))
}

async fn load(service: &OrderService, id: &TimerId) -> Result<Timer, Problem> {
    outbox::timer(&mut *service.pool.get().await?, id)
        .await?
        .ok_or_else(|| unknown(id))
}

fn unknown(id: &TimerId) -> Problem {
    Problem::new(ProblemKind::UnknownTimer, format!("there is no timer {id}"))
}

fn precondition_failed(id: &TimerId, current_tag: Option<String>) -> Problem {
    let state = current_tag.map_or("does not exist".to_owned(), |tag| format!("has the ETag {tag} now"));
    Problem::new(ProblemKind::PreconditionFailed, format!("timer {id} {state}"))
}

/// Returns the entity tag of a timer, which differs for each revision and state.
fn tag(timer: &Timer) -> String {
    match timer.state {
        TimerState::Armed => format!("\"{}\"", timer.revision),
        state => format!("\"{}-{state}\"", timer.revision),
    }
}

fn timer_response(status: StatusCode, timer: Timer) -> Response {
    let tag = [(ETAG, tag(&timer))];
    (tag, JsonResponse::new(status, &TimerView::from(timer))).into_response()
}

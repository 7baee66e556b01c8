//! Requests by which an operator accepts or returns a payment.

use std::time::Duration;

use axum::response::Response;
use http::{HeaderValue, StatusCode};
use order_actions::{DecisionKind, DecisionRequest, DecisionState};
use shop::{PaymentDecision, PgConnection};

use crate::body::DecidePayment;
use crate::changes::ChangeRequest;
use crate::idempotency::{JsonResponse, run_once};
#[cfg(test)]
use crate::input::PathOrder;
use crate::input::{invalid, parse, validate_operator, validate_text};
use crate::orders::load;
use crate::transaction::in_transaction;
use crate::{Problem, ProblemKind};

/// Maximum time for which a request waits for the gateway or a worker.
const WAIT: Duration = Duration::from_secs(8);

/// Header of the response to a decision that has taken effect without a query.
const UNVERIFIED: &str = "overdue-unverified";

/// Accepts a payment that needs an operator's decision, such as one with another amount. The order is then paid.
///
/// A payment can also be accepted after the deadline. The request is rejected if the payment was refunded meanwhile.
#[cfg_attr(test, utoipa::path(post, path = "/orders/{id}/accept-payment", request_body = DecidePayment,
    tag = "orders", security(("bearer" = [])),
    params(PathOrder, crate::parameters::KeyHeader<false>),
    responses((status = 200, description = "The payment was accepted, and the order is paid", body = shop::OrderView),
              (status = 202, description = "A worker applies the decision once it has queried the gateway",
               body = shop::OrderView))))]
pub(crate) async fn accept_payment(request: ChangeRequest) -> Result<Response, Problem> {
    let decision = parse_decision(&request, DecisionKind::Pay)?;
    decide(&request, "accept-payment", &decision).await
}

/// Refunds a payment that needs an operator's decision.
///
/// If the order is past its deadline, it is closed afterwards. The request is rejected if a paid order needs the payment.
#[cfg_attr(test, utoipa::path(post, path = "/orders/{id}/return-payment", request_body = DecidePayment,
    tag = "orders", security(("bearer" = [])),
    params(PathOrder, crate::parameters::KeyHeader<false>),
    responses((status = 200, description = "The refund has started", body = shop::OrderView),
              (status = 202, description = "A worker applies the decision once it has queried the gateway",
               body = shop::OrderView))))]
pub(crate) async fn return_payment(request: ChangeRequest) -> Result<Response, Problem> {
    let decision = parse_decision(&request, DecisionKind::Return)?;
    if decision.rest_minor.is_some() {
        return Err(invalid(
            "amount_minor is only for accept-payment: a payment is refunded as a whole",
        ));
    }

    // The response contains the order. It is loaded once before the refund, so that an order that cannot be loaded
    // fails the request before any money moves.
    load(&request.service, &request.id).await?;
    decide(&request, "return-payment", &decision).await
}

fn parse_decision(request: &ChangeRequest, kind: DecisionKind) -> Result<DecisionRequest, Problem> {
    let body: DecidePayment = parse(&request.body)?;
    let operator = validate_operator(Some(body.operator_type), Some(body.operator))?;

    Ok(DecisionRequest {
        order: request.id.clone(),
        kind,
        decision: PaymentDecision {
            payment: body.payment,
            reason: validate_text("reason", body.reason)?,
            operator,
        },
        rest_minor: body.amount_minor,
    })
}

/// Stores a decision once per idempotency key, waits for it, and responds with the order.
async fn decide(request: &ChangeRequest, operation: &str, decision: &DecisionRequest) -> Result<Response, Problem> {
    let ChangeRequest { service, id, .. } = request;
    let target = format!("POST /orders/{id}/{operation}");
    let mut is_unverified = false;

    let mut response = run_once(&service.pool, &request.headers, &target, &request.body, async |claim| {
        let submit = async |connection: &mut PgConnection| Ok(service.decisions.submit(connection, decision).await?);
        let state = match in_transaction(&service.pool, claim.as_ref(), submit).await? {
            Some(stored) => service.decisions.finish(stored, WAIT).await?.state,
            // A request with this key has stored the decision, and ended before its response.
            None => DecisionState::Pending(String::new()),
        };

        is_unverified = matches!(state, DecisionState::Unverified(_));
        let status = match state {
            DecisionState::Applied | DecisionState::Unverified(_) => StatusCode::OK,
            DecisionState::Pending(_) => StatusCode::ACCEPTED,
            DecisionState::Rejected(problem) => {
                let detail = format!("nothing was changed, because {problem}");
                return Err(Problem::new(ProblemKind::PaymentNotDecidable, detail));
            }
        };
        Ok(JsonResponse::new(status, &load(service, id).await?))
    })
    .await?;

    if is_unverified {
        response
            .headers_mut()
            .insert(UNVERIFIED, HeaderValue::from_static("true"));
    }
    Ok(response)
}

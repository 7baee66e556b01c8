//! Routes to a merchant's trades: API v3, and API v2 under each application ID.
//!
//! A trade number is unique per merchant, but Overdue has no record of which route created the trade, and WeChat Pay
//! does not promise that the others find it. So a trade is missing only if every route confirms that.

use async_trait::async_trait;
use futures_util::future::join_all;
use order::{CloseOutcome, Trade};

use crate::{GatewayError, Refund, RefundRequest};

/// Result of a call on one route. `None` is a signed "not found".
pub(super) type Lookup<T> = Result<Option<T>, GatewayError>;

/// The calls of [`crate::PaymentGateway`] on one route.
#[async_trait]
pub(super) trait Route: Send + Sync {
    async fn query(&self, trade_no: &str) -> Lookup<Trade>;

    async fn close(&self, trade_no: &str) -> Lookup<CloseOutcome>;

    async fn refund(&self, request: &RefundRequest) -> Lookup<Refund>;

    async fn query_refund(&self, request: &RefundRequest) -> Lookup<Refund>;
}

/// Runs the first call, and all others together if it finds nothing. That takes two round trips at most.
pub(super) async fn search<T>(calls: Vec<impl Future<Output = Lookup<T>>>) -> Lookup<T> {
    let mut calls = calls.into_iter();
    let Some(first_call) = calls.next() else {
        return Ok(None);
    };

    let first_result = first_call.await;
    if matches!(first_result, Ok(Some(_))) {
        return first_result;
    }

    let mut results = vec![first_result];
    results.extend(join_all(calls).await);
    first_found(results)
}

/// Returns the first result that has found its trade or refund. If there is none, it returns the error that a retry is
/// most likely to fix, or "not found" if no route has failed.
pub(super) fn first_found<T>(results: Vec<Lookup<T>>) -> Lookup<T> {
    let mut errors = Vec::new();
    for result in results {
        match result {
            Ok(None) => {}
            Ok(found) => return Ok(found),
            Err(error) => errors.push(error),
        }
    }

    match errors.into_iter().min_by_key(permanence) {
        Some(error) => Err(error),
        None => Ok(None),
    }
}

/// Ranks errors from temporary (0) to permanent, so that a call is retried as long as any route may still succeed.
fn permanence(error: &GatewayError) -> u8 {
    match error {
        GatewayError::RateLimited(_) => 0,
        GatewayError::Transient(_) => 1,
        _ if error.is_insufficient_balance() => 2,
        GatewayError::MissingCredential(_) => 4,
        _ => 3,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn other_routes_are_not_called_if_the_first_finds_the_trade() {
        let call = async |route: &'static str| {
            assert_eq!(route, "first");
            Ok(Some(route))
        };

        assert_eq!(search(vec![call("first"), call("second")]).await, Ok(Some("first")));
    }

    #[test]
    fn an_insufficient_balance_is_reported_before_a_permanent_error() {
        let permanent = GatewayError::Misconfigured("wrong application".to_owned());
        let low_balance = GatewayError::Rejected {
            code: "NOT_ENOUGH".to_owned(),
            detail: String::new(),
        };

        let result = first_found::<()>(vec![Err(permanent), Err(low_balance.clone())]);

        assert_eq!(result, Err(low_balance));
    }
}

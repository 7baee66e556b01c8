//! Rejected closes, against a gateway in memory.

use database::ServerTime;
use gateway_clients::GatewayError;
use order::{TradeState, Verdict};

use super::run_close_protocol;
use crate::fakes::{FakeGateway, gateways, id, now, overdue, payment_facts};
use crate::gateway::trade_response::{TradeQuery, TradeResponse};

fn rejected() -> GatewayError {
    GatewayError::Rejected {
        code: "TRADE_ERROR".to_owned(),
        detail: "frozen".to_owned(),
    }
}

/// Runs the protocol at a gateway that fails every close. The first queries report "not paid", the others `state`.
async fn run(error: GatewayError, unpaid_queries: u32, state: TradeState) -> TradeResponse {
    let gateway = FakeGateway {
        close: Err(error),
        unpaid_queries,
        ..FakeGateway::in_state(state)
    };
    let client = gateways(gateway).client("wechat").unwrap();
    let query = TradeQuery::new(id("1"), overdue().deadline, payment_facts(), now());

    run_close_protocol(&client, query, ServerTime::from(now()), None).await
}

#[tokio::test]
async fn only_a_rejection_marks_an_open_trade_as_not_closable() {
    for (error, is_rejection) in [
        (rejected(), true),
        (GatewayError::Misconfigured("frozen".to_owned()), true),
        (GatewayError::Transient("frozen".to_owned()), false),
        (GatewayError::Unauthenticated("frozen".to_owned()), false),
        (GatewayError::Protocol("frozen".to_owned()), false),
    ] {
        let response = run(error, 1, TradeState::NotPaid).await;

        assert_eq!(
            response.observed.close_rejection.is_some(),
            is_rejection,
            "{response:?}"
        );
        assert!(
            matches!(&response.verdict, Verdict::Unclear(why) | Verdict::Held(why) if why.contains("frozen")),
            "{response:?}"
        );
    }
}

#[tokio::test]
async fn a_rejection_is_ignored_if_the_trade_has_changed_even_after_a_stale_query() {
    for unpaid_queries in [1, 2] {
        let closed = run(rejected(), unpaid_queries, TradeState::Closed).await;
        assert_eq!(closed.verdict, Verdict::Unpaid);

        for state in [TradeState::UserPaying, TradeState::Authorized] {
            let response = run(rejected(), unpaid_queries, state).await;
            assert!(matches!(response.verdict, Verdict::Later { .. }), "{response:?}");
        }
    }
}

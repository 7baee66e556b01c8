//! Control interface of the simulator: actions of customers, and mishaps. It has no signatures, because it only serves
//! this machine.
//!
//! | call | |
//! | --- | --- |
//! | `POST /sim/trades/{no}` with `{"amount_minor":1999,"currency":"CNY"}` | opens a trade |
//! | `POST /sim/trades/{no}/pay` | pays it as the customer |
//! | `POST /sim/trades/{no}/return` with an amount such as `500` | returns a part of the payment by hand |
//! | `POST /sim/trades/{no}/plan` with `[[{"query":1},"pay_after"]]` | plans mishaps for calls |
//! | `POST /sim/outage` with a mishap or `null` | applies a mishap to every call, or ends that |
//! | `POST /sim/delay` with milliseconds | delays every call |
//! | `GET /sim/ledger` | returns the current trades and refunds |
//! | `GET /sim/hooks` | counts the webhooks that `/hooks` has accepted and rejected |
//! | `GET /sim/statistics` | counts the calls, and how many were made at the same time |

use std::time::Duration;

use http::Method;
use serde::Deserialize;
use serde_json::json;

use crate::message::{Reply, SimRequest};
use crate::shared::Shared;
use crate::{Call, Mishap};

#[derive(Deserialize)]
struct NewTrade {
    amount_minor: i64,
    currency: String,
}

/// Handles a call of the table above. `path` has the segments after `/sim`.
pub(crate) fn answer(state: &Shared, request: &SimRequest, path: &[&str]) -> Reply {
    let done = match (request.method.clone(), path) {
        (Method::POST, ["trades", trade_no]) => read::<NewTrade>(request).map(|new| {
            state.ledger.open(trade_no, new.amount_minor, &new.currency);
            json!({})
        }),
        (Method::POST, ["trades", trade_no, "pay"]) => Ok(json!({ "paid": state.ledger.pay(trade_no) })),
        (Method::POST, ["trades", trade_no, "return"]) => {
            read::<i64>(request).map(|amount| json!({ "returned": state.ledger.return_part(trade_no, amount) }))
        }
        (Method::POST, ["trades", trade_no, "plan"]) => read::<Vec<(Call, Mishap)>>(request).map(|plan| {
            for (call, mishap) in plan {
                state.ledger.plan(trade_no, call, mishap);
            }
            json!({})
        }),
        (Method::POST, ["outage"]) => read::<Option<Mishap>>(request).map(|outage| {
            state.knobs().outage = outage;
            json!({})
        }),
        (Method::POST, ["delay"]) => read::<u64>(request).map(|ms| {
            state.knobs().delay = Duration::from_millis(ms);
            json!({})
        }),
        (Method::GET, ["ledger"]) => Ok(json!({ "trades": state.ledger.trades(), "refunds": state.ledger.refunds() })),
        (Method::GET, ["hooks"]) => Ok(json!(state.hooks.counts())),
        (Method::GET, ["statistics"]) => Ok(json!(state.statistics())),
        _ => return Reply::json(404, &json!({ "error": "no such call; see `overdue-gateway-sim --help`" })),
    };
    match done {
        Ok(body) => Reply::json(200, &body),
        Err(error) => Reply::json(400, &json!({ "error": error.to_string() })),
    }
}

fn read<'a, T: Deserialize<'a>>(request: &'a SimRequest) -> Result<T, serde_json::Error> {
    serde_json::from_slice(&request.body)
}

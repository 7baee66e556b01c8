//! Control interface of the simulator: actions of customers, and faults. It has no signatures, because it only serves
//! this machine. `control.txt` lists the routes for `--help`.

use std::time::Duration;

use http::Method;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::alipay_certificates::Mode;
use crate::message::{Notification, Reply, SimRequest, Subject};
use crate::shared::Shared;
use crate::{Call, InjectedFault, notifier};

#[derive(Deserialize)]
struct NewTrade {
    amount_minor: i64,
    currency: String,
}

/// Handles a control call. `path` has the segments after `/sim`.
pub(crate) async fn handle(state: &Shared, request: &SimRequest, path: &[&str]) -> Reply {
    let result = match (request.method.clone(), path) {
        (Method::POST, ["trades", trade_no]) => parse_body::<NewTrade>(request).map(|new| {
            state.ledger.open(trade_no, new.amount_minor, &new.currency);
            json!({})
        }),
        (Method::POST, ["trades", trade_no, "pay"]) => Ok(json!({ "paid": state.ledger.pay(trade_no) })),
        (Method::POST, ["trades", trade_no, "pay-silently"]) => {
            state.ledger.remove_recipient(trade_no);
            Ok(json!({ "paid": state.ledger.pay(trade_no) }))
        }
        (Method::POST, ["trades", trade_no, "return"]) => parse_body::<i64>(request)
            .map(|amount| json!({ "returned": state.ledger.refund_part_manually(trade_no, amount) })),
        (Method::POST, ["trades", trade_no, "plan"]) => parse_body::<Vec<(Call, InjectedFault)>>(request).map(|plan| {
            for (call, fault) in plan {
                state.ledger.plan(trade_no, call, fault);
            }
            json!({})
        }),

        (Method::POST, ["trades", no, "authorize"]) => Ok(json!({ "changed": state.ledger.authorize(no) })),
        (Method::POST, ["trades", no, "begin-debit"]) => Ok(json!({ "changed": state.ledger.start_debit(no) })),
        (Method::POST, ["trades", no, "issue-voucher"]) => Ok(json!({ "changed": state.ledger.issue_voucher(no) })),
        (Method::POST, ["trades", no, "decline"]) => Ok(json!({ "changed": state.ledger.decline(no) })),
        (Method::POST, ["trades", no, "dispute"]) => Ok(json!({ "changed": state.ledger.dispute(no) })),
        (Method::POST, ["trades", no, "set-connect"]) => Ok(json!({ "changed": state.ledger.set_connect(no) })),
        (Method::POST, ["trades", no, "transfer"]) => Ok(json!({ "changed": state.ledger.transfer(no) })),

        (Method::POST, ["trades", no, "close"]) => Ok(json!({ "before": state.ledger.close(no) })),
        (Method::POST, ["trades", no, "notify"]) => notify(state, request, Subject::Trade((*no).to_owned())).await,
        (Method::POST, ["refunds", no, "notify"]) => notify(state, request, Subject::Refund((*no).to_owned())).await,

        (Method::POST, ["alipay", "renew-certificate"]) => {
            state.settings.lock().alipay_mode = Mode::RenewedCertificate;
            Ok(json!({}))
        }
        (Method::POST, ["outage"]) => parse_body::<Option<InjectedFault>>(request).map(|outage| {
            state.settings.lock().outage = outage;
            json!({})
        }),
        (Method::POST, ["delay"]) => parse_body::<u64>(request).map(|ms| {
            state.settings.lock().delay = Duration::from_millis(ms);
            json!({})
        }),

        (Method::GET, ["ledger"]) => Ok(json!({ "trades": state.ledger.trades(), "refunds": state.ledger.refunds() })),
        (Method::GET, ["notifications"]) => Ok(json!(*state.deliveries.lock())),
        (Method::GET, ["hooks"]) => Ok(json!(state.hooks.counts())),
        (Method::GET, ["statistics"]) => Ok(json!(state.statistics())),
        _ => {
            return Reply::json(
                404,
                &json!({ "error": "no such call; see `overdue-gateway-sim --help`" }),
            );
        }
    };

    match result {
        Ok(body) => Reply::json(200, &body),
        Err(error) => Reply::json(400, &json!({ "error": format!("{error:#}") })),
    }
}

async fn notify(state: &Shared, request: &SimRequest, subject: Subject) -> anyhow::Result<Value> {
    let recipient = parse_body(request)?;
    notifier::send(state, Notification { subject, recipient }).await
}

fn parse_body<'a, T: Deserialize<'a>>(request: &'a SimRequest) -> anyhow::Result<T> {
    Ok(serde_json::from_slice(&request.body)?)
}

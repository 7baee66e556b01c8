//! Control interface of the simulator: actions of customers, and faults. It has no signatures, because it only serves
//! this machine. `control.txt` lists the routes for `--help`.

use std::time::Duration;

use anyhow::{Context, bail};
use http::Method;
use serde::Deserialize;
use serde_json::{Value, json};
use time::format_description::well_known::Rfc3339;
use time::{Date, OffsetDateTime};

use crate::alipay_certificates::Mode;
use crate::message::{Notification, Reply, SimRequest, Subject};
use crate::shared::Shared;
use crate::statement::{self, Unavailable, statement_day};
use crate::{Call, Gateway, InjectedFault, notifier};

#[derive(Deserialize)]
struct NewTrade {
    amount_minor: i64,
    currency: String,
    gateway: Option<Gateway>,
    order_id: Option<String>,
}

/// Handles a control call. `path` has the segments after `/sim`.
pub(crate) async fn handle(state: &Shared, request: &SimRequest, path: &[&str]) -> Reply {
    let result = match (request.method.clone(), path) {
        (Method::POST, ["trades", trade_no]) => open(state, request, trade_no),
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

        (Method::POST, ["trades", no, "return-all"]) => {
            state.ledger.refund_manually(no);
            Ok(json!({}))
        }
        (Method::POST, ["trades", no, "paid-at"]) => parse_time(request).map(|at| {
            state.ledger.set_paid_at(no, Some(at));
            json!({})
        }),
        (Method::POST, ["trades", no, "refunded-at"]) => parse_time(request).map(|at| {
            state.ledger.set_refunded_at(no, at);
            json!({})
        }),
        (Method::POST, ["trades" | "refunds", no, "omit"]) => {
            state.ledger.omit_from_statements(no);
            Ok(json!({}))
        }
        (Method::POST, ["refunds", no, "forget"]) => Ok(json!({ "changed": state.ledger.forget_refund(no) })),
        (Method::POST, ["statements", day, "fault"]) => parse_day(day).and_then(|day| {
            state.set_statement_fault(day, parse_body(request)?);
            Ok(json!({}))
        }),
        (Method::GET, ["statements", day, gateway]) => match statement_file(state, day, gateway) {
            Ok(file) => return Reply::file(file),
            Err(error) => Err(error),
        },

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

fn open(state: &Shared, request: &SimRequest, trade_no: &str) -> anyhow::Result<Value> {
    let new: NewTrade = parse_body(request)?;

    state.ledger.open(trade_no, new.amount_minor, &new.currency);
    if let Some(gateway) = new.gateway {
        state.ledger.set_gateway(trade_no, gateway);
    }
    if let Some(order_id) = new.order_id {
        state.ledger.set_order_reference(trade_no, &order_id);
    }

    Ok(json!({}))
}

fn statement_file(state: &Shared, day: &str, gateway: &str) -> anyhow::Result<Vec<u8>> {
    let gateway = match gateway {
        "wechat" => Gateway::Wechat,
        "alipay" => Gateway::Alipay,
        _ => bail!("only wechat and alipay have statement files"),
    };

    match statement::file(state, gateway, parse_day(day)?) {
        Ok(file) => Ok(file),
        Err(Unavailable::InvalidDay) => bail!("the day is in the future, or too old"),
        Err(Unavailable::Empty) => bail!("the gateway has no payments or refunds on this day in Beijing time"),
        Err(Unavailable::NotReady) => bail!("the statement is not ready, because of an injected fault"),
        Err(Unavailable::Failed) => bail!("cannot compress the statement"),
    }
}

async fn notify(state: &Shared, request: &SimRequest, subject: Subject) -> anyhow::Result<Value> {
    let recipient = parse_body(request)?;
    notifier::send(state, Notification { subject, recipient }).await
}

fn parse_day(text: &str) -> anyhow::Result<Date> {
    let now = OffsetDateTime::now_utc();

    match text {
        "today" => Ok(statement_day(now)),
        "yesterday" => Ok(statement_day(now - time::Duration::DAY)),
        _ => statement::parse_day(text).context("expected today, yesterday, or a day such as 2026-12-30"),
    }
}

/// Parses a body that is a time or an age.
fn parse_time(request: &SimRequest) -> anyhow::Result<OffsetDateTime> {
    let body = String::from_utf8_lossy(&request.body);
    let text = body.trim().trim_matches('"');

    let at = match humantime::parse_duration(text) {
        Ok(age) => OffsetDateTime::now_utc().checked_sub(age.try_into()?),
        Err(_) => OffsetDateTime::parse(text, &Rfc3339).ok(),
    };
    at.filter(|at| (1970..9999).contains(&at.year()))
        .context(r#"expected an age such as "2days", or a time such as "2026-12-30T23:59:00+08:00""#)
}

fn parse_body<'a, T: Deserialize<'a>>(request: &'a SimRequest) -> anyhow::Result<T> {
    Ok(serde_json::from_slice(&request.body)?)
}

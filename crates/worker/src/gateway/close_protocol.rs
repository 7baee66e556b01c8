//! The close protocol at a gateway: query a trade, close it if it is unpaid, and confirm that it is closed.
//! `order::next_step` chooses each call, and this file makes it. The result is a verdict, such as paid, unpaid, or
//! `Held`: the gateway is unavailable for every order, so the order waits without using an attempt.

use std::time::{Duration, Instant};

use order::{
    CloseOutcome, GatewayAnswer, OrderId, ParkReason, PaymentFacts, Prepay, RetryReason, Step, Trade, TradeState,
    Verdict, next_step,
};
use payment::GatewayFault;
use retry::Policy;
use store::{OrderStep, ServerTime};

use super::gateway_client::{CallError, CallKind, GatewayClient};
use super::refund_calls::is_refunded_by_overdue;
use super::trade_answer::{TradeAnswer, TradeQuery};

/// Back-off between tries. A try is one run of the protocol; all tries together count as one attempt of the order.
const TRIES: Policy = Policy { initial: Duration::from_millis(200), max: Duration::from_secs(2) };

/// Runs the close protocol for a trade until it has a verdict. After a transient fault the protocol starts over from
/// the first query, a few times.
pub(crate) async fn run_close_protocol(client: &GatewayClient, query: TradeQuery, time: ServerTime) -> TradeAnswer {
    let payment = &query.payment;
    if let Err(detail) = client.gateway.check_trade_no(&payment.trade_no) {
        return TradeAnswer {
            query,
            verdict: Verdict::needs_operator(ParkReason::IllegalTradeNo, detail),
            exists: false,
        };
    }
    let started_at = Instant::now();
    let mut delays = TRIES.delays();
    let mut payment = payment.clone();
    // `Created` is the shop's claim that the trade exists; a gateway that denies such a trade needs an operator. Until
    // the gateway has reported the trade, the claim is weakened to `Attempted` in two cases: the gateway creates trades
    // only when the customer opens them, or it has reported another trade of the order, and the shop may have marked
    // all trades of the order as created at once.
    if payment.prepay == Prepay::Created && !query.is_seen && (query.is_other_seen || client.gateway.has_late_trades())
    {
        payment.prepay = Prepay::Attempted;
    }
    let mut exists = false;
    let mut tries = 0;
    loop {
        tries += 1;
        let fault = match take_steps(client, &query, &mut payment, time, &mut exists).await {
            Ok(verdict) => return TradeAnswer { query, verdict, exists },
            Err(CallError::Unavailable(why)) => return TradeAnswer { query, verdict: Verdict::Held(why), exists },
            Err(CallError::Fault(fault)) => fault,
        };
        let is_transient = matches!(fault, GatewayFault::Transient(_) | GatewayFault::RateLimited(_));
        // A slow gateway gets no further try now, because other orders wait behind this one.
        let is_slow = started_at.elapsed() >= client.settings.call_timeout;
        if !is_transient || is_slow || tries >= client.settings.tries {
            let why = fault.to_string();
            let verdict = match fault {
                GatewayFault::RateLimited(_) => Verdict::Held(why),
                _ => Verdict::Unclear(why),
            };
            return TradeAnswer { query, verdict, exists };
        }
        tokio::time::sleep(delays.next_delay()).await;
    }
}

/// Makes the calls of one try. Sets `exists` as soon as the gateway reports the trade, even if a later call fails.
async fn take_steps(
    client: &GatewayClient,
    TradeQuery { id: order, closes, .. }: &TradeQuery,
    payment: &mut PaymentFacts,
    time: ServerTime,
    exists: &mut bool,
) -> Result<Verdict, CallError> {
    let trade_no = payment.trade_no.clone();
    let about = client.gateway.payment_no(&trade_no);
    let (mut after_close, mut queried_at) = (false, time.now());
    let mut step = next_step(payment, &client.rules, &GatewayAnswer::Nothing, time.now());
    loop {
        step = match step {
            Step::Conclude(verdict) => return Ok(verdict),
            Step::Query => {
                queried_at = time.now();
                let trade = query_trade(client, order, &trade_no).await?;
                if trade.state != TradeState::NotFound {
                    // If the gateway denies later that the trade exists, one of its two answers is wrong.
                    (*exists, payment.prepay) = (true, Prepay::Created);
                }
                if is_refunded_by_overdue(client, order, &trade_no, &trade).await? {
                    return Ok(Verdict::Unpaid);
                }
                let answer = GatewayAnswer::Trade { trade: &trade, after_close };
                next_step(payment, &client.rules, &answer, time.now())
            }
            Step::Close if !closes => return Ok(Verdict::Later { at: time.now(), why: RetryReason::TooEarly }),
            Step::Close if client.settings.is_watching => {
                let step = format!("close {trade_no}: not sent, because Overdue only watches");
                client.log_step(OrderStep::GatewayQueried, order, &step);
                return Ok(Verdict::Unpaid);
            }
            Step::Close => {
                let outcome = client.call(CallKind::Close, about, client.gateway.close(&trade_no)).await;
                log_step(client, order, &format!("close {trade_no}"), &outcome, describe_close);
                let outcome = outcome?;
                after_close = true;
                next_step(payment, &client.rules, &GatewayAnswer::Close { outcome, queried_at }, time.now())
            }
        };
    }
}

/// Queries a trade, and records the answer among the steps of its order.
pub(crate) async fn query_trade(client: &GatewayClient, order: &OrderId, trade_no: &str) -> Result<Trade, CallError> {
    let about = client.gateway.payment_no(trade_no);
    let trade = client.call(CallKind::Query, about, client.gateway.query(trade_no)).await;
    log_step(client, order, &format!("query {trade_no}"), &trade, describe_trade);
    trade
}

fn log_step<T>(
    client: &GatewayClient,
    order: &OrderId,
    call: &str,
    answer: &Result<T, CallError>,
    describe: impl Fn(&T) -> String,
) {
    let text = match answer {
        Ok(answer) => describe(answer),
        Err(CallError::Fault(fault)) => format!("no usable answer: {fault}"),
        Err(CallError::Unavailable(why)) => format!("not sent: {why}"),
    };
    client.log_step(OrderStep::GatewayQueried, order, &format!("{call}: {text}"));
}

pub(crate) fn describe_trade(trade: &Trade) -> String {
    let state = match &trade.state {
        TradeState::NotPaid => "not paid",
        TradeState::UserPaying => "the customer is paying",
        TradeState::Authorized => "authorized, not captured",
        TradeState::Paid => "paid",
        TradeState::Closed => "closed",
        TradeState::Refunded => "refunded",
        TradeState::Failed => "a payment failed",
        TradeState::Revoked => "revoked",
        TradeState::NotFound => "no such trade",
        TradeState::Unrecognized(name) => return format!("{name:?}, an unknown state"),
    };
    let transaction = trade.transaction_id.as_ref().map(|id| format!(", transaction {id}"));
    format!("{state}{}", transaction.unwrap_or_default())
}

fn describe_close(outcome: &CloseOutcome) -> String {
    let text = match outcome {
        CloseOutcome::Accepted => "accepted",
        CloseOutcome::AlreadyClosed => "already closed",
        CloseOutcome::AlreadyPaid => "too late, already paid",
        CloseOutcome::InProgress => "the customer is paying",
        CloseOutcome::NotFound => "no such trade",
        CloseOutcome::TooEarly => "too new to be closed",
        CloseOutcome::Unsupported => "this gateway cannot close trades",
    };
    text.to_owned()
}

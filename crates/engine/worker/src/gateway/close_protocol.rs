//! The close protocol at a gateway: query a trade, close it if it is unpaid, and confirm that it is closed.
//! `order::next_step` chooses each call, and this file makes it. The result is a verdict, such as paid, unpaid, or
//! deferred: the gateway is unavailable for every order, so the order waits without using an attempt.

use std::time::{Duration, Instant};

use database::ServerTime;
use gateway_clients::{CloseReport, GatewayError, LastRequest, Phase, PhaseAction, TradeReport};
use order::{
    CloseOutcome, GatewayAnswer, OrderId, ParkReason, PaymentFacts, Prepay, RetryReason, Step, Trade, TradeState,
    Verdict, next_step,
};
use store::monitoring::OrderStep;
use store::pause::PauseGate;
use support::retry::Policy;

use super::gateway_client::{CallError, CallKind, GatewayClient};
use super::refund_calls::is_refunded_by_overdue;
use super::trade_response::{Observations, TradeQuery, TradeResponse};

/// Back-off between tries. A try is one run of the protocol; all tries together count as one attempt of the order.
const TRIES: Policy = Policy {
    initial: Duration::from_millis(200),
    max: Duration::from_secs(2),
};

/// Runs the close protocol for a trade until it has a verdict. After a transient error the protocol starts over from
/// the first query, a few times.
pub(crate) async fn run_close_protocol(
    client: &GatewayClient,
    query: TradeQuery,
    time: ServerTime,
    pause_gate: Option<&PauseGate>,
) -> TradeResponse {
    if let Err(detail) = client.gateway.check_trade_no(&query.payment.trade_no) {
        return TradeResponse::new(query, Verdict::needs_operator(ParkReason::IllegalTradeNo, detail));
    }

    // A mere query, as for a notification before the deadline, does not wait behind a backlog of closes.
    let _turn = if query.closes {
        Some(client.wait_for_turn(query.urgency).await)
    } else {
        None
    };

    let is_number_unique = client.gateway.capabilities().issues_trade_numbers();
    let prepay = assumed_prepay(client, &query);
    let mut run = Run {
        client,
        query: &query,
        time,
        pause_gate,
        payment: PaymentFacts {
            prepay,
            ..query.payment.clone()
        },
        exists: false,
        rejection: None,
        observed: Observations {
            is_number_unique,
            is_expected: prepay == Prepay::Created,
            ..Observations::default()
        },
    };

    let verdict = run.with_retries().await;
    let Run { exists, observed, .. } = run;
    TradeResponse {
        query,
        verdict,
        exists,
        observed,
    }
}

/// Returns how certain it is that the trade exists. If the gateway denies a `Created` trade, an operator is needed.
fn assumed_prepay(client: &GatewayClient, query: &TradeQuery) -> Prepay {
    if client.gateway.capabilities().issues_trade_numbers() {
        return Prepay::Created;
    }

    // Until the gateway has reported the trade, the shop's claim is doubtful in two cases: the gateway creates trades
    // only when the customer opens them, or it has reported another trade of the order, and the shop may have marked
    // all trades of the order as created together.
    let is_doubtful = !query.is_seen && (query.is_other_seen || client.gateway.has_late_trades());
    match query.payment.prepay {
        Prepay::Created if is_doubtful => Prepay::Attempted,
        prepay => prepay,
    }
}

/// State of the protocol for one trade, which outlasts a failed call.
struct Run<'a> {
    client: &'a GatewayClient,
    query: &'a TradeQuery,
    time: ServerTime,
    pause_gate: Option<&'a PauseGate>,
    payment: PaymentFacts,
    /// True if the gateway has reported the trade.
    exists: bool,
    /// Gateway's reason for rejecting the last close or release of the current try.
    rejection: Option<String>,
    observed: Observations,
}

/// Result of a try whose calls all got a response.
enum TryResult {
    Concluded(Verdict),
    /// The gateway has rejected the close or release for this reason, and the trade is still open.
    Rejected(String),
}

impl Run<'_> {
    async fn with_retries(&mut self) -> Verdict {
        let settings = &self.client.settings;
        let started_at = Instant::now();
        let mut delays = TRIES.delays();
        let mut tries = 0;
        let mut was_rejected = false;

        loop {
            tries += 1;
            let error = match self.take_steps().await {
                Ok(TryResult::Concluded(verdict)) => return verdict,
                Ok(TryResult::Rejected(reason)) if was_rejected => return self.conclude_rejected(&reason),
                // One rejection may be a race, for example with a payment that has failed before the next query.
                Ok(TryResult::Rejected(_)) => {
                    was_rejected = true;
                    tokio::time::sleep(delays.next_delay()).await;
                    continue;
                }
                Err(CallError::Unavailable(why)) => return Verdict::Held(why),
                Err(CallError::Failed(error)) => error,
            };

            let is_transient = matches!(error, GatewayError::Transient(_) | GatewayError::RateLimited(_));
            // A slow gateway gets no further try now, because other orders wait behind this one.
            let is_slow = started_at.elapsed() >= settings.call_timeout;
            if !is_transient || is_slow || !self.query.retries || tries >= settings.tries {
                return match error {
                    GatewayError::RateLimited(_) => Verdict::Held(error.to_string()),
                    _ => Verdict::Unclear(error.to_string()),
                };
            }

            tokio::time::sleep(delays.next_delay()).await;
        }
    }

    /// Returns the verdict for a trade that the gateway does not close. The trade can still be paid, so the verdict
    /// keeps it under observation, even if its order has ended.
    fn conclude_rejected(&mut self, reason: &str) -> Verdict {
        let problem = format!(
            "the gateway rejects closing the trade {}: {reason}",
            self.payment.trade_no
        );

        self.observed.close_rejection = Some(problem.clone());
        Verdict::Unclear(problem)
    }

    /// Makes the calls of one try.
    async fn take_steps(&mut self) -> Result<TryResult, CallError> {
        let Self {
            client, time, query, ..
        } = *self;
        let trade_no = &query.payment.trade_no;
        let mut last = LastRequest::None;
        let mut queried_at = time.now();
        let mut step = self.step_after(&GatewayAnswer::Nothing);
        self.rejection = None;

        loop {
            step = match step {
                Step::Conclude(verdict) => return Ok(TryResult::Concluded(verdict)),
                Step::Query => {
                    queried_at = time.now();
                    let report = query_trade(client, &query.id, trade_no, last).await?;
                    if is_unaffected_by(last, &report.trade)
                        && let Some(reason) = self.rejection.take()
                    {
                        return Ok(TryResult::Rejected(reason));
                    }

                    self.step_after_report(&report, &mut last).await?
                }
                Step::Close if !query.closes => Step::Conclude(Verdict::Later {
                    at: time.now(),
                    why: RetryReason::TooEarly,
                }),
                Step::Close if client.settings.is_watching => {
                    let step = format!("close {trade_no}: not sent during a dry run");
                    client.log_step(OrderStep::GatewayQueried, &query.id, &step);
                    Step::Conclude(Verdict::Unpaid)
                }
                // An order that has ended may share its trade with a paused one. That is no fault of the gateway.
                Step::Close if !query.is_pending && self.check_pause().await.is_err() => {
                    Step::Conclude(Verdict::Later {
                        at: time.now() + client.settings.back_off.max,
                        why: RetryReason::TooEarly,
                    })
                }
                Step::Close => {
                    let mut is_sent = false;
                    let close = async {
                        is_sent = true;
                        client.gateway.close_with_report(trade_no).await
                    };
                    let response = self.request("close", close).await;
                    // A request without a response may have arrived.
                    self.observed.has_sent_close |= response
                        .as_ref()
                        .map_or(is_sent, |report| report.outcome == CloseOutcome::Accepted);

                    let CloseReport {
                        outcome,
                        closed,
                        rejection,
                    } = response?;
                    self.rejection = rejection;
                    last = LastRequest::Close;

                    // The gateway notifies the shop of the close, so the order should close before the shop reacts.
                    match closed {
                        Some(report) => self.step_after_report(&report, &mut last).await?,
                        None => self.step_after(&GatewayAnswer::Close { outcome, queried_at }),
                    }
                }
            };
        }
    }

    /// Acts on the phase of the reported payment, and returns the next step.
    async fn step_after_report(&mut self, report: &TradeReport, last: &mut LastRequest) -> Result<Step, CallError> {
        let Self { client, query, .. } = *self;
        let trade = &report.trade;

        if trade.state != TradeState::NotFound {
            // If the gateway denies later that the trade exists, one of its two responses is wrong.
            self.exists = true;
            self.payment.prepay = Prepay::Created;
        }
        self.observed.state = Some(trade.state.clone());
        self.observed.expires_at = report.expires_at;
        self.observed.other_ids.clone_from(&report.other_ids);
        self.observed.payer = client.payer(trade);

        if is_refunded_by_overdue(client, &query.id, &query.payment.trade_no, trade).await? {
            return Ok(Step::Conclude(Verdict::Unpaid));
        }

        let is_closing = !client.settings.is_watching;
        match report.action(*last, query.is_abandoned && is_closing) {
            Some(PhaseAction::Wait) => self.observed.is_under_way = true,
            Some(PhaseAction::Release) => {
                let transaction_id = trade.transaction_id.as_ref().unwrap_or(&query.payment.trade_no);
                let response = self.request("release", client.gateway.release(transaction_id)).await?;
                self.rejection = response.rejection;
                *last = LastRequest::Release;
                return Ok(Step::Query);
            }
            Some(PhaseAction::ReportCancelledAuthorization) => {
                self.observed.cancelled_authorization = is_closing.then(|| trade.money());
            }
            None => {}
        }

        Ok(self.step_after(&GatewayAnswer::Trade {
            trade,
            after_close: *last != LastRequest::None,
        }))
    }

    /// Sends a request that ends the trade, and records the response among the steps of its order.
    async fn request(
        &self,
        verb: &str,
        call: impl Future<Output = Result<CloseReport, GatewayError>>,
    ) -> Result<CloseReport, CallError> {
        let trade_no = &self.payment.trade_no;
        let outcome = self
            .client
            .call_if(
                CallKind::Close,
                self.client.gateway.payment_no(trade_no),
                self.check_pause(),
                call,
            )
            .await
            .or_else(rejection_report);

        log_step(
            self.client,
            &self.query.id,
            &format!("{verb} {trade_no}"),
            &outcome,
            describe_close,
        );
        outcome
    }

    /// Fails if a pause has begun since the order was loaded, or if that is unknown.
    async fn check_pause(&self) -> Result<(), String> {
        let Some(gate) = self.pause_gate else { return Ok(()) };

        match gate.paused_among(&[&self.query.id]).await {
            Ok(paused) if paused.is_empty() => Ok(()),
            Ok(_) => Err("closing is paused".to_owned()),
            Err(error) => Err(error.to_string()),
        }
    }

    fn step_after(&self, response: &GatewayAnswer<'_>) -> Step {
        next_step(&self.payment, &self.client.rules, response, self.time.now())
    }
}

/// Returns true if the trade is still in the state that the last request should have ended.
fn is_unaffected_by(last: LastRequest, trade: &Trade) -> bool {
    match last {
        LastRequest::None => false,
        LastRequest::Close => matches!(trade.state, TradeState::NotPaid | TradeState::Failed),
        LastRequest::Release => trade.state == TradeState::Authorized,
    }
}

/// Converts the error of a close into a report if the gateway has rejected the request. `Misconfigured` counts as a
/// rejection, because a query with the same settings has just succeeded.
fn rejection_report(error: CallError) -> Result<CloseReport, CallError> {
    match error {
        CallError::Failed(GatewayError::Rejected { code, detail }) => {
            Ok(CloseReport::rejected(format!("{code}: {detail}")))
        }
        CallError::Failed(GatewayError::Misconfigured(detail)) => Ok(CloseReport::rejected(detail)),
        error => Err(error),
    }
}

/// Queries a trade, and records the response among the steps of its order.
async fn query_trade(
    client: &GatewayClient,
    order: &OrderId,
    trade_no: &str,
    last: LastRequest,
) -> Result<TradeReport, CallError> {
    let reference = client.gateway.payment_no(trade_no);
    let report = client
        .call(CallKind::Query, reference, client.gateway.report(trade_no, last))
        .await;

    log_step(
        client,
        order,
        &format!("query {trade_no}"),
        &report,
        |report| match report.phase {
            Some(Phase::UnderWay) => "the payment is under way, which may take days".to_owned(),
            _ => describe_trade(&report.trade),
        },
    );
    report
}

fn log_step<T>(
    client: &GatewayClient,
    order: &OrderId,
    call: &str,
    response: &Result<T, CallError>,
    describe: impl Fn(&T) -> String,
) {
    let text = match response {
        Ok(response) => describe(response),
        Err(CallError::Failed(error)) => format!("no usable answer: {error}"),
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

fn describe_close(report: &CloseReport) -> String {
    if let Some(reason) = &report.rejection {
        return format!("rejected: {reason}");
    }

    let text = match report.outcome {
        CloseOutcome::Accepted if report.closed.is_some() => "accepted, closed",
        CloseOutcome::Accepted => "accepted",
        CloseOutcome::AlreadyClosed => "no longer open",
        CloseOutcome::AlreadyPaid => "too late, already paid",
        CloseOutcome::InProgress => "the customer is paying",
        CloseOutcome::NotFound => "no such trade",
        CloseOutcome::TooEarly => "too new to be closed",
        CloseOutcome::Unsupported => "this gateway cannot close trades",
    };
    text.to_owned()
}

#[cfg(test)]
mod tests;

//! Requests of `overdue gateway verify` to a payment service. Each `check_…` method tests one rule of the contract, and
//! its error describes the violation for the report.

use futures_util::future::join_all;
use http::Method;
use order::{TradeState, is_currency, is_transaction_id};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use signed_http::conformance::{Caller, Defect, ProbeResponse, expect_one_of};
use signed_http::{Environment, ReplayGuard};

use crate::SignedHttpSettings;
use crate::signed_http::{CloseBody, ErrorBody, RefundBody, TradeBody, escape, has_code, trade_state};

pub(super) const CONCURRENT_CLOSES: usize = 20;
pub(super) const CONCURRENT_REFUNDS: usize = 5;

/// Payment service under test.
pub(super) struct Service {
    pub(super) caller: Caller,
    /// Trade number that does not exist.
    pub(super) missing_no: String,
}

impl Service {
    pub(super) fn new(settings: &SignedHttpSettings, environment: &Environment, missing_no: String) -> Self {
        let caller = Caller {
            base_url: settings.base_url.clone(),
            key_id: settings.key_id.clone(),
            secret: settings.secret.clone(),
            headers: Vec::new(),
            environment: environment.clone(),
            replays: ReplayGuard::default(),
        };

        Self { caller, missing_no }
    }

    async fn query(&self, trade_no: &str) -> Result<ProbeResponse, String> {
        let path = format!("/trades/{}", escape(trade_no));
        self.caller.call(&Method::GET, &path, b"", &Defect::None).await
    }

    async fn trade(&self, trade_no: &str) -> Result<TradeBody, String> {
        let trade: TradeBody = read_success(&self.query(trade_no).await?)?;
        expect_one_of("trade_no", &trade.trade_no, &[trade_no])?;

        if let TradeState::Unrecognized(name) = trade_state(&trade.state) {
            return Err(format!("the contract has no state {name:?}"));
        }
        Ok(trade)
    }

    async fn send_close(&self, trade_no: &str, key: &str) -> Result<ProbeResponse, String> {
        let path = format!("/trades/{}/close", escape(trade_no));
        self.caller
            .call_with_idempotency_key(&Method::POST, &path, b"{}", &Defect::None, Some(key))
            .await
    }

    fn new_idempotency_key(&self) -> String {
        format!("probe-{}", self.caller.environment.nonce.next())
    }

    pub(super) async fn check_unknown_trade(&self) -> Result<(), String> {
        for suffix in ["", "-订单-1", "/2024/001", "#1001", " with spaces"] {
            let response = self.query(&format!("{}{suffix}", self.missing_no)).await?;
            expect_not_found(&response, "trade_not_found")?;
        }
        Ok(())
    }

    pub(super) async fn check_unknown_close(&self) -> Result<(), String> {
        let response = self.send_close(&self.missing_no, &self.new_idempotency_key()).await?;
        expect_not_found(&response, "trade_not_found")
    }

    pub(super) async fn check_unknown_refund(&self) -> Result<(), String> {
        expect_not_found(&self.query_refund(&self.missing_no).await?, "refund_not_found")
    }

    pub(super) async fn check_refund_of_unknown_trade(&self) -> Result<(), String> {
        let response = self.send_refund(&self.refund_of_missing_trade()).await?;
        expect_status(&response, &[404, 409, 422])?;

        if is_refund_in_progress(&response)? {
            return Err("HTTP 409 without the code `refund_refused` means that the refund is in progress".to_owned());
        }
        Ok(())
    }

    pub(super) async fn check_unpaid(&self, trade_no: &str) -> Result<(), String> {
        let trade = self.trade(trade_no).await?;
        expect_one_of(
            "state",
            &trade.state,
            &["not_paid", "failed", "user_paying", "authorized"],
        )
    }

    /// Sends several closes of the trade at the same time, and returns their outcomes.
    pub(super) async fn close_concurrently(&self, trade_no: &str) -> Result<Vec<String>, String> {
        let keys: Vec<String> = (0..CONCURRENT_CLOSES).map(|_| self.new_idempotency_key()).collect();
        let responses = join_all(keys.iter().map(|key| self.send_close(trade_no, key))).await;

        responses
            .into_iter()
            .map(|response| close_outcome(&response?))
            .collect()
    }

    pub(super) async fn check_closed(
        &self,
        trade_no: &str,
        outcomes: Result<Vec<String>, String>,
    ) -> Result<(), String> {
        let outcomes = outcomes?;
        for outcome in &outcomes {
            expect_one_of("outcome", outcome, &["accepted", "already_closed", "in_progress"])?;
        }
        if outcomes.iter().all(|outcome| outcome == "in_progress") {
            return Err("none of the closes was accepted".to_owned());
        }

        expect_one_of("state", &self.trade(trade_no).await?.state, &["closed", "revoked"])
    }

    pub(super) async fn check_close_again(&self, trade_no: &str) -> Result<(), String> {
        let response = self.send_close(trade_no, &self.new_idempotency_key()).await?;
        expect_one_of("outcome", &close_outcome(&response)?, &["already_closed"])
    }

    pub(super) async fn check_close_same_key(&self, trade_no: &str) -> Result<(), String> {
        let key = self.new_idempotency_key();
        let response = self.send_close(trade_no, &key).await?;
        close_outcome(&response)?;

        let first: Value = read_success(&response)?;
        let second: Value = read_success(&self.send_close(trade_no, &key).await?)?;

        if first == second {
            Ok(())
        } else {
            Err(format!("the first response is {first}, the second {second}"))
        }
    }

    /// Queries a trade that must be paid, and validates the fields of its payment.
    pub(super) async fn paid_trade(&self, trade_no: &str) -> Result<TradeBody, String> {
        let trade = self.trade(trade_no).await?;
        expect_one_of("state", &trade.state, &["paid"])?;

        if !trade.transaction_id.as_deref().is_some_and(is_transaction_id) {
            return Err(format!(
                "transaction_id is {:?} instead of 1 to 255 bytes of text",
                trade.transaction_id
            ));
        }
        if !trade.currency.as_deref().is_some_and(is_currency) {
            return Err(format!(
                "currency is {:?} instead of three capital letters (ISO 4217)",
                trade.currency
            ));
        }
        if trade.amount_minor.is_none() {
            return Err("amount_minor is missing".to_owned());
        }

        Ok(trade)
    }

    pub(super) async fn check_close_paid(&self, trade_no: &str) -> Result<(), String> {
        let before = self.paid_trade(trade_no).await?;

        let response = self.send_close(trade_no, &self.new_idempotency_key()).await?;
        expect_one_of("outcome", &close_outcome(&response)?, &["already_paid", "unsupported"])?;

        let after = self.paid_trade(trade_no).await?;
        if before == after {
            Ok(())
        } else {
            Err("the trade was changed by the close".to_owned())
        }
    }

    fn refund_no(&self) -> String {
        format!("{}-refund", self.missing_no)
    }

    pub(super) fn refund_of(&self, trade: &TradeBody) -> Value {
        json!({
            "refund_no": self.refund_no(), "trade_no": trade.trade_no, "transaction_id": trade.transaction_id,
            "amount_minor": trade.amount_minor, "currency": trade.currency, "reason": "a probe",
        })
    }

    /// Returns a request to refund a trade that does not exist. Its refund number differs from `refund_no`, because a
    /// service that has rejected a number once may reject it forever.
    pub(super) fn refund_of_missing_trade(&self) -> Value {
        let number = &self.missing_no;
        json!({
            "refund_no": format!("{number}-refused"), "trade_no": number, "transaction_id": number,
            "amount_minor": 1, "currency": "CNY", "reason": "a probe",
        })
    }

    async fn send_refund(&self, body: &Value) -> Result<ProbeResponse, String> {
        let key = body["refund_no"].as_str();
        self.caller
            .call_with_idempotency_key(
                &Method::POST,
                "/refunds",
                body.to_string().as_bytes(),
                &Defect::None,
                key,
            )
            .await
    }

    async fn query_refund(&self, refund_no: &str) -> Result<ProbeResponse, String> {
        let path = format!("/refunds/{}", escape(refund_no));
        self.caller.call(&Method::GET, &path, b"", &Defect::None).await
    }

    pub(super) async fn check_concurrent_refunds(&self, paid: &TradeBody, body: &Value) -> Result<(), String> {
        let responses = join_all((0..CONCURRENT_REFUNDS).map(|_| self.send_refund(body))).await;

        let mut accepted = 0;
        for response in responses {
            let response = response?;
            if !is_refund_in_progress(&response)? {
                self.expect_accepted_refund(&response)?;
                accepted += 1;
            }
        }

        if accepted == 0 {
            return Err("none of the refunds was accepted".to_owned());
        }

        // The service may omit the refunded amount. `None` passes, because it is less than any amount.
        let amount = paid.amount_minor;
        let refunded = self.trade(&paid.trade_no).await?.refunded_minor;
        if refunded > amount {
            Err(format!("{refunded:?} of {amount:?} was refunded"))
        } else {
            Ok(())
        }
    }

    pub(super) async fn check_refund_again(&self, body: &Value) -> Result<(), String> {
        self.expect_accepted_refund(&self.send_refund(body).await?)?;

        let response = self.query_refund(&self.refund_no()).await?;
        expect_status(&response, &[200])?;
        self.expect_accepted_refund(&response)
    }

    /// Checks that the response describes the refund of this probe as in progress or succeeded.
    fn expect_accepted_refund(&self, response: &ProbeResponse) -> Result<(), String> {
        expect_status(response, &[200, 201, 202])?;
        let refund: RefundBody = read(response)?;
        expect_one_of("refund_no", &refund.refund_no, &[&self.refund_no()])?;
        expect_one_of("state", &refund.state, &["processing", "succeeded"])
    }
}

/// Returns the outcome of a close.
fn close_outcome(response: &ProbeResponse) -> Result<String, String> {
    // Another request is closing the trade at this moment.
    if response.status == 409 && !has_code(&response.body, "trade_not_found") {
        expect_authentic(response)?;
        return Ok("in_progress".to_owned());
    }

    let body: CloseBody = read_success(response)?;
    match body.parse_outcome() {
        Ok(_) => Ok(body.outcome),
        Err(_) => Err(format!("the contract has no outcome {:?}", body.outcome)),
    }
}

/// Returns true if the response makes the worker request the refund again.
fn is_refund_in_progress(response: &ProbeResponse) -> Result<bool, String> {
    expect_authentic(response)?;
    Ok(response.status == 409 && !has_code(&response.body, "refund_refused"))
}

/// Returns the body of a successful, signed response.
fn read_success<T: DeserializeOwned>(response: &ProbeResponse) -> Result<T, String> {
    expect_status(response, &[200])?;
    read(response)
}

fn expect_status(response: &ProbeResponse, expected: &[u16]) -> Result<(), String> {
    if expected.contains(&response.status) {
        Ok(())
    } else {
        Err(format!("the response is HTTP {}", response.status))
    }
}

/// Reads a response as the worker does.
fn read<T: DeserializeOwned>(response: &ProbeResponse) -> Result<T, String> {
    expect_authentic(response)?;
    serde_json::from_slice(&response.body).map_err(|error| format!("the response does not match the contract: {error}"))
}

fn expect_authentic(response: &ProbeResponse) -> Result<(), String> {
    response
        .check_authentic()
        .map_err(|reason| format!("{reason} (HTTP {})", response.status))
}

fn expect_not_found(response: &ProbeResponse, expected: &str) -> Result<(), String> {
    expect_status(response, &[404])?;
    expect_one_of("code", &read::<ErrorBody>(response)?.code, &[expected])
}

//! The checks of `overdue gateway verify`, which test if a payment service implements the contract in
//! `docs/payment-service.openapi.json`. Each check has a name and a rule, which the report prints, and most are the
//! method of `Service` with the same name. The helper `is(field, value, expected)` fails unless the value is one of the
//! expected ones.

use futures_util::future::join_all;
use http::Method;
use order::{is_currency, is_transaction_id};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use signed::Environment;
use signed::conformance::{Answer, Caller, Check, Defect, Verdict, every_path_check, is, signature_checks};

use crate::SignedHttpSettings;
use crate::signed_http::{CloseBody, RefundBody, TradeBody, escape};

/// Trades in a test system that the checks may use. If one is `None`, the checks that need it are skipped.
#[derive(Debug, Clone, Copy, Default)]
pub struct ProbeTrades<'a> {
    /// Trade that can still be paid. The checks close it.
    pub unpaid: Option<&'a str>,
    /// Trade that was paid. The checks do not change it.
    pub paid: Option<&'a str>,
    /// Trade that was paid. The checks refund it.
    pub refund: Option<&'a str>,
}

const CLOSE_RULES: [(&str, &str); 3] = [
    (
        "close",
        "twenty closes at the same time are all answered, and the trade can never be paid after the first accepted one",
    ),
    ("close_again", "closing a closed trade again returns `already_closed`"),
    (
        "close_same_key",
        "a repeated close with the same Idempotency-Key returns the first response",
    ),
];

const PAID_RULES: [(&str, &str); 2] = [
    (
        "paid",
        "a paid trade has a transaction_id, an amount_minor and a currency",
    ),
    (
        "close_paid",
        "closing a paid trade returns `already_paid`, and the trade stays paid",
    ),
];

const REFUND_RULES: [(&str, &str); 2] = [
    (
        "refund",
        "five equal refunds at the same time are all answered, and the money is refunded once",
    ),
    (
        "refund_again",
        "repeating the refund, and querying it, return the same refund",
    ),
];

/// Runs all checks one after the other.
pub async fn verify(settings: &SignedHttpSettings, environment: &Environment, trades: &ProbeTrades<'_>) -> Vec<Check> {
    let caller = Caller {
        base_url: settings.base_url.clone(),
        key_id: settings.key_id.clone(),
        secret: settings.secret.clone(),
        headers: Vec::new(),
        environment: environment.clone(),
    };
    let service = Service {
        missing_no: format!("overdue-probe-{}", environment.nonce.next()),
        caller,
    };
    let path = format!("/trades/{}", service.missing_no);
    let mut checks = signature_checks(&service.caller, &Method::GET, &path, b"", 404).await;
    let writes = [
        ("/refunds".to_owned(), service.refund_of_missing_trade().to_string()),
        (format!("{path}/close"), "{}".to_owned()),
    ];
    checks.push(every_path_check(&service.caller, &writes).await);
    let without_trades = [
        (
            "unknown_trade",
            "an unknown trade returns 404 `trade_not_found`, whatever its number",
            service.unknown_trade().await,
        ),
        (
            "unknown_close",
            "closing an unknown trade returns 404 `trade_not_found`",
            service.unknown_close().await,
        ),
        (
            "unknown_refund",
            "an unknown refund returns 404 `refund_not_found`",
            service.unknown_refund().await,
        ),
        (
            "refund_of_nothing",
            "a refund for an unknown trade is rejected",
            service.refund_of_nothing().await,
        ),
    ];
    checks.extend(without_trades.map(|(name, rule, result)| Check::of(name, rule, result)));
    let (name, rule) = (
        "unpaid",
        "a trade that can still be paid is `not_paid` or in a similar state",
    );
    match trades.unpaid {
        Some(trade_no) => {
            checks.push(Check::of(name, rule, service.unpaid(trade_no).await));
            checks.extend(service.closes(trade_no).await);
        }
        None => checks.extend(skipped(
            [(name, rule)].into_iter().chain(CLOSE_RULES),
            "--unpaid names no trade",
        )),
    }
    match trades.paid {
        Some(trade_no) => {
            let results = [
                service.paid(trade_no).await.map(drop),
                service.close_paid(trade_no).await,
            ];
            checks.extend(with_results(PAID_RULES, results));
        }
        None => checks.extend(skipped(PAID_RULES, "--paid names no trade")),
    }
    match trades.refund {
        Some(trade_no) => checks.extend(with_results(REFUND_RULES, service.refunds(trade_no).await)),
        None => checks.extend(skipped(REFUND_RULES, "--refund names no trade")),
    }
    checks
}

/// Combines each rule with its result.
fn with_results<const N: usize>(rules: [(&str, &str); N], results: [Result<(), String>; N]) -> Vec<Check> {
    rules
        .into_iter()
        .zip(results)
        .map(|((name, rule), result)| Check::of(name, rule, result))
        .collect()
}

fn skipped<'a>(rules: impl IntoIterator<Item = (&'a str, &'a str)>, why: &str) -> Vec<Check> {
    with_verdict(rules, &Verdict::Skipped(why.to_owned()))
}

fn with_verdict<'a>(rules: impl IntoIterator<Item = (&'a str, &'a str)>, verdict: &Verdict) -> Vec<Check> {
    let check = |(name, rule): (&str, &str)| Check {
        name: name.into(),
        rule: rule.into(),
        verdict: verdict.clone(),
    };
    rules.into_iter().map(check).collect()
}

/// Payment service under test.
struct Service {
    caller: Caller,
    /// Trade number that does not exist.
    missing_no: String,
}

impl Service {
    async fn query(&self, trade_no: &str) -> Result<Answer, String> {
        let path = format!("/trades/{}", escape(trade_no));
        self.caller.call(&Method::GET, &path, b"", &Defect::None).await
    }

    async fn trade(&self, trade_no: &str) -> Result<TradeBody, String> {
        let trade: TradeBody = read_success(&self.query(trade_no).await?)?;
        is("trade_no", &trade.trade_no, &[trade_no])?;
        Ok(trade)
    }

    async fn try_close(&self, trade_no: &str, key: &str) -> Result<Answer, String> {
        let path = format!("/trades/{}/close", escape(trade_no));
        self.caller
            .call_once(&Method::POST, &path, b"{}", &Defect::None, Some(key))
            .await
    }

    fn key(&self) -> String {
        format!("probe-{}", self.caller.environment.nonce.next())
    }

    async fn unknown_trade(&self) -> Result<(), String> {
        for number in ["", "-订单-1", "/2024/001", "#1001", " with spaces"] {
            check_not_found(
                &self.query(&format!("{}{number}", self.missing_no)).await?,
                "trade_not_found",
            )?;
        }
        Ok(())
    }

    async fn unknown_close(&self) -> Result<(), String> {
        check_not_found(&self.try_close(&self.missing_no, &self.key()).await?, "trade_not_found")
    }

    async fn unknown_refund(&self) -> Result<(), String> {
        check_not_found(&self.query_refund(&self.missing_no).await?, "refund_not_found")
    }

    async fn refund_of_nothing(&self) -> Result<(), String> {
        let answer = self.try_refund(&self.refund_of_missing_trade()).await?;
        check_status(&answer, &[404, 409, 422])?;
        answer.signed.map(drop)
    }

    async fn unpaid(&self, trade_no: &str) -> Result<(), String> {
        let trade = self.trade(trade_no).await?;
        is(
            "state",
            &trade.state,
            &["not_paid", "failed", "user_paying", "authorized"],
        )
    }

    /// Sends twenty closes of the trade at the same time, and runs the checks of `CLOSE_RULES`. The checks are left out
    /// if the gateway cannot close trades at all, or not yet this one.
    async fn closes(&self, trade_no: &str) -> Vec<Check> {
        let keys: Vec<String> = (0..20).map(|_| self.key()).collect();
        let answers = join_all(keys.iter().map(|key| self.try_close(trade_no, key))).await;
        let outcomes: Result<Vec<String>, String> = answers.into_iter().map(|answer| outcome(&answer?)).collect();
        let all_are = |word: &str| {
            outcomes
                .as_ref()
                .is_ok_and(|outcomes| outcomes.iter().all(|outcome| outcome == word))
        };
        if all_are("unsupported") {
            let why = "the service cannot close trades: an order waits until its trade can no longer be paid";
            return with_verdict(CLOSE_RULES, &Verdict::NotOffered(why.to_owned()));
        }
        if all_are("too_early") {
            return skipped(
                CLOSE_RULES,
                "the gateway does not close trades that are this new: name an older one",
            );
        }
        let results = [
            self.close(trade_no, outcomes).await,
            self.close_again(trade_no).await,
            self.close_same_key(trade_no).await,
        ];
        with_results(CLOSE_RULES, results)
    }

    async fn close(&self, trade_no: &str, outcomes: Result<Vec<String>, String>) -> Result<(), String> {
        let mut accepted = false;
        for outcome in outcomes? {
            is("outcome", &outcome, &["accepted", "already_closed", "in_progress"])?;
            accepted |= outcome != "in_progress";
        }
        if !accepted {
            return Err("none of the closes was accepted".to_owned());
        }
        is("state", &self.trade(trade_no).await?.state, &["closed", "revoked"])
    }

    async fn close_again(&self, trade_no: &str) -> Result<(), String> {
        is(
            "outcome",
            &outcome(&self.try_close(trade_no, &self.key()).await?)?,
            &["already_closed"],
        )
    }

    async fn close_same_key(&self, trade_no: &str) -> Result<(), String> {
        let key = self.key();
        let first: Value = read_success(&self.try_close(trade_no, &key).await?)?;
        let second: Value = read_success(&self.try_close(trade_no, &key).await?)?;
        if first == second {
            Ok(())
        } else {
            Err(format!("the first response is {first}, the second {second}"))
        }
    }

    async fn paid(&self, trade_no: &str) -> Result<TradeBody, String> {
        let trade = self.trade(trade_no).await?;
        is("state", &trade.state, &["paid"])?;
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

    async fn close_paid(&self, trade_no: &str) -> Result<(), String> {
        let before = self.paid(trade_no).await?;
        let outcome = outcome(&self.try_close(trade_no, &self.key()).await?)?;
        is("outcome", &outcome, &["already_paid", "unsupported"])?;
        let after = self.paid(trade_no).await?;
        if before == after {
            Ok(())
        } else {
            Err("the trade was changed by the close".to_owned())
        }
    }

    fn refund_no(&self) -> String {
        format!("{}-refund", self.missing_no)
    }

    fn refund_of(&self, trade: &TradeBody) -> Value {
        json!({
            "refund_no": self.refund_no(), "trade_no": trade.trade_no, "transaction_id": trade.transaction_id,
            "amount_minor": trade.amount_minor, "currency": trade.currency, "reason": "a probe",
        })
    }

    /// Returns a request to refund a trade that does not exist. Its refund number differs from `refund_no`, because a
    /// service that has rejected a number once may reject it for ever.
    fn refund_of_missing_trade(&self) -> Value {
        let number = &self.missing_no;
        json!({
            "refund_no": format!("{number}-refused"), "trade_no": number, "transaction_id": number,
            "amount_minor": 1, "currency": "CNY", "reason": "a probe",
        })
    }

    async fn try_refund(&self, body: &Value) -> Result<Answer, String> {
        let key = body["refund_no"].as_str();
        self.caller
            .call_once(
                &Method::POST,
                "/refunds",
                body.to_string().as_bytes(),
                &Defect::None,
                key,
            )
            .await
    }

    async fn query_refund(&self, refund_no: &str) -> Result<Answer, String> {
        let path = format!("/refunds/{}", escape(refund_no));
        self.caller.call(&Method::GET, &path, b"", &Defect::None).await
    }

    /// Runs the checks of `REFUND_RULES`. All requests have the same body, because the worker also repeats a refund
    /// unchanged.
    async fn refunds(&self, trade_no: &str) -> [Result<(), String>; 2] {
        let paid = match self.paid(trade_no).await {
            Ok(paid) => paid,
            Err(why) => return [Err(why.clone()), Err(why)],
        };
        let body = self.refund_of(&paid);
        [self.refund(&paid, &body).await, self.refund_again(&body).await]
    }

    async fn refund(&self, paid: &TradeBody, body: &Value) -> Result<(), String> {
        let mut accepted = 0;
        for answer in join_all((0..5).map(|_| self.try_refund(body))).await {
            let answer = answer?;
            // Status 409 is correct while the same refund is in progress, and is skipped. With the code
            // `refund_refused` it is a rejection, which fails the check.
            let is_in_progress = answer.status == 409 && code(&answer)? != "refund_refused";
            if !is_in_progress {
                self.check_refund(&answer)?;
                accepted += 1;
            }
        }
        if accepted == 0 {
            return Err("none of the refunds was accepted".to_owned());
        }
        // The service may omit the refunded amount. `None` passes, because it is less than any amount.
        let (amount, refunded) = (paid.amount_minor, self.trade(&paid.trade_no).await?.refunded_minor);
        if refunded > amount {
            Err(format!("{refunded:?} of {amount:?} was refunded"))
        } else {
            Ok(())
        }
    }

    async fn refund_again(&self, body: &Value) -> Result<(), String> {
        self.check_refund(&self.try_refund(body).await?)?;
        self.check_refund(&self.query_refund(&self.refund_no()).await?)
    }

    /// Checks that the response describes the refund of this probe as in progress or succeeded.
    fn check_refund(&self, answer: &Answer) -> Result<(), String> {
        check_status(answer, &[200, 201, 202])?;
        let refund: RefundBody = read(answer)?;
        is("refund_no", &refund.refund_no, &[&self.refund_no()])?;
        is("state", &refund.state, &["processing", "succeeded"])
    }
}

/// Returns the outcome of a close.
fn outcome(answer: &Answer) -> Result<String, String> {
    // Another request is closing the trade at this moment.
    if answer.status == 409 {
        return Ok("in_progress".to_owned());
    }
    Ok(read_success::<CloseBody>(answer)?.outcome)
}

/// Returns the body of a successful, signed response.
fn read_success<T: DeserializeOwned>(answer: &Answer) -> Result<T, String> {
    check_status(answer, &[200])?;
    read(answer)
}

fn check_status(answer: &Answer, expected: &[u16]) -> Result<(), String> {
    if expected.contains(&answer.status) {
        Ok(())
    } else {
        Err(format!("the response is HTTP {}", answer.status))
    }
}

/// Reads a response as the worker does.
fn read<T: DeserializeOwned>(answer: &Answer) -> Result<T, String> {
    answer.signed.clone()?;
    serde_json::from_slice(&answer.body).map_err(|error| format!("the response does not match the contract: {error}"))
}

/// Returns the error code of a response.
fn code(answer: &Answer) -> Result<String, String> {
    let body: Value = read(answer)?;
    Ok(body["code"].as_str().unwrap_or_default().to_owned())
}

fn check_not_found(answer: &Answer, expected: &str) -> Result<(), String> {
    check_status(answer, &[404])?;
    is("code", &code(answer)?, &[expected])
}

#[cfg(test)]
mod tests;

//! The checks of `overdue gateway verify`, which test whether a payment service implements the contract in
//! `docs/payment-service.openapi.json`. This file lists the rules that the report prints; `service` sends the requests.

mod service;

use http::Method;
use signed_http::Environment;
use signed_http::conformance::{Check, Verdict, every_path_check, signature_checks};
use support::boxed;

use self::service::Service;
use crate::SignedHttpSettings;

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

/// Rule of the contract.
struct Rule {
    name: &'static str,
    description: &'static str,
}

const UNKNOWN_TRADE: Rule = Rule {
    name: "unknown_trade",
    description: "an unknown trade returns 404 `trade_not_found`, whatever its number",
};
const UNKNOWN_CLOSE: Rule = Rule {
    name: "unknown_close",
    description: "closing an unknown trade returns 404 `trade_not_found`",
};
const UNKNOWN_REFUND: Rule = Rule {
    name: "unknown_refund",
    description: "an unknown refund returns 404 `refund_not_found`",
};
const REFUND_OF_NOTHING: Rule = Rule {
    name: "refund_of_nothing",
    description: "a refund for an unknown trade is rejected",
};
const UNPAID: Rule = Rule {
    name: "unpaid",
    description: "a trade that can still be paid is `not_paid` or in a similar state",
};
const CLOSE: Rule = Rule {
    name: "close",
    description: "twenty closes at the same time are all answered, and the trade can never be paid after the first \
                  accepted one",
};
const CLOSE_AGAIN: Rule = Rule {
    name: "close_again",
    description: "closing a closed trade again returns `already_closed`",
};
const CLOSE_SAME_KEY: Rule = Rule {
    name: "close_same_key",
    description: "a repeated close with the same Idempotency-Key returns the first response",
};
const PAID: Rule = Rule {
    name: "paid",
    description: "a paid trade has a transaction_id, an amount_minor and a currency",
};
const CLOSE_PAID: Rule = Rule {
    name: "close_paid",
    description: "closing a paid trade returns `already_paid`, and the trade stays paid",
};
const REFUND: Rule = Rule {
    name: "refund",
    description: "five equal refunds at the same time are all answered, and the money is refunded once",
};
const REFUND_AGAIN: Rule = Rule {
    name: "refund_again",
    description: "repeating the refund, and querying it, return the same refund",
};

impl Rule {
    fn with_result(&self, result: Result<(), String>) -> Check {
        Check::from_result(self.name, self.description, result)
    }
}

/// Runs all checks one after the other.
#[boxed]
pub async fn verify(settings: &SignedHttpSettings, environment: &Environment, trades: &ProbeTrades<'_>) -> Vec<Check> {
    let missing_no = format!("overdue-probe-{}", environment.nonce.next());
    let service = Service::new(settings, environment, missing_no);

    let mut checks = authentication_checks(&service).await;
    checks.push(UNKNOWN_TRADE.with_result(service.check_unknown_trade().await));
    checks.push(UNKNOWN_CLOSE.with_result(service.check_unknown_close().await));
    checks.push(UNKNOWN_REFUND.with_result(service.check_unknown_refund().await));
    checks.push(REFUND_OF_NOTHING.with_result(service.check_refund_of_unknown_trade().await));

    if let Some(trade_no) = trades.unpaid {
        checks.push(UNPAID.with_result(service.check_unpaid(trade_no).await));
        checks.extend(close_checks(&service, trade_no).await);
    } else {
        checks.extend(skipped(
            &[UNPAID, CLOSE, CLOSE_AGAIN, CLOSE_SAME_KEY],
            "--unpaid names no trade",
        ));
    }

    if let Some(trade_no) = trades.paid {
        checks.push(PAID.with_result(service.paid_trade(trade_no).await.map(drop)));
        checks.push(CLOSE_PAID.with_result(service.check_close_paid(trade_no).await));
    } else {
        checks.extend(skipped(&[PAID, CLOSE_PAID], "--paid names no trade"));
    }

    if let Some(trade_no) = trades.refund {
        checks.extend(refund_checks(&service, trade_no).await);
    } else {
        checks.extend(skipped(&[REFUND, REFUND_AGAIN], "--refund names no trade"));
    }

    checks
}

/// Checks the service's signatures. The requests name a missing trade, so a correctly signed query returns 404.
async fn authentication_checks(service: &Service) -> Vec<Check> {
    let path = format!("/trades/{}", service.missing_no);
    let mut checks = signature_checks(&service.caller, &Method::GET, &path, b"", 404).await;

    let writes = [
        ("/refunds".to_owned(), service.refund_of_missing_trade().to_string()),
        (format!("{path}/close"), "{}".to_owned()),
    ];
    checks.push(every_path_check(&service.caller, &writes).await);

    checks
}

/// Closes the trade. The checks are left out if the gateway cannot close trades at all, or not yet this one.
async fn close_checks(service: &Service, trade_no: &str) -> Vec<Check> {
    let rules = [CLOSE, CLOSE_AGAIN, CLOSE_SAME_KEY];
    let outcomes = service.close_concurrently(trade_no).await;

    if let Ok(outcomes) = &outcomes {
        if outcomes.iter().all(|outcome| outcome == "unsupported") {
            let reason = "the service cannot close trades: an order waits until its trade can no longer be paid";
            return with_verdict(&rules, &Verdict::NotOffered(reason.to_owned()));
        }
        if outcomes.iter().all(|outcome| outcome == "too_early") {
            return skipped(
                &rules,
                "the gateway does not close trades that are this new: name an older one",
            );
        }
    }

    vec![
        CLOSE.with_result(service.check_closed(trade_no, outcomes).await),
        CLOSE_AGAIN.with_result(service.check_close_again(trade_no).await),
        CLOSE_SAME_KEY.with_result(service.check_close_same_key(trade_no).await),
    ]
}

/// Refunds the trade. All requests have the same body, because the worker also repeats a refund unchanged.
async fn refund_checks(service: &Service, trade_no: &str) -> Vec<Check> {
    let trade = match service.paid_trade(trade_no).await {
        Ok(trade) => trade,
        Err(reason) => return with_verdict(&[REFUND, REFUND_AGAIN], &Verdict::Failed(reason)),
    };

    let body = service.refund_of(&trade);
    vec![
        REFUND.with_result(service.check_concurrent_refunds(&trade, &body).await),
        REFUND_AGAIN.with_result(service.check_refund_again(&body).await),
    ]
}

fn skipped(rules: &[Rule], reason: &str) -> Vec<Check> {
    with_verdict(rules, &Verdict::Skipped(reason.to_owned()))
}

fn with_verdict(rules: &[Rule], verdict: &Verdict) -> Vec<Check> {
    rules
        .iter()
        .map(|rule| Check {
            name: rule.name.to_owned(),
            rule: rule.description.to_owned(),
            verdict: verdict.clone(),
        })
        .collect()
}

#[cfg(test)]
mod tests;

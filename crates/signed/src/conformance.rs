//! Checks of a service's signatures, for `overdue shop verify` and `overdue gateway verify`. They send requests with
//! deliberate defects, which the service must reject.

use std::collections::HashSet;

use http::Method;
use secrecy::{ExposeSecret, SecretString};
use serde::Serialize;
use url::Url;

use crate::signature::with_signature;
use crate::{Environment, Secrets, hmac_signature, json_request};

/// Rule of a contract, with the result of checking it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Check {
    /// Short, stable name.
    pub name: String,
    /// Description of the rule.
    pub rule: String,
    #[serde(flatten)]
    /// Result of the check.
    pub verdict: Verdict,
}

/// Result of a check.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "verdict", content = "why", rename_all = "snake_case")]
pub enum Verdict {
    /// The service follows the rule.
    Passed,
    /// The service breaks the rule, as the text describes.
    Failed(String),
    /// The check was not made, for the reason in the text.
    Skipped(String),
    /// The rule concerns an optional feature that the service does not offer.
    NotOffered(String),
}

impl Check {
    /// Creates a check from its result.
    #[must_use]
    pub fn of(name: &str, rule: &str, outcome: Result<(), String>) -> Self {
        let verdict = outcome.map_or_else(Verdict::Failed, |()| Verdict::Passed);
        Self {
            name: name.to_owned(),
            rule: rule.to_owned(),
            verdict,
        }
    }
}

/// Client that sends correct and defective requests.
pub struct Caller {
    /// Base URL, to which paths are appended.
    pub base_url: Url,
    /// Name of the secret.
    pub key_id: String,
    /// Shared secret.
    pub secret: SecretString,
    /// Further headers of every request.
    pub headers: Vec<(&'static str, String)>,
    /// Transport, clock and nonces.
    pub environment: Environment,
}

/// Deliberate defect of a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Defect {
    /// The request is correct.
    None,
    /// The signature is missing.
    Unsigned,
    /// The request is signed with another secret.
    WrongSecret,
    /// The request names another secret than the one that signed it.
    OtherKeyId,
    /// The request was signed this number of seconds ago.
    Age(i64),
    /// The request has this nonce.
    Nonce(String),
    /// The signature is for this path.
    OtherPath(String),
    /// The signature is for another body.
    OtherBody,
}

/// Response of the service.
#[derive(Debug, Clone)]
pub struct Answer {
    /// HTTP status.
    pub status: u16,
    /// Body of the response.
    pub body: Vec<u8>,
    /// Nonce of the response if its signature covers the nonce of the request, or else a description of the mistake.
    pub signed: Result<String, String>,
}

impl Caller {
    /// Makes a call. The error describes why there was no response.
    pub async fn call(&self, method: &Method, path: &str, body: &[u8], defect: &Defect) -> Result<Answer, String> {
        self.call_once(method, path, body, defect, None).await
    }

    /// Makes a call that has `key`, if there is one, in the header `Idempotency-Key`. The error describes why there was
    /// no response.
    pub async fn call_once(
        &self,
        method: &Method,
        path: &str,
        body: &[u8],
        defect: &Defect,
        key: Option<&str>,
    ) -> Result<Answer, String> {
        let text = |error: &dyn std::fmt::Display| error.to_string();
        let secret = self.secret.expose_secret().trim().as_bytes();
        let (mut request, first_line) = json_request(&self.base_url, method, path).map_err(|error| text(&error))?;
        for (name, value) in &self.headers {
            request = request.header(*name, value);
        }
        if let Some(key) = key {
            request = request.header("Idempotency-Key", key);
        }
        let nonce = match defect {
            Defect::Nonce(nonce) => nonce.clone(),
            _ => self.environment.nonce.next(),
        };
        let age = if let Defect::Age(seconds) = defect { *seconds } else { 0 };
        let timestamp = (self.environment.clock.now().unix_timestamp() - age).to_string();
        let first_line = if let Defect::OtherPath(path) = defect {
            format!("{method} {path}")
        } else {
            first_line
        };
        let signed_body = if *defect == Defect::OtherBody {
            b"{\"ids\":[]}"
        } else {
            body
        };
        let signing_secret = if *defect == Defect::WrongSecret {
            b"another secret, which nobody shares"
        } else {
            secret
        };
        let key_id = if *defect == Defect::OtherKeyId {
            "another"
        } else {
            &self.key_id
        };
        if *defect != Defect::Unsigned {
            let signature = hmac_signature(signing_secret, &first_line, &timestamp, &nonce, signed_body);
            request = with_signature(request, key_id, &timestamp, &nonce, &signature);
        }
        let request = request.body(body.to_vec()).map_err(|error| text(&error))?;
        let response = self
            .environment
            .transport
            .send(request)
            .await
            .map_err(|fault| text(&fault))?;
        let status = response.status().as_u16();
        let secrets = Secrets::new(&self.key_id, &self.secret, None).ok_or("the secret must have 32 bytes or more")?;
        let status_and_nonce = format!("{status} {nonce}");
        let now = self.environment.clock.now();
        let signed = secrets
            .verify(response.headers(), &status_and_nonce, response.body(), now)
            .map(str::to_owned);
        Ok(Answer {
            status,
            signed: signed.map_err(|bad| bad.to_string()),
            body: response.into_body(),
        })
    }
}

/// Checks that a service accepts correctly signed requests and no others. The call must be harmless, and a correct one
/// must return the status `accepted`.
pub async fn signature_checks(caller: &Caller, method: &Method, path: &str, body: &[u8], accepted: u16) -> Vec<Check> {
    let cases = [
        ("unsigned", "an unsigned request is rejected with 401", Defect::Unsigned),
        (
            "wrong_secret",
            "a request signed with another secret is rejected with 401",
            Defect::WrongSecret,
        ),
        (
            "other_key_id",
            "a request that names an unknown secret is rejected with 401",
            Defect::OtherKeyId,
        ),
        (
            "stale",
            "a request signed ten minutes ago is rejected with 401",
            Defect::Age(600),
        ),
        (
            "from_the_future",
            "a request signed ten minutes in the future is rejected with 401",
            Defect::Age(-600),
        ),
        (
            "other_path",
            "a signature for another path is rejected with 401",
            Defect::OtherPath("/elsewhere".to_owned()),
        ),
        (
            "other_body",
            "a signature for another body is rejected with 401",
            Defect::OtherBody,
        ),
    ];
    let mut checks = Vec::new();
    for (name, rule, defect) in cases {
        checks.push(Check::of(
            name,
            rule,
            refused(caller.call(method, path, body, &defect).await),
        ));
    }
    let replayed = async {
        let nonce = Defect::Nonce(caller.environment.nonce.next());
        let first = caller.call(method, path, body, &nonce).await?;
        if first.status != accepted {
            return Err(format!("the response to the first request is HTTP {}", first.status));
        }
        refused(caller.call(method, path, body, &nonce).await)
    };
    let rule = "a request with a nonce that was used before is rejected with 401";
    checks.push(Check::of("replayed", rule, replayed.await));
    let answer_signed = async {
        let answer = caller.call(method, path, body, &Defect::None).await?;
        if answer.status != accepted {
            return Err(format!("the response is HTTP {} instead of {accepted}", answer.status));
        }
        answer.signed.map(drop)
    };
    let rule = "the signature of a response covers its status, the nonce of the request and the body";
    checks.push(Check::of("answer_signed", rule, answer_signed.await));
    // The requests mostly fall within one second, so a service that uses the time as a nonce fails.
    let each_new = async {
        let mut nonces = HashSet::new();
        for _ in 0..5 {
            let nonce = caller.call(method, path, body, &Defect::None).await?.signed?;
            if let Some(again) = nonces.replace(nonce) {
                return Err(format!("two responses have the nonce {again:?}"));
            }
        }
        Ok(())
    };
    checks.push(Check::of(
        "answer_nonce",
        "each response has a new nonce",
        each_new.await,
    ));
    checks
}

/// Checks that the service verifies the signatures of all these calls (path and body), because it may have protected
/// one path and forgotten another. With a correct signature, the calls must be harmless.
pub async fn every_path_check(caller: &Caller, calls: &[(String, String)]) -> Check {
    let defects = [
        ("unsigned", Defect::Unsigned),
        ("signed with another secret", Defect::WrongSecret),
        ("with a signature for another body", Defect::OtherBody),
    ];
    let all_refused = async {
        for (path, body) in calls {
            for (words, defect) in &defects {
                let key = caller.environment.nonce.next();
                let answer = caller
                    .call_once(&Method::POST, path, body.as_bytes(), defect, Some(&key))
                    .await;
                refused(answer).map_err(|why| format!("{path}, {words}: {why}"))?;
            }
        }
        Ok(())
    };
    Check::of(
        "every_path",
        "the service verifies signatures on every path",
        all_refused.await,
    )
}

/// Checks that a value in a response is one of the expected ones.
pub fn is(what: &str, found: &str, expected: &[&str]) -> Result<(), String> {
    if expected.contains(&found) {
        Ok(())
    } else {
        Err(format!("{what} is {found:?} instead of {}", expected.join(" or ")))
    }
}

/// Checks that the service has rejected a request with status 401.
fn refused(answer: Result<Answer, String>) -> Result<(), String> {
    match answer?.status {
        401 => Ok(()),
        status => Err(format!("the response is HTTP {status}")),
    }
}

#[cfg(test)]
mod tests;

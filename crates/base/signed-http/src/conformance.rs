//! Checks of a service's signatures, for `overdue shop verify` and `overdue gateway verify`. They send requests with
//! deliberate defects, which the service must reject.

use http::Method;
use http::request::Builder;
use secrecy::{ExposeSecret, SecretString};
use serde::Serialize;
use url::Url;

use crate::signature::with_signature;
use crate::{Environment, ReplayGuard, Secrets, hmac_signature, json_request};

/// Rule of a contract, with the result of checking it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Check {
    /// Short, stable name.
    pub name: String,
    /// Description of the rule.
    pub rule: String,
    /// Result of the check.
    #[serde(flatten)]
    pub verdict: Verdict,
}

/// Result of a check.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "verdict", content = "why", rename_all = "snake_case")]
pub enum Verdict {
    /// The service follows the rule.
    Passed,
    /// The service breaks the rule in the way described.
    Failed(String),
    /// The check was not run, for this reason.
    Skipped(String),
    /// The rule concerns an optional feature that the service does not offer.
    NotOffered(String),
}

impl Check {
    /// Creates a check from its result.
    #[must_use]
    pub fn from_result(name: &str, rule: &str, outcome: Result<(), String>) -> Self {
        let verdict = match outcome {
            Ok(()) => Verdict::Passed,
            Err(reason) => Verdict::Failed(reason),
        };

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
    /// Nonces of the responses so far.
    pub replays: ReplayGuard,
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
pub struct ProbeResponse {
    /// HTTP status.
    pub status: u16,
    /// Body of the response.
    pub body: Vec<u8>,
    /// Nonce of the response if its signature covers the nonce of the request, or else a description of the error.
    pub verification: Result<String, String>,
    /// True if an earlier response had the same nonce.
    pub is_replay: bool,
}

impl ProbeResponse {
    /// Checks what Overdue requires before it reads a response: a valid signature and a new nonce.
    pub fn check_authentic(&self) -> Result<(), String> {
        let nonce = self.verification.clone()?;

        if self.is_replay {
            return Err(format!("two responses have the nonce {nonce:?}"));
        }
        Ok(())
    }
}

impl Caller {
    /// Makes a call. The error describes why there was no response.
    pub async fn call(
        &self,
        method: &Method,
        path: &str,
        body: &[u8],
        defect: &Defect,
    ) -> Result<ProbeResponse, String> {
        self.call_with_idempotency_key(method, path, body, defect, None).await
    }

    /// Makes a call that has `key`, if there is one, in the header `Idempotency-Key`. The error describes why there was
    /// no response.
    pub async fn call_with_idempotency_key(
        &self,
        method: &Method,
        path: &str,
        body: &[u8],
        defect: &Defect,
        key: Option<&str>,
    ) -> Result<ProbeResponse, String> {
        let (mut request, first_line) =
            json_request(&self.base_url, method, path).map_err(|error| error.to_string())?;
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
        let request = self
            .sign(request, method, first_line, &nonce, body, defect)
            .body(body.to_vec())
            .map_err(|error| error.to_string())?;

        let response = self
            .environment
            .transport
            .send(request)
            .await
            .map_err(|error| error.to_string())?;

        let status = response.status().as_u16();
        let secrets = Secrets::new(&self.key_id, &self.secret, None).ok_or("the secret must have 32 bytes or more")?;
        let status_and_nonce = format!("{status} {nonce}");
        let now = self.environment.clock.now();
        let verification = secrets
            .verify(response.headers(), &status_and_nonce, response.body(), now)
            .map(str::to_owned)
            .map_err(|error| error.to_string());
        let is_replay = verification
            .as_ref()
            .is_ok_and(|nonce| !self.replays.is_new(nonce, now));

        Ok(ProbeResponse {
            status,
            verification,
            is_replay,
            body: response.into_body(),
        })
    }

    /// Adds the signature headers, with the defect applied to their inputs.
    fn sign(
        &self,
        request: Builder,
        method: &Method,
        mut first_line: String,
        nonce: &str,
        mut body: &[u8],
        defect: &Defect,
    ) -> Builder {
        let mut secret = self.secret.expose_secret().trim();
        let mut key_id = self.key_id.as_str();
        let mut signed_at = self.environment.clock.now().unix_timestamp();

        match defect {
            Defect::None | Defect::Nonce(_) => {}
            Defect::Unsigned => return request,
            Defect::WrongSecret => secret = "another secret, which nobody shares",
            Defect::OtherKeyId => key_id = "another",
            Defect::Age(seconds) => signed_at -= seconds,
            Defect::OtherPath(path) => first_line = format!("{method} {path}"),
            Defect::OtherBody => body = br#"{"ids":[]}"#,
        }

        let timestamp = signed_at.to_string();
        let signature = hmac_signature(secret.as_bytes(), &first_line, &timestamp, nonce, body);
        with_signature(request, key_id, &timestamp, nonce, &signature)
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

    let probe = Probe {
        caller,
        method,
        path,
        body,
        accepted_status: accepted,
    };

    let mut checks = Vec::new();
    for (name, rule, defect) in cases {
        let response = probe.send(&defect).await;
        checks.push(Check::from_result(name, rule, expect_rejection(response)));
    }

    let rule = "a request with a nonce that was used before is rejected with 401";
    let result = probe.check_replay_is_rejected().await;
    checks.push(Check::from_result("replayed", rule, result));

    let rule = "the signature of a response covers its status, the nonce of the request and the body";
    let result = probe.check_response_is_signed().await;
    checks.push(Check::from_result("answer_signed", rule, result));

    let rule = "each response has a new nonce";
    let result = probe.check_nonces_are_unique().await;
    checks.push(Check::from_result("answer_nonce", rule, result));

    checks
}

/// Harmless request that the signature checks send repeatedly.
struct Probe<'a> {
    caller: &'a Caller,
    method: &'a Method,
    path: &'a str,
    body: &'a [u8],
    /// Status of the response if the request is correctly signed.
    accepted_status: u16,
}

impl Probe<'_> {
    async fn send(&self, defect: &Defect) -> Result<ProbeResponse, String> {
        self.caller.call(self.method, self.path, self.body, defect).await
    }

    async fn check_replay_is_rejected(&self) -> Result<(), String> {
        let fixed_nonce = Defect::Nonce(self.caller.environment.nonce.next());

        let first = self.send(&fixed_nonce).await?;
        if first.status != self.accepted_status {
            return Err(format!("the response to the first request is HTTP {}", first.status));
        }

        expect_rejection(self.send(&fixed_nonce).await)
    }

    async fn check_response_is_signed(&self) -> Result<(), String> {
        let response = self.send(&Defect::None).await?;
        if response.status != self.accepted_status {
            return Err(format!(
                "the response is HTTP {} instead of {}",
                response.status, self.accepted_status
            ));
        }

        response.verification.map(drop)
    }

    /// The requests mostly fall within one second, so a service that uses the time as a nonce fails.
    async fn check_nonces_are_unique(&self) -> Result<(), String> {
        const REQUESTS: usize = 5;

        for _ in 0..REQUESTS {
            self.send(&Defect::None).await?.check_authentic()?;
        }

        Ok(())
    }
}

/// Checks that the service verifies the signatures of all these calls (path and body), because it may have protected
/// one path and forgotten another. With a correct signature, the calls must be harmless.
pub async fn every_path_check(caller: &Caller, calls: &[(String, String)]) -> Check {
    let defects = [
        ("unsigned", Defect::Unsigned),
        ("signed with another secret", Defect::WrongSecret),
        ("with a signature for another body", Defect::OtherBody),
    ];

    let all_rejected = async {
        for (path, body) in calls {
            for (description, defect) in &defects {
                let key = caller.environment.nonce.next();
                let response = caller
                    .call_with_idempotency_key(&Method::POST, path, body.as_bytes(), defect, Some(&key))
                    .await;
                expect_rejection(response).map_err(|reason| format!("{path}, {description}: {reason}"))?;
            }
        }
        Ok(())
    };

    Check::from_result(
        "every_path",
        "the service verifies signatures on every path",
        all_rejected.await,
    )
}

/// Checks that a value in a response is one of the expected ones.
pub fn expect_one_of(field: &str, found: &str, expected: &[&str]) -> Result<(), String> {
    if expected.contains(&found) {
        Ok(())
    } else {
        Err(format!("{field} is {found:?} instead of {}", expected.join(" or ")))
    }
}

/// Checks that the service has rejected a request with status 401.
fn expect_rejection(response: Result<ProbeResponse, String>) -> Result<(), String> {
    match response?.status {
        401 => Ok(()),
        status => Err(format!("the response is HTTP {status}")),
    }
}

#[cfg(test)]
mod tests;

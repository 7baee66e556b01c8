//! Tests with pings that a hook is reachable, has the key, and verifies signatures.

use connector::HookResponse;
use support::finding::{Code, Evidence, Finding};

use crate::request::Signature;
use crate::response::CallOutcome;

/// Sends a signed ping through `send`, and then two that the hook must reject.
pub(crate) async fn examine<F: Future<Output = CallOutcome>>(address: &str, send: impl Fn(Signature) -> F) -> Evidence {
    let hook = format!("the hook at {address}");
    let mut evidence = Evidence::default();

    // The rejections of a hook that rejects everything would prove nothing.
    if let Some(finding) = signed_ping_failure(&hook, send(Signature::Valid).await) {
        evidence.failed.push(finding);
        return evidence;
    }
    evidence.verified.push(format!("{hook} accepts a signed ping"));

    for (signature, flaw) in [
        (Signature::Wrong, "a wrong signature"),
        (Signature::Missing, "no signature"),
    ] {
        let CallOutcome { status, response } = send(signature).await;

        match response {
            HookResponse::Accepted(status) => {
                let problem = format!("returns HTTP {status} for a ping with {flaw}, so anyone may be able to call it");
                let advice = "check that the URL leads to the hook, and make the hook return 401 for a wrong or \
                              missing signature before it does anything else (docs/reference/hooks.md)";
                let finding = Finding::new(Code::HookSignatureIgnored, &hook, problem, advice);
                evidence.failed.push(finding);
                break;
            }
            HookResponse::Failed(_) if status.is_some_and(is_rejection) => {
                evidence.verified.push(format!("{hook} rejects a ping with {flaw}"));
            }
            other => {
                let cause = failure_of(other).unwrap_or_default();
                let problem = format!("neither accepted nor rejected a ping with {flaw}: {cause}");
                let advice = "make the hook return 401 for such a request, then repeat this check";
                let finding = Finding::new(Code::HookSignatureUnverified, &hook, problem, advice);
                evidence.not_verified.push(finding.with_part(flaw));
            }
        }
    }

    evidence
}

fn signed_ping_failure(hook: &str, outcome: CallOutcome) -> Option<Finding> {
    let cause = failure_of(outcome.response)?;

    let advice = match outcome.status {
        None => "check the scheme, host and port of `hook`, and that this machine reaches it without a proxy",
        Some(300..=399 | 404 | 405) => "set `hook` in the shop file to the exact URL of a route that needs no login",
        Some(_) => {
            "see the shop's log: the hook needs the key in OVERDUE_SHOP_HOOK_KEY, and must return 200 for the action \
             `ping`, which has no order_id (docs/reference/hooks.md)"
        }
    };

    let problem = format!("a signed ping failed: {cause}");
    Some(Finding::new(Code::HookPingFailed, hook, problem, advice))
}

fn failure_of(response: HookResponse) -> Option<String> {
    match response {
        HookResponse::Accepted(_) => None,
        HookResponse::Postponed(_) => Some("the hook returned `later`, which is only for orders".to_owned()),
        HookResponse::Failed(failure) | HookResponse::Unknown(failure) => Some(failure.cause),
    }
}

/// Returns true for a client error, except that of a rate limit, which applies whatever the signature is.
fn is_rejection(status: u16) -> bool {
    (400..500).contains(&status) && status != 429
}

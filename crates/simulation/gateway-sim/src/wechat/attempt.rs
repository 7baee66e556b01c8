//! Handling of a call to WeChat Pay with its faults, for either version of the API.

use std::ops::ControlFlow;
use std::time::Duration;

use serde_json::Value;

use crate::ledger::Version;
use crate::message::Reply;
use crate::shared::Shared;
use crate::{Call, InjectedFault, TradeEntry, injection};

/// Behaviour in which the versions of the API differ.
pub(super) trait Api {
    const VERSION: Version;

    /// Returns true if the call finds trades of this application. `None` means the merchant's first.
    fn covers_application(&self, appid: Option<&str>) -> bool;

    /// Returns the error for a trade that the call does not find.
    fn not_found(call: Call) -> CallResult;

    /// Encodes and signs a successful result.
    fn success(&self, state: &Shared, status: u16, body: Option<Value>, faults: &[InjectedFault]) -> Reply;

    /// Encodes and signs an error.
    fn error(&self, state: &Shared, status: u16, code: &str, faults: &[InjectedFault]) -> Reply;
}

/// Result of a call: status and body, or status and error code. Both are signed.
pub(super) enum CallResult {
    Success(u16, Option<Value>),
    Error(u16, &'static str),
}

/// Handles a call with the faults that are planned for it. `None` closes the connection.
///
/// `kind` is the name under which the reply is kept for `InjectedFault::Replay`, `call` counts the call in the ledger,
/// and `work` computes the regular result.
pub(super) async fn attempt<A: Api>(
    state: &Shared,
    api: &A,
    trade_no: &str,
    kind: &'static str,
    call: fn(u32) -> Call,
    work: impl Fn(&[InjectedFault]) -> CallResult,
) -> Option<Reply> {
    // A trade of another API version or application is hidden: the call does not find it, and is not counted.
    let is_hidden = state
        .ledger
        .trade(trade_no)
        .is_some_and(|trade| !is_visible(api, &trade));
    let mut faults = if is_hidden {
        Vec::new()
    } else {
        state.ledger.record_call(trade_no, call)
    };
    faults.extend(state.settings.lock().outage.clone());

    for fault in &faults {
        if let ControlFlow::Break(reply) = injection::before_call(&state.ledger, trade_no, fault).await {
            return reply;
        }
        if let InjectedFault::Error(status, code) = fault {
            return Some(api.error(state, *status, code, &faults));
        }
    }

    if faults.contains(&InjectedFault::Replay)
        && let Some(reply) = state.last_replies.lock().get(&(A::VERSION, kind)).cloned()
    {
        return Some(reply);
    }

    let outcome = if is_hidden {
        A::not_found(call(0))
    } else {
        work(&faults)
    };
    if faults.contains(&InjectedFault::PayAfter) {
        state.ledger.pay(trade_no);
    }
    if faults.contains(&InjectedFault::LoseResponse) {
        return None;
    }

    let mut reply = match outcome {
        CallResult::Success(status, body) => api.success(state, status, body, &faults),
        CallResult::Error(status, code) => api.error(state, status, code, &faults),
    };
    if !is_hidden {
        state.last_replies.lock().insert((A::VERSION, kind), reply.clone());
    }

    reply.drip = faults.iter().find_map(|fault| match fault {
        InjectedFault::Drip(ms) => Some(Duration::from_millis(*ms)),
        _ => None,
    });
    Some(reply)
}

/// Returns true if a call finds a trade. WeChat Pay does not document whether trades are visible across versions and
/// applications, so the simulator takes the case that is hardest for clients.
pub(super) fn is_visible<A: Api>(api: &A, trade: &TradeEntry) -> bool {
    trade.only_version.is_none_or(|version| version == A::VERSION)
        && api.covers_application(trade.application.as_deref())
}

//! Handling of a call to WeChat Pay with its mishaps, for either version of the API.

use std::time::Duration;

use serde_json::Value;

use crate::ledger::Version;
use crate::message::Reply;
use crate::shared::Shared;
use crate::{APPID, Call, Mishap, TradeEntry};

/// Behaviour in which the versions of the API differ.
pub(super) trait Api {
    const VERSION: Version;

    /// Returns true if the call finds trades of this application.
    fn covers_application(&self, appid: &str) -> bool;

    /// Returns the error for a trade that the call does not find.
    fn not_found(call: Call) -> Done;

    /// Encodes and signs a successful result.
    fn success(&self, state: &Shared, status: u16, body: Option<Value>, mishaps: &[Mishap]) -> Reply;

    /// Encodes and signs an error.
    fn error(&self, state: &Shared, status: u16, code: &str, mishaps: &[Mishap]) -> Reply;
}

/// Result of a call: status and body, or status and error code. Both are signed.
pub(super) enum Done {
    Success(u16, Option<Value>),
    Error(u16, &'static str),
}

/// Handles a call with the mishaps that are planned for it. `call` counts it in the ledger, `work` computes the regular
/// result, and `kind` is the name under which the reply is kept for `Mishap::Replay`. `None` closes the connection.
pub(super) async fn attempt<A: Api>(
    state: &Shared,
    api: &A,
    trade_no: &str,
    kind: &'static str,
    call: fn(u32) -> Call,
    work: impl Fn(&[Mishap]) -> Done,
) -> Option<Reply> {
    let is_hidden = state
        .ledger
        .trade(trade_no)
        .is_some_and(|trade| !is_visible(api, &trade));
    let mut mishaps = if is_hidden {
        Vec::new()
    } else {
        state.ledger.called(trade_no, call)
    };
    mishaps.extend(state.knobs().outage.clone());

    for mishap in &mishaps {
        match mishap {
            Mishap::PayBefore => drop(state.ledger.pay(trade_no)),
            Mishap::LoseRequest => return None,
            Mishap::Hang(ms) => {
                tokio::time::sleep(Duration::from_millis(*ms)).await;
                return None;
            }
            Mishap::Slow(ms) => tokio::time::sleep(Duration::from_millis(*ms)).await,
            Mishap::Error(status, code) => return Some(api.error(state, *status, code, &mishaps)),
            Mishap::Html(status) => {
                return Some(Reply::new(*status, b"<html><body>Bad Gateway</body></html>".to_vec()));
            }
            Mishap::Empty(status) => return Some(Reply::new(*status, Vec::new())),
            _ => {}
        }
    }

    if mishaps.contains(&Mishap::Replay)
        && let Some(reply) = state.last_replies().get(&(A::VERSION, kind)).cloned()
    {
        return Some(reply);
    }

    let done = if is_hidden {
        A::not_found(call(0))
    } else {
        work(&mishaps)
    };
    if mishaps.contains(&Mishap::PayAfter) {
        state.ledger.pay(trade_no);
    }
    if mishaps.contains(&Mishap::LoseAnswer) {
        return None;
    }

    let mut reply = match done {
        Done::Success(status, body) => api.success(state, status, body, &mishaps),
        Done::Error(status, code) => api.error(state, status, code, &mishaps),
    };
    if !is_hidden {
        state.last_replies().insert((A::VERSION, kind), reply.clone());
    }

    reply.drip = mishaps.iter().find_map(|mishap| match mishap {
        Mishap::Drip(ms) => Some(Duration::from_millis(*ms)),
        _ => None,
    });
    Some(reply)
}

/// Returns true if a call finds a trade. WeChat Pay does not document whether trades are visible across versions and
/// applications, so the simulator takes the case that is hardest for clients.
pub(super) fn is_visible<A: Api>(api: &A, trade: &TradeEntry) -> bool {
    trade.only_version.is_none_or(|version| version == A::VERSION)
        && api.covers_application(trade.application.as_deref().unwrap_or(APPID))
}

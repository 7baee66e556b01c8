//! Interface to a shop's hook: an HTTP endpoint that closes or pays one order with the shop's own code.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use order::{Deadline, OrderId, Receipt};
use shop_types::Trade;
use support::finding::Evidence;

/// Client of one hook.
#[async_trait]
pub trait Hook: Send + Sync + 'static {
    /// Returns the URL without its query, for messages.
    fn address(&self) -> &str;

    /// Returns the time limit of a call.
    fn timeout(&self) -> Duration;

    /// Sends one request. Calls with equal arguments have the same ID.
    async fn call(&self, order: &OrderId, action: &HookAction) -> HookResponse;

    /// Tests that the hook accepts a signed ping, and rejects one with a wrong signature. A ping names no order.
    async fn ping(&self) -> Evidence;
}

/// Hooks of a shop file. If both sections have the same URL, they share a client.
#[derive(Clone, Default)]
pub struct Hooks {
    /// Hook of `[close]`.
    pub close: Option<Arc<dyn Hook>>,
    /// Hook of `[payment]`.
    pub payment: Option<Arc<dyn Hook>>,
}

impl Hooks {
    /// Pings each hook. A hook that both sections share is pinged once.
    pub async fn ping(&self) -> Evidence {
        let mut hooks: Vec<_> = self.close.iter().chain(&self.payment).collect();
        hooks.dedup_by(|one, other| Arc::ptr_eq(one, other));

        let mut evidence = Evidence::default();
        for hook in hooks {
            evidence.merge(hook.ping().await);
        }
        evidence
    }
}

/// Change that a hook is asked to make.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum HookAction {
    /// Cancel the order. The deadline only determines the ID, so that the close of a reopened order gets a new one.
    Close(Deadline),
    /// Record this payment.
    Pay(Trade, Receipt),
}

impl HookAction {
    /// Returns the value of `action` in the request.
    #[must_use]
    pub fn name(&self) -> &'static str {
        match self {
            Self::Close(_) => "close",
            Self::Pay(..) => "pay",
        }
    }
}

/// End of a call. Only the order's row shows whether the hook has changed it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum HookResponse {
    /// The hook has returned this status of 200 to 299. It may finish in a job.
    Accepted(u16),
    /// The request was not sent, or the hook has ended with an error. The string is the cause, such as `HTTP 500`.
    Failed(String),
    /// The hook may still be running, as after a timeout or a proxy's error. The string is the cause.
    Unknown(String),
}

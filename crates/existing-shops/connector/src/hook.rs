//! Interface to a shop's hook: an HTTP endpoint that closes or pays one order with the shop's own code.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use order::{Deadline, OrderId, Receipt};
use shop_types::{PayerId, ShopOrder, Trade};
use support::finding::Evidence;

/// Client of one hook.
#[async_trait]
pub trait Hook: Send + Sync + 'static {
    /// Returns the URL without its query, for messages.
    fn address(&self) -> &str;

    /// Returns the time within which the hook should respond.
    fn timeout(&self) -> Duration;

    /// Sends one request, and waits for `limit` at most. Retries have the same ID.
    async fn call(&self, order: &OrderId, action: &HookAction, limit: Duration) -> HookResponse;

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
    /// Cancel the order, unless it has other trades than these. The deadline only determines the ID, so that the close
    /// of a reopened order gets a new one.
    Close(Deadline, Vec<KnownTrade>),
    /// Record this payment.
    Pay(Trade, Receipt, Option<PayerId>),
}

/// Trade that an order had when Overdue decided to close it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KnownTrade {
    /// Gateway and number, as the shop has them.
    pub trade: Trade,
    /// False if the shop file lists the gateway as unqueried.
    pub is_checked: bool,
}

/// End of a call. Only the order's row shows whether the hook has changed it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum HookResponse {
    /// The hook has returned this status of 200 to 299. It may finish in a job.
    Accepted(u16),
    /// The hook has changed nothing, and requests another call: after this time, if it names one.
    Postponed(Option<Duration>),
    /// The request was not sent, or has ended with an error.
    Failed(HookFailure),
    /// The hook may still be running, as after a timeout or a proxy's error.
    Unknown(HookFailure),
}

/// Failure of a call.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{cause}")]
pub struct HookFailure {
    /// Description, such as `HTTP 500`.
    pub cause: String,
    /// Point that the request may have reached.
    pub reach: Reach,
}

/// Point that a failed request may have reached.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reach {
    /// Nothing was sent.
    Nowhere,
    /// The shop's server has returned a status with which it rejects requests before they are handled.
    Server,
    /// The shop's code may have run.
    Code,
}

impl HookAction {
    /// Value of `action` in a close request.
    pub const CLOSE: &str = "close";
    /// Value of `action` in a pay request.
    pub const PAY: &str = "pay";

    /// Returns the value of `action` in the request.
    #[must_use]
    pub fn name(&self) -> &'static str {
        match self {
            Self::Close(..) => Self::CLOSE,
            Self::Pay(..) => Self::PAY,
        }
    }
}

impl KnownTrade {
    /// Returns the trades of an order. `unqueried` are the gateways that the shop file lists as such.
    #[must_use]
    pub fn all_of(order: &ShopOrder, unqueried: &[String]) -> Vec<Self> {
        let known = |trade: &Trade| Self {
            trade: trade.clone(),
            is_checked: !unqueried.contains(&trade.gateway),
        };
        order.trades().map(known).collect()
    }
}

impl HookResponse {
    /// Returns the end of a call that got no response within this time.
    #[must_use]
    pub fn timed_out(limit: Duration) -> Self {
        Self::Unknown(HookFailure {
            cause: format!("no response within {limit:?} (OVERDUE_SHOP_CALL_TIMEOUT)"),
            reach: Reach::Code,
        })
    }
}

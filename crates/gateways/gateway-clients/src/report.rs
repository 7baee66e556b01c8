//! Decisions about payments that take days, and about card authorizations.
//!
//! Before the worker closes an order, it runs the close protocol: it queries the trade, closes it, and queries it
//! again. After each query, [`TradeReport::action`] handles these special cases, and `order::next_step` all others.
//! This file does no I/O, so that the worker and the model checker can share it.

use order::{CloseOutcome, Trade};
use time::OffsetDateTime;

/// A trade with the details that only some gateways report.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TradeReport {
    /// State and payment of the trade.
    pub trade: Trade,
    /// IDs that a shop may store for the payment instead of its transaction ID.
    pub other_ids: Vec<String>,
    /// Phase of a payment that the customer has started, but whose funds have not arrived.
    pub phase: Option<Phase>,
    /// Time at which the trade expires by itself. It is for warnings only, and no proof that the trade is unpaid.
    pub expires_at: Option<OffsetDateTime>,
}

/// Response to a request that closes a trade.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CloseReport {
    /// Outcome of the request, which by itself proves nothing.
    pub outcome: CloseOutcome,
    /// The trade, if the response shows that it is closed for good. No further query is needed then.
    pub closed: Option<TradeReport>,
    /// Gateway's error code and message, if it has rejected the request. They explain a trade that stays open.
    pub rejection: Option<String>,
}

/// Phase of a payment whose funds have not arrived.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Phase {
    /// The payment cannot be stopped, and may take weeks, like a bank debit or a voucher.
    UnderWay,
    /// The amount is reserved until the shop captures it, or the authorization is released or expires.
    Authorized,
    /// The authorization was cancelled.
    AuthorizationCancelled {
        /// True if the gateway's record shows that a close of the trade cancelled it.
        by_close: bool,
    },
}

/// Last change that the current run of the close protocol has requested.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum LastRequest {
    /// The trade was only queried.
    None,
    /// Close of the trade.
    Close,
    /// Release of its authorization.
    Release,
}

/// Action that the phase of a payment requires.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum PhaseAction {
    /// Leave the trade open without a time limit, and query it rarely.
    Wait,
    /// Release the authorization, then query again.
    Release,
    /// Alert an operator that a close has cancelled an authorization, which the shop may count as a payment.
    ReportCancelledAuthorization,
}

impl TradeReport {
    /// Returns the action for this report, if it needs one. `is_abandoned` is true if all orders of the trade have
    /// certainly ended unpaid.
    #[must_use]
    pub fn action(&self, last: LastRequest, is_abandoned: bool) -> Option<PhaseAction> {
        match self.phase? {
            Phase::Authorized if is_abandoned && last != LastRequest::Release => Some(PhaseAction::Release),
            Phase::Authorized | Phase::UnderWay => Some(PhaseAction::Wait),
            // A close has no precondition, so the customer may have authorized between the query and the close.
            Phase::AuthorizationCancelled { by_close } => {
                (by_close || last == LastRequest::Close).then_some(PhaseAction::ReportCancelledAuthorization)
            }
        }
    }
}

impl CloseReport {
    /// Returns the report of a rejected request. The trade may be closed, paid, under way or still open, so the outcome
    /// is one that leads to another query.
    #[must_use]
    pub fn rejected(reason: String) -> Self {
        Self {
            rejection: Some(reason),
            ..CloseOutcome::AlreadyClosed.into()
        }
    }
}

impl From<CloseOutcome> for CloseReport {
    fn from(outcome: CloseOutcome) -> Self {
        Self {
            outcome,
            closed: None,
            rejection: None,
        }
    }
}

impl From<Trade> for TradeReport {
    fn from(trade: Trade) -> Self {
        Self {
            trade,
            other_ids: Vec::new(),
            phase: None,
            expires_at: None,
        }
    }
}

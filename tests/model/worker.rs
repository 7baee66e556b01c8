//! The state of a modelled worker.

use order::{GatewayReport, PaymentFacts, Prepay, Verdict};

/// A worker and its progress with the order.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Worker {
    /// Whether it has a message, which is redelivered if the worker crashes. False during a sweep.
    pub(crate) has_message: bool,
    pub(crate) stage: Stage,
}

/// A worker's next step.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum Stage {
    Idle,
    /// Load the order and decide, given the gateways' responses so far.
    Load(Vec<TradeResponse>),
    /// Send `call` for the first of the `queries`.
    Ask {
        responses: Vec<TradeResponse>,
        queries: Vec<TradeQuery>,
        call: Call,
    },
    /// Write the decision to the database.
    Write {
        decision: Write,
        responses: Vec<TradeResponse>,
    },
    /// Close the trade of an order that is already closed. Only with `Mistake::LocalFirst`.
    CloseAfterwards,
    /// Acknowledge the message, and schedule a retry or a recheck of a missing trade.
    Done {
        retry: bool,
        needs_recheck: bool,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Call {
    Query { after_close: bool },
    Close,
}

/// Query about the trade of an attempt: `TradeQuery` of the crate `worker`.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct TradeQuery {
    pub(crate) attempt: usize,
    /// The prepay state when the order was loaded.
    pub(crate) prepay: Prepay,
    /// The payment, updated with each response of the gateway.
    pub(crate) facts: PaymentFacts,
    /// Whether the recheck of a missing trade was due when the order was loaded.
    pub(crate) is_recheck_due: bool,
}

/// Result of a [`TradeQuery`]: `TradeResponse` of the crate `worker`.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct TradeResponse {
    pub(crate) query: TradeQuery,
    pub(crate) verdict: Verdict,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Write {
    Close,
    Pay(usize),
}

impl Worker {
    pub(crate) const IDLE: Self = Self {
        has_message: false,
        stage: Stage::Idle,
    };

    pub(crate) fn is_idle(&self) -> bool {
        self.stage == Stage::Idle
    }
}

impl TradeResponse {
    pub(crate) fn report(&self) -> GatewayReport<'_> {
        GatewayReport {
            payment: &self.query.facts,
            verdict: &self.verdict,
        }
    }

    /// Whether the gateway has confirmed that the trade exists.
    pub(crate) fn exists(&self) -> bool {
        self.query.facts.prepay == Prepay::Created
    }
}

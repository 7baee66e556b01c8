//! The request of an operator, and its effect.

use order::OrderId;
use shop::{OrderError, PaymentDecision};
use sqlx::PgConnection;
use store::money::group::Decision;

/// Decision that an operator requests.
#[derive(Debug, Clone)]
pub struct DecisionRequest {
    /// ID of the order, or the trade number if the order is unknown.
    pub order: OrderId,
    /// Action to take.
    pub kind: DecisionKind,
    /// Payment, reason and operator.
    pub decision: PaymentDecision,
    /// Amount that is left of an accepted payment after a partial refund.
    pub rest_minor: Option<i64>,
}

/// Action on a payment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DecisionKind {
    /// Pay a pending order with it.
    Pay,
    /// Keep it, and pay its order if that is pending.
    Accept,
    /// Refund it.
    Return,
}

impl DecisionKind {
    /// Returns the value of the column `kind`.
    pub(super) fn code(self) -> &'static str {
        match self {
            Self::Pay => "pay",
            Self::Accept => "accept",
            Self::Return => "return",
        }
    }

    pub(super) fn of_code(code: &str) -> Option<Self> {
        [Self::Pay, Self::Accept, Self::Return]
            .into_iter()
            .find(|kind| kind.code() == code)
    }
}

impl DecisionRequest {
    pub(super) fn for_gate(&self) -> Decision {
        match self.kind {
            DecisionKind::Pay | DecisionKind::Accept => Decision::Accept(self.rest_minor),
            DecisionKind::Return => Decision::Return,
        }
    }

    /// Makes the change. Only the shop can pay a remote order, so a worker passes an accepted payment to it.
    pub(super) async fn apply(&self, connection: &mut PgConnection, is_remote: bool) -> Result<(), OrderError> {
        let Self {
            order,
            decision,
            rest_minor,
            ..
        } = self;

        match self.kind {
            DecisionKind::Return => shop::return_payment(connection, order, decision).await,
            DecisionKind::Pay => shop::accept_rest(connection, order, decision, *rest_minor).await,
            DecisionKind::Accept if is_remote => shop::keep_payment(connection, order, decision, *rest_minor)
                .await
                .map(drop),
            DecisionKind::Accept => shop::accept_or_keep(connection, order, decision, *rest_minor).await,
        }
    }
}

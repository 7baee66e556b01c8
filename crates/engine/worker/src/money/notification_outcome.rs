use gateway_clients::GatewayError;
use order::OrderId;
use store::StoreError;
use store::orders::PaymentOutcome;

/// Result of a notification that was accepted. The gateway must get a success response, or it sends the notification
/// again.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NotificationOutcome {
    /// The notification reports a payment of this order, which was recorded.
    Credited(OrderId, PaymentOutcome),
    /// The notification reports a payment that does not match this order, for this reason. The payment is in the table
    /// `refunds`, for an operator.
    Mismatch(OrderId, String),
    /// The notification reports a payment of an order that does not exist. The payment is in the table `refunds`, for
    /// an operator.
    UnknownOrder,
    /// The notification reports the end of a refund, which was recorded.
    Refund,
    /// The notification only names a trade. Its orders were settled by a query.
    Queried,
    /// The notification needs no action: it reports no money, money that is on record or was returned, a payment that
    /// is too old, or an event of another kind.
    Nothing,
}

/// Reason why a notification was not accepted.
#[derive(Debug, thiserror::Error)]
pub enum NotificationError {
    /// No gateway of this name is configured.
    #[error("no payment gateway called {0} is configured here")]
    UnknownGateway(String),
    /// The notification is forged, stale or unreadable. Nothing was recorded.
    #[error(transparent)]
    Rejected(GatewayError),
    /// The paid order cannot be read or changed now. The gateway must send the notification again.
    #[error("the payment of order {0} cannot be recorded now: {1}")]
    Later(OrderId, String),
    /// The paid order does not exist yet: its transaction may be open, or it lives in the shop's service and is not
    /// due. Or a query for the account that has the trade has failed. The gateway must send the notification again.
    #[error("the order of trade {0} is not in the database yet")]
    NotSeenYet(String),
    /// The notification only names this refund, and the query has failed. The gateway must send it again.
    #[error("the refund {0} cannot be queried now")]
    RefundUnclear(String),
    /// The order store does not respond. The gateway must send the notification again.
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl NotificationOutcome {
    /// Combines the results for the orders of one notification. After errors, `Unchanged` takes precedence, because
    /// that order stayed pending: `api/src/notify.rs` handles it separately.
    pub(crate) fn of_all(results: Vec<Result<Self, NotificationError>>) -> Result<Self, NotificationError> {
        let outcomes = results.into_iter().collect::<Result<Vec<_>, _>>()?;
        let unchanged = outcomes
            .iter()
            .find(|outcome| matches!(outcome, Self::Credited(_, PaymentOutcome::Unchanged)));

        Ok(unchanged.or(outcomes.first()).cloned().unwrap_or(Self::Nothing))
    }

    pub(crate) fn describe(&self) -> String {
        match self {
            Self::Credited(_, outcome @ (PaymentOutcome::Awaited | PaymentOutcome::Missed)) => {
                format!("stored: {}", outcome.description())
            }
            Self::Credited(_, outcome) => format!("recorded: {}", outcome.description()),
            Self::Mismatch(_, why) => format!("not recorded: {why}"),
            Self::UnknownOrder => "no such order".to_owned(),
            Self::Queried => "queried".to_owned(),
            Self::Refund | Self::Nothing => "no action needed".to_owned(),
        }
    }
}

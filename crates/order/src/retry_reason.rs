use std::fmt;

/// Reason why an order or timer is handled again later. It appears in the message's history of attempts and in logs.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum RetryReason {
    /// The gateway has no such trade, but the request that creates the trade may still be on its way to the gateway.
    NotFoundYet,
    /// The trade is too young to be closed at the gateway.
    TooEarly,
    /// The customer is paying at this moment.
    UserPaying,
    /// The customer has authorised the payment; the shop has yet to capture the money or release it.
    Authorized,
    /// The gateway cannot close trades, so this one has to expire by itself.
    NotClosable,
    /// Another transaction holds a lock on the row of the order or timer.
    Locked,
    /// The order does not exist yet.
    UnknownOrder,
    /// The timer does not exist yet.
    UnknownTimer,
    /// The gateway's response is inconclusive. Contains the reason.
    Unclear(String),
}

impl fmt::Display for RetryReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NotFoundYet => "not_found_yet",
            Self::TooEarly => "too_early",
            Self::UserPaying => "user_paying",
            Self::Authorized => "authorized",
            Self::NotClosable => "not_closable",
            Self::Locked => "locked",
            Self::UnknownOrder => "unknown_order",
            Self::UnknownTimer => "unknown_timer",
            Self::Unclear(reason) => reason,
        })
    }
}

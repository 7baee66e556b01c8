use std::fmt;
use std::str::FromStr;

/// Policy for a payment that arrives after the timeout has closed its order.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum LatePayments {
    /// The payment is refunded.
    #[default]
    Refund,
    /// The order becomes paid if its stock is available. Otherwise the payment is refunded.
    Accept,
}

/// Error for an unknown late payment policy.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("late payments are treated by `refund` or `accept`, not by {0:?}")]
pub struct BadLatePayments(String);

impl LatePayments {
    /// Returns the name in settings and in the database.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Refund => "refund",
            Self::Accept => "accept",
        }
    }
}

impl FromStr for LatePayments {
    type Err = BadLatePayments;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let is_named = |value: &Self| text.trim().eq_ignore_ascii_case(value.as_str());
        [Self::Refund, Self::Accept]
            .into_iter()
            .find(is_named)
            .ok_or_else(|| BadLatePayments(text.to_owned()))
    }
}

impl fmt::Display for LatePayments {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

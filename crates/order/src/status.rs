use std::fmt;
use std::str::FromStr;

/// Status of an order. A timeout changes only orders that are `Pending`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum OrderStatus {
    /// The order waits for its payment; its stock is reserved.
    Pending,
    /// The order was paid; its stock is sold.
    Paid,
    /// The customer or the shop cancelled the order; its stock is available again.
    Cancelled,
    /// The order was closed because it was not paid in time; its stock is available again.
    Closed,
}

/// Error for an unknown order status.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("unknown order status {0:?}{advice}", advice = advice(.0))]
pub struct BadStatus(String);

/// Returns the end of the error message, which suggests the correct spelling. It is empty if no status is similar.
fn advice(text: &str) -> String {
    match OrderStatus::like(text) {
        Some(status) => format!(": write {:?}", status.as_str()),
        None => String::new(),
    }
}

impl OrderStatus {
    /// Returns the name of the status in the database and in logs.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Pending => "pending",
            Self::Paid => "paid",
            Self::Cancelled => "cancelled",
            Self::Closed => "closed",
        }
    }

    /// Returns the status that a string probably means: another spelling, such as `PAID` or `canceled`.
    #[must_use]
    pub fn like(text: &str) -> Option<Self> {
        let text = text.trim().to_lowercase();
        let normalized = if text == "canceled" { "cancelled" } else { &text };
        normalized.parse().ok()
    }
}

impl FromStr for OrderStatus {
    type Err = BadStatus;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        [Self::Pending, Self::Paid, Self::Cancelled, Self::Closed]
            .into_iter()
            .find(|status| status.as_str() == text)
            .ok_or_else(|| BadStatus(text.to_owned()))
    }
}

impl fmt::Display for OrderStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_error_suggests_a_status_only_for_similar_spellings() {
        assert_eq!("pending".parse(), Ok(OrderStatus::Pending));

        for (text, suggestion) in [
            ("PENDING", Some(OrderStatus::Pending)),
            (" Paid ", Some(OrderStatus::Paid)),
            ("canceled", Some(OrderStatus::Cancelled)),
            ("shipped", None),
            ("", None),
        ] {
            assert_eq!(OrderStatus::like(text), suggestion, "{text:?}");

            let error = text.parse::<OrderStatus>().unwrap_err().to_string();
            assert_eq!(error.contains("write"), suggestion.is_some(), "{error}");
        }
    }
}

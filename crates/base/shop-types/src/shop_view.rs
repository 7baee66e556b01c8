//! The shop's own record of the payment of a remote order. Overdue uses it to decide whether a payment that a gateway
//! reports has paid the order, or is late or a duplicate.

use crate::shop_status::ShopStatus;

/// State of a remote order after the shop was offered a payment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShopView {
    /// Status of the order at the shop.
    pub status: ShopStatus,
    /// Payment that the shop has recorded.
    pub record: ShopRecord,
}

/// Payment that a shop has recorded for an order, compared with the one that is being decided.
#[derive(Debug, Clone, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum ShopRecord {
    /// The shop has accepted this payment from Overdue.
    Accepted,
    /// The shop's tables name this payment.
    This,
    /// The shop has another payment, with this trade number or transaction if it names one.
    Other(Option<String>),
    /// The shop has a payment with this number that Overdue does not query, such as from a wallet.
    Internal(String),
    /// The shop confirms that the order has ended without this payment.
    None,
    /// The shop's tables do not show which payment it has recorded, if any.
    Unknown,
    /// The shop's tables name the payments of other orders, but none for this paid one.
    Unnamed,
    /// The order is pending, and the shop file has no way to record a payment.
    Unsupported,
    /// The order is pending, because the shop file excludes it, or another order of the trade, from `[payment]`.
    Excluded,
    /// The order is pending, because recording the payment has failed with this error.
    Failed(String),
}

impl ShopRecord {
    /// Returns the number of the shop's payment, or the reason why it has none.
    #[must_use]
    pub fn detail(&self) -> Option<&str> {
        match self {
            Self::Other(Some(detail)) | Self::Internal(detail) | Self::Failed(detail) => Some(detail),
            Self::Unsupported => Some(
                "the shop has not recorded it, and Overdue is not set up to mark orders as paid (the shop file \
                 has no `[payment]`)",
            ),
            Self::Excluded => Some(
                "the shop has not recorded it, and Overdue is not set up to mark this kind of order as paid \
                 (`only` in `[payment]` excludes an order that it pays)",
            ),
            _ => None,
        }
    }

    /// Returns the name of the variant, as the decision table expects it.
    #[must_use]
    pub fn code(&self) -> &'static str {
        self.into()
    }
}

//! Meaning of the common error codes with which payment gateways reject a refund.

/// Reason why a gateway rejected a refund, in the same terms for all gateways.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rejection {
    /// The merchant's balance is too low.
    LowBalance,
    /// The period for refunds has ended.
    PeriodOver,
    /// The customer's account is closed or restricted.
    CustomerAccount,
    /// The payment is disputed or frozen.
    Disputed,
    /// The whole payment was refunded before.
    AlreadyRefunded,
    /// The amount exceeds the refundable part of the payment.
    AmountTooHigh,
}

impl Rejection {
    /// All reasons.
    pub const ALL: [Self; 6] = [
        Self::LowBalance,
        Self::PeriodOver,
        Self::CustomerAccount,
        Self::Disputed,
        Self::AlreadyRefunded,
        Self::AmountTooHigh,
    ];

    /// Returns the name under which the reason is stored.
    #[must_use]
    pub fn code(self) -> &'static str {
        match self {
            Self::LowBalance => "low_balance",
            Self::PeriodOver => "period_over",
            Self::CustomerAccount => "customer_account",
            Self::Disputed => "disputed",
            Self::AlreadyRefunded => "already_refunded",
            Self::AmountTooHigh => "amount_too_high",
        }
    }

    /// Returns the reason with this [`Self::code`].
    #[must_use]
    pub fn parse(code: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|rejection| rejection.code() == code)
    }

    /// Returns the cause and the next step, for the shop's owner.
    #[must_use]
    pub fn meaning(self) -> &'static str {
        match self {
            Self::LowBalance => "the balance of the merchant account is too low; top it up",
            Self::PeriodOver => "the gateway's period for refunds has ended; repay the customer in another way",
            Self::CustomerAccount => "the customer's account is closed or restricted; contact the customer",
            Self::Disputed => "the payment is disputed or frozen; settle that at the gateway first",
            Self::AlreadyRefunded => "the payment is refunded already; check its refunds at the gateway",
            Self::AmountTooHigh => "the amount exceeds the refundable part; check the payment's refunds at the gateway",
        }
    }
}

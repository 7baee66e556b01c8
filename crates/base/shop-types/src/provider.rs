//! The payment gateways that Overdue has a client for.

/// Kind of gateway. The compiler points to each place that a new one needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, strum::IntoStaticStr, strum::EnumString)]
#[strum(serialize_all = "lowercase")]
pub enum Provider {
    /// WeChat Pay, API v2 or v3.
    Wechat,
    /// Alipay, gateway 1.0 with RSA2.
    Alipay,
    /// Stripe.
    Stripe,
    /// A payment service that implements `docs/payment-service.openapi.json`.
    Http,
}

impl Provider {
    /// All providers.
    pub const ALL: [Self; 4] = [Self::Wechat, Self::Alipay, Self::Stripe, Self::Http];

    /// Returns the name that trades and settings use.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// Returns true if a shop can have named accounts here. That requires transaction IDs which no two merchants share.
    #[must_use]
    pub fn has_named_accounts(self) -> bool {
        match self {
            Self::Wechat | Self::Alipay | Self::Stripe => true,
            Self::Http => false,
        }
    }

    /// Returns true if the gateway creates the trade numbers. Code that has a client checks its capabilities instead.
    #[must_use]
    pub fn issues_trade_numbers(self) -> bool {
        match self {
            Self::Stripe => true,
            Self::Wechat | Self::Alipay | Self::Http => false,
        }
    }

    /// Returns false if a text is certainly no ID that the gateway gives a payment.
    #[must_use]
    pub fn may_name_payment(self, text: &str) -> bool {
        match self {
            Self::Stripe => ["pi_", "ch_", "py_", "cs_"]
                .iter()
                .any(|prefix| text.starts_with(prefix)),
            Self::Wechat | Self::Alipay => text.bytes().all(|byte| byte.is_ascii_digit()),
            Self::Http => true,
        }
    }
}

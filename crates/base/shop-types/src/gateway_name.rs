//! Names of the supported payment gateways.

use clap::ValueEnum;

/// Names of all gateways. The compiler points to each place that a new one needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, strum::IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub enum GatewayName {
    /// No gateway: Overdue closes an order by its status alone
    None,
    /// WeChat Pay, API v2 or v3
    Wechat,
    /// Alipay, gateway 1.0 with RSA2
    Alipay,
    /// Stripe, which cannot be the default gateway
    Stripe,
    /// A payment service that implements `docs/payment-service.openapi.json`
    Http,
}

impl GatewayName {
    /// Returns the name that trades and settings use.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// Returns all gateways, without `none`.
    pub fn supported() -> impl Iterator<Item = Self> {
        Self::value_variants()
            .iter()
            .copied()
            .filter(|name| *name != Self::None)
    }

    /// Returns true if the gateway creates the trade numbers. Code that has a client checks its capabilities instead.
    #[must_use]
    pub fn issues_trade_numbers(self) -> bool {
        match self {
            Self::Stripe => true,
            Self::None | Self::Wechat | Self::Alipay | Self::Http => false,
        }
    }

    /// Returns false if a text is certainly no ID that the gateway with this name gives a payment.
    #[must_use]
    pub fn may_name_payment(name: &str, text: &str) -> bool {
        match Self::from_str(name, false) {
            Ok(Self::Stripe) => ["pi_", "ch_", "py_", "cs_"]
                .iter()
                .any(|prefix| text.starts_with(prefix)),
            Ok(Self::Wechat | Self::Alipay) => text.bytes().all(|byte| byte.is_ascii_digit()),
            Ok(Self::None | Self::Http) | Err(_) => true,
        }
    }

    /// Checks that the gateway can be queried under an order's ID, as the default gateway is.
    pub fn check_as_default(self) -> Result<(), String> {
        if self.issues_trade_numbers() {
            return Err(format!(
                "{} cannot be the default gateway, because it creates the IDs of its payments: record each ID \
                 instead (docs/payments.md#record-a-payment)",
                self.as_str()
            ));
        }

        Ok(())
    }
}

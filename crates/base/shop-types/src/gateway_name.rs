//! The names under which trades are stored. No other Rust code splits them; SQL has `overdue_provider`.

use crate::provider::Provider;

/// Name of a gateway, which has one merchant account at a time:
///
/// | Name | Account |
/// | --- | --- |
/// | `wechat` | the plain account at a provider |
/// | `wechat:app` | a named account, which has nothing in common with the plain one |
/// | `wechat@merchant 1900009191` | an account that `wechat` had before it was replaced |
///
/// Shops may store any text, such as `wallet`, so a name need not have a provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct GatewayName<'a>(pub &'a str);

/// Maximum length of an account's name.
const ACCOUNT_LENGTH_MAX: usize = 20;

impl<'a> GatewayName<'a> {
    /// Placeholder for an order that is paid at no gateway.
    pub const NONE: &'static str = "none";

    /// Start of the variables of named accounts, such as `OVERDUE_ACCOUNT_APP_WECHAT_MCHID`.
    pub const VARIABLE_PREFIX: &'static str = "OVERDUE_ACCOUNT_";

    /// Returns the name of a named account.
    #[must_use]
    pub fn named(provider: Provider, account: &str) -> String {
        format!("{}:{account}", provider.as_str())
    }

    /// Validates a name that a user has given: [`Self::NONE`], or that of a plain or named account.
    pub fn parse(text: &str) -> Result<String, String> {
        let name = text.to_ascii_lowercase();
        let is_supported = GatewayName(&name).provider().is_some() && !GatewayName(&name).is_replaced();

        if is_supported || name == Self::NONE {
            return Ok(name);
        }
        Err("expected none, wechat, alipay, stripe, http, or a named account such as wechat:app".to_owned())
    }

    /// Checks the part of a name after the colon.
    pub fn check_account(account: &str) -> Result<(), String> {
        let is_allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit();

        if (1..=ACCOUNT_LENGTH_MAX).contains(&account.len()) && account.bytes().all(is_allowed) {
            return Ok(());
        }
        Err(format!(
            "the name of an account has 1 to {ACCOUNT_LENGTH_MAX} letters and digits, and no underscore"
        ))
    }

    /// Returns the name that the shop uses, which is without the suffix of a replaced account.
    #[must_use]
    pub fn current(self) -> &'a str {
        self.0.split_once('@').map_or(self.0, |(current, _)| current)
    }

    /// Returns true for an account that was replaced, or is about to be.
    #[must_use]
    pub fn is_replaced(self) -> bool {
        self.current() != self.0
    }

    /// Returns the name under which this account of the gateway keeps its trades after it was replaced.
    #[must_use]
    pub fn replaced(self, account: &str) -> String {
        format!("{}@{account}", self.0)
    }

    /// Returns `None` if Overdue supports no gateway of this name.
    #[must_use]
    pub fn provider(self) -> Option<Provider> {
        self.parts().map(|(provider, _)| provider)
    }

    /// Returns the name of the provider's plain account. Refund numbers contain it, so that they are the same at every
    /// account that sees a transaction.
    #[must_use]
    pub fn plain(self) -> &'a str {
        self.provider().map_or(self.current(), |provider| provider.as_str())
    }

    /// Returns the part after the colon of a named account.
    #[must_use]
    pub fn account(self) -> Option<&'a str> {
        self.parts()?.1
    }

    /// Returns true for two gateways at one provider, such as `alipay` and `alipay:app`. They may see each other's
    /// trades, so a transaction ID that both report is one payment.
    #[must_use]
    pub fn is_sibling(self, other: &str) -> bool {
        let other = GatewayName(other);
        self.current() != other.current() && self.provider().is_some() && self.provider() == other.provider()
    }

    /// Changes the variables of the plain account in a message to those of this account.
    #[must_use]
    pub fn with_own_variables(self, message: &str) -> String {
        let Some((provider, Some(account))) = self.parts() else {
            return message.to_owned();
        };

        let provider = provider.as_str().to_uppercase();
        let own = format!("{}{}_{provider}_", Self::VARIABLE_PREFIX, account.to_uppercase());
        message.replace(&format!("OVERDUE_{provider}_"), &own)
    }

    /// Checks that the gateway can be queried under an order's ID, as the default gateway is.
    pub fn check_as_default(self) -> Result<(), String> {
        if self.provider().is_some_and(Provider::issues_trade_numbers) {
            return Err(format!(
                "{} cannot be the default gateway, because it creates the IDs of its payments: record each ID \
                 instead (docs/reference/payments.md#record-a-payment)",
                self.0
            ));
        }

        Ok(())
    }

    fn parts(self) -> Option<(Provider, Option<&'a str>)> {
        let Some((provider, account)) = self.current().split_once(':') else {
            return Some((self.current().parse().ok()?, None));
        };

        let provider: Provider = provider.parse().ok()?;
        (provider.has_named_accounts() && Self::check_account(account).is_ok()).then_some((provider, Some(account)))
    }
}

/// Describes the gateways that have settings, for a message about a name that is not among them.
#[must_use]
pub fn configured_gateways(names: &[String]) -> String {
    match names {
        [] => "no gateway is configured".to_owned(),
        _ => format!("configured: {}", names.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_split_into_provider_account_and_replaced_suffix() {
        for (name, current, provider, account) in [
            ("wechat", "wechat", Some(Provider::Wechat), None),
            ("alipay:app2", "alipay:app2", Some(Provider::Alipay), Some("app2")),
            ("wechat@merchant 1", "wechat", Some(Provider::Wechat), None),
            ("http@https://pay:8443", "http", Some(Provider::Http), None),
            ("http:app", "http:app", None, None),
            ("wechat:", "wechat:", None, None),
            ("wechat:App", "wechat:App", None, None),
            ("wechat:a:b", "wechat:a:b", None, None),
            ("wallet:app", "wallet:app", None, None),
            ("none", "none", None, None),
        ] {
            let name = GatewayName(name);
            assert_eq!(
                (name.current(), name.provider(), name.account()),
                (current, provider, account)
            );
        }
    }

    #[test]
    fn siblings_share_a_provider_but_no_name() {
        assert!(GatewayName("alipay").is_sibling("alipay:app"));
        assert!(GatewayName("alipay:web").is_sibling("alipay@application 1"));

        assert!(!GatewayName("alipay").is_sibling("alipay@application 1"));
        assert!(!GatewayName("alipay:app").is_sibling("wechat:app"));
        assert!(!GatewayName("wallet").is_sibling("cash"));
    }

    #[test]
    fn users_may_give_only_names_that_can_have_settings() {
        assert_eq!(GatewayName::parse("WeChat:App").as_deref(), Ok("wechat:app"));
        assert_eq!(GatewayName::parse("none").as_deref(), Ok("none"));

        for name in ["", "paypal", "none:app", "wechat:my_app", "wechat@merchant 1"] {
            assert!(GatewayName::parse(name).is_err(), "{name}");
        }
    }

    #[test]
    fn messages_name_the_variables_of_their_account() {
        let message = "set OVERDUE_WECHAT_APPID or OVERDUE_CA_FILE";

        assert_eq!(GatewayName("wechat").with_own_variables(message), message);
        assert_eq!(
            GatewayName("wechat:app").with_own_variables(message),
            "set OVERDUE_ACCOUNT_APP_WECHAT_APPID or OVERDUE_CA_FILE"
        );
    }
}

use clap::Args;
use shop_types::GatewayName;

use crate::env::{self, ArgExt as _};
use crate::gateway_accounts::AccountSettings;
use crate::gateway_calls::CallSettings;
use crate::named_accounts::NamedAccounts;
use crate::previous_accounts::PreviousAccounts;

/// Settings of the payment gateways. A gateway is in use if its settings are given.
#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "Payment gateways")]
#[expect(missing_docs, reason = "`env.rs` describes the flags")]
pub struct GatewaySettings {
    #[arg(long = "gateway", variable = env::OVERDUE_GATEWAY, value_parser = GatewayName::parse, value_name = "NAME")]
    pub default: Option<String>,
    #[command(flatten)]
    pub accounts: AccountSettings,
    #[command(flatten)]
    pub named: NamedAccounts,
    #[command(flatten)]
    pub previous: PreviousAccounts,
    #[command(flatten)]
    pub calls: CallSettings,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::from_variables;

    fn parse(variables: &[(&str, &str)]) -> Result<GatewaySettings, String> {
        let owned = |(name, value): &(&str, &str)| (format!("OVERDUE_{name}"), (*value).to_owned());
        from_variables(&variables.iter().map(owned).collect()).map_err(|failure| failure.to_string())
    }

    #[test]
    fn a_named_account_inherits_nothing() {
        let settings = parse(&[
            ("WECHAT_MCHID", "1"),
            ("WECHAT_APPID", "wx1"),
            ("ACCOUNT_APP_WECHAT_MCHID", " '2' "),
            ("ACCOUNT_app_WECHAT_CERTIFICATE_FILES", "a.pem, b.pem"),
            ("ACCOUNT_WECHAT_STRIPE_ACCOUNT", "acct_3"),
            ("ACCOUNT_SERVICE_HOST", "set by Kubernetes"),
        ])
        .unwrap();

        let named = &settings.named.0;
        assert_eq!(Vec::from_iter(named.keys()), ["app", "wechat"]);
        assert_eq!(named["app"].wechat.wechat_mchid.as_deref(), Some("2"));
        assert_eq!(named["app"].wechat.wechat_appid, None);
        assert_eq!(named["app"].wechat.wechat_certificate_files.len(), 2);
        assert_eq!(named["wechat"].stripe.stripe_account.as_deref(), Some("acct_3"));
        assert_eq!(settings.accounts.wechat.wechat_mchid.as_deref(), Some("1"));
    }

    #[test]
    fn errors_name_the_variable_of_the_named_account() {
        for name in [
            "ACCOUNT_MY_APP_WECHAT_MCHID",
            "ACCOUNT__ALIPAY_APP_ID",
            "ACCOUNT_A23456789012345678901_STRIPE_KEY",
            "ACCOUNT_APP_WECHAT_BASE_URL",
        ] {
            let error = parse(&[(name, "no URL")]).unwrap_err();
            assert!(error.contains(name), "{error}");
        }
    }
}

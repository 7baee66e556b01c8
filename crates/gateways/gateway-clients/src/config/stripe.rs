//! Builds the client of Stripe, and names credentials that are of the wrong kind.

use std::num::NonZeroU32;

use secrecy::{ExposeSecret, SecretString};
use signed_http::Environment;
use support::text;
use url::Url;

use super::validation::{ConfigError, required_id};
use crate::{Stripe, StripeSettings};

const KEY_PREFIXES: [&str; 4] = ["rk_live_", "sk_live_", "rk_test_", "sk_test_"];

/// Unvalidated configuration of a Stripe account.
pub struct StripeConfig {
    /// URL of the API.
    pub base_url: Url,
    /// ID of the account.
    pub account: Option<String>,
    /// Restricted or secret API key.
    pub key: Option<SecretString>,
    /// Signing secret of the webhook endpoint.
    pub webhook_secret: Option<SecretString>,
    /// Rate limit of this process; 0 is unlimited.
    pub calls_per_second_max: u32,
}

/// Validates the configuration, and returns the client.
pub fn build_stripe(config: &StripeConfig, environment: &Environment) -> Result<Stripe, ConfigError> {
    let Some(key) = &config.key else {
        return Err(ConfigError::new("Stripe needs OVERDUE_STRIPE_KEY as well"));
    };
    let key = validate(key.expose_secret(), "OVERDUE_STRIPE_KEY", &KEY_PREFIXES)?;

    let account = required_id("Stripe", &config.account, "OVERDUE_STRIPE_ACCOUNT")?;
    validate(&account, "OVERDUE_STRIPE_ACCOUNT", &["acct_"])?;

    let webhook_secret = config
        .webhook_secret
        .as_ref()
        .map(|secret| validate(secret.expose_secret(), "OVERDUE_STRIPE_WEBHOOK_SECRET", &["whsec_"]))
        .transpose()?;

    let settings = StripeSettings {
        base_url: config.base_url.clone(),
        account,
        key,
        webhook_secret,
        calls_per_second_max: NonZeroU32::new(config.calls_per_second_max),
    };
    Ok(Stripe::new(settings, environment.clone()))
}

/// Checks the form of a credential. The error does not quote the value, which may be a misplaced secret.
fn validate(value: &str, variable: &str, prefixes: &[&str]) -> Result<SecretString, ConfigError> {
    let value = text::bare(value);
    if !value.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Err(ConfigError::new(format!(
            "{variable} contains spaces or special characters: copy it again"
        )));
    }

    if prefixes.iter().any(|prefix| value.starts_with(prefix)) {
        return Ok(value.into());
    }

    let hint = match value.split('_').next() {
        Some("pk") => ", but is a publishable key",
        Some("sk" | "rk") if prefixes != KEY_PREFIXES => ", but is an API key",
        Some("whsec") => ", but is a webhook secret",
        Some("acct") => ", but is an account ID",
        _ => "",
    };
    Err(ConfigError::new(format!(
        "{variable} must begin with {}{hint} (docs/reference/stripe.md)",
        prefixes.join(" or ")
    )))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn error_for(value: &str, prefixes: &[&str]) -> String {
        validate(value, "VARIABLE", prefixes).unwrap_err().to_string()
    }

    #[test]
    fn a_key_with_a_space_or_an_ellipsis_is_rejected() {
        for key in ["sk_live_1 2", "sk_live_…1234"] {
            assert!(error_for(key, &KEY_PREFIXES).contains("copy it again"), "{key}");
        }
    }

    #[test]
    fn an_api_key_is_called_misplaced_only_in_another_setting() {
        assert!(error_for("sk_live_1", &["whsec_"]).contains("is an API key"));
        assert!(!error_for("sk_org_1", &KEY_PREFIXES).contains("is an API key"));
    }
}

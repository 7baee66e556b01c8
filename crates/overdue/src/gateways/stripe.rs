//! Builds the client of Stripe, and names credentials that are of the wrong kind.

use std::num::NonZeroU32;

use payment::Stripe;
use secrecy::{ExposeSecret, SecretString};
use signed::Environment;
use support::text;

use crate::failure::Failure;
use crate::settings::env::{self, Variable};
use crate::settings::{StripeSettings, required_id, service_url};

const KEY_PREFIXES: [&str; 4] = ["rk_live_", "sk_live_", "rk_test_", "sk_test_"];

/// Returns the client, or `None` if Stripe has no settings.
pub(super) fn client(settings: &StripeSettings, environment: &Environment) -> Result<Option<Stripe>, Failure> {
    let (key, webhook_secret) = (settings.key()?, settings.webhook_secret()?);
    if key.is_none() && webhook_secret.is_none() && settings.stripe_account.is_none() {
        return Ok(None);
    }

    let key = key.ok_or_else(|| Failure::settings(format!("Stripe needs {} as well", env::OVERDUE_STRIPE_KEY)))?;
    let key = checked(key.expose_secret(), env::OVERDUE_STRIPE_KEY, &KEY_PREFIXES)?;

    let account = required_id("Stripe", &settings.stripe_account, env::OVERDUE_STRIPE_ACCOUNT)?;
    checked(&account, env::OVERDUE_STRIPE_ACCOUNT, &["acct_"])?;

    let webhook_secret = webhook_secret
        .map(|secret| checked(secret.expose_secret(), env::OVERDUE_STRIPE_WEBHOOK_SECRET, &["whsec_"]))
        .transpose()?;

    let settings = payment::StripeSettings {
        base_url: service_url(&settings.stripe_base_url, env::OVERDUE_STRIPE_BASE_URL)?,
        account,
        key,
        webhook_secret,
        calls_per_second_max: NonZeroU32::new(settings.stripe_calls_per_second_max),
    };
    Ok(Some(Stripe::new(settings, environment.clone())))
}

/// Checks the form of a credential. The error does not quote the value, which may be a misplaced secret.
fn checked(value: &str, variable: Variable, prefixes: &[&str]) -> Result<SecretString, Failure> {
    let value = text::bare(value);
    if !value.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Err(Failure::settings(format!(
            "{variable} contains spaces or special characters: copy it again"
        )));
    }
    if prefixes.iter().any(|prefix| value.starts_with(prefix)) {
        return Ok(value.into());
    }

    let found = match value.split('_').next() {
        Some("pk") => ", but is a publishable key",
        Some("sk" | "rk") if prefixes != KEY_PREFIXES => ", but is an API key",
        Some("whsec") => ", but is a webhook secret",
        Some("acct") => ", but is an account ID",
        _ => "",
    };
    Err(Failure::settings(format!(
        "{variable} must begin with {}{found} (docs/stripe.md)",
        prefixes.join(" or ")
    )))
}

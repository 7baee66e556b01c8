//! Identities and secrets of the simulated merchants. All are public, so they protect nothing.

use crate::{
    ALIPAY_APP_ID, API_V2_KEY, API_V3_KEY, APPID, MCHID, MINI_PROGRAM_APPID, STRIPE_ACCOUNT, STRIPE_KEY,
    STRIPE_WEBHOOK_SECRET,
};

/// Accounts of one merchant at all gateways.
#[derive(Debug, PartialEq, Eq)]
pub struct Merchant {
    /// Merchant number at WeChat Pay.
    pub mchid: &'static str,
    /// Applications at WeChat Pay. Trades belong to the first, unless they name another.
    pub appids: &'static [&'static str],
    /// Key that signs the messages of WeChat Pay v2.
    pub api_v2_key: &'static str,
    /// Key that encrypts the notifications and certificates of WeChat Pay v3.
    pub api_v3_key: &'static str,
    /// Application at Alipay.
    pub alipay_app_id: &'static str,
    /// ID of the Stripe account.
    pub stripe_account: &'static str,
    /// Test key of the Stripe account.
    pub stripe_key: &'static str,
    /// Secret that signs Stripe's events.
    pub stripe_webhook_secret: &'static str,
    /// End of the names of its RSA keys.
    pub(crate) key_suffix: &'static str,
}

/// The merchants that a simulator can serve. It starts with the first.
pub(crate) const MERCHANTS: [Merchant; 3] = [
    Merchant {
        mchid: MCHID,
        appids: &[APPID, MINI_PROGRAM_APPID],
        api_v2_key: API_V2_KEY,
        api_v3_key: API_V3_KEY,
        alipay_app_id: ALIPAY_APP_ID,
        stripe_account: STRIPE_ACCOUNT,
        stripe_key: STRIPE_KEY,
        stripe_webhook_secret: STRIPE_WEBHOOK_SECRET,
        key_suffix: "",
    },
    Merchant {
        mchid: "1900009192",
        appids: &["wx2222222222222222"],
        api_v2_key: "v2-key-of-the-second-merchant-22",
        api_v3_key: "v3-key-of-the-second-merchant-22",
        alipay_app_id: "2021000000000002",
        stripe_account: "acct_second",
        stripe_key: "sk_test_second",
        stripe_webhook_secret: "whsec_second",
        key_suffix: "-2",
    },
    Merchant {
        mchid: "1900009193",
        appids: &["wx3333333333333333"],
        api_v2_key: "v2-key-of-the-third-merchant-333",
        api_v3_key: "v3-key-of-the-third-merchant-333",
        alipay_app_id: "2021000000000003",
        stripe_account: "acct_third",
        stripe_key: "sk_test_third",
        stripe_webhook_secret: "whsec_third",
        key_suffix: "-3",
    },
];

impl Merchant {
    /// Returns true for the first merchant. The others have WeChat Pay's public key, and use Alipay's key mode.
    #[must_use]
    pub fn has_certificates(&self) -> bool {
        self.key_suffix.is_empty()
    }

    /// Returns the application of a trade at WeChat Pay, which may have named one.
    pub(crate) fn application<'a>(&self, named: Option<&'a str>) -> &'a str {
        named.unwrap_or(self.appids[0])
    }
}

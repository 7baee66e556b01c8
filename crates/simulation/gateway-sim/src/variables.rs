//! The settings with which `overdue` uses a simulated merchant, as environment variables.

use std::path::PathBuf;

use crate::{MERCHANT_SERIAL, PUBLIC_KEY_ID, SERVICE_KEY, Signer, Simulator};

/// Returns the variables of a named account, such as `OVERDUE_ACCOUNT_APP_WECHAT_MCHID`, for those of a plain one.
/// Variables that belong to no such account are left out.
#[must_use]
pub fn named_account(name: &str, variables: &[(&str, String)]) -> Vec<(String, String)> {
    let rename = |(variable, value): &(&str, String)| {
        let setting = variable.strip_prefix("OVERDUE_")?;
        let is_of_account = ["WECHAT_", "ALIPAY_", "STRIPE_"]
            .iter()
            .any(|start| setting.starts_with(start));

        is_of_account.then(|| {
            (
                format!("OVERDUE_ACCOUNT_{}_{setting}", name.to_uppercase()),
                value.clone(),
            )
        })
    };

    variables.iter().filter_map(rename).collect()
}

impl Simulator {
    /// Returns the settings with which `overdue` uses all gateways but Stripe, as environment variables.
    #[must_use]
    pub fn settings(&self) -> Vec<(&'static str, String)> {
        [
            self.wechat_v3_settings(),
            self.alipay_key_settings(),
            self.service_settings(),
        ]
        .concat()
    }

    /// Returns the settings for WeChat Pay v3, with the key by which the gateway signs now.
    #[must_use]
    pub fn wechat_v3_settings(&self) -> Vec<(&'static str, String)> {
        let keys = self.keys();
        let mut variables = vec![
            ("OVERDUE_WECHAT_BASE_URL", self.url()),
            ("OVERDUE_WECHAT_MCHID", self.merchant().mchid.to_owned()),
            ("OVERDUE_WECHAT_APPID", self.merchant().appids[0].to_owned()),
            ("OVERDUE_WECHAT_SERIAL_NO", MERCHANT_SERIAL.to_owned()),
            ("OVERDUE_WECHAT_PRIVATE_KEY_FILE", path_string(keys.merchant_key_file())),
            ("OVERDUE_WECHAT_API_V3_KEY", self.merchant().api_v3_key.to_owned()),
            ("OVERDUE_WECHAT_MIN_CLOSE_AGE", "0s".to_owned()),
        ];

        if self.signer() == Signer::PublicKey {
            let file = keys.public_key_file(Signer::PublicKey);
            variables.push(("OVERDUE_WECHAT_PUBLIC_KEY_FILE", path_string(file)));
            variables.push(("OVERDUE_WECHAT_PUBLIC_KEY_ID", PUBLIC_KEY_ID.to_owned()));
        } else {
            let file = keys.certificate_file(Signer::Certificate1);
            variables.push(("OVERDUE_WECHAT_CERTIFICATE_FILES", path_string(file)));
        }
        variables
    }

    /// Returns the settings for WeChat Pay v2, including the client certificate for refunds if the merchant has one.
    #[must_use]
    pub fn wechat_v2_settings(&self) -> Vec<(&'static str, String)> {
        let keys = self.keys();
        let mut variables = vec![
            ("OVERDUE_WECHAT_BASE_URL", self.tls_url()),
            ("OVERDUE_CA_FILE", path_string(keys.ca_file())),
            ("OVERDUE_WECHAT_MCHID", self.merchant().mchid.to_owned()),
            ("OVERDUE_WECHAT_APPID", self.merchant().appids[0].to_owned()),
            ("OVERDUE_WECHAT_API_V2_KEY", self.merchant().api_v2_key.to_owned()),
            ("OVERDUE_WECHAT_MIN_CLOSE_AGE", "0s".to_owned()),
        ];

        if self.merchant().has_certificates() {
            let file = keys.merchant_p12_file();
            variables.push(("OVERDUE_WECHAT_MERCHANT_CERTIFICATE_FILE", path_string(file)));
        }
        variables
    }

    /// Returns the settings for Alipay's key mode.
    #[must_use]
    pub fn alipay_key_settings(&self) -> Vec<(&'static str, String)> {
        let keys = self.keys();
        vec![
            ("OVERDUE_ALIPAY_APP_ID", self.merchant().alipay_app_id.to_owned()),
            ("OVERDUE_ALIPAY_PRIVATE_KEY_FILE", path_string(keys.merchant_key_file())),
            (
                "OVERDUE_ALIPAY_PUBLIC_KEY_FILE",
                path_string(keys.public_key_file(Signer::PublicKey)),
            ),
            ("OVERDUE_ALIPAY_BASE_URL", self.alipay_url()),
        ]
    }

    /// Returns the settings for Alipay's certificate mode.
    #[must_use]
    pub fn alipay_certificate_settings(&self) -> Vec<(&'static str, String)> {
        let keys = self.keys();
        vec![
            ("OVERDUE_ALIPAY_APP_ID", self.merchant().alipay_app_id.to_owned()),
            ("OVERDUE_ALIPAY_PRIVATE_KEY_FILE", path_string(keys.merchant_key_file())),
            (
                "OVERDUE_ALIPAY_APP_CERTIFICATE_FILE",
                path_string(keys.alipay_app_certificate_file()),
            ),
            (
                "OVERDUE_ALIPAY_CERTIFICATE_FILE",
                path_string(keys.alipay_certificate_file()),
            ),
            (
                "OVERDUE_ALIPAY_ROOT_CERTIFICATE_FILE",
                path_string(keys.alipay_root_certificate_file()),
            ),
            ("OVERDUE_ALIPAY_BASE_URL", self.alipay_url()),
        ]
    }

    /// Returns the settings for Stripe, without a rate limit.
    #[must_use]
    pub fn stripe_settings(&self) -> Vec<(&'static str, String)> {
        vec![
            ("OVERDUE_STRIPE_BASE_URL", self.url()),
            ("OVERDUE_STRIPE_KEY", self.merchant().stripe_key.to_owned()),
            ("OVERDUE_STRIPE_ACCOUNT", self.merchant().stripe_account.to_owned()),
            (
                "OVERDUE_STRIPE_WEBHOOK_SECRET",
                self.merchant().stripe_webhook_secret.to_owned(),
            ),
            ("OVERDUE_STRIPE_CALLS_PER_SECOND_MAX", "0".to_owned()),
        ]
    }

    /// Returns the settings for the signed HTTP contract.
    #[must_use]
    pub fn service_settings(&self) -> Vec<(&'static str, String)> {
        let (key_id, secret) = SERVICE_KEY;
        vec![
            ("OVERDUE_HTTP_GATEWAY_URL", self.service_url()),
            ("OVERDUE_HTTP_GATEWAY_KEY_ID", key_id.to_owned()),
            ("OVERDUE_HTTP_GATEWAY_SECRET", secret.to_owned()),
        ]
    }
}

fn path_string(path: PathBuf) -> String {
    path.display().to_string()
}

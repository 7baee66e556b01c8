//! Credentials and URLs of the merchant's accounts at payment gateways. `env.rs` describes the variables, and
//! [`gateway_clients::config`] validates them and builds the clients.

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use gateway_clients::config::{AlipayConfig, StripeConfig, WeChatConfig};
use gateway_clients::{Alipay, Language, SignType, Stripe, WeChatPay};
use secrecy::SecretString;
use url::Url;

use crate::duration::{HumanDuration, up_to_a_day};
use crate::env::{self, ArgExt as _};
use crate::failure::Failure;
use crate::secret::value_or_file;
use crate::service_url::service_url;

/// Settings of one account at each gateway.
#[derive(Debug, Clone, Args)]
#[expect(missing_docs, reason = "`env.rs` describes the flags")]
pub struct AccountSettings {
    #[command(flatten)]
    pub wechat: WeChatSettings,
    #[command(flatten)]
    pub alipay: AlipaySettings,
    #[command(flatten)]
    pub stripe: StripeSettings,
    #[command(flatten)]
    pub http: HttpGatewaySettings,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum LanguageName {
    /// Chinese
    Zh,
    /// English
    En,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum SignTypeName {
    HmacSha256,
    Md5,
}

#[derive(Debug, Clone, Args)]
pub struct WeChatSettings {
    #[arg(long, variable = env::OVERDUE_WECHAT_MCHID, value_name = "NUMBER")]
    pub(crate) wechat_mchid: Option<String>,
    #[arg(long, variable = env::OVERDUE_WECHAT_APPID, value_name = "ID,...")]
    pub(crate) wechat_appid: Option<String>,
    #[arg(long, variable = env::OVERDUE_WECHAT_API_V2_KEY, hide_env_values = true, value_name = "KEY")]
    wechat_api_v2_key: Option<SecretString>,
    #[arg(long, variable = env::OVERDUE_WECHAT_API_V2_KEY_FILE, hide_env_values = true, value_name = "FILE")]
    wechat_api_v2_key_file: Option<PathBuf>,
    #[arg(long, variable = env::OVERDUE_WECHAT_V2_SIGN_TYPE, value_name = "ALGORITHM")]
    #[arg(default_value = "hmac-sha256", ignore_case = true)]
    wechat_v2_sign_type: SignTypeName,
    #[arg(long, variable = env::OVERDUE_WECHAT_MERCHANT_CERTIFICATE_FILE, hide_env_values = true, value_name = "FILE")]
    pub(crate) wechat_merchant_certificate_file: Option<PathBuf>,
    #[arg(long, variable = env::OVERDUE_WECHAT_SERIAL_NO, value_name = "HEX")]
    pub(crate) wechat_serial_no: Option<String>,
    #[arg(long, variable = env::OVERDUE_WECHAT_PRIVATE_KEY_FILE, hide_env_values = true, value_name = "FILE")]
    pub(crate) wechat_private_key_file: Option<PathBuf>,
    #[arg(long, variable = env::OVERDUE_WECHAT_API_V3_KEY, hide_env_values = true, value_name = "KEY")]
    wechat_api_v3_key: Option<SecretString>,
    #[arg(long, variable = env::OVERDUE_WECHAT_API_V3_KEY_FILE, hide_env_values = true, value_name = "FILE")]
    wechat_api_v3_key_file: Option<PathBuf>,
    #[arg(long, variable = env::OVERDUE_WECHAT_CERTIFICATE_FILES, value_delimiter = ',', value_name = "FILE,...")]
    pub(crate) wechat_certificate_files: Vec<PathBuf>,
    #[arg(long, variable = env::OVERDUE_WECHAT_PUBLIC_KEY_FILE, value_name = "FILE")]
    pub(crate) wechat_public_key_file: Option<PathBuf>,
    #[arg(long, variable = env::OVERDUE_WECHAT_PUBLIC_KEY_ID, value_name = "ID")]
    pub(crate) wechat_public_key_id: Option<String>,
    #[arg(long, variable = env::OVERDUE_WECHAT_MIN_CLOSE_AGE, value_name = "DURATION")]
    #[arg(default_value_t = HumanDuration(WeChatPay::MIN_CLOSE_AGE), value_parser = up_to_a_day)]
    pub(crate) wechat_min_close_age: HumanDuration,
    #[arg(long, variable = env::OVERDUE_WECHAT_REFUND_LANGUAGE, value_name = "LANGUAGE")]
    #[arg(default_value = "zh", ignore_case = true)]
    wechat_refund_language: LanguageName,
    #[arg(long, variable = env::OVERDUE_WECHAT_BASE_URL, default_value = WeChatPay::BASE_URL, value_name = "URL")]
    pub(crate) wechat_base_url: Url,
}

#[derive(Debug, Clone, Args)]
pub struct AlipaySettings {
    #[arg(long, variable = env::OVERDUE_ALIPAY_APP_ID, value_name = "ID,...")]
    pub(crate) alipay_app_id: Option<String>,
    #[arg(long, variable = env::OVERDUE_ALIPAY_PRIVATE_KEY_FILE, hide_env_values = true, value_name = "FILE")]
    pub(crate) alipay_private_key_file: Option<PathBuf>,
    #[arg(long, variable = env::OVERDUE_ALIPAY_PUBLIC_KEY_FILE, value_name = "FILE")]
    pub(crate) alipay_public_key_file: Option<PathBuf>,
    #[arg(long, variable = env::OVERDUE_ALIPAY_APP_CERTIFICATE_FILE, value_name = "FILE")]
    pub(crate) alipay_app_certificate_file: Option<PathBuf>,
    #[arg(long, variable = env::OVERDUE_ALIPAY_CERTIFICATE_FILE, value_name = "FILE")]
    pub(crate) alipay_certificate_file: Option<PathBuf>,
    #[arg(long, variable = env::OVERDUE_ALIPAY_ROOT_CERTIFICATE_FILE, value_name = "FILE")]
    pub(crate) alipay_root_certificate_file: Option<PathBuf>,
    #[arg(long, variable = env::OVERDUE_ALIPAY_BASE_URL, default_value = Alipay::BASE_URL, value_name = "URL")]
    pub(crate) alipay_base_url: Url,
}

#[derive(Debug, Clone, Args)]
pub struct StripeSettings {
    #[arg(long, variable = env::OVERDUE_STRIPE_ACCOUNT, value_name = "ID")]
    pub(crate) stripe_account: Option<String>,
    #[arg(long, variable = env::OVERDUE_STRIPE_KEY, hide_env_values = true, value_name = "KEY")]
    stripe_key: Option<SecretString>,
    #[arg(long, variable = env::OVERDUE_STRIPE_KEY_FILE, hide_env_values = true, value_name = "FILE")]
    stripe_key_file: Option<PathBuf>,
    #[arg(long, variable = env::OVERDUE_STRIPE_WEBHOOK_SECRET, hide_env_values = true, value_name = "SECRET")]
    stripe_webhook_secret: Option<SecretString>,
    #[arg(long, variable = env::OVERDUE_STRIPE_WEBHOOK_SECRET_FILE, hide_env_values = true, value_name = "FILE")]
    stripe_webhook_secret_file: Option<PathBuf>,
    #[arg(long, variable = env::OVERDUE_STRIPE_CALLS_PER_SECOND_MAX, value_name = "N")]
    #[arg(default_value_t = Stripe::CALLS_PER_SECOND_MAX)]
    pub(crate) stripe_calls_per_second_max: u32,
    #[arg(long, variable = env::OVERDUE_STRIPE_BASE_URL, default_value = Stripe::BASE_URL, value_name = "URL")]
    pub(crate) stripe_base_url: Url,
}

/// Connection to the shop's own payment service.
#[derive(Debug, Clone, Args)]
#[expect(missing_docs, reason = "`env.rs` describes the flags")]
pub struct HttpGatewaySettings {
    #[arg(long, variable = env::OVERDUE_HTTP_GATEWAY_URL, value_name = "URL")]
    pub http_gateway_url: Option<Url>,
    #[arg(long, variable = env::OVERDUE_HTTP_GATEWAY_KEY_ID, default_value = "overdue", value_name = "NAME")]
    pub http_gateway_key_id: String,
    #[arg(long, variable = env::OVERDUE_HTTP_GATEWAY_SECRET, hide_env_values = true, value_name = "SECRET")]
    http_gateway_secret: Option<SecretString>,
    #[arg(long, variable = env::OVERDUE_HTTP_GATEWAY_SECRET_FILE, value_name = "FILE")]
    http_gateway_secret_file: Option<PathBuf>,
    #[arg(long, variable = env::OVERDUE_HTTP_GATEWAY_OLD_SECRET, hide_env_values = true, value_name = "SECRET")]
    http_gateway_old_secret: Option<SecretString>,
    #[arg(long, variable = env::OVERDUE_HTTP_GATEWAY_OLD_SECRET_FILE, value_name = "FILE")]
    http_gateway_old_secret_file: Option<PathBuf>,
}

impl WeChatSettings {
    /// Returns true if any ID or credential of the merchant is set.
    pub fn is_set(&self) -> bool {
        let ids = [&self.wechat_mchid, &self.wechat_appid, &self.wechat_serial_no];
        let has_key = self.wechat_api_v2_key.is_some() || self.wechat_api_v3_key.is_some();

        has_key || ids.into_iter().any(Option::is_some) || self.files().next().is_some()
    }

    pub fn config(&self) -> Result<WeChatConfig, Failure> {
        Ok(WeChatConfig {
            base_url: service_url(&self.wechat_base_url, env::OVERDUE_WECHAT_BASE_URL)?,
            mchid: self.wechat_mchid.clone(),
            appid: self.wechat_appid.clone(),
            merchant_certificate_file: self.wechat_merchant_certificate_file.clone(),
            serial_no: self.wechat_serial_no.clone(),
            private_key_file: self.wechat_private_key_file.clone(),
            certificate_files: self.wechat_certificate_files.clone(),
            public_key_file: self.wechat_public_key_file.clone(),
            public_key_id: self.wechat_public_key_id.clone(),
            api_v2_key: self.api_v2_key()?,
            api_v3_key: self.api_v3_key()?,
            sign_type: self.sign_type(),
            min_close_age: self.wechat_min_close_age.0,
            refund_language: self.refund_language(),
        })
    }

    fn sign_type(&self) -> SignType {
        match self.wechat_v2_sign_type {
            SignTypeName::HmacSha256 => SignType::HmacSha256,
            SignTypeName::Md5 => SignType::Md5,
        }
    }

    fn refund_language(&self) -> Language {
        match self.wechat_refund_language {
            LanguageName::Zh => Language::Chinese,
            LanguageName::En => Language::English,
        }
    }

    fn api_v2_key(&self) -> Result<Option<SecretString>, Failure> {
        let variables = [env::OVERDUE_WECHAT_API_V2_KEY, env::OVERDUE_WECHAT_API_V2_KEY_FILE];
        value_or_file(&self.wechat_api_v2_key, &self.wechat_api_v2_key_file, variables)
    }

    fn api_v3_key(&self) -> Result<Option<SecretString>, Failure> {
        let variables = [env::OVERDUE_WECHAT_API_V3_KEY, env::OVERDUE_WECHAT_API_V3_KEY_FILE];
        value_or_file(&self.wechat_api_v3_key, &self.wechat_api_v3_key_file, variables)
    }

    fn files(&self) -> impl Iterator<Item = &PathBuf> {
        let single = [
            &self.wechat_api_v2_key_file,
            &self.wechat_merchant_certificate_file,
            &self.wechat_private_key_file,
            &self.wechat_api_v3_key_file,
            &self.wechat_public_key_file,
        ];
        single.into_iter().flatten().chain(&self.wechat_certificate_files)
    }
}

impl AlipaySettings {
    /// Returns true if the application ID or any credential is set.
    pub fn is_set(&self) -> bool {
        self.alipay_app_id.is_some() || self.files().next().is_some()
    }

    pub fn config(&self) -> Result<AlipayConfig, Failure> {
        Ok(AlipayConfig {
            base_url: service_url(&self.alipay_base_url, env::OVERDUE_ALIPAY_BASE_URL)?,
            app_id: self.alipay_app_id.clone(),
            private_key_file: self.alipay_private_key_file.clone(),
            public_key_file: self.alipay_public_key_file.clone(),
            app_certificate_file: self.alipay_app_certificate_file.clone(),
            certificate_file: self.alipay_certificate_file.clone(),
            root_certificate_file: self.alipay_root_certificate_file.clone(),
        })
    }

    fn files(&self) -> impl Iterator<Item = &PathBuf> {
        let files = [
            &self.alipay_private_key_file,
            &self.alipay_public_key_file,
            &self.alipay_app_certificate_file,
            &self.alipay_certificate_file,
            &self.alipay_root_certificate_file,
        ];
        files.into_iter().flatten()
    }
}

impl StripeSettings {
    /// Returns true if the account ID or any credential is set.
    pub fn is_set(&self) -> bool {
        let has_secret = self.stripe_key.is_some() || self.stripe_webhook_secret.is_some();
        has_secret || self.stripe_account.is_some() || self.files().next().is_some()
    }

    pub fn config(&self) -> Result<StripeConfig, Failure> {
        Ok(StripeConfig {
            base_url: service_url(&self.stripe_base_url, env::OVERDUE_STRIPE_BASE_URL)?,
            account: self.stripe_account.clone(),
            key: self.key()?,
            webhook_secret: self.webhook_secret()?,
            calls_per_second_max: self.stripe_calls_per_second_max,
        })
    }

    fn key(&self) -> Result<Option<SecretString>, Failure> {
        value_or_file(
            &self.stripe_key,
            &self.stripe_key_file,
            [env::OVERDUE_STRIPE_KEY, env::OVERDUE_STRIPE_KEY_FILE],
        )
    }

    fn webhook_secret(&self) -> Result<Option<SecretString>, Failure> {
        let variables = [
            env::OVERDUE_STRIPE_WEBHOOK_SECRET,
            env::OVERDUE_STRIPE_WEBHOOK_SECRET_FILE,
        ];
        value_or_file(&self.stripe_webhook_secret, &self.stripe_webhook_secret_file, variables)
    }

    fn files(&self) -> impl Iterator<Item = &PathBuf> {
        self.stripe_key_file.iter().chain(&self.stripe_webhook_secret_file)
    }
}

impl HttpGatewaySettings {
    /// Returns the secret that signs calls to the service.
    pub fn secret(&self) -> Result<Option<SecretString>, Failure> {
        let variables = [env::OVERDUE_HTTP_GATEWAY_SECRET, env::OVERDUE_HTTP_GATEWAY_SECRET_FILE];
        value_or_file(&self.http_gateway_secret, &self.http_gateway_secret_file, variables)
    }

    /// Returns the previous secret, during a rotation.
    pub fn old_secret(&self) -> Result<Option<SecretString>, Failure> {
        let variables = [
            env::OVERDUE_HTTP_GATEWAY_OLD_SECRET,
            env::OVERDUE_HTTP_GATEWAY_OLD_SECRET_FILE,
        ];
        value_or_file(
            &self.http_gateway_old_secret,
            &self.http_gateway_old_secret_file,
            variables,
        )
    }
}

impl AccountSettings {
    /// Returns the files that hold keys and secrets.
    pub fn files(&self) -> Vec<PathBuf> {
        let Self {
            wechat,
            alipay,
            stripe,
            http,
        } = self;
        let secrets = http
            .http_gateway_secret_file
            .iter()
            .chain(&http.http_gateway_old_secret_file);

        wechat
            .files()
            .chain(alipay.files())
            .chain(stripe.files())
            .chain(secrets)
            .cloned()
            .collect()
    }
}

//! Credentials and URLs of the merchant's accounts at WeChat Pay, at Alipay and at the shop's payment service. `env.rs`
//! describes the variables, and `src/gateways.rs` builds the clients from them.

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use payment::{Alipay, Language, WeChatPay};
use secrecy::SecretString;
use url::Url;

use super::duration::{HumanDuration, up_to_a_day};
use super::env::{self, ArgExt as _};
use super::secret::value_or_file;
use crate::failure::Failure;

/// Settings of one account at each gateway.
#[derive(Debug, Clone, Args)]
pub(crate) struct AccountSettings {
    #[command(flatten)]
    pub(crate) wechat: WeChatSettings,
    #[command(flatten)]
    pub(crate) alipay: AlipaySettings,
    #[command(flatten)]
    pub(crate) http: HttpGatewaySettings,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum LanguageName {
    /// Chinese
    Zh,
    /// English
    En,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct WeChatSettings {
    #[arg(long, variable = env::OVERDUE_WECHAT_MCHID, value_name = "NUMBER")]
    pub(crate) wechat_mchid: Option<String>,
    #[arg(long, variable = env::OVERDUE_WECHAT_APPID, value_name = "ID,...")]
    pub(crate) wechat_appid: Option<String>,
    #[arg(long, variable = env::OVERDUE_WECHAT_SERIAL_NO, value_name = "HEX")]
    pub(crate) wechat_serial_no: Option<String>,
    #[arg(long, variable = env::OVERDUE_WECHAT_PRIVATE_KEY_FILE, value_name = "FILE")]
    pub(crate) wechat_private_key_file: Option<PathBuf>,
    #[arg(long, variable = env::OVERDUE_WECHAT_API_V3_KEY, hide_env_values = true, value_name = "KEY")]
    wechat_api_v3_key: Option<SecretString>,
    #[arg(long, variable = env::OVERDUE_WECHAT_API_V3_KEY_FILE, value_name = "FILE")]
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
pub(crate) struct AlipaySettings {
    #[arg(long, variable = env::OVERDUE_ALIPAY_APP_ID, value_name = "ID,...")]
    pub(crate) alipay_app_id: Option<String>,
    #[arg(long, variable = env::OVERDUE_ALIPAY_PRIVATE_KEY_FILE, value_name = "FILE")]
    pub(crate) alipay_private_key_file: Option<PathBuf>,
    #[arg(long, variable = env::OVERDUE_ALIPAY_PUBLIC_KEY_FILE, value_name = "FILE")]
    pub(crate) alipay_public_key_file: Option<PathBuf>,
    #[arg(long, variable = env::OVERDUE_ALIPAY_BASE_URL, default_value = Alipay::BASE_URL, value_name = "URL")]
    pub(crate) alipay_base_url: Url,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct HttpGatewaySettings {
    #[arg(long, variable = env::OVERDUE_HTTP_GATEWAY_URL, value_name = "URL")]
    pub(crate) http_gateway_url: Option<Url>,
    #[arg(long, variable = env::OVERDUE_HTTP_GATEWAY_KEY_ID, default_value = "overdue", value_name = "NAME")]
    pub(crate) http_gateway_key_id: String,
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
    pub(crate) fn refund_language(&self) -> Language {
        match self.wechat_refund_language {
            LanguageName::Zh => Language::Chinese,
            LanguageName::En => Language::English,
        }
    }

    pub(crate) fn api_v3_key(&self) -> Result<Option<SecretString>, Failure> {
        let variables = [env::OVERDUE_WECHAT_API_V3_KEY, env::OVERDUE_WECHAT_API_V3_KEY_FILE];
        value_or_file(&self.wechat_api_v3_key, &self.wechat_api_v3_key_file, variables)
    }
}

impl HttpGatewaySettings {
    pub(crate) fn secret(&self) -> Result<Option<SecretString>, Failure> {
        let variables = [env::OVERDUE_HTTP_GATEWAY_SECRET, env::OVERDUE_HTTP_GATEWAY_SECRET_FILE];
        value_or_file(&self.http_gateway_secret, &self.http_gateway_secret_file, variables)
    }

    pub(crate) fn old_secret(&self) -> Result<Option<SecretString>, Failure> {
        let variables = [env::OVERDUE_HTTP_GATEWAY_OLD_SECRET, env::OVERDUE_HTTP_GATEWAY_OLD_SECRET_FILE];
        value_or_file(&self.http_gateway_old_secret, &self.http_gateway_old_secret_file, variables)
    }
}

impl AccountSettings {
    /// Returns the files that hold keys and secrets.
    pub(crate) fn files(&self) -> Vec<PathBuf> {
        let Self { wechat, alipay, http } = self;
        let single = [
            &wechat.wechat_private_key_file,
            &wechat.wechat_api_v3_key_file,
            &wechat.wechat_public_key_file,
            &alipay.alipay_private_key_file,
            &alipay.alipay_public_key_file,
            &http.http_gateway_secret_file,
            &http.http_gateway_old_secret_file,
        ];
        single.into_iter().flatten().chain(&wechat.wechat_certificate_files).cloned().collect()
    }
}

//! Builds gateway clients from an operator's configuration. The builders read the key files, detect missing or mixed-up
//! credentials, and name the environment variable to fix.

mod alipay;
mod credential_file;
mod stripe;
mod validation;
mod wechat;

pub use self::alipay::{AlipayConfig, build_alipay};
pub use self::stripe::{StripeConfig, build_stripe};
pub use self::validation::{ConfigError, check_is_path};
pub use self::wechat::{WeChatConfig, build_wechat};

//! Tests the simulator and Overdue against real SDKs (`alipay-sdk`, `wechatpay-axios-plugin` and `stripe`), to catch
//! protocol mistakes that both share. `make test-all PARTS=sdks` installs the SDKs and runs the tests.

mod account;
mod gateway;
mod merchant;
mod overdue;
mod stripe;
mod with_overdue;
mod with_simulator;

/// Declares a test per scenario and kind of account.
macro_rules! for_each_account {
    ($($scenario:ident),+ $(,)?) => {$(
        mod $scenario {
            crate::for_each_account!($scenario, wechat_v2_md5: WechatV2Md5);
            crate::for_each_account!($scenario, wechat_v2_hmac: WechatV2Hmac);
            crate::for_each_account!($scenario, wechat_v3_certificate: WechatV3Certificate);
            crate::for_each_account!($scenario, wechat_v3_public_key: WechatV3PublicKey);
            crate::for_each_account!($scenario, alipay_keys: AlipayKeys);
            crate::for_each_account!($scenario, alipay_certificates: AlipayCertificates);
        }
    )+};
    ($scenario:ident, $name:ident: $account:ident) => {
        #[tokio::test(flavor = "multi_thread")]
        async fn $name() {
            super::$scenario(crate::account::Account::$account).await;
        }
    };
}
use for_each_account;

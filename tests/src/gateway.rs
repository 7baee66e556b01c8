//! The payment gateway simulator, and the clients and settings that connect Overdue to it.

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use gateway_clients::{
    Alipay, AlipaySettings, KeyFile, Language, PaymentGateway, PrivateKey, SignType, SignedHttp, SignedHttpSettings,
    Stripe, StripeSettings, V2Credentials, V3Credentials, VerificationKey, WeChatPay, WeChatSettings,
};
use gateway_sim::{
    ALIPAY_APP_ID, API_V2_KEY, API_V3_KEY, APPID, Call, InjectedFault, Keys, MCHID, MERCHANT_SERIAL,
    MINI_PROGRAM_APPID, SERVICE_KEY, STRIPE_ACCOUNT, STRIPE_KEY, STRIPE_WEBHOOK_SECRET, Signer, Simulator,
};
use order::{CloseRules, OrderId};
use shop::{NewOrder, Order};
use signed_http::Environment;
use support::retry::Policy;
use tokio::process::Command;
use tokio::sync::OnceCell;
use worker::{GatewaySettings, Gateways};

use crate::World;

/// Returns the simulator's keys, which are generated once and cached in the target directory.
pub async fn keys() -> Keys {
    static KEYS: OnceCell<Keys> = OnceCell::const_new();

    KEYS.get_or_init(async || {
        let directory: PathBuf = crate::process::binary().with_file_name("gateway-sim-keys");
        tokio::task::spawn_blocking(move || Keys::in_directory(&directory).expect("openssl makes keys"))
            .await
            .expect("keys")
    })
    .await
    .clone()
}

/// Starts a gateway simulator on a free port.
pub async fn simulator() -> Simulator {
    crate::servers::install();
    Simulator::start(0, keys().await).await.expect("the simulator serves")
}

/// Returns gateway settings with delays that are short enough for tests.
#[must_use]
pub fn fast_gateway_settings() -> GatewaySettings {
    GatewaySettings {
        calls_in_flight_max: 64,
        calls_per_second_max: None,
        call_timeout: Duration::from_secs(2),
        tries: 2,
        rules: CloseRules {
            min_close_age: Duration::ZERO,
            user_paying_wait: Duration::from_millis(500),
            not_found_gap: Duration::from_millis(500),
            denied_for: Duration::from_secs(1),
            payable_for: Duration::from_secs(3600),
        },
        back_off: Policy {
            initial: Duration::from_millis(100),
            max: Duration::from_millis(500),
        },
        attempts_max: 30,
        later_max: Duration::ZERO,
        unavailable_delay: Duration::from_millis(500),
        refund_age_max: Duration::from_secs(3600),
        look_again_after: Duration::from_millis(500),
        is_watching: false,
    }
}

/// Like [`fast_gateway_settings`], but with a minute per call, so that a slow or held call is not repeated.
#[must_use]
pub fn patient_gateway_settings() -> GatewaySettings {
    GatewaySettings {
        call_timeout: Duration::from_mins(1),
        ..fast_gateway_settings()
    }
}

/// Returns the WeChat Pay (v3) settings for the simulator.
#[must_use]
pub fn wechat_settings(simulator: &Simulator) -> WeChatSettings {
    WeChatSettings {
        base_url: simulator.url().parse().expect("a URL"),
        mchid: MCHID.to_owned(),
        appid: format!("{APPID},{MINI_PROGRAM_APPID}"),
        v2: None,
        v3: Some(v3_credentials(simulator)),
        min_close_age: Duration::ZERO,
        refund_language: Language::Chinese,
    }
}

/// Returns the simulated merchant's credentials for WeChat Pay v3.
#[must_use]
pub fn v3_credentials(simulator: &Simulator) -> V3Credentials {
    let platform = key_file(&simulator.keys().certificate_file(Signer::Certificate1));

    V3Credentials {
        serial_no: MERCHANT_SERIAL.to_owned(),
        private_key: merchant_key(simulator.keys()),
        api_v3_key: Some(API_V3_KEY.into()),
        keys: vec![VerificationKey::from_certificate(
            &platform.certificates().expect("a certificate")[0],
        )],
    }
}

/// Reads one of the simulator's key files.
#[must_use]
pub fn key_file(path: &Path) -> KeyFile {
    KeyFile::parse(&std::fs::read(path).expect("a readable file"), MCHID).expect("a valid key file")
}

fn merchant_key(keys: &Keys) -> PrivateKey {
    key_file(&keys.merchant_key_file())
        .private_key()
        .expect("the merchant's key")
        .clone()
}

/// Returns the environment variables that point `overdue` to the simulator's WeChat Pay.
#[must_use]
pub fn wechat_environment(simulator: &Simulator) -> Vec<(&'static str, String)> {
    variables_with_prefix(simulator, "OVERDUE_WECHAT_")
}

/// Returns the environment variables that point `overdue` to the simulator's Alipay.
#[must_use]
pub fn alipay_environment(simulator: &Simulator) -> Vec<(&'static str, String)> {
    variables_with_prefix(simulator, "OVERDUE_ALIPAY_")
}

/// Returns the environment variables that make a simulated merchant the account `name` at all three providers.
#[must_use]
pub fn named_environment(name: &str, merchant: &Simulator) -> Vec<(String, String)> {
    gateway_sim::named_account(name, &[merchant.settings(), merchant.stripe_settings()].concat())
}

fn variables_with_prefix(simulator: &Simulator, prefix: &str) -> Vec<(&'static str, String)> {
    simulator
        .settings()
        .into_iter()
        .filter(|(name, _)| name.starts_with(prefix))
        .collect()
}

/// Returns a client of the simulator's WeChat Pay.
#[must_use]
pub fn wechat(simulator: &Simulator) -> WeChatPay {
    wechat_with_timeout(simulator, fast_gateway_settings().call_timeout)
}

fn wechat_with_timeout(simulator: &Simulator, call_timeout: Duration) -> WeChatPay {
    let environment = Environment::system(call_timeout).expect("an HTTP client");
    WeChatPay::new(wechat_settings(simulator), environment).expect("keys that can be used")
}

/// Returns the Alipay settings for the simulator.
#[must_use]
pub fn alipay_settings(simulator: &Simulator) -> AlipaySettings {
    let keys = simulator.keys();
    AlipaySettings {
        base_url: simulator.alipay_url().parse().expect("a URL"),
        app_id: ALIPAY_APP_ID.to_owned(),
        private_key: merchant_key(keys),
        public_keys: key_file(&keys.public_key_file(Signer::PublicKey))
            .public_keys()
            .expect("Alipay's key")
            .to_vec(),
        certificates: None,
    }
}

fn alipay(simulator: &Simulator, call_timeout: Duration) -> Alipay {
    let environment = Environment::system(call_timeout).expect("an HTTP client");
    Alipay::new(&alipay_settings(simulator), environment)
}

/// Returns a client of the simulator's Stripe.
#[must_use]
pub fn stripe(simulator: &Simulator, call_timeout: Duration) -> Stripe {
    let settings = StripeSettings {
        base_url: simulator.url().parse().expect("a URL"),
        account: STRIPE_ACCOUNT.to_owned(),
        key: STRIPE_KEY.into(),
        webhook_secret: Some(STRIPE_WEBHOOK_SECRET.into()),
        calls_per_second_max: None,
    };
    Stripe::new(settings, Environment::system(call_timeout).expect("an HTTP client"))
}

/// Returns the settings for the simulator's custom payment service, the `http` gateway.
#[must_use]
pub fn service_settings(simulator: &Simulator) -> SignedHttpSettings {
    let (key_id, secret) = SERVICE_KEY;

    SignedHttpSettings {
        base_url: simulator.service_url().parse().expect("a URL"),
        key_id: key_id.to_owned(),
        secret: secret.into(),
        old_secret: None,
        min_close_age: Duration::ZERO,
    }
}

fn signed_http(simulator: &Simulator, call_timeout: Duration) -> SignedHttp {
    let environment = Environment::system(call_timeout).expect("an HTTP client");
    SignedHttp::new(&service_settings(simulator), environment).expect("a secret that can be used")
}

/// Returns clients of all the simulator's gateways, for a worker.
#[must_use]
pub fn gateways(simulator: &Simulator, settings: GatewaySettings) -> Gateways {
    gateways_of(simulator, simulator, settings)
}

/// Like [`gateways`], but a second simulator serves the `http` gateway, so that one trade number can identify
/// different trades at two gateways.
#[must_use]
pub fn gateways_of(main: &Simulator, http: &Simulator, settings: GatewaySettings) -> Gateways {
    let mut gateways: HashMap<String, Arc<dyn PaymentGateway>> = HashMap::new();
    gateways.insert("alipay".to_owned(), Arc::new(alipay(main, settings.call_timeout)));
    gateways.insert(
        "wechat".to_owned(),
        Arc::new(wechat_with_timeout(main, settings.call_timeout)),
    );
    gateways.insert("stripe".to_owned(), Arc::new(stripe(main, settings.call_timeout)));
    gateways.insert("http".to_owned(), Arc::new(signed_http(http, settings.call_timeout)));

    Gateways::new(gateways, settings)
}

/// Returns a client of WeChat Pay that has only the key of API v2.
#[must_use]
pub fn wechat_v2(simulator: &Simulator, call_timeout: Duration) -> WeChatPay {
    let v2 = V2Credentials {
        key: API_V2_KEY.into(),
        sign_type: SignType::Md5,
        refund_transport: None,
    };
    let account = WeChatSettings {
        v2: Some(v2),
        v3: None,
        ..wechat_settings(simulator)
    };

    let environment = Environment::system(call_timeout).expect("an HTTP client");
    WeChatPay::new(account, environment).expect("valid settings")
}

/// Returns the simulator's WeChat Pay, configured with only the APIv2 key.
#[must_use]
pub fn wechat_v2_gateways(simulator: &Simulator, settings: GatewaySettings) -> Gateways {
    let client: Arc<dyn PaymentGateway> = Arc::new(wechat_v2(simulator, settings.call_timeout));
    Gateways::new(HashMap::from([("wechat".to_owned(), client)]), settings)
}

/// Returns an `overdue run` command for the roles in `only`, with the simulator's gateways and short delays.
#[must_use]
pub fn fast_gateway_command(world: &World, simulator: &Simulator, only: &str) -> Command {
    let mut command = world.command(&["run", "--only", only]);
    command.envs(wechat_environment(simulator));
    command.envs(alipay_environment(simulator));
    command.env("OVERDUE_WECHAT_APPID", format!("{APPID},{MINI_PROGRAM_APPID}"));

    let (key_id, secret) = SERVICE_KEY;
    command
        .env("OVERDUE_HTTP_GATEWAY_URL", simulator.service_url())
        .env("OVERDUE_HTTP_GATEWAY_KEY_ID", key_id)
        .env("OVERDUE_HTTP_GATEWAY_SECRET", secret);

    for (setting, value) in [
        ("--sweep-every", "100ms"),
        ("--sweep-grace", "100ms"),
        ("--gateway-calls-per-second-max", "0"),
        ("--gateway-call-timeout", "2s"),
        ("--gateway-back-off-initial", "100ms"),
        ("--gateway-back-off-max", "500ms"),
        ("--gateway-hold", "500ms"),
        ("--gateway-user-paying-wait", "500ms"),
        ("--gateway-not-found-gap", "500ms"),
        ("--gateway-denied-for", "2s"),
        ("--gateway-look-again-after", "500ms"),
    ] {
        command.args([setting, value]);
    }

    command
}

impl World {
    /// Calls [`Self::order_at`] for WeChat Pay.
    pub async fn order_at_gateway(&self, simulator: &Simulator, plan: &[(Call, InjectedFault)]) -> Order {
        self.order_at("wechat", simulator, plan).await
    }

    /// Creates an overdue order for one `tea`, with an open trade at this gateway. `plan` lists the faults to inject
    /// into calls about the trade.
    pub async fn order_at(&self, gateway: &str, simulator: &Simulator, plan: &[(Call, InjectedFault)]) -> Order {
        let order = self.order_without_trade(gateway).await;

        simulator.ledger().open(order.id.as_str(), 1999, "CNY");
        for (call, mishap) in plan {
            simulator.ledger().plan(order.id.as_str(), *call, mishap.clone());
        }

        let mut connection = self.connection().await;
        shop::prepay_created(&mut connection, &order.id, gateway, None)
            .await
            .expect("the payment is recorded");
        order
    }

    /// Creates an overdue order for one `tea` that is assigned to this gateway, but has no trade there.
    pub async fn order_without_trade(&self, gateway: &str) -> Order {
        let new = self.new_order(&[("tea", 1)], Duration::from_secs(3600));
        let id = OrderId::new(&format!("trade-{}", new.id)).expect("an order ID");
        let new = NewOrder {
            id,
            gateway: Some(gateway.to_owned()),
            ..new
        };

        self.create_overdue(&new).await
    }
}

//! Clients of the payment gateways, made from the settings.

use std::collections::HashMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use database::Client;
use payment::{Alipay, PaymentGateway, SignedHttp, SignedHttpSettings, VerificationKey, WeChatPay};
use secrecy::{ExposeSecret, SecretString};
use signed::Environment;
use store::Mode;
use worker::Gateways;

use crate::failure::Failure;
use crate::renewed_gateway::RenewedGateway;
use crate::settings::{
    AccountSettings, AlipaySettings, GatewayName, GatewaySettings, HttpGatewaySettings, WeChatSettings, env,
    service_url, with_previous_names,
};

/// Returns the client of one gateway, or `None` if it has no settings.
type Build = fn(&AccountSettings, &Environment) -> Result<Option<Arc<dyn PaymentGateway>>, Failure>;

/// Client of an account, with the name of its gateway.
type NamedGateway = (String, Arc<dyn PaymentGateway>);

/// All supported gateways. To add one, implement `PaymentGateway` in the crate `payment`, add a row here, and add
/// its settings to `settings/gateways.rs` and `settings/gateway_accounts.rs`.
const GATEWAYS: [(GatewayName, Build); 3] = [
    (GatewayName::Wechat, |settings, environment| Ok(wechat(&settings.wechat, environment)?.map(shared))),
    (GatewayName::Alipay, |settings, environment| Ok(alipay(&settings.alipay, environment)?.map(shared))),
    (GatewayName::Http, |settings, environment| Ok(signed_http(&settings.http, environment)?.map(shared))),
];

fn shared(gateway: impl PaymentGateway + 'static) -> Arc<dyn PaymentGateway> {
    Arc::new(gateway)
}

/// Returns the gateways that have settings.
pub(crate) fn gateways(settings: &GatewaySettings) -> Result<Gateways, Failure> {
    gateways_in(Mode::Closing, settings)
}

/// Returns the gateways that have settings, for a process in this mode.
pub(crate) fn gateways_in(mode: Mode, settings: &GatewaySettings) -> Result<Gateways, Failure> {
    let environment = Environment::system(settings.calls.gateway_call_timeout.0).map_err(Failure::settings)?;
    // `present` are the merchant accounts in use. `previous` are accounts that they have replaced, which are still
    // queried about their own open trades.
    let present: HashMap<_, _> = accounts(&settings.accounts, &environment)?.into_iter().collect();
    let previous = accounts(&settings.previous.0, &environment)
        .map_err(|failure| Failure::settings(with_previous_names(&failure.to_string())))?;
    if let Some(default) = settings.default.filter(|name| *name != GatewayName::None)
        && !present.contains_key(default.as_str())
    {
        return Err(Failure::settings(format!(
            "--gateway (OVERDUE_GATEWAY) is {}, but the settings of that gateway are not given; see `overdue run \
             --help`",
            default.as_str()
        )));
    }
    let calls = worker::GatewaySettings { is_watching: mode == Mode::Watching, ..settings.calls.worker_settings()? };
    Ok(Gateways::with_previous(present, previous, calls))
}

/// Returns a client for each account that has settings, with the name of its gateway. Each client is wrapped in a
/// `RenewedGateway`, which builds it again when its key files change.
fn accounts(settings: &AccountSettings, environment: &Environment) -> Result<Vec<NamedGateway>, Failure> {
    let mut accounts = Vec::new();
    for (name, build) in GATEWAYS {
        let Some(gateway) = build(settings, environment)? else { continue };
        let (settings, environment, files) = (settings.clone(), environment.clone(), settings.files());
        let rebuild = move || build(&settings, &environment).ok().flatten();
        accounts.push((name.as_str().to_owned(), shared(RenewedGateway::new(gateway, files, rebuild))));
    }
    Ok(accounts)
}

/// Registers the gateways of this process, and fails if other processes have registered them with other settings.
/// `takes_any_order` is true for a worker or sweep. These roles cannot choose their orders, so they must also have the
/// settings of the default gateway.
pub(crate) async fn agree(
    gateways: &Gateways,
    settings: &GatewaySettings,
    client: &Client,
    takes_any_order: bool,
) -> Result<(), Failure> {
    let default = settings.default.map(GatewayName::as_str);
    let conflicts = store::register_gateways(client, &gateways.entries(), default).await?;
    if !conflicts.is_empty() {
        let sentences: Vec<String> = conflicts.iter().map(ToString::to_string).collect();
        return Err(Failure::settings(sentences.join("; ")));
    }
    let registered = store::registered_gateways(client).await?;
    gateways.assign(&registered, &store::table_places(client).await?);
    let default_without_settings =
        registered.iter().find(|gateway| gateway.is_default && !gateways.names().contains(&gateway.name));
    match default_without_settings {
        Some(gateway) if takes_any_order => Err(Failure::settings(format!(
            "orders without a row in `payments` are paid at {} for all processes, but this process has no settings for \
             that gateway, so it could not settle them. Give it those settings, or, for all processes, run `overdue \
             gateway default none`",
            gateway.name
        ))),
        _ => Ok(()),
    }
}

/// Returns the client of WeChat Pay, or `None` if it has no settings.
fn wechat(settings: &WeChatSettings, environment: &Environment) -> Result<Option<WeChatPay>, Failure> {
    let api_v3_key = settings.api_v3_key()?;
    let Some(mchid) = &settings.wechat_mchid else {
        let is_partial = settings.wechat_appid.is_some()
            || settings.wechat_serial_no.is_some()
            || settings.wechat_private_key_file.is_some()
            || api_v3_key.is_some()
            || settings.wechat_public_key_file.is_some()
            || !settings.wechat_certificate_files.is_empty();
        let needed = "WeChat Pay needs OVERDUE_WECHAT_MCHID as well";
        return if is_partial { Err(Failure::settings(needed)) } else { Ok(None) };
    };
    for (name, value) in [
        (env::OVERDUE_WECHAT_MCHID, Some(mchid)),
        (env::OVERDUE_WECHAT_APPID, settings.wechat_appid.as_ref()),
        (env::OVERDUE_WECHAT_SERIAL_NO, settings.wechat_serial_no.as_ref()),
    ] {
        if value.is_some_and(|value| is_blank(value)) {
            return Err(Failure::settings(format!("{name} is blank")));
        }
    }
    let missing = |name| Failure::settings(format!("WeChat Pay needs {name} in addition to OVERDUE_WECHAT_MCHID"));
    let mut keys = Vec::new();
    for file in &settings.wechat_certificate_files {
        keys.push(VerificationKey::from_certificate(&read(file)?).map_err(|error| bad(file, error))?);
    }
    match (&settings.wechat_public_key_file, &settings.wechat_public_key_id) {
        (Some(file), Some(id)) => {
            keys.push(VerificationKey::from_public_key(id, &read(file)?).map_err(|error| bad(file, error))?);
        }
        (None, None) => {}
        _ => {
            let advice = "OVERDUE_WECHAT_PUBLIC_KEY_FILE and OVERDUE_WECHAT_PUBLIC_KEY_ID must be set together";
            return Err(Failure::settings(advice));
        }
    }
    let private_key_file =
        settings.wechat_private_key_file.as_ref().ok_or_else(|| missing(env::OVERDUE_WECHAT_PRIVATE_KEY_FILE))?;
    let private_key_pem = read_pem(private_key_file)?;
    let api_v3_key = api_v3_key.ok_or_else(|| missing(env::OVERDUE_WECHAT_API_V3_KEY))?;
    let length = api_v3_key.expose_secret().trim().len();
    if length != 32 {
        return Err(Failure::settings(format!("OVERDUE_WECHAT_API_V3_KEY has {length} bytes, and must have 32 bytes")));
    }
    let account = payment::WeChatSettings {
        base_url: service_url(&settings.wechat_base_url, env::OVERDUE_WECHAT_BASE_URL)?,
        mchid: mchid.clone(),
        appid: settings.wechat_appid.clone().ok_or_else(|| missing(env::OVERDUE_WECHAT_APPID))?,
        serial_no: settings.wechat_serial_no.clone().ok_or_else(|| missing(env::OVERDUE_WECHAT_SERIAL_NO))?,
        private_key_pem,
        api_v3_key,
        keys,
        min_close_age: settings.wechat_min_close_age.0,
        refund_language: settings.refund_language(),
    };
    WeChatPay::new(account, environment.clone()).map(Some).map_err(|error| bad(private_key_file, error))
}

/// Returns the client of Alipay, or `None` if it has no settings.
fn alipay(settings: &AlipaySettings, environment: &Environment) -> Result<Option<Alipay>, Failure> {
    let AlipaySettings { alipay_app_id, alipay_private_key_file, alipay_public_key_file, alipay_base_url } = settings;
    let given = (alipay_app_id, alipay_private_key_file, alipay_public_key_file);
    let (app_id, private_key_file, public_key_file) = match given {
        (None, None, None) => return Ok(None),
        (Some(app_id), Some(private), Some(public)) if !is_blank(app_id) => (app_id, private, public),
        _ => {
            let advice = "Alipay needs OVERDUE_ALIPAY_APP_ID, OVERDUE_ALIPAY_PRIVATE_KEY_FILE and \
                          OVERDUE_ALIPAY_PUBLIC_KEY_FILE";
            return Err(Failure::settings(advice));
        }
    };
    let private_key_pem = read_pem(private_key_file)?;
    let settings = payment::AlipaySettings {
        base_url: service_url(alipay_base_url, env::OVERDUE_ALIPAY_BASE_URL)?,
        app_id: app_id.clone(),
        private_key_pem,
        public_key_pem: read(public_key_file)?,
    };
    let files = format!("{} or {}", private_key_file.display(), public_key_file.display());
    let client = Alipay::new(&settings, environment.clone());
    client.map(Some).map_err(|error| Failure::settings(format!("{files}: {error}")))
}

/// Returns true if a setting has only white space and commas. U+FF0C is the full-width comma of Chinese keyboards.
fn is_blank(text: &str) -> bool {
    text.split([',', '\u{ff0c}']).all(|part| part.trim().is_empty())
}

fn read(file: &Path) -> Result<Vec<u8>, Failure> {
    text::read_bytes(file).map_err(|error| Failure::settings(format!("cannot read {}: {error}", file.display())))
}

fn read_pem(file: &Path) -> Result<SecretString, Failure> {
    let text = String::from_utf8(read(file)?);
    text.map(SecretString::from).map_err(|_| Failure::settings(format!("{} is not in PEM form", file.display())))
}

fn bad(file: &Path, error: payment::BadKey) -> Failure {
    Failure::settings(format!("{}: {error}", file.display()))
}

/// Returns the client of a payment service of the shop, or `None` if it has no settings.
fn signed_http(settings: &HttpGatewaySettings, environment: &Environment) -> Result<Option<SignedHttp>, Failure> {
    let Some(settings) = signed_http_settings(settings)? else { return Ok(None) };
    SignedHttp::new(&settings, environment.clone()).map(Some).map_err(Failure::settings)
}

/// Returns the settings for a payment service of the shop, or `None` if there are none.
pub(crate) fn signed_http_settings(settings: &HttpGatewaySettings) -> Result<Option<SignedHttpSettings>, Failure> {
    let (url, secret) = match (&settings.http_gateway_url, settings.secret()?) {
        (None, None) => return Ok(None),
        (Some(url), Some(secret)) => (url, secret),
        _ => {
            let advice = "a payment service needs both OVERDUE_HTTP_GATEWAY_URL and OVERDUE_HTTP_GATEWAY_SECRET";
            return Err(Failure::settings(advice));
        }
    };
    Ok(Some(SignedHttpSettings {
        base_url: service_url(url, env::OVERDUE_HTTP_GATEWAY_URL)?,
        key_id: settings.http_gateway_key_id.clone(),
        secret,
        old_secret: settings.old_secret()?,
        // Overdue does not wait before it closes a new trade, because a service that needs such a wait responds `too
        // early`, and the close is retried.
        min_close_age: Duration::ZERO,
    }))
}

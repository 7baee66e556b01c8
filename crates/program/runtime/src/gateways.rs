//! Clients of the payment gateways, made from the settings.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use database::Client;
use gateway_clients::config::{build_alipay, build_stripe, build_wechat};
use gateway_clients::{Alipay, PaymentGateway, RenewedGateway, SignedHttp, SignedHttpSettings, Stripe, WeChatPay};
use settings::failure::Failure;
use settings::{AccountSettings, GatewaySettings, HttpGatewaySettings, env, service_url, with_previous_names};
use shop_types::{GatewayName, Provider};
use signed_http::Environment;
use store::mode::Mode;
use store::money::gateways::duplicate_among;
use worker::Gateways;

/// HTTP client that the gateways share, and the timeout for gateways that need a separate client.
#[derive(Clone)]
struct Http {
    environment: Environment,
    call_timeout: Duration,
}

/// Set of variables from which an account's settings come.
#[derive(Clone, Copy)]
enum Variant<'a> {
    Plain,
    Named(&'a str),
    Previous,
}

/// Client of an account, with the name of its gateway.
type NamedGateway = (String, Arc<dyn PaymentGateway>);

/// Returns the client of one gateway, or `None` if it has no settings.
fn build(
    provider: Provider,
    settings: &AccountSettings,
    http: &Http,
) -> Result<Option<Arc<dyn PaymentGateway>>, Failure> {
    let environment = &http.environment;
    let AccountSettings {
        wechat, alipay, stripe, ..
    } = settings;

    Ok(match provider {
        Provider::Wechat if wechat.is_set() => {
            Some(shared(build_wechat(&wechat.config()?, environment, http.call_timeout)?))
        }
        Provider::Alipay if alipay.is_set() => Some(shared(build_alipay(&alipay.config()?, environment)?)),
        Provider::Stripe if stripe.is_set() => Some(shared(build_stripe(&stripe.config()?, environment)?)),
        Provider::Http => signed_http(&settings.http, environment)?.map(shared),
        Provider::Wechat | Provider::Alipay | Provider::Stripe => None,
    })
}

fn shared(gateway: impl PaymentGateway + 'static) -> Arc<dyn PaymentGateway> {
    Arc::new(gateway)
}

/// Returns the gateways that have settings.
pub fn gateways(settings: &GatewaySettings) -> Result<Gateways, Failure> {
    gateways_in(Mode::Closing, settings)
}

/// Returns the gateways that have settings, for a process in this mode.
pub(crate) fn gateways_in(mode: Mode, settings: &GatewaySettings) -> Result<Gateways, Failure> {
    let default = settings.default.as_deref().filter(|name| *name != GatewayName::NONE);
    if let Some(default) = default {
        GatewayName(default).check_as_default().map_err(Failure::settings)?;
    }

    let call_timeout = settings.calls.gateway_call_timeout.0;
    let http = Http {
        environment: Environment::system(call_timeout).map_err(Failure::settings)?,
        call_timeout,
    };

    // `current` are the merchant accounts in use. `previous` are accounts that they have replaced, which are still
    // queried about their own open trades.
    let mut current = HashMap::from_iter(accounts(&settings.accounts, Variant::Plain, &http)?);
    for (account, settings) in &settings.named.0 {
        current.extend(accounts(settings, Variant::Named(account), &http)?);
    }
    let previous = accounts(&settings.previous.0, Variant::Previous, &http)?;

    if let Some(default) = default.filter(|name| !current.contains_key(*name)) {
        return Err(Failure::settings(format!(
            "--gateway (OVERDUE_GATEWAY) is {default}, but the settings of that gateway are not given; see `overdue \
             run --help-all`"
        )));
    }

    let calls = worker::GatewaySettings {
        is_watching: mode == Mode::Watching,
        ..settings.calls.worker_settings()?
    };
    let gateways = Gateways::with_previous(current, previous, calls);

    match duplicate_among(&gateways.entries()) {
        Some(conflict) => Err(Failure::settings(conflict)),
        None => Ok(gateways),
    }
}

/// Returns clients for the accounts that processes have registered. A command with other settings must not register
/// its own, because all processes would follow them.
pub async fn registered_gateways(settings: &GatewaySettings, client: &Client) -> Result<Gateways, Failure> {
    let gateways = gateways_in(Mode::of(client).await?, settings)?;
    let registered = store::money::gateways::registered_gateways(client).await?;

    gateways.assign(
        &registered,
        &store::deployment_identity::DeploymentIdentity::of(client).await?,
    );
    Ok(gateways)
}

/// Returns a client for each account that has settings, with the name of its gateway. Each client is wrapped in a
/// `RenewedGateway`, which builds it again when its key files change.
fn accounts(settings: &AccountSettings, variant: Variant<'_>, http: &Http) -> Result<Vec<NamedGateway>, Failure> {
    let mut accounts = Vec::new();
    for provider in Provider::ALL {
        let name = match variant {
            Variant::Named(account) => GatewayName::named(provider, account),
            Variant::Plain | Variant::Previous => provider.as_str().to_owned(),
        };

        let built = build(provider, settings, http).map_err(|failure| match variant {
            Variant::Plain => failure,
            Variant::Named(_) => Failure::settings(GatewayName(&name).with_own_variables(&failure.to_string())),
            Variant::Previous => Failure::settings(with_previous_names(&failure.to_string())),
        });
        let Some(gateway) = built? else { continue };

        let files = settings.files();
        let settings = settings.clone();
        let http = http.clone();
        let rebuild = move || build(provider, &settings, &http).ok().flatten();

        let gateway = RenewedGateway::new(gateway, files, rebuild).named(&name);
        accounts.push((name, shared(gateway)));
    }

    Ok(accounts)
}

/// Registers the gateways of this process, and fails if other processes have registered them with other settings.
/// `takes_any_order` is true for a worker or sweep. These roles cannot choose their orders, so they must also have the
/// settings of the default gateway.
pub(crate) async fn register_gateways(
    gateways: &Gateways,
    settings: &GatewaySettings,
    client: &Client,
    takes_any_order: bool,
) -> Result<(), Failure> {
    let entries = gateways.entries();
    let conflicts = store::money::gateways::register_gateways(client, &entries, settings.default.as_deref()).await?;
    if !conflicts.is_empty() {
        let messages: Vec<String> = conflicts.iter().map(ToString::to_string).collect();
        return Err(Failure::settings(messages.join("; ")));
    }

    let registered = store::money::gateways::registered_gateways(client).await?;
    for account in store::money::gateways::unregistered_previous_accounts(&registered, &entries) {
        tracing::warn!(
            account,
            "a previous account is not registered, so it is never queried; see docs/guides/accounts.md"
        );
    }

    gateways.assign(
        &registered,
        &store::deployment_identity::DeploymentIdentity::of(client).await?,
    );

    let default_without_settings = registered
        .iter()
        .find(|gateway| gateway.is_default && !gateways.names().contains(&gateway.name));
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

/// Returns the client of a payment service of the shop, or `None` if it has no settings.
fn signed_http(settings: &HttpGatewaySettings, environment: &Environment) -> Result<Option<SignedHttp>, Failure> {
    let Some(settings) = signed_http_settings(settings)? else {
        return Ok(None);
    };

    SignedHttp::new(&settings, environment.clone())
        .map(Some)
        .map_err(Failure::settings)
}

/// Returns the settings for a payment service of the shop, or `None` if there are none.
pub fn signed_http_settings(settings: &HttpGatewaySettings) -> Result<Option<SignedHttpSettings>, Failure> {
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

/// Checks the form of a trade number, as far as this is possible without the settings of the gateway.
pub fn check_trade_no(gateway: &str, trade_no: &str) -> Result<(), String> {
    match GatewayName(gateway).provider() {
        Some(Provider::Wechat) => WeChatPay::check_trade_no(trade_no),
        Some(Provider::Alipay) => Alipay::check_trade_no(trade_no),
        Some(Provider::Stripe) => Stripe::check_trade_no(trade_no),
        Some(Provider::Http) | None => Ok(()),
    }
}

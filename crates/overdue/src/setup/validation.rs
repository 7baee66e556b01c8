//! Validates the settings before setup changes anything. Settings are rejected if a role would not start with them, or
//! would close the orders of a shop that Overdue has never watched.

use database::Client;
use secrecy::ExposeSecret as _;
use shop_file::ShopFile;
use store::{GatewayEntry, Mode, ServiceKind};

use super::logins::Server;
use super::{layout, sandbox};
use crate::failure::Failure;
use crate::gateways::gateways;
use crate::installed::Variables;
use crate::order_location::{OrderLocation, check_late_payments};
use crate::settings::{
    CaSettings, GatewayName, LogSettings, RoleSettings, ShopDatabaseSettings, ShopSettings, env, from_variables,
};
use crate::{run, servers};

/// Checks the settings of a role, the shop's database, and the servers that setup does not manage.
pub(super) async fn check(variables: &Variables, managed: &[Server]) -> Result<(), Failure> {
    let run::Args { roles, http, .. } = from_variables(variables)?;
    from_variables::<LogSettings>(variables)?;
    from_variables::<CaSettings>(variables)?.install()?;
    check_urls(variables)?;

    // Loading a setting also validates it.
    roles.check()?;
    roles.webhooks.endpoints()?;
    http.token()?;
    http.console.access()?;
    let gateways = gateways(&roles.gateways)?.entries();

    let orders = OrderLocation::of(&roles.shop)?;
    check_late_payments(&orders.registered(), roles.late_payments.rule().treatment)?;
    if let Some(shop) = orders.tables() {
        let advice = "Test the file with `overdue shop check`.";
        shop.ready()
            .await
            .map_err(|error| Failure::from(error).with_advice(advice))?;
    }

    if !managed.contains(&Server::PostgreSql) {
        servers::database(&roles.database).await?;
    }
    if !managed.contains(&Server::RabbitMq) {
        servers::broker(&roles.broker, "setup").await?;
    }

    // The remaining checks ignore failed queries, because the database or its tables may not exist yet.
    let Ok(client) = servers::single_client(&roles.database) else {
        return Ok(());
    };
    if let Some(conflict) = conflict(&client, &roles, &orders, &gateways).await {
        let advice = format!(
            "Setup reads the settings of all roles from {}.",
            layout::settings_file().display()
        );
        return Err(Failure::settings(conflict).with_advice(&advice));
    }
    check_mode(&client, &roles, &orders).await
}

/// Fails if a hook of the shop file does not pass its pings.
pub(super) async fn check_hooks(variables: &Variables) -> Result<(), Failure> {
    let orders = OrderLocation::of(&from_variables::<ShopSettings>(variables)?)?;

    match orders.hooks().ping().await.failed.first() {
        Some(finding) => Err(Failure::settings(finding)),
        None => Ok(()),
    }
}

fn check_urls(variables: &Variables) -> Result<(), Failure> {
    for name in Server::ALL.map(|server| server.variable().name) {
        if let Some(url) = variables.get(name) {
            sandbox::check_url(name, url)?;
        }
    }

    let in_shop_file = || {
        let path = variables.get(env::OVERDUE_SHOP_FILE.name)?;
        ShopFile::read(path.as_ref(), None).ok()?.url
    };
    let shop_url = from_variables::<ShopDatabaseSettings>(variables)?
        .url_text()?
        .or_else(in_shop_file);
    shop_url.map_or(Ok(()), |url| sandbox::check_url("the shop's URL", url.expose_secret()))
}

/// Compares the settings with those that earlier processes have registered.
async fn conflict(
    client: &Client,
    settings: &RoleSettings,
    orders: &OrderLocation,
    gateways: &[GatewayEntry],
) -> Option<String> {
    if let Some(conflict) = store::order_location_conflict(client, orders.registered()).await.ok()? {
        return Some(conflict.to_string());
    }

    let default = settings.gateways.default.map(GatewayName::as_str);
    let conflicts = store::lasting_gateway_conflicts(client, gateways, default).await.ok()?;
    conflicts.first().map(ToString::to_string)
}

/// Fails if a restart would make a live deployment stop closing orders, or close those of an unwatched shop.
async fn check_mode(client: &Client, settings: &RoleSettings, orders: &OrderLocation) -> Result<(), Failure> {
    let has_run = matches!(store::registered_order_location(client).await, Ok(Some(_)));
    let has_watched = matches!(store::watch_period(client).await, Ok(Some(_)));
    if !(has_run || has_watched) || Mode::of(client).await != Ok(Mode::Closing) {
        return Ok(());
    }

    if settings.mode.watch {
        let problem = format!("{} would stop Overdue from closing orders", env::OVERDUE_WATCH);
        return Err(Failure::settings(format!(
            "{problem}: remove it, or run `overdue watch start`"
        )));
    }

    let Some((place, address)) = orders.shop_address() else {
        return Ok(());
    };

    // A live deployment may keep its registered shop, but must watch a new one first.
    let known = store::registered_service_names(client, ServiceKind::OrderService)
        .await
        .unwrap_or_default();
    if has_run && (known.is_empty() || known.contains(&address)) {
        return Ok(());
    }

    Err(Failure::settings(format!(
        "Overdue is live, and would close orders in {place} at {address} without a dry run. Run \
         `overdue watch start` first. After a trial with a copy of the shop, start with an empty database \
         (docs/server.md#start-again)"
    )))
}

//! Validates the settings before setup changes anything. Settings are rejected if a role would not start with them.

use runtime::gateways::gateways;
use runtime::order_location::{OrderLocation, check_amounts, check_late_payments};
use runtime::{run, servers};
use secrecy::ExposeSecret as _;
use settings::failure::Failure;
use settings::installed::Variables;
use settings::{CaSettings, LogSettings, RoleSettings, ShopDatabaseSettings, ShopSettings, env, from_variables};
use shop_file::ShopFile;
use store::StoreError;

use crate::logins::Server;
use crate::{sandbox, versions};

/// Checks the settings of a role, the shop's database, and the servers that setup does not manage. Returns the parsed
/// settings.
pub(crate) async fn check(variables: &Variables, managed: &[Server]) -> Result<RoleSettings, Failure> {
    let run::Args { roles, http, .. } = from_variables(variables)?;
    from_variables::<LogSettings>(variables)?;
    from_variables::<CaSettings>(variables)?.install()?;
    check_urls(variables)?;

    // Loading a setting also validates it.
    roles.check()?;
    roles.webhooks.endpoints()?;
    http.token()?;
    http.console.access()?;
    let gateways = gateways(&roles.gateways)?;

    let orders = OrderLocation::of(&roles.shop)?;
    check_late_payments(&orders.registered(), roles.late_payments.rule().treatment)?;
    check_amounts(orders.tables(), &gateways)?;
    if let Some(shop) = orders.tables() {
        let advice = "Test the file with `overdue shop check`.";
        shop.ready()
            .await
            .map_err(|error| Failure::from(error).with_advice(advice))?;
    }

    if !managed.contains(&Server::PostgreSql) {
        servers::database(&roles.database).await?;

        let client = servers::single_client(&roles.database)?;
        let version: String = client
            .query_value("show server_version", &[])
            .await
            .map_err(StoreError::from)?;
        versions::check_postgresql(&version).map_err(Failure::settings)?;
    }
    if !managed.contains(&Server::RabbitMq) {
        let broker = servers::broker(&roles.broker, "setup").await?;
        versions::check_rabbitmq(broker.version().unwrap_or_default()).map_err(Failure::settings)?;
    }

    Ok(roles)
}

/// Fails if a hook of the shop file does not pass its pings.
pub(crate) async fn check_hooks(variables: &Variables) -> Result<(), Failure> {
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

    // An invalid shop file is reported when `check` loads it.
    let in_shop_file = || {
        let path = variables.get(env::OVERDUE_SHOP_FILE.name)?;
        ShopFile::read(path.as_ref(), None).ok()?.url
    };
    let shop_url = from_variables::<ShopDatabaseSettings>(variables)?
        .url_text()?
        .or_else(in_shop_file);
    shop_url.map_or(Ok(()), |url| sandbox::check_url("the shop's URL", url.expose_secret()))
}

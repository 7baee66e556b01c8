//! Checks for mistakes with which the services would not start, or would change the mode.

use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use clap::{Args as _, Command};
use database::Client;
use store::{GatewayEntry, Mode};

use super::layout::{self, CREDENTIALS};
use super::logins::Server;
use crate::failure::Failure;
use crate::gateways::gateways;
use crate::installed::Variables;
use crate::order_location::{OrderLocation, check_late_payments};
use crate::settings::{AuthoritySettings, GatewayName, RoleSettings, check_is_path, env};
use crate::{run, servers};

/// Folders that the unit's sandbox hides.
const HIDDEN_FOLDERS: [&str; 5] = ["/home", "/root", "/run/user", "/tmp", "/var/tmp"];

/// Checks the settings of all roles, the shop's database, and the servers that setup does not manage.
pub(super) async fn check(settings: &run::Args, managed: &[Server]) -> Result<(), Failure> {
    let run::Args { roles, http, .. } = settings;
    if http.listen.is_some() {
        let advice = "move it to the file of one role, such as /etc/overdue/api.env";
        return Err(Failure::settings(format!("the roles cannot share the port of {}: {advice}", env::OVERDUE_LISTEN)));
    }

    roles.check()?;
    roles.webhooks.endpoints()?;
    http.console.access()?;
    let gateways = gateways(&roles.gateways)?.entries();

    let orders = OrderLocation::of(&roles.shop)?;
    check_late_payments(&orders.registered(), roles.late_payments.rule().treatment)?;
    if let Some(shop) = orders.tables() {
        let advice = "Test the file with `overdue shop check`.";
        shop.ready().await.map_err(|error| Failure::from(error).with_advice(advice))?;
    }

    if !managed.contains(&Server::PostgreSql) {
        servers::database(&roles.database).await?;
    }
    if !managed.contains(&Server::RabbitMq) {
        servers::broker(&roles.broker, "setup").await?;
    }

    match servers::single_client(&roles.database) {
        Ok(client) => check_registrations(&client, roles, &orders, &gateways).await,
        Err(_) => Ok(()),
    }
}

/// Compares the settings with those that earlier processes have registered. A failed query is ignored, because the
/// database or its tables may not exist yet.
async fn check_registrations(
    client: &Client,
    settings: &RoleSettings,
    orders: &OrderLocation,
    gateways: &[GatewayEntry],
) -> Result<(), Failure> {
    let Ok(Some(_)) = store::registered_order_location(client).await else { return Ok(()) };
    let advice = format!("Setup reads the settings of all roles from {}.", layout::settings_file().display());

    if let Ok(Some(conflict)) = store::order_location_conflict(client, orders.registered()).await {
        return Err(Failure::settings(conflict).with_advice(&advice));
    }

    let default = settings.gateways.default.map(GatewayName::as_str);
    if let Some(conflict) = store::gateway_conflicts(client, gateways, default).await.unwrap_or_default().first() {
        return Err(Failure::settings(conflict).with_advice(&advice));
    }

    if settings.mode.watch && Mode::of(client).await == Ok(Mode::Closing) {
        let advice = "remove it, or run `overdue watch start`";
        return Err(Failure::settings(format!(
            "{} would stop Overdue from closing orders: {advice}",
            env::OVERDUE_WATCH
        )));
    }
    Ok(())
}

/// Returns the files that these settings name. Fails if the services could not read one, although root can.
pub(super) fn readable_files(variables: &Variables) -> Result<Vec<PathBuf>, Failure> {
    let command = AuthoritySettings::augment_args(run::Args::augment_args(Command::new("run")));
    let mut files = Vec::new();

    for argument in command.get_arguments().filter(|argument| env::is_path(argument)) {
        let Some((name, value)) = env::name_of(argument).and_then(|name| variables.get_key_value(name)) else {
            continue;
        };

        for path in env::paths_in(argument, value) {
            check_is_path(name, &path)?;
            if !is_readable_by_services(&path) {
                let advice = format!("put the file into {CREDENTIALS}, and write its full path");
                return Err(Failure::settings(format!(
                    "{name}: the services cannot read {}; {advice}",
                    path.display()
                )));
            }
            files.push(path);
        }
    }
    Ok(files)
}

fn is_readable_by_services(path: &Path) -> bool {
    // systemd provides these files only to a running unit.
    if path.starts_with("/run/credentials") {
        return true;
    }
    let Some(real) = path.canonicalize().ok().filter(|_| path.is_absolute()) else { return false };

    let others_may = |path: &Path, bit: u32| path.metadata().is_ok_and(|metadata| metadata.mode() & bit != 0);
    let is_public = others_may(&real, 0o004) && real.ancestors().skip(1).all(|folder| others_may(folder, 0o001));
    let is_hidden = HIDDEN_FOLDERS.iter().any(|folder| path.starts_with(folder) || real.starts_with(folder));

    !is_hidden && (is_public || real.starts_with(CREDENTIALS))
}

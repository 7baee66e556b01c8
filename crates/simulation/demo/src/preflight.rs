//! Checks that the demo can run on these servers and does no harm there.

use std::time::Duration;

use database::{Client, SqlxConnection};
use store::mode::Mode;
use store::monitoring::{HEARTBEAT_EVERY, ProcessRow, Processes};
use store::orders::order_location::{LocationConflict, OrderLocation};

use crate::error::DemoError;

/// Regular expression for the IDs of the orders of all demos in Overdue's tables.
const ORDER_ID_PATTERN: &str = "^demo-[0-9a-f]{12}-[0-9]+$";

/// Roles that must not run in other processes, because only the demo's own roles have its lanes and the settings
/// of its payment gateways.
const EXCLUSIVE_ROLES: [&str; 3] = ["relay", "worker", "sweep"];

/// Commands that create a database and a virtual host for the demo.
const SEPARATE_ADVICE: &str = "\
Create others for this shop (`make demo SHOP=mall` does that):
  sudo -u postgres createdb --owner overdue mall
  sudo rabbitmqctl add_vhost mall
  sudo rabbitmqctl set_permissions --vhost mall overdue '.*' '.*' '.*'
  export OVERDUE_DATABASE_URL='postgres://overdue:PASSWORD@127.0.0.1:5432/mall'
  export OVERDUE_AMQP_URL='amqp://overdue:PASSWORD@127.0.0.1:5672/mall'";

/// Fails if Overdue's database stores orders itself, so that it cannot serve a shop with separate tables.
pub async fn reject_other_shop(client: &Client) -> Result<(), DemoError> {
    match store::orders::order_location::order_location_conflict(client, OrderLocation::ShopService).await? {
        Some(LocationConflict::Registered(OrderLocation::Database)) => Err(DemoError::Settings(format!(
            "Overdue's database has the orders of another shop, and a shop with tables of its own needs a database \
             and a virtual host of its own\n{SEPARATE_ADVICE}"
        ))),
        _ => Ok(()),
    }
}

/// Fails if this database watches the orders of a shop, because the demo would end the dry run and close them.
pub async fn reject_watch(client: &Client) -> Result<(), DemoError> {
    let watch = store::mode::watch_period(client)
        .await?
        .filter(|period| period.mode() == Mode::Watching);
    let has_shop = store::orders::order_location::registered_order_location(client)
        .await?
        .is_some();

    let is_watching_shop = watch.is_some_and(|watch| watch.by_command || has_shop);
    if !is_watching_shop {
        return Ok(());
    }

    let advice = "this database has a shop's dry run: use a separate database and virtual host for the demo";
    Err(DemoError::Settings(advice.to_owned()))
}

/// Returns the registered processes that would settle the demo's orders. Killed processes stay registered for a while.
pub async fn competing_processes(client: &Client) -> Result<Vec<ProcessRow>, DemoError> {
    let mut processes = Processes::new(client.clone()).all().await?;
    processes.retain(|process| EXCLUSIVE_ROLES.iter().any(|role| process.serves(role)));
    Ok(processes)
}

/// Waits for one heartbeat interval, and fails if a competing process has sent a heartbeat since `before` was read.
pub async fn reject_running_processes(client: &Client, before: &[ProcessRow]) -> Result<(), DemoError> {
    tokio::time::sleep(HEARTBEAT_EVERY + Duration::from_secs(1)).await;

    let is_alive = |process: &ProcessRow| {
        !before
            .iter()
            .any(|earlier| earlier.heartbeat.id == process.heartbeat.id && earlier.seen_at == process.seen_at)
    };
    let Some(process) = competing_processes(client).await?.into_iter().find(is_alive) else {
        return Ok(());
    };

    let pid = process.heartbeat.pid;
    let host = process.heartbeat.host;
    let roles = process.heartbeat.roles.join(", ");
    Err(DemoError::Settings(format!(
        "process {pid} on {host} runs the roles {roles} on this database, and would settle the demo's orders without \
         its payment gateways: stop it (`kill {pid}`), or use a separate database and virtual host for the demo"
    )))
}

/// Marks the open trades of killed demos as final, so that the worker does not query gateways that are gone.
pub async fn write_off_old_trades(connection: &mut SqlxConnection) -> Result<(), DemoError> {
    shop::write_off_trades(connection, ORDER_ID_PATTERN).await?;
    Ok(())
}

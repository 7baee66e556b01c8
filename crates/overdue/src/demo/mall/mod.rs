//! Demo of a shop with the tables of macrozheng/mall in a MariaDB. Overdue closes its orders with the SQL of
//! `examples/shops/mall.toml`. Each step prepares something for the next: `play` the database server, `play_at` an
//! empty database, and `sell` the shop and Overdue's roles. `serve` or `watch::play` then lets the customers in.

mod customer;
mod mall_shop;
mod mariadb;
mod shop_file;
mod summary;
mod watch;

use std::sync::Arc;
use std::time::Duration;

use broker::Broker;
use database::Purpose;
use mall_sim::{Mall, Opening};
use store::{LocationConflict, OrderLocation, ShopSearch};
use time::OffsetDateTime;

use self::mall_shop::MallShop;
use self::mariadb::PrivateMariaDb;
use self::summary::Outcome;
use super::args::Args;
use super::arrivals::Arrivals;
use super::deployment::Deployment;
use super::gateway::{DemoGateway, Needs};
use super::report::Report;
use super::{setup, visits};
use crate::failure::{Failure, Kind};
use crate::output::print;
use crate::servers;
use crate::settings::{DatabaseSettings, ShopDatabaseSettings, ShopSettings};

/// The shop's own service receives `payment.unrecorded`, and records the payment whose notification was lost. The flags
/// shorten the waits before Overdue queries a missing trade again, because orders last only seconds.
const NEEDS: Needs = Needs {
    event: "payment.unrecorded",
    flags: &["--gateway-not-found-gap", "500ms", "--gateway-look-again-after", "5s"],
};

/// Commands that create a database and a virtual host for the demo.
const SEPARATE_ADVICE: &str = "\
Create others for this shop (`make demo SHOP=mall` does that):
  sudo -u postgres createdb --owner overdue mall
  sudo rabbitmqctl add_vhost mall
  sudo rabbitmqctl set_permissions --vhost mall overdue '.*' '.*' '.*'
  export OVERDUE_DATABASE_URL='postgres://overdue:PASSWORD@127.0.0.1:5432/mall'
  export OVERDUE_AMQP_URL='amqp://overdue:PASSWORD@127.0.0.1:5672/mall'";

/// Starts a MariaDB unless the settings name a database, opens the shop there, and reports what has become of its
/// orders.
pub(super) async fn play(args: &Args) -> Result<Report, Failure> {
    let server = setup::check(args).await?;
    let url = args.shop_database.mysql_url()?;
    if let Some(url) = &url {
        setup::refuse_other_machine(args, url.is_local(), &url.address())?;
    }
    refuse_other_shop(&args.database).await?;
    if url.is_some() {
        return play_at(args, &server, args.shop_database.clone()).await;
    }
    print("Starting MariaDB for the shop's tables.");
    let mariadb = PrivateMariaDb::start().await?;
    let report = play_at(args, &server, ShopDatabaseSettings::at(&mariadb.url())).await;
    mariadb.stop().await;
    report
}

/// Connects to the shop's database, which must be empty, runs the demo there, and deletes the shop's tables at the end.
async fn play_at(args: &Args, server: &Broker, database: ShopDatabaseSettings) -> Result<Report, Failure> {
    let url = database
        .mysql_url()?
        .ok_or_else(|| anyhow::anyhow!("the database of the shop has no URL"))?;
    let unreachable = |error| {
        Failure::new(
            Kind::Unreachable,
            format!("cannot connect to {}: {error}", url.address()),
        )
    };
    let mall = Mall::connect(url.options()).await.map_err(unreachable)?;
    if !mall.is_empty().await? {
        return Err(Failure::settings(format!(
            "{} has tables: name an empty database, because the demo creates tables and deletes them at the end",
            url.address()
        )));
    }
    let report = sell(args, server, database, &mall).await;
    let deleted = mall.delete_tables().await;
    mall.disconnect().await;
    let report = report?;
    deleted?;
    Ok(report)
}

/// Creates the shop's tables and stock, starts the gateway and Overdue's roles, and runs the chosen scenario.
async fn sell(args: &Args, server: &Broker, database: ShopDatabaseSettings, mall: &Mall) -> Result<Report, Failure> {
    let arrivals = Arrivals::of(args.orders);
    // Stock and coupons suffice for all orders. Order IDs start from the current time, so that no demo repeats those of
    // an earlier one.
    let opening = Opening {
        skus: args.skus,
        pieces: (arrivals.orders_max() / args.skus + 1) * 10,
        coupons: arrivals.orders_max() / 100 + 1,
        last_id: u64::try_from(OffsetDateTime::now_utc().unix_timestamp()).unwrap_or_default() * 1000,
    };
    mall.open(&opening).await?;
    let gateway = Arc::new(DemoGateway::start(NEEDS).await?);
    let shop_file = gateway.file("mall.toml", &shop_file::text())?;
    let settings = ShopSettings::described_by(shop_file, database)?;
    let deployment = Deployment::start(args, server, &gateway, settings).await?;
    wait_for_search(&args.database).await?;
    let overdue = servers::pool(&args.database, 1, Purpose::Shop)?;
    let shop = MallShop {
        mall: mall.clone(),
        gateway,
        overdue,
        opening,
    };
    let report = match args.watch {
        false => serve(shop, arrivals, deployment).await?,
        true => watch::play(shop, arrivals, deployment).await?,
    };
    // The orders are deleted with the shop, so the next process may use another location of orders.
    store::reset_order_location(&servers::single_client(&args.database)?, true).await?;
    Ok(report)
}

/// Serves the customers while Overdue closes their orders, and checks the shop's tables at the end.
async fn serve(shop: MallShop, arrivals: Arrivals, deployment: Deployment) -> Result<Report, Failure> {
    print("Overdue warns of payments that the shop has missed, and of trades that Alipay cannot find yet.");
    let MallShop {
        mall, gateway, opening, ..
    } = &shop;
    let visits = tokio::select! {
        visits = visits::serve(&shop, arrivals, &deployment.closing) => visits?,
        Err(failure) = shop.record_reported_payments(gateway.events()) => return Err(failure),
    };
    let audit = deployment.audit().await?;
    deployment.stop().await?;
    let outcome = Outcome {
        visits,
        opening: *opening,
        tables: mall.reconcile(opening, shop_file::TIMEOUTS).await?,
        trades: gateway.trade_states(),
        hooks: gateway.hooks(),
        audit,
    };
    Ok(Report {
        lines: outcome.summary(),
        faults: outcome.faults(),
    })
}

/// Fails if this database of Overdue has the orders of another shop.
async fn refuse_other_shop(settings: &DatabaseSettings) -> Result<(), Failure> {
    let client = servers::single_client(settings)?;
    match store::order_location_conflict(&client, OrderLocation::ShopService).await? {
        Some(LocationConflict::Registered(OrderLocation::Database)) => {
            let text = "Overdue's database has the orders of another shop, and a shop with tables of its own needs a \
                        database and a virtual host of its own";
            Err(Failure::settings(text).with_advice(SEPARATE_ADVICE))
        }
        _ => Ok(()),
    }
}

/// Waits until Overdue has begun to search the shop's tables. Customers must not order earlier, because an order that
/// is already overdue when the search begins would be held instead of closed.
async fn wait_for_search(settings: &DatabaseSettings) -> Result<(), Failure> {
    let search = ShopSearch::new(servers::single_client(settings)?);
    while search.state().await?.position.is_none() {
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    Ok(())
}

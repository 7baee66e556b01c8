//! `overdue demo --shop mall` and `--watch`. The functions nest: each sets up one resource (the database server, the
//! tables, Overdue's roles), calls the next, and cleans up.

use broker::Broker;
use database::Purpose;
use demo::mall::{MallDatabase, MallShop, PrivateMariaDb, ShopWithJob, wait_for_search};
use demo::{Arrivals, Report, preflight};
use dry_run::text;
use runtime::servers;
use runtime::watch_report::{self, Extent};
use settings::failure::Failure;
use settings::{ShopDatabaseSettings, ShopSettings};
use terminal::output::print;

use super::args::Args;
use super::deployment::Deployment;
use super::failure::failure;
use super::preparation::{prepare_servers, reject_other_machine};
use super::reconciliation;

/// Number of orders that the printed report of a dry run lists per group.
const ORDERS_PRINTED: u32 = 2;

/// Runs the shop in the configured database, or else in a temporary MariaDB server.
pub(super) async fn run(args: &Args) -> Result<Report, Failure> {
    let broker = prepare_servers(args).await?;
    let url = args.shop_database.mysql_url()?;
    if let Some(url) = &url {
        reject_other_machine(args, url.is_local(), &url.address())?;
    }
    preflight::reject_other_shop(&servers::single_client(&args.database)?)
        .await
        .map_err(failure)?;

    if url.is_some() {
        return run_in_database(args, &broker, args.shop_database.clone()).await;
    }

    print("Starting MariaDB for the shop's tables.");
    let mariadb = PrivateMariaDb::start().await.map_err(failure)?;
    let report = run_in_database(args, &broker, ShopDatabaseSettings::at(&mariadb.url())).await;
    mariadb.stop().await;
    report
}

/// Runs the shop in an empty database, and deletes its tables at the end.
async fn run_in_database(args: &Args, broker: &Broker, settings: ShopDatabaseSettings) -> Result<Report, Failure> {
    let url = settings
        .mysql_url()?
        .ok_or_else(|| Failure::other("the database of the shop has no URL"))?;
    let database = MallDatabase::connect(&url).await.map_err(failure)?;

    let report = run_shop(args, broker, settings, &database).await;
    let cleanup = database.clean_up().await;

    // If both have failed, the error of the demo is the more useful one.
    let report = report?;
    cleanup.map_err(failure)?;
    Ok(report)
}

/// Opens the shop, starts Overdue's roles, and runs the chosen scenario.
async fn run_shop(
    args: &Args,
    broker: &Broker,
    settings: ShopDatabaseSettings,
    database: &MallDatabase,
) -> Result<Report, Failure> {
    let arrivals = Arrivals::of(args.orders);
    let pool = servers::pool(&args.database, 1, Purpose::Shop)?;
    let shop = database.open_shop(pool, arrivals, args.skus).await.map_err(failure)?;

    let settings = ShopSettings::described_by(shop.write_shop_file().map_err(failure)?, settings)?;
    let deployment = Deployment::start(args, broker, shop.gateway(), settings).await?;
    wait_for_search(servers::single_client(&args.database)?)
        .await
        .map_err(failure)?;

    let report = if args.watch {
        watch_orders(shop, arrivals, deployment).await?
    } else {
        close_orders(shop, arrivals, deployment).await?
    };

    // The orders are deleted with the shop, so the next process may use another location of orders.
    store::orders::order_location::reset_order_location(&servers::single_client(&args.database)?, true).await?;
    Ok(report)
}

/// Scenario in which Overdue closes the orders.
async fn close_orders(shop: MallShop, arrivals: Arrivals, deployment: Deployment) -> Result<Report, Failure> {
    print("Overdue warns of trades that Alipay cannot find yet.");
    let visits = shop.serve(&deployment.traffic(arrivals)).await.map_err(failure)?;

    let client = servers::single_client(&deployment.scope.database)?;
    let audit = deployment.audit().await?;
    let reconciled = reconciliation::run(&deployment.scope, &shop.sales()).await?;
    deployment.stop().await?;

    Ok(shop
        .report(&client, visits, audit)
        .await
        .map_err(failure)?
        .followed_by(reconciled))
}

/// Scenario in which the shop's cron job closes the orders, and Overdue only watches.
async fn watch_orders(shop: MallShop, arrivals: Arrivals, deployment: Deployment) -> Result<Report, Failure> {
    let shop = ShopWithJob::new(shop, servers::single_client(&deployment.scope.database)?);
    shop.serve(&deployment.traffic(arrivals)).await.map_err(failure)?;

    // A short report is printed, and one with all orders is verified.
    let mut lines = text::lines(&report_of_watch(&deployment, ORDERS_PRINTED).await?);
    let complete = report_of_watch(&deployment, u32::MAX).await?;
    let reconciled = reconciliation::run(&deployment.scope, &shop.sales().await.map_err(failure)?).await?;
    deployment.stop().await?;

    let verification = shop.verify(complete.comparison).await.map_err(failure)?;
    lines.extend(verification.lines);
    Ok(Report { lines, ..verification }.followed_by(reconciled))
}

async fn report_of_watch(deployment: &Deployment, orders_max: u32) -> Result<dry_run::Report, Failure> {
    let extent = Extent {
        orders_max,
        ..Extent::default()
    };

    watch_report::make(&deployment.scope, extent)
        .await?
        .ok_or_else(|| Failure::other("the dry run has not started"))
}

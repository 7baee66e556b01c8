//! `overdue demo`: runs all roles in this process against a simulated shop from the crate `demo`, and prints whether
//! orders, payments, stock and the gateways' statements match at the end.

mod args;
mod deployment;
mod failure;
mod mall;
mod own_orders;
mod preparation;
mod progress_line;
mod reconciliation;
mod short_schedule;

use database::Purpose;
use demo::{Arrivals, OverdueShop, Report};

use self::failure::failure;

pub(crate) use self::args::Args;
use runtime::servers;
use settings::defaults;
use settings::failure::Failure;
use terminal::output::print;

use self::args::KnownShop;
use self::deployment::Deployment;
use self::preparation::prepare_servers;
use crate::private_servers::PrivateServers;

pub(crate) async fn run(mut args: Args) -> Result<(), Failure> {
    if args.database.is_set() || args.broker.is_set() {
        return run_and_report(&args).await;
    }

    let servers = PrivateServers::temporary(&args.programs).await?;

    // The servers are known to run, so a slow response only means that the machine is busy.
    args.database
        .set_url(format!("{}&connect_timeout=60", servers.state.database_url()));
    args.broker
        .set_url(format!("{}?connection_timeout=60000", servers.state.amqp_url()));
    args.management.set_url(servers.state.management_url());

    let outcome = run_and_report(&args).await;
    servers.stop().await?;
    outcome
}

async fn run_and_report(args: &Args) -> Result<(), Failure> {
    let report = match args.shop {
        None if !args.watch => run_overdue_shop(args).await?,
        None | Some(KnownShop::Mall) => mall::run(args).await?,
    };

    report.lines.iter().for_each(print);
    if report.problems.is_empty() {
        Ok(())
    } else {
        Err(Failure::negative(report.problems.join("; ")))
    }
}

/// Runs the shop whose orders are in Overdue's tables.
async fn run_overdue_shop(args: &Args) -> Result<Report, Failure> {
    let broker = prepare_servers(args).await?;
    let gateway = OverdueShop::start_gateway().await.map_err(failure)?;
    let deployment = Deployment::start(args, &broker, &gateway, defaults()?).await?;

    let pool = servers::pool(&args.database, OverdueShop::CONNECTIONS, Purpose::Shop)?;
    let arrivals = Arrivals::of(args.orders);
    let shop = OverdueShop::open(pool, gateway, arrivals, args.skus)
        .await
        .map_err(failure)?;
    let stock_before = shop.stock().await.map_err(failure)?;

    let visits = shop.serve(&deployment.traffic(arrivals)).await.map_err(failure)?;
    let audit = deployment.audit().await?;
    let reconciled = reconciliation::run(&deployment.scope, &shop.sales()).await?;
    deployment.stop().await?;

    let client = servers::single_client(&args.database)?;
    let report = shop
        .report(&client, visits, stock_before, audit)
        .await
        .map_err(failure)?;
    Ok(report.followed_by(reconciled))
}

//! `overdue demo`: runs a simulated shop, all roles and the payment gateways in this process, and checks at the end
//! that orders, money and stock match. `overdue_tables` is a shop with its orders in Overdue's own tables, and `mall`
//! one with tables in a MariaDB.

mod args;
mod arrivals;
mod customer_mix;
mod deployment;
mod gateway;
mod mall;
mod overdue_tables;
mod progress_line;
mod report;
mod setup;
mod visits;

pub(crate) use self::args::Args;
use self::args::KnownShop;
use crate::failure::Failure;
use crate::output::print;
use crate::private_servers::PrivateServers;

pub(crate) async fn run(mut args: Args) -> Result<(), Failure> {
    if args.database.is_set() || args.broker.is_set() {
        return play(&args).await;
    }

    let servers = PrivateServers::temporary(&args.programs).await?;

    // The servers are known to run, so a slow response only means that the machine is busy.
    args.database
        .set_url(format!("{}&connect_timeout=60", servers.state.database_url()));
    args.broker
        .set_url(format!("{}?connection_timeout=60000", servers.state.amqp_url()));
    args.management.set_url(servers.state.management_url());

    let outcome = play(&args).await;
    servers.stop().await?;
    outcome
}

async fn play(args: &Args) -> Result<(), Failure> {
    let report = match args.shop {
        None if !args.watch => overdue_tables::play(args).await?,
        None | Some(KnownShop::Mall) => mall::play(args).await?,
    };
    report.lines.iter().for_each(print);
    if report.faults.is_empty() {
        Ok(())
    } else {
        Err(Failure::negative(report.faults.join("; ")))
    }
}

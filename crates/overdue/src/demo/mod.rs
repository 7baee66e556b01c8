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

pub(crate) async fn run(args: &Args) -> Result<(), Failure> {
    let report = match args.shop {
        None if !args.watch => overdue_tables::play(args).await?,
        None | Some(KnownShop::Mall) => mall::play(args).await?,
    };
    report.lines.iter().for_each(print);
    if report.faults.is_empty() { Ok(()) } else { Err(Failure::negative(report.faults.join("; "))) }
}

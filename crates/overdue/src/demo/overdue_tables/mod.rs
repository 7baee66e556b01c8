//! Shop whose orders are in Overdue's own tables.

mod customer;
mod overdue_shop;
mod summary;

use database::Purpose;

use self::overdue_shop::{CONNECTIONS, OverdueShop};
use self::summary::Outcome;
use super::args::Args;
use super::arrivals::Arrivals;
use super::deployment::Deployment;
use super::gateway::{DemoGateway, Needs};
use super::report::Report;
use super::{setup, visits};
use crate::failure::Failure;
use crate::servers;
use crate::settings::defaults;

/// The shop's own service receives the reminders and passes them on to customers. The flags shorten the time of the
/// reminder, and the wait before Overdue queries a missing trade again, because orders last only seconds.
const NEEDS: Needs = Needs {
    event: "order.expiring",
    flags: &["--remind-before", "3s", "--gateway-look-again-after", "2s"],
};

/// Opens the shop, and reports what has become of its orders.
pub(super) async fn play(args: &Args) -> Result<Report, Failure> {
    let server = setup::check(args).await?;
    let gateway = DemoGateway::start(NEEDS).await?;
    let deployment = Deployment::start(args, &server, &gateway, defaults()?).await?;
    let pool = servers::pool(&args.database, CONNECTIONS, Purpose::Shop)?;
    let arrivals = Arrivals::of(args.orders);
    let demo_shop = OverdueShop::open(pool, gateway, arrivals, args.skus).await?;
    let stock_before = demo_shop.stock().await?;
    let visits = visits::serve(&demo_shop, arrivals, &deployment.closing).await?;
    let audit = deployment.audit().await?;
    deployment.stop().await?;

    let mut connection = demo_shop.pool.get().await?;
    let outcome = Outcome {
        visits,
        orders: shop::summary(&mut connection, &demo_shop.prefix).await?,
        ledger: demo_shop.gateway.counts(),
        stock_before,
        stock_after: shop::stock(&mut connection, &demo_shop.prefix).await?,
        revived: shop::revived(&mut connection, &demo_shop.prefix).await?,
        hooks: demo_shop.gateway.hooks(),
        audit,
    };
    Ok(Report {
        lines: outcome.summary(),
        faults: outcome.faults(),
    })
}

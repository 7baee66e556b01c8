//! `overdue stock add`: adds to the available stock of a SKU in Overdue's database.

use clap::Subcommand;
use runtime::order_location::are_remote;
use runtime::servers;
use settings::DatabaseSettings;
use settings::failure::Failure;
use terminal::output::print;

#[derive(Debug, Subcommand)]
pub(crate) enum Args {
    /// Add to the available stock of a SKU, which is created if it does not exist
    Add {
        #[command(flatten)]
        database: DatabaseSettings,
        /// Stock-keeping unit
        sku: String,
        /// Number of units to add
        #[arg(value_parser = clap::value_parser!(i64).range(0..))]
        quantity: i64,
    },
}

pub(crate) async fn run(args: Args) -> Result<(), Failure> {
    let Args::Add {
        database,
        sku,
        quantity,
    } = args;

    let mut connection = servers::migrated_database(&database).await?;
    if are_remote(&database).await? {
        return Err(Failure::settings(
            "the shop stores the orders and their stock: change the stock there",
        ));
    }

    // During a dry run, the stock must not change. A trigger normally rejects the change, but `inventory` may be a
    // view, which cannot have that trigger, so the mode is checked here.
    servers::reject_watch(&servers::single_client(&database)?).await?;

    let stock = shop::add_stock(&mut connection, &sku, quantity).await?;
    print(format_args!(
        "{sku}: {} available, {} reserved",
        stock.available, stock.reserved
    ));
    Ok(())
}

//! `overdue shop init`, `check`, `compare` and `test-hook`: create and test a shop file, which describes how orders are
//! found and closed in the shop's tables. `shop_service.rs` has the other subcommands.

mod check;
mod compare;
mod row_table;
mod status_table;
mod test_hook;

use std::path::PathBuf;

use clap::Subcommand;
use order::OrderId;
use secrecy::SecretString;
use settings::failure::Failure;
use settings::{GatewaySettings, ShopDatabaseSettings, ShopHookSettings};
use terminal::output::{print, print_to_stderr};

use super::order_lookup::orders_in_shop;
use super::shop_service;

#[derive(Debug, Subcommand)]
pub(crate) enum Args {
    /// Print a shop file for this database. If the shop is not recognized, the file is a template that you complete
    Init {
        /// URL of the shop's database: `mysql://user:password@host:3306/database` or `postgres://…`
        url: Option<SecretString>,
        #[command(flatten)]
        database: ShopDatabaseSettings,
    },
    /// Test a file: close orders and roll back, ping its hook, and look up paid orders at the gateway; exit 1 if a test
    /// fails
    Check {
        /// Path of the shop file
        file: PathBuf,
        /// Orders to close; default: due orders, or others that are waiting for payment
        #[arg(value_name = "ORDER")]
        ids: Vec<OrderId>,
        #[command(flatten)]
        database: ShopDatabaseSettings,
        #[command(flatten)]
        hook: ShopHookSettings,
        #[command(flatten)]
        gateways: Box<GatewaySettings>,
    },
    /// Predict the close of pending orders, or with --payment their payment, wait until the shop does the same, and
    /// print the differences; exit 1 if there are any. Use a copy of the shop without other customers
    Compare {
        /// Path of the shop file
        file: PathBuf,
        #[command(flatten)]
        options: compare::Options,
        #[command(flatten)]
        database: ShopDatabaseSettings,
    },
    /// Test the file's hooks on a copy of the shop. This really cancels or pays the named orders; exit 1 if a test
    /// fails, and 5 without a conclusion
    TestHook {
        /// Path of the shop file, whose database and hooks must be those of the copy
        file: PathBuf,
        #[command(flatten)]
        options: test_hook::Options,
        #[command(flatten)]
        database: ShopDatabaseSettings,
        #[command(flatten)]
        hook: ShopHookSettings,
    },
    #[command(flatten)]
    Service(shop_service::Args),
}

pub(crate) async fn run(args: Args) -> Result<(), Failure> {
    match args {
        Args::Init { url, database } => init(url.as_ref(), &database).await,
        Args::Check {
            file,
            ids,
            database,
            hook,
            gateways,
        } => {
            let shop = database.connector(&file)?;
            check::run(&*shop, &file, &orders_in_shop(&shop, &ids).await?, &hook, &gateways).await
        }
        Args::Compare {
            file,
            mut options,
            database,
        } => {
            let shop = database.connector(&file)?;
            options.ids = orders_in_shop(&shop, &options.ids).await?;
            compare::run(&*shop, &options).await
        }
        Args::TestHook {
            file,
            mut options,
            database,
            hook,
        } => {
            let shop = database.connector(&file)?;
            options.ids = orders_in_shop(&shop, &options.ids).await?;
            test_hook::run(&*shop, &hook.hooks(shop.profile())?, &options).await
        }
        Args::Service(args) => shop_service::run(args).await,
    }
}

async fn init(url: Option<&SecretString>, settings: &ShopDatabaseSettings) -> Result<(), Failure> {
    print(settings.draft_file(url).await?.trim_end());
    print_to_stderr("nothing in this file is verified yet: complete it, then run `overdue shop check FILE`");
    Ok(())
}

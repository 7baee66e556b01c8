//! Command line of `overdue demo`.

use std::path::PathBuf;

use clap::ValueEnum;
use settings::{BrokerSettings, DatabaseSettings, ManagementSettings, ProgramSettings, ShopDatabaseSettings};

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    pub(super) database: DatabaseSettings,
    #[command(flatten)]
    pub(super) broker: BrokerSettings,
    #[command(flatten)]
    pub(super) management: ManagementSettings,
    #[command(flatten)]
    pub(super) programs: ProgramSettings,
    /// Shop with separate tables; default: a shop whose orders are in Overdue's tables
    #[arg(long, value_name = "SHOP")]
    pub(super) shop: Option<KnownShop>,
    /// Let a cron job of the shop close the orders during a dry run, and compare its report with the shop's
    /// tables. The shop is `mall`
    #[arg(long)]
    pub(super) watch: bool,
    #[command(flatten)]
    pub(super) shop_database: ShopDatabaseSettings,
    /// Number of orders; default: as many as customers place in 22 seconds, at most 3000
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    pub(super) orders: Option<u32>,
    /// Has no effect, because the simulator of the gateways is part of this program
    #[arg(long, value_name = "PROGRAM", hide = true)]
    gateway_sim: Option<PathBuf>,
    /// Number of SKUs that the shop sells
    #[arg(long, default_value_t = 200, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    pub(super) skus: u32,
    /// Allow servers on other machines
    #[arg(long)]
    pub(super) anywhere: bool,
}

/// Open-source shop that the demo can simulate.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum KnownShop {
    /// macrozheng/mall, in an empty database of `--shop-database-url`, or in a MariaDB server that the demo starts
    Mall,
}

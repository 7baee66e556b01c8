//! Command line of `overdue setup`.

use std::net::SocketAddr;
use std::path::PathBuf;

use settings::{BrokerSettings, DatabaseSettings, HookKeySettings, ShopDatabaseSettings, address, env};

/// Flags of `overdue setup`.
#[derive(Debug, clap::Args)]
#[command(mut_args = hide_unstored)]
#[command(after_help = "Without URLs, setup creates a database and a virtual host on this machine's servers.")]
pub struct Args {
    /// Print the steps, and change nothing
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Shop file to install (docs/reference/shop-file.md). A new deployment is then in a dry run until `overdue
    /// go-live`
    #[arg(long, env = env::OVERDUE_SHOP_FILE.name, value_name = "FILE")]
    pub(crate) shop_file: Option<PathBuf>,
    /// Address of the console; default: its present one, or 127.0.0.1 with the first free port from 8470 on
    #[arg(long, value_parser = address, value_name = "ADDRESS:PORT")]
    pub(crate) console_listen: Option<SocketAddr>,
    #[command(flatten)]
    pub(crate) database: DatabaseSettings,
    #[command(flatten)]
    pub(crate) broker: BrokerSettings,
    #[command(flatten)]
    pub(crate) shop_database: ShopDatabaseSettings,
    #[command(flatten)]
    pub(crate) hook_key: HookKeySettings,
}

/// Returns true if setup stores this setting for the services. All others belong in the settings file.
pub(crate) fn is_stored(name: &str) -> bool {
    [
        env::OVERDUE_SHOP_FILE,
        env::OVERDUE_DATABASE_URL,
        env::OVERDUE_AMQP_URL,
        env::OVERDUE_SHOP_DATABASE_URL,
        env::OVERDUE_SHOP_HOOK_KEY,
    ]
    .iter()
    .any(|variable| env::is_same_setting(name, variable.name))
}

fn hide_unstored(argument: clap::Arg) -> clap::Arg {
    match env::name_of(&argument) {
        Some(name) if !is_stored(name) => argument.hide(true),
        _ => argument,
    }
}

//! Command line of `overdue dev`.

use std::path::PathBuf;

use clap::Subcommand;
use runtime::run;
use settings::{ProgramSettings, env};

use super::variables::{GivenSettings, is_server_url};

/// Data directory without `--data-dir`.
pub(super) const DEFAULT_DIRECTORY: &str = ".overdue";

#[derive(Debug, clap::Args)]
#[command(mut_args = adapt_help)]
pub(crate) struct Args {
    #[command(subcommand)]
    pub(super) action: Option<Action>,
    /// Directory for the data of both servers. Delete it to start from scratch
    #[arg(long, global = true, default_value = DEFAULT_DIRECTORY, value_name = "DIRECTORY")]
    pub(super) data_dir: PathBuf,
    /// Close the orders of --shop-file or --shop-url. Without this flag a dry run lasts until `overdue go-live`
    #[arg(long)]
    pub(super) close: bool,
    #[command(flatten)]
    pub(super) programs: ProgramSettings,
    // Must precede `run`, which removes its values from the parsed arguments.
    #[command(flatten)]
    pub(super) given: GivenSettings,
    #[command(flatten)]
    pub(super) run: run::Args,
}

#[derive(Debug, Subcommand)]
pub(super) enum Action {
    /// Print the settings of the running `overdue dev`, for another terminal: eval "$(overdue dev env)"
    Env,
}

/// Corrects the help for the flags of `overdue run` that differ here.
fn adapt_help(argument: clap::Arg) -> clap::Arg {
    match env::name_of(&argument) {
        Some(name) if is_server_url(name) => argument.hide(true),
        Some(name) if name == env::OVERDUE_LISTEN.name => {
            argument.help("Address of the API and the console; default: 127.0.0.1:8080, or a free port if it is in use")
        }
        _ => argument,
    }
}

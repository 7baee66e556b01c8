//! Settings of named accounts at payment gateways. Their variables are those of `AccountSettings` with the account's
//! name in front: `OVERDUE_ACCOUNT_APP_WECHAT_MCHID` belongs to `wechat:app`. Users choose the names, so a command gets
//! an argument for each such variable that is given, before it is parsed.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::sync::LazyLock;

use clap::error::ErrorKind;
use clap::{Arg, ArgMatches, Args, Command, Error, FromArgMatches};
use shop_types::{GatewayName, Provider};

use crate::env::{self, PREFIX};
use crate::flags::{flags_with_values, parse_flags};
use crate::gateway_accounts::AccountSettings;

/// Settings by the name of their account, which is without the provider. Nothing is inherited from the plain accounts.
#[derive(Debug, Clone)]
pub struct NamedAccounts(pub BTreeMap<String, AccountSettings>);

/// Arguments of the plain accounts that have a named form, each with its variable after [`PREFIX`].
static PLAIN: LazyLock<Vec<(String, Arg)>> = LazyLock::new(|| {
    let with_suffix = |argument: &Arg| {
        let suffix = env::name_of(argument)?.strip_prefix(PREFIX)?;
        let provider: Provider = suffix.split('_').next()?.to_lowercase().parse().ok()?;
        provider
            .has_named_accounts()
            .then(|| (suffix.to_owned(), argument.clone()))
    };

    let command = AccountSettings::augment_args(Command::new("accounts"));
    command.get_arguments().filter_map(with_suffix).collect()
});

/// Returns the account of a variable as it is written there, and the argument of the plain account. Other variables
/// with the prefix are left alone, because Kubernetes derives variables from the names of services.
fn split(variable: &str) -> Option<(&str, &'static Arg)> {
    let rest = variable.strip_prefix(GatewayName::VARIABLE_PREFIX)?;

    PLAIN
        .iter()
        .find_map(|(suffix, plain)| Some((rest.strip_suffix(suffix)?.strip_suffix('_')?, plain)))
}

/// Returns true if a variable is a setting of a named account.
pub(crate) fn is_account_variable(variable: &str) -> bool {
    split(variable).is_some()
}

/// Adds the named accounts in this process's environment and command line, as [`with_accounts`] does.
pub fn with_given_accounts(command: Command) -> Command {
    let as_variable = |argument: OsString| {
        let flag = argument.to_str()?.strip_prefix("--")?.split('=').next()?;
        Some(format!("{PREFIX}{}", flag.replace('-', "_").to_uppercase()))
    };

    let mut variables: Vec<String> = env::current().into_keys().collect();
    variables.extend(std::env::args_os().filter_map(as_variable));
    with_accounts(command, &variables)
}

/// Adds a hidden argument for each variable of a named account, to all commands that take the settings of gateways.
pub fn with_accounts<'a>(command: Command, variables: impl IntoIterator<Item = &'a String>) -> Command {
    let mut by_flag = BTreeMap::new();
    for variable in variables {
        if let Some((_, plain)) = split(variable) {
            let flag = variable[PREFIX.len()..].replace('_', "-").to_lowercase();
            let argument = plain.clone().id(variable).long(&flag).env(variable).hide(true);
            by_flag.entry(flag).or_insert(argument);
        }
    }

    if by_flag.is_empty() {
        return command;
    }
    add_arguments(command, &Vec::from_iter(by_flag.into_values()))
}

fn add_arguments(command: Command, arguments: &[Arg]) -> Command {
    let is_plain = |argument: &Arg| PLAIN.iter().any(|(_, plain)| plain.get_id() == argument.get_id());
    let takes_gateways = command.get_arguments().any(is_plain);

    let command = command.mut_subcommands(|command| add_arguments(command, arguments));
    if takes_gateways {
        command.args(arguments)
    } else {
        command
    }
}

impl Args for NamedAccounts {
    fn augment_args(command: Command) -> Command {
        command
    }

    fn augment_args_for_update(command: Command) -> Command {
        command
    }
}

impl FromArgMatches for NamedAccounts {
    /// Parses the values of each account as flags of the plain one. The ID of an argument is its variable.
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, Error> {
        let mut flags: BTreeMap<String, Vec<OsString>> = BTreeMap::new();

        for variable in matches.ids().map(clap::Id::as_str) {
            let Some((account, plain)) = split(variable) else {
                continue;
            };
            let account = account.to_lowercase();

            GatewayName::check_account(&account)
                .map_err(|rule| Error::raw(ErrorKind::InvalidValue, format!("rename {variable}: {rule}\n")))?;
            let values = flags_with_values(plain, matches, variable);
            flags.entry(account).or_default().extend(values);
        }

        let parse = |(account, flags)| Ok((account, parse_flags(flags)?));
        flags.into_iter().map(parse).collect::<Result<_, _>>().map(Self)
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

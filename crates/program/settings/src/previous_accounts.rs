//! Settings of a merchant's previous accounts at payment gateways, which are needed while the shop moves to new
//! accounts. Their flags and variables are generated from those of `AccountSettings` by adding `previous`:
//! `--previous-wechat-mchid`, `OVERDUE_PREVIOUS_WECHAT_MCHID`.

use clap::{Arg, ArgMatches, Args, Command, Error, FromArgMatches};

use crate::env::{PREFIX, PREVIOUS_PREFIX};
use crate::flags::{flags_with_values, parse_flags};
use crate::gateway_accounts::AccountSettings;

/// Settings of the previous accounts. A trade that was opened under a previous account is queried with that account
/// until the trade is final.
#[derive(Debug, Clone)]
pub struct PreviousAccounts(pub AccountSettings);

/// Changes the names of variables in a message about the settings to those of the previous accounts.
pub fn with_previous_names(message: &str) -> String {
    message.replace(PREFIX, PREVIOUS_PREFIX)
}

fn account_arguments() -> Command {
    AccountSettings::augment_args(Command::new("accounts"))
}

fn previous_id(argument: &Arg) -> String {
    format!("previous_{}", argument.get_id())
}

/// Returns the `--previous-…` counterpart of an argument.
fn previous_argument(argument: &Arg) -> Arg {
    let flag = format!("previous-{}", argument.get_long().unwrap_or_default());
    // Previous accounts are rare, so docs/guides/accounts.md describes these settings, and not the help text.
    let renamed = argument.clone().id(previous_id(argument)).long(flag).hide(true);

    match argument.get_env() {
        Some(name) => renamed.env(with_previous_names(&name.to_string_lossy())),
        None => renamed,
    }
}

impl Args for PreviousAccounts {
    fn augment_args(command: Command) -> Command {
        command.args(account_arguments().get_arguments().map(previous_argument))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for PreviousAccounts {
    /// Rebuilds the `--previous-…` values as flags without that prefix, and parses these with the parser of
    /// `AccountSettings`.
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, Error> {
        let flags = account_arguments()
            .get_arguments()
            .flat_map(|argument| flags_with_values(argument, matches, &previous_id(argument)))
            .collect();

        parse_flags(flags).map(Self)
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn previous_and_current_accounts_are_parsed_separately() {
        let command = PreviousAccounts::augment_args(AccountSettings::augment_args(Command::new("test")));
        let arguments = [
            "test",
            "--wechat-mchid",
            "new",
            "--previous-wechat-mchid=old",
            "--previous-alipay-app-id",
            "1,2",
        ];

        let matches = command.try_get_matches_from(arguments).unwrap();
        let PreviousAccounts(previous) = PreviousAccounts::from_arg_matches(&matches).unwrap();
        let current = AccountSettings::from_arg_matches(&matches).unwrap();

        assert_eq!(previous.wechat.wechat_mchid.as_deref(), Some("old"));
        assert_eq!(previous.alipay.alipay_app_id.as_deref(), Some("1,2"));
        assert_eq!(current.wechat.wechat_mchid.as_deref(), Some("new"));
        assert_eq!(current.alipay.alipay_app_id, None);
    }
}

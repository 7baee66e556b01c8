//! Parses settings from flags that the program has put together.

use std::ffi::OsString;

use clap::builder::Resettable;
use clap::{Arg, ArgMatches, Args, Command, Error};

/// Parses settings from these flags and the defaults only, ignoring the environment.
pub(crate) fn parse_flags<T: Args>(flags: Vec<OsString>) -> Result<T, Error> {
    parse_flags_of(T::augment_args(Command::new("settings")), flags)
}

/// As [`parse_flags`], with a command that has further arguments.
pub(crate) fn parse_flags_of<T: Args>(command: Command, flags: Vec<OsString>) -> Result<T, Error> {
    let matches = command
        .no_binary_name(true)
        .mut_args(|argument| argument.env(Resettable::Reset))
        .try_get_matches_from(flags)?;

    T::from_arg_matches(&matches)
}

/// Returns the flag of `argument` once for each value that the argument with the ID `source` has.
pub(crate) fn flags_with_values(argument: &Arg, matches: &ArgMatches, source: &str) -> Vec<OsString> {
    let flag = |value| {
        let mut flag = OsString::from(format!("--{}=", argument.get_long().unwrap_or_default()));
        flag.push(value);
        flag
    };

    matches.get_raw(source).into_iter().flatten().map(flag).collect()
}

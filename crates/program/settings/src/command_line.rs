//! Parser of the command line and of the environment variables that replace flags. It wraps clap to add three
//! things: values of variables are trimmed, errors name the variable and hide passwords, and secrets that were passed
//! as flags are reported. An argument counts as a secret if it has `hide_env_values`.

use std::collections::BTreeMap;
use std::env::var_os;
use std::ffi::{OsStr, OsString};

use clap::builder::{Resettable, StyledStr};
use clap::error::{ContextKind, ContextValue};
use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Args, Command, CommandFactory, Error, FromArgMatches};
use support::text::bare;
use terminal::output::{print_error, print_json_lines};
use url::Url;

use crate::env::{self, OVERDUE_LOG_FORMAT};
use crate::failure::Failure;
use crate::flags::{parse_flags, parse_flags_of};
use crate::named_accounts::{with_accounts, with_given_accounts};

/// Parses the command line of this process, or prints the error and exits. The error names the variable if a value came
/// from one. `with_help` adapts the help texts.
pub fn parse_command_line<T: CommandFactory + FromArgMatches>(with_help: fn(Command) -> Command) -> CommandLine<T> {
    let arguments: Vec<OsString> = std::env::args_os().collect();
    parse(&arguments, with_help).unwrap_or_else(|error| {
        // clap reports `--help` as an error that goes to standard output. Help is never printed as JSON.
        if !error.use_stderr() || !wants_json(&arguments, var_os(OVERDUE_LOG_FORMAT.name)) {
            error.exit();
        }

        print_json_lines();
        print_error(&message_of(&error));
        std::process::exit(error.exit_code())
    })
}

/// Parses settings from these variables instead of those of the process.
pub fn from_variables<T: Args>(variables: &BTreeMap<String, String>) -> Result<T, Failure> {
    let unbuilt = with_accounts(T::augment_args(Command::new("settings")), variables.keys());
    let mut command = unbuilt.clone();
    command.build();

    let mut flags = Vec::new();
    let mut sources = Vec::new();
    for argument in command.get_arguments() {
        if let Some((name, value)) = env::name_of(argument).and_then(|name| variables.get_key_value(name)) {
            let value = if argument.is_hide_env_values_set() {
                value.clone()
            } else {
                trimmed(argument, value)
            };
            flags.push(format!("--{}={value}", argument.get_long().unwrap_or_default()).into());
            sources.push(VariableSource {
                argument: argument.to_string(),
                variable: name.clone(),
            });
        }
    }

    parse_flags_of(unbuilt, flags).map_err(|error| Failure::settings(message_of(&with_variable(error, &sources))))
}

/// Returns the text of an error without clap's prefix.
fn message_of(error: &Error) -> String {
    error
        .render()
        .to_string()
        .trim_start_matches("error: ")
        .trim_end()
        .to_owned()
}

/// Returns the settings that apply without flags and variables.
pub fn defaults<T: Args>() -> Result<T, Failure> {
    parse_flags(Vec::new()).map_err(Failure::settings)
}

/// Returns true if the log format is JSON, so that a parse error must be printed as JSON too. It searches the raw
/// arguments for `--log-format`, because clap has rejected them. `variable` is the value of `OVERDUE_LOG_FORMAT`.
fn wants_json(arguments: &[OsString], variable: Option<OsString>) -> bool {
    let texts: Vec<_> = arguments.iter().map(|argument| argument.to_string_lossy()).collect();

    for (position, text) in texts.iter().enumerate() {
        if let Some(value) = text.strip_prefix("--log-format=") {
            return value == "json";
        }
        if text == "--log-format"
            && let Some(value) = texts.get(position + 1)
        {
            return value == "json";
        }
    }

    variable.is_some_and(|value| bare(&value.to_string_lossy()) == "json")
}

/// Parsed command line.
pub struct CommandLine<T> {
    /// The parsed flags and variables.
    pub settings: T,
    /// Flags with a secret, which every user of this machine can read in the list of processes.
    pub exposed_flags: Vec<String>,
    /// Definition of all commands and arguments.
    pub definition: Command,
    /// The values before parsing, with their sources.
    pub matches: ArgMatches,
}

fn parse<T: CommandFactory + FromArgMatches>(
    arguments: &[OsString],
    with_help: fn(Command) -> Command,
) -> Result<CommandLine<T>, Error> {
    let mut original = with_given_accounts(T::command());
    let mut command = with_trimmed_variables(with_help(original.clone()), &|name| var_os(name));

    // clap completes the names of values only when the command is built, and errors use those names.
    original.build();
    let sources = variable_sources(&original, arguments);
    let explain = |error| with_variable(error, &sources);

    let matches = command.try_get_matches_from_mut(arguments).map_err(explain)?;
    Ok(CommandLine {
        exposed_flags: exposed_flags(&command, &matches),
        settings: T::from_arg_matches(&matches).map_err(explain)?,
        definition: original,
        matches,
    })
}

/// Returns the flags on the command line that contain a secret.
fn exposed_flags(command: &Command, matches: &ArgMatches) -> Vec<String> {
    let mut flags: Vec<String> = command
        .get_arguments()
        .filter(|argument| is_exposed(argument, matches))
        .map(|argument| format!("--{}", argument.get_long().unwrap_or_default()))
        .collect();

    if let Some((name, matches)) = matches.subcommand()
        && let Some(command) = command.find_subcommand(name)
    {
        flags.extend(exposed_flags(command, matches));
    }
    flags
}

fn is_exposed(argument: &Arg, matches: &ArgMatches) -> bool {
    let id = argument.get_id().as_str();

    argument.is_hide_env_values_set()
        && matches.value_source(id) == Some(ValueSource::CommandLine)
        && matches.get_raw(id).is_some_and(|mut values| values.any(is_secret))
}

/// Returns true unless the value is a URL without a password.
fn is_secret(value: &OsStr) -> bool {
    match value.to_string_lossy().parse::<Url>() {
        Ok(url) if url.has_host() => url.password().is_some(),
        _ => true,
    }
}

/// Treats empty variables as unset, and removes whitespace and quotes around the values of the others, because
/// `.env` files and Kubernetes secrets often add them. Values of secret arguments stay unchanged. `variable` reads the
/// environment.
pub fn with_trimmed_variables(command: Command, variable: &dyn Fn(&OsStr) -> Option<OsString>) -> Command {
    let command = command.mut_args(|argument| {
        let Some(value) = argument.get_env().and_then(variable) else {
            return argument;
        };
        let text = value.to_string_lossy();
        let trimmed = trimmed(&argument, &text);

        if !env::is_set(&text) {
            argument.env(Resettable::Reset)
        } else if trimmed == text || text.trim().is_empty() || argument.is_hide_env_values_set() {
            argument
        } else {
            // clap would read the untrimmed variable, so the variable is detached and the trimmed value becomes the
            // default. A default must be `'static`; leaking it is harmless, because the process parses its command
            // line only once.
            let trimmed: &'static str = trimmed.leak();
            argument.env(Resettable::Reset).required(false).default_value(trimmed)
        }
    });

    command.mut_subcommands(|command| with_trimmed_variables(command, variable))
}

/// Removes whitespace and quotes around a value, and around each entry of a list.
fn trimmed(argument: &Arg, text: &str) -> String {
    match argument.get_value_delimiter() {
        Some(delimiter) => bare(text)
            .split(delimiter)
            .map(bare)
            .collect::<Vec<_>>()
            .join(&delimiter.to_string()),
        None => bare(text).to_owned(),
    }
}

/// An argument whose value comes from an environment variable.
struct VariableSource {
    /// The argument as clap writes it in errors, such as `--listen <ADDRESS:PORT>`.
    argument: String,
    variable: String,
}

fn variable_sources(command: &Command, arguments: &[OsString]) -> Vec<VariableSource> {
    let mut sources = Vec::new();

    for argument in command.get_arguments() {
        if let Some(name) = env::name_of(argument)
            && var_os(name).is_some()
            && !is_on_command_line(argument, arguments)
        {
            sources.push(VariableSource {
                argument: argument.to_string(),
                variable: name.to_owned(),
            });
        }
    }

    for subcommand in command.get_subcommands() {
        sources.extend(variable_sources(subcommand, arguments));
    }
    sources
}

fn is_on_command_line(argument: &Arg, arguments: &[OsString]) -> bool {
    let Some(long) = argument.get_long() else {
        return false;
    };

    let flag = format!("--{long}");
    arguments
        .iter()
        .any(|text| text.to_string_lossy().split('=').next() == Some(flag.as_str()))
}

/// Adds the name of the variable from which an invalid value came, and hides passwords.
fn with_variable(mut error: Error, sources: &[VariableSource]) -> Error {
    // An invalid URL may contain a password.
    if let Some(ContextValue::String(value)) = error.get(ContextKind::InvalidValue)
        && let Some((scheme, rest)) = value.split_once("://")
        && let Some((_, host)) = rest.rsplit_once('@')
    {
        let redacted = format!("{scheme}://…@{host}");
        error.insert(ContextKind::InvalidValue, ContextValue::String(redacted));
    }

    let Some(ContextValue::String(argument)) = error.get(ContextKind::InvalidArg) else {
        return error;
    };
    if let Some(VariableSource { variable, .. }) = sources.iter().find(|source| source.argument == *argument) {
        let tip: StyledStr = format!("the value comes from the variable {variable}").into();
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip]));
    }
    error
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn log_format_is_detected_in_an_invalid_command_line() {
        let wants = |arguments: &[&str], variable: Option<&str>| {
            wants_json(
                &arguments.iter().map(OsString::from).collect::<Vec<_>>(),
                variable.map(OsString::from),
            )
        };

        assert!(wants(&["overdue", "run", "--wrong"], Some(" \"json\"\n")));
        assert!(wants(&["overdue", "--log-format", "json", "ru"], None));
        assert!(wants(&["--log-format=json"], Some("text")));

        assert!(!wants(&["overdue", "run"], None));
        assert!(!wants(&["--log-format", "text"], Some("json")));
        assert!(!wants(&["overdue", "--log-format"], None));
    }

    #[test]
    fn errors_hide_passwords_in_urls() {
        let arguments = ["overdue", "--shop-url", "http://shop:secret@shop:19x"];
        let command = <crate::ShopSettings as clap::Args>::augment_args(Command::new("overdue"));
        let error = command.try_get_matches_from(arguments).unwrap_err();

        let message = with_variable(error, &[]).to_string();

        assert!(message.contains("http://…@shop:19x"), "{message}");
        assert!(!message.contains("secret"), "{message}");
    }
}

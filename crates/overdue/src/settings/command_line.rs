//! Parser of the command line and of the environment variables that stand in for flags. It wraps clap to add three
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
use url::Url;

use super::env::{self, OVERDUE_LOG_FORMAT};
use crate::failure::Failure;
use crate::output::{print_error, print_json_lines};

/// Parses the command line of this process, or prints the error and exits. The error names the variable if a value came
/// from one.
pub(crate) fn parse_command_line<T: CommandFactory + FromArgMatches>() -> CommandLine<T> {
    let arguments: Vec<OsString> = std::env::args_os().collect();
    parse(&arguments).unwrap_or_else(|error| {
        // Help is no error, and goes to standard output.
        if !error.use_stderr() || !wants_json(&arguments, var_os(OVERDUE_LOG_FORMAT.name)) {
            error.exit();
        }
        print_json_lines();
        print_error(&message_of(&error));
        std::process::exit(error.exit_code())
    })
}

/// Parses settings from these flags and the defaults alone, without the variables.
pub(crate) fn parse_flags<T: Args>(flags: Vec<OsString>) -> Result<T, Error> {
    let command = T::augment_args(Command::new("settings").no_binary_name(true));
    T::from_arg_matches(
        &command
            .mut_args(|argument| argument.env(Resettable::Reset))
            .try_get_matches_from(flags)?,
    )
}

/// Parses settings from these variables instead of those of the process.
pub(crate) fn from_variables<T: Args>(variables: &BTreeMap<String, String>) -> Result<T, Failure> {
    let mut command = T::augment_args(Command::new("settings"));
    command.build();

    let (mut flags, mut sources) = (Vec::new(), Vec::new());
    for argument in command.get_arguments() {
        if let Some((name, value)) = env::name_of(argument).and_then(|name| variables.get_key_value(name)) {
            let value = if argument.is_hide_env_values_set() {
                value.clone()
            } else {
                trimmed(argument, value)
            };
            flags.push(format!("--{}={value}", argument.get_long().unwrap_or_default()).into());
            sources.push((argument.to_string(), name.clone()));
        }
    }

    parse_flags(flags).map_err(|error| Failure::settings(message_of(&with_variable(error, &sources))))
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
pub(crate) fn defaults<T: Args>() -> Result<T, Failure> {
    parse_flags(Vec::new()).map_err(Failure::settings)
}

/// Returns true if the log format is JSON, so that a parse error must be printed as JSON too. It searches the raw
/// arguments for `--log-format`, because clap has rejected them. `variable` is the value of `OVERDUE_LOG_FORMAT`.
fn wants_json(arguments: &[OsString], variable: Option<OsString>) -> bool {
    let texts: Vec<_> = arguments.iter().map(|argument| argument.to_string_lossy()).collect();
    let flag = texts
        .iter()
        .enumerate()
        .find_map(|(position, text)| match text.strip_prefix("--log-format")? {
            "" => texts.get(position + 1).map(|value| value.as_ref()),
            value => value.strip_prefix('='),
        });
    let variable = variable.unwrap_or_default();
    flag.unwrap_or(bare(&variable.to_string_lossy())) == "json"
}

/// Parsed command line.
pub(crate) struct CommandLine<T> {
    pub(crate) settings: T,
    /// Flags with a secret, which every user of this machine can read in the list of processes.
    pub(crate) exposed_flags: Vec<String>,
    /// Definition of all commands and arguments.
    pub(crate) definition: Command,
    pub(crate) matches: ArgMatches,
}

fn parse<T: CommandFactory + FromArgMatches>(arguments: &[OsString]) -> Result<CommandLine<T>, Error> {
    let mut original = T::command();
    // clap completes the names of values only when the command is built, and errors use those names.
    original.build();
    let from_variables = arguments_from_variables(&original, arguments);
    let mut command = with_trimmed_variables(T::command(), &|name| var_os(name));
    command.build();
    let matches = command.try_get_matches_from_mut(arguments);
    let parsed = matches.and_then(|matches| {
        let exposed_flags = exposed_flags(&command, &matches);
        Ok(CommandLine {
            settings: T::from_arg_matches(&matches)?,
            exposed_flags,
            definition: original,
            matches,
        })
    });
    parsed.map_err(|error| with_variable(error, &from_variables))
}

/// Returns the flags on the command line that hold a secret. A URL is a secret if it has a password.
fn exposed_flags(command: &Command, matches: &ArgMatches) -> Vec<String> {
    let is_secret = |value: &OsStr| match value.to_string_lossy().parse::<Url>() {
        Ok(url) if url.has_host() => url.password().is_some(),
        _ => true,
    };
    let is_exposed = |argument: &&Arg| {
        let id = argument.get_id().as_str();
        argument.is_hide_env_values_set()
            && matches.value_source(id) == Some(ValueSource::CommandLine)
            && matches.get_raw(id).is_some_and(|mut values| values.any(is_secret))
    };
    let flag = |argument: &Arg| format!("--{}", argument.get_long().unwrap_or_default());
    let mut found: Vec<String> = command.get_arguments().filter(is_exposed).map(flag).collect();
    if let Some((name, matches)) = matches.subcommand()
        && let Some(command) = command.find_subcommand(name)
    {
        found.extend(exposed_flags(command, matches));
    }
    found
}

/// Treats empty variables as unset, and removes line ends, blanks and quotes around the values of the others, because
/// `.env` files and Kubernetes secrets often add them. Values of secret arguments stay unchanged. `variable` reads the
/// environment.
fn with_trimmed_variables(command: Command, variable: &dyn Fn(&OsStr) -> Option<OsString>) -> Command {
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
            // default. A default must be a static text; leaking it is harmless, because the process parses its command
            // line only once.
            let trimmed: &'static str = trimmed.leak();
            argument.env(Resettable::Reset).required(false).default_value(trimmed)
        }
    });
    command.mut_subcommands(|command| with_trimmed_variables(command, variable))
}

/// Removes line ends, blanks and quotes around a value, and around each entry of a list.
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

/// Returns a pair for each argument whose value comes from a variable: the argument as clap writes it in errors
/// (`--listen <ADDRESS:PORT>`), and the name of the variable.
fn arguments_from_variables(command: &Command, arguments: &[OsString]) -> Vec<(String, String)> {
    let is_on_command_line = |argument: &Arg| {
        let flag = |text: &OsString| text.to_string_lossy().split('=').next().map(str::to_owned);
        argument
            .get_long()
            .is_some_and(|long| arguments.iter().any(|text| flag(text) == Some(format!("--{long}"))))
    };
    let from_variable = |argument: &Arg| {
        let name = argument.get_env().filter(|name| var_os(name).is_some())?;
        (!is_on_command_line(argument)).then(|| (argument.to_string(), name.to_string_lossy().into_owned()))
    };
    let mut found: Vec<(String, String)> = command.get_arguments().filter_map(from_variable).collect();
    found.extend(
        command
            .get_subcommands()
            .flat_map(|command| arguments_from_variables(command, arguments)),
    );
    found
}

/// Adds the name of the variable from which an invalid value came, and hides passwords.
fn with_variable(mut error: Error, from_variables: &[(String, String)]) -> Error {
    // An invalid URL may contain a password.
    if let Some(ContextValue::String(value)) = error.get(ContextKind::InvalidValue)
        && let Some((scheme, rest)) = value.split_once("://")
        && let Some((_, host)) = rest.rsplit_once('@')
    {
        let shown = format!("{scheme}://…@{host}");
        error.insert(ContextKind::InvalidValue, ContextValue::String(shown));
    }
    let Some(ContextValue::String(argument)) = error.get(ContextKind::InvalidArg) else {
        return error;
    };
    if let Some((_, variable)) = from_variables.iter().find(|(spelling, _)| spelling == argument) {
        let tip: StyledStr = format!("the value comes from the variable {variable}").into();
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip]));
    }
    error
}

#[cfg(test)]
mod tests {
    use crate::cli::Cli;

    use super::*;

    /// Returns the ID and the variable of each argument that holds no secret.
    fn variables(command: &Command) -> Vec<(String, String)> {
        let of = |argument: &Arg| {
            let name = argument.get_env().filter(|_| !argument.is_hide_env_values_set())?;
            Some((argument.get_id().to_string(), name.to_string_lossy().into_owned()))
        };
        let own: Vec<_> = command.get_arguments().filter_map(of).collect();
        own.into_iter()
            .chain(command.get_subcommands().flat_map(variables))
            .collect()
    }

    fn default_of(command: &Command, id: &str) -> Option<OsString> {
        let own = command.get_arguments().find(|argument| argument.get_id() == id);
        let value = |argument: &Arg| Some(argument.get_default_values().first()?.to_os_string());
        own.and_then(value)
            .or_else(|| command.get_subcommands().find_map(|command| default_of(command, id)))
    }

    #[test]
    fn a_value_that_is_required_may_come_from_a_variable_in_quotes() {
        let listen = |name: &OsStr| (name == "OVERDUE_LISTEN").then(|| "\"127.0.0.1:8080\"\n".into());
        let command = with_trimmed_variables(Cli::command(), &listen);
        command.try_get_matches_from(["overdue", "healthcheck"]).unwrap();
        assert!(Cli::command().try_get_matches_from(["overdue", "healthcheck"]).is_err());
    }

    #[test]
    fn the_format_of_errors_is_known_from_arguments_that_cannot_be_parsed() {
        let wants = |arguments: &[&str], variable: Option<&str>| {
            wants_json(
                &arguments.iter().map(OsString::from).collect::<Vec<_>>(),
                variable.map(OsString::from),
            )
        };
        assert!(wants(&["overdue", "run", "--wrong"], Some(" \"json\"\n")));
        assert!(wants(&["overdue", "--log-format", "json", "ru"], None) && wants(&["--log-format=json"], Some("text")));
        assert!(!wants(&["overdue", "run"], None) && !wants(&["--log-format", "text"], Some("json")));
        assert!(!wants(&["overdue", "--log-format"], None));
    }

    #[test]
    fn lists_may_have_blanks_and_errors_hide_passwords() {
        let given =
            |name: &'static str, value: &'static str| move |variable: &OsStr| (variable == name).then(|| value.into());
        let only = with_trimmed_variables(Cli::command(), &given("OVERDUE_ONLY", "relay, worker"));
        let matches = only.try_get_matches_from(["overdue", "run"]).unwrap();
        assert_eq!(matches.subcommand().unwrap().1.get_raw("only").unwrap().count(), 2);
        let error =
            Cli::command().try_get_matches_from(["overdue", "run", "--shop-url", "http://shop:secret@shop:19x"]);
        let error = with_variable(error.unwrap_err(), &[]).to_string();
        assert!(
            error.contains("http://…@shop:19x") && !error.contains("secret"),
            "{error}"
        );
    }

    #[test]
    fn blanks_quotes_and_line_ends_around_values_are_removed_in_every_variable() {
        let all = variables(&Cli::command());
        assert!(all.len() > 40, "{all:?}");
        for (text, bare) in [
            ("value\n", "value"),
            (" value ", "value"),
            ("\"value\"", "value"),
            ("'value'\r\n", "value"),
        ] {
            let command = with_trimmed_variables(Cli::command(), &|_| Some(text.into()));
            for (id, name) in &all {
                assert_eq!(default_of(&command, id), Some(bare.into()), "{name}={text:?}");
            }
        }
    }
}

//! Tests of how the whole command line reads environment variables.

use std::ffi::OsString;

use clap::{Command, CommandFactory as _};
use settings::{env, with_trimmed_variables};

use crate::cli::Cli;

/// Returns the ID and the variable of each argument that holds no secret.
fn variables(command: &Command) -> Vec<(String, String)> {
    command
        .get_arguments()
        .filter(|argument| !argument.is_hide_env_values_set())
        .filter_map(|argument| Some((argument.get_id().to_string(), env::name_of(argument)?.to_owned())))
        .chain(command.get_subcommands().flat_map(variables))
        .collect()
}

fn default_of(command: &Command, id: &str) -> Option<OsString> {
    command
        .get_arguments()
        .find(|argument| argument.get_id() == id)
        .and_then(|argument| argument.get_default_values().first())
        .map(|value| value.to_os_string())
        .or_else(|| command.get_subcommands().find_map(|command| default_of(command, id)))
}

fn command_with_variable(name: &str, value: &str) -> Command {
    with_trimmed_variables(Cli::command(), &|variable| (variable == name).then(|| value.into()))
}

#[test]
fn quoted_variable_satisfies_a_required_argument() {
    let command = command_with_variable(env::OVERDUE_LISTEN.name, "\"127.0.0.1:8080\"\n");

    command.try_get_matches_from(["overdue", "healthcheck"]).unwrap();
    assert!(Cli::command().try_get_matches_from(["overdue", "healthcheck"]).is_err());
}

#[test]
fn list_entries_may_have_spaces_around_them() {
    let command = command_with_variable(env::OVERDUE_ONLY.name, "relay, worker");

    let matches = command.try_get_matches_from(["overdue", "run"]).unwrap();

    let run = matches.subcommand_matches("run").unwrap();
    assert_eq!(run.get_raw("only").unwrap().count(), 2);
}

#[test]
fn whitespace_and_quotes_are_trimmed_from_every_variable() {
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

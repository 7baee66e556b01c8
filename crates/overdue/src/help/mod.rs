//! The forms of the help. `--help` is short: `overview.txt` for the program, and for a command its own options.
//! `--help-all`, man pages and completions are complete. `examples.txt` has the examples of both.

use clap::{Arg, ArgAction, Command};

const OVERVIEW: &str = include_str!("overview.txt");
const EXAMPLES: &str = include_str!("examples.txt");

const SHARED_SETTINGS: &str = "Shared settings, such as --database-url, are listed by --help-all.";

/// Returns the commands with the help that this process may have to print.
pub(crate) fn as_requested(program: Command) -> Command {
    if std::env::args_os().any(|argument| argument == "--help-all") {
        return complete(program);
    }

    let program = complete(program).mut_args(|argument| hide_if_shared(argument, &[]));
    program
        .mut_subcommands(|command| shorten(command, "overdue"))
        .override_help(OVERVIEW)
}

/// Returns the commands with their examples and all their settings.
pub(crate) fn complete(program: Command) -> Command {
    let flag = |name, action, help| {
        Arg::new(name)
            .long(name)
            .action(action)
            .help(help)
            .global(true)
            .display_order(usize::MAX)
    };

    program
        .disable_help_flag(true)
        .arg(flag("help", ArgAction::HelpShort, "Print help").short('h'))
        .arg(flag("help-all", ArgAction::HelpLong, "Print help with all settings"))
        .mut_subcommands(|command| add_examples(command, "overdue"))
}

fn add_examples(command: Command, parent: &str) -> Command {
    let path = format!("{parent} {}", command.get_name());
    let text = format!("Examples:\n  {}", examples(&path, &command).join("\n  "));

    // An option that follows a group of settings would inherit its heading.
    command
        .mut_args(|argument| {
            if argument.get_env().is_some() {
                argument
            } else {
                argument.help_heading(None)
            }
        })
        .mut_subcommands(|command| add_examples(command, &path))
        .after_help(text)
}

fn shorten(command: Command, parent: &str) -> Command {
    let path = format!("{parent} {}", command.get_name());
    let examples = examples(&path, &command);
    let text = format!(
        "{}\n\n{SHARED_SETTINGS}",
        command.get_after_help().cloned().unwrap_or_default()
    );

    command
        .mut_args(|argument| hide_if_shared(argument, &examples))
        .mut_subcommands(|command| shorten(command, &path))
        .after_help(text)
}

/// Hides a setting, which is an option with a variable, unless it is so typical that an example has it.
fn hide_if_shared(argument: Arg, examples: &[&str]) -> Arg {
    let flag = format!("--{}", argument.get_long().unwrap_or_default());
    let is_in_example = examples.iter().any(|line| line.split(' ').any(|word| word == flag));

    if argument.get_env().is_some() && !is_in_example {
        argument.hide(true)
    } else {
        argument.help_heading(None)
    }
}

/// Returns the examples of a command. A group of commands has the first of theirs.
fn examples(path: &str, command: &Command) -> Vec<&'static str> {
    let is_own = |line: &&str| format!("{line} ").contains(&format!("{path} "));
    let count_max = if command.has_subcommands() { 2 } else { usize::MAX };

    EXAMPLES.lines().filter(is_own).take(count_max).collect()
}

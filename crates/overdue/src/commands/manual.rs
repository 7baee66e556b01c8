//! Generates the man pages, the shell completions and the OpenAPI document.

use std::path::PathBuf;

use clap::Command;
use clap_complete::Shell;
use settings::failure::Failure;
use terminal::output::print;

#[derive(Debug, clap::Args)]
pub(crate) struct ManArgs {
    /// Folder in which the pages are created: `overdue.1`, `overdue-run.1` and so on
    folder: PathBuf,
}

#[derive(Debug, clap::Args)]
pub(crate) struct CompletionsArgs {
    /// Shell for which the script is printed
    shell: Shell,
}

/// Writes a page for each command.
pub(crate) fn write_pages(args: &ManArgs, commands: Command) -> Result<(), Failure> {
    let folder = &args.folder;
    let write_error = |error| Failure::settings(format!("cannot write man pages to {}: {error}", folder.display()));

    std::fs::create_dir_all(folder)
        .and_then(|()| clap_mangen::generate_to(commands, folder))
        .map_err(write_error)
}

/// Prints the script with which a shell completes the commands.
pub(crate) fn print_completions(args: &CompletionsArgs, mut commands: Command) -> Result<(), Failure> {
    let mut script = Vec::new();
    clap_complete::generate(args.shell, &mut commands, "overdue", &mut script);
    print(String::from_utf8_lossy(&script).trim_end());
    Ok(())
}

pub(crate) fn print_openapi() -> Result<(), Failure> {
    print(api::openapi());
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use clap::{Arg, CommandFactory};

    use super::*;
    use crate::cli::Cli;

    /// Returns the variable of each argument with the man page of its command.
    fn variables_with_pages(mut commands: Command) -> Vec<(String, String)> {
        let folder = std::env::temp_dir().join(format!("overdue-man-{}", std::process::id()));
        write_pages(&ManArgs { folder: folder.clone() }, commands.clone()).unwrap();
        commands = commands.disable_help_subcommand(true);
        commands.build();

        let found = variables_of(&commands, &folder);
        std::fs::remove_dir_all(&folder).unwrap();
        found
    }

    fn variables_of(command: &Command, folder: &Path) -> Vec<(String, String)> {
        let page = folder.join(format!("{}.1", command.get_display_name().unwrap_or("overdue")));
        // Pages escape hyphens by backslashes.
        let text = std::fs::read_to_string(page).unwrap().replace('\\', "");

        let mut variables: Vec<_> = command
            .get_arguments()
            .filter(|argument| !argument.is_hide_set())
            .filter_map(Arg::get_env)
            .map(|variable| (variable.to_str().unwrap().to_owned(), text.clone()))
            .collect();

        for subcommand in command.get_subcommands().filter(|command| !command.is_hide_set()) {
            variables.extend(variables_of(subcommand, folder));
        }
        variables
    }

    /// Gives the same variable to all arguments that have one.
    fn with_variable(command: Command, name: &'static str) -> Command {
        let replace_variable = |argument: Arg| {
            if argument.get_env().is_some() {
                argument.env(name)
            } else {
                argument
            }
        };
        command
            .mut_args(replace_variable)
            .mut_subcommands(|command| with_variable(command, name))
    }

    #[test]
    fn man_pages_name_the_variable_of_each_argument_and_never_its_value() {
        let variables = variables_with_pages(Cli::command());
        assert!(variables.len() > 100, "{} arguments have a variable", variables.len());
        for (variable, page) in variables {
            assert!(
                page.contains(&format!("the fB{variable}fR environment variable")),
                "{variable}:\n{page}"
            );
        }

        // Cargo sets this variable for tests, so every argument has a value from the environment.
        let name = "CARGO_MANIFEST_DIR";
        let value = std::env::var(name).unwrap();
        for (_, page) in variables_with_pages(with_variable(Cli::command(), name)) {
            assert!(page.contains(name) && !page.contains(&value), "{page}");
        }
    }
}

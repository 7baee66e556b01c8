//! `overdue settings`: prints the effective settings and their sources, without secrets.

use std::collections::BTreeSet;

use clap::{Arg, Command};
use runtime::run;
use serde::Serialize;
use settings::env;
use settings::failure::Failure;
use settings::installed::{Invocation, Variables};
use support::text;
use terminal::output::{plain_table, print_list};

const HIDDEN: &str = "(hidden)";

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Also print the settings that have their default value
    #[arg(long)]
    all: bool,
    /// Output as JSON
    #[arg(long)]
    json: bool,
    // Accepts the flags of `overdue run`. Their values are read from the `Invocation`.
    #[command(flatten)]
    _flags: run::Args,
}

#[derive(Serialize)]
struct Setting {
    name: String,
    value: String,
    /// `flag`, `variable`, `default`, or the folder of the installed settings.
    source: String,
}

/// Prints the settings. `program` is the definition of the whole command line.
pub(crate) fn run(args: &Args, invocation: &Invocation, program: Command) -> Result<(), Failure> {
    let installed = invocation.defaults();
    let variables = env::current();

    let names: BTreeSet<_> = [&invocation.flags, &variables, &installed]
        .into_iter()
        .flat_map(Variables::keys)
        .collect();
    let program = settings::with_accounts(<run::Args as clap::Args>::augment_args(program), names);
    let arguments: Vec<(&str, &Arg)> = program
        .get_arguments()
        .filter_map(|argument| Some((env::name_of(argument)?, argument)))
        .collect();

    let defaults = if args.all {
        default_values(&arguments)
    } else {
        Variables::new()
    };

    // In order of precedence.
    let sources = [
        ("flag", &invocation.flags),
        ("variable", &variables),
        (&invocation.folder.display().to_string(), &installed),
        ("default", &defaults),
    ];

    let mut settings = Vec::new();
    for (name, argument) in &arguments {
        let first_match = sources
            .iter()
            .find_map(|(source, values)| Some((source, values.get(*name)?)));
        let Some((source, value)) = first_match else { continue };

        settings.push(Setting {
            name: name.to_string(),
            value: without_secrets(argument, text::bare(value)),
            source: source.to_string(),
        });
    }
    settings.sort_by(|a, b| a.name.cmp(&b.name));

    let rows = settings
        .iter()
        .map(|setting| [&setting.name, &setting.value, &setting.source]);
    let if_empty = format!(
        "nothing is set, and this user can read no settings in {}",
        invocation.folder.display()
    );
    print_list(
        &settings,
        args.json,
        &if_empty,
        plain_table(&["setting", "value", "source"], rows),
    )?;
    Ok(())
}

fn default_values(arguments: &[(&str, &Arg)]) -> Variables {
    let mut defaults = Variables::new();

    for (name, argument) in arguments {
        if !argument.is_hide_set()
            && let Some(value) = argument.get_default_values().first()
        {
            defaults.insert(name.to_string(), value.to_string_lossy().into_owned());
        }
    }
    defaults
}

fn without_secrets(argument: &Arg, value: &str) -> String {
    // A path that does not exist may be a key that was pasted in its place.
    if env::is_path(argument) {
        let exists = env::paths_in(argument, value).iter().all(|path| path.exists());
        return if exists { value } else { "(hidden: no such file)" }.to_owned();
    }

    if argument.is_hide_env_values_set() {
        return HIDDEN.to_owned();
    }

    // A URL may have credentials in its user info or its query.
    match value.split_once("://") {
        Some((scheme, rest)) if rest.contains(['@', '?']) => format!("{scheme}://{HIDDEN}"),
        _ => value.to_owned(),
    }
}

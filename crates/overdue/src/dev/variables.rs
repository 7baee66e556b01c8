//! The settings of `overdue dev` as environment variables: those that it passes on to other terminals, and those that
//! it must not take from the shell of another deployment.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;

use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Args, Command, FromArgMatches};
use local_servers::{State, shell_quote};
use runtime::run;
use settings::env::{self, Variable};
use settings::failure::Failure;
use settings::restart::restart_with;
use terminal::output::print_to_stderr;

/// Settings that name PostgreSQL or RabbitMQ.
const SERVER_URLS: [Variable; 8] = [
    env::OVERDUE_DATABASE_URL,
    env::OVERDUE_DATABASE_URL_FILE,
    env::OVERDUE_READ_DATABASE_URL,
    env::OVERDUE_READ_DATABASE_URL_FILE,
    env::OVERDUE_AMQP_URL,
    env::OVERDUE_AMQP_URL_FILE,
    env::OVERDUE_MANAGEMENT_URL,
    env::OVERDUE_MANAGEMENT_URL_FILE,
];

pub(super) fn is_server_url(name: &str) -> bool {
    SERVER_URLS.iter().any(|variable| variable.name == name)
}

/// The settings of `overdue run` that the user gave as flags or variables. Implements clap's `Args` only to read the
/// parsed arguments, and adds no flags.
#[derive(Default)]
pub(super) struct GivenSettings {
    /// Values by the names of their variables.
    values: BTreeMap<String, String>,
    /// A flag that names a server, if there is one.
    pub(super) server_flag: Option<String>,
}

impl GivenSettings {
    /// Returns a variable that names a server other than those of this data directory.
    pub(super) fn other_server(&self, own: Option<&State>) -> Option<&str> {
        let own_urls: Vec<String> = own.into_iter().flat_map(urls).map(|(_, url)| url).collect();

        self.values
            .iter()
            .find(|(name, url)| is_server_url(name) && !own_urls.contains(url))
            .map(|(name, _)| name.as_str())
    }

    /// Returns shell commands that give other commands these settings, servers and address.
    pub(super) fn exports(&self, state: &State, address: SocketAddr) -> String {
        let mut values = self.values.clone();
        values.extend(urls(state).map(|(variable, url)| (variable.to_string(), url)));
        values.insert(env::OVERDUE_LISTEN.to_string(), address.to_string());

        values
            .iter()
            .map(|(name, value)| format!("export {name}={}\n", shell_quote(value)))
            .collect()
    }
}

fn urls(state: &State) -> [(Variable, String); 3] {
    [
        (env::OVERDUE_DATABASE_URL, state.database_url()),
        (env::OVERDUE_AMQP_URL, state.amqp_url()),
        (env::OVERDUE_MANAGEMENT_URL, state.management_url()),
    ]
}

/// Returns the variables of `overdue run` that are set in the environment.
pub(super) fn inherited() -> Vec<String> {
    run_settings()
        .into_iter()
        .map(|(name, _)| name)
        .filter(|name| std::env::var_os(name).is_some())
        .collect()
}

/// Replaces this process by one with the same arguments, but without the inherited variables. Returns only on failure.
pub(super) fn restart_without_inherited() -> Failure {
    let names = inherited();
    print_to_stderr(format_args!(
        "note: ignoring the settings of another deployment: {}",
        names.join(", ")
    ));

    let error = restart_with(|command| {
        for name in names {
            command.env_remove(name);
        }
    });
    Failure::other(format!("cannot restart without these variables: {error}; unset them"))
}

/// Returns the arguments of `overdue run` that have a variable, with its name.
fn run_settings() -> Vec<(String, Arg)> {
    let command = settings::with_given_accounts(run::Args::augment_args(Command::new("run")));
    let with_variable = |argument: &Arg| Some((env::name_of(argument)?.to_owned(), argument.clone()));
    command.get_arguments().filter_map(with_variable).collect()
}

/// Returns the value of an argument as its variable would have it. Paths become absolute, for use in any folder.
fn variable_value(matches: &ArgMatches, id: &str) -> Option<String> {
    let values: Vec<String> = match matches.try_get_many::<PathBuf>(id) {
        Ok(paths) => paths?
            .flat_map(std::path::absolute)
            .map(|path| path.display().to_string())
            .collect(),
        Err(_) => matches.get_raw(id)?.map(|value| value.display().to_string()).collect(),
    };
    Some(values.join(","))
}

impl FromArgMatches for GivenSettings {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let mut given = Self::default();
        for (name, argument) in run_settings() {
            let id = argument.get_id().as_str();
            let is_flag = matches.value_source(id) == Some(ValueSource::CommandLine);

            if is_flag && is_server_url(&name) {
                given.server_flag = argument.get_long().map(|long| format!("--{long}"));
            }

            let is_given = is_flag || std::env::var_os(&name).is_some();
            if is_given && let Some(value) = variable_value(matches, id) {
                given.values.insert(name, value);
            }
        }

        Ok(given)
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl Args for GivenSettings {
    fn augment_args(command: Command) -> Command {
        command
    }

    fn augment_args_for_update(command: Command) -> Command {
        command
    }
}

/// Prints only the names, because values may be secret.
impl std::fmt::Debug for GivenSettings {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_set().entries(self.values.keys()).finish()
    }
}

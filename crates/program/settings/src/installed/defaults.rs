//! Decides which of this machine's installed settings a command uses as defaults. A script that names its own servers
//! or another shop must never receive the credentials of this machine's deployment.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use clap::parser::ValueSource;
use clap::{ArgMatches, Command};
use support::text;
use terminal::output::print_to_stderr;

use super::{SETTINGS_FILE, Variables};
use crate::env::{self, Variable, is_same_setting};
use crate::failure::Failure;
use crate::restart::restart_with;

/// Settings that select a deployment.
const SERVERS: [Variable; 2] = [env::OVERDUE_DATABASE_URL, env::OVERDUE_AMQP_URL];

/// Settings of one call of the program.
pub struct Invocation {
    /// Folder with the installed settings.
    pub folder: PathBuf,
    /// Variables that the subcommand reads, without the global ones.
    accepted: Vec<String>,
    /// Variables of all commands.
    pub(super) known: BTreeSet<String>,
    /// Settings on the command line, by the names of their variables.
    pub flags: Variables,
    /// Shop file that the subcommand has as a positional argument.
    shop_file: Option<PathBuf>,
}

/// Restarts this process with the installed settings in its environment, as the systemd units have them, so that proxy
/// and `PG…` variables also apply. Returns without a restart if there is nothing to add.
pub fn apply(invocation: &Invocation) -> Result<(), Failure> {
    let defaults = invocation.defaults();
    if defaults.is_empty() {
        return Ok(());
    }

    let error = restart_with(|command| {
        command.envs(defaults);
    });
    Err(Failure::other(format!(
        "cannot apply the settings in {}: {error}",
        invocation.folder.display()
    )))
}

impl Invocation {
    /// Collects the settings of the innermost subcommand. `program` must be built, so that it has the global flags.
    pub fn new(program: &Command, matches: &ArgMatches, folder: &Path, shop_file: Option<&Path>) -> Self {
        let (mut command, mut matches) = (program, matches);
        while let Some((name, inner_matches)) = matches.subcommand()
            && let Some(subcommand) = command.find_subcommand(name)
        {
            (command, matches) = (subcommand, inner_matches);
        }

        let mut accepted = Vec::new();
        let mut flags = Variables::new();
        for argument in command.get_arguments() {
            let Some(name) = env::name_of(argument) else { continue };
            let id = argument.get_id().as_str();

            if !argument.is_global_set() {
                accepted.push(name.to_owned());
            }
            if matches.value_source(id) == Some(ValueSource::CommandLine) {
                let values = matches
                    .get_raw(id)
                    .into_iter()
                    .flatten()
                    .map(|value| value.to_string_lossy());
                flags.insert(name.to_owned(), values.collect::<Vec<_>>().join(","));
            }
        }

        Self {
            folder: folder.to_owned(),
            accepted,
            known: env::names_in(program),
            flags,
            shop_file: shop_file.map(Path::to_owned),
        }
    }

    /// Returns the installed settings that apply to this call.
    pub fn defaults(&self) -> Variables {
        let given = self.given();
        if self.is_self_contained(&given) {
            return Variables::new();
        }

        let mut installed = self.read();
        if self.names_other_shop(&given, &installed) {
            return Variables::new();
        }

        installed.retain(|name, value| env::is_set(value) && !given.keys().any(|other| is_same_setting(name, other)));
        installed
    }

    /// Returns true if the call uses the installed database, as it does after [`apply`].
    pub(super) fn is_for_installation(&self) -> bool {
        let Ok(installed) = super::read(&self.folder) else {
            return false;
        };

        self.given()
            .iter()
            .filter(|(name, _)| is_same_setting(name, env::OVERDUE_DATABASE_URL.name))
            .all(|(name, value)| installed.variables.get(name) == Some(value))
    }

    /// Returns the settings of the environment and the command line.
    fn given(&self) -> Variables {
        let mut given = env::current();
        given.extend(self.flags.clone());
        given
    }

    /// Returns true if the call needs no installed settings: it names a server, or its subcommand uses no server and
    /// was given at least one setting.
    fn is_self_contained(&self, given: &Variables) -> bool {
        let is_server = |name: &String| SERVERS.iter().any(|server| is_same_setting(name, server.name));
        let names_server = given.keys().any(is_server);
        let uses_server = self.accepted.iter().any(is_server);
        let has_setting = self.accepted.iter().any(|name| given.contains_key(name));

        names_server || (has_setting && !uses_server)
    }

    fn read(&self) -> Variables {
        let file = super::read(&self.folder).unwrap_or_else(|error| {
            if !matches!(error.kind(), ErrorKind::NotFound | ErrorKind::PermissionDenied) {
                let path = self.folder.join(SETTINGS_FILE);
                print_to_stderr(format_args!("note: cannot read {}: {error}", path.display()));
            }
            Default::default()
        });

        for line in file.ignored_lines(&self.known) {
            print_to_stderr(format_args!("note: {line}"));
        }
        file.variables
    }

    /// Returns true if the call names a shop other than the installed one. A copy of the shop file is the same shop.
    fn names_other_shop(&self, given: &Variables, installed: &Variables) -> bool {
        let given_file = self.shop_file.as_deref().or_else(|| shop_file_in(given));
        let is_other_file = given_file.is_some_and(|file| !is_same_shop_file(file, shop_file_in(installed)));

        let urls = [
            env::OVERDUE_SHOP_URL,
            env::OVERDUE_SHOP_DATABASE_URL,
            env::OVERDUE_SHOP_DATABASE_URL_FILE,
        ];
        let is_other = |name| given.get(name).is_some_and(|url| installed.get(name) != Some(url));
        is_other_file || urls.iter().any(|url| is_other(url.name))
    }
}

fn shop_file_in(variables: &Variables) -> Option<&Path> {
    variables.get(env::OVERDUE_SHOP_FILE.name).map(Path::new)
}

/// Returns true if `file` has the content or the path of the installed shop file.
fn is_same_shop_file(file: &Path, installed: Option<&Path>) -> bool {
    let content = text::read_again(file);
    let is_copy = content.is_some() && content == installed.and_then(text::read_again);

    is_copy || installed == Some(file)
}

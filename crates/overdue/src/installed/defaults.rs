//! Rules by which a command gets installed settings. A script that names its own servers or another shop must
//! never receive the credentials of this machine's deployment.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use clap::parser::ValueSource;
use clap::{ArgMatches, Command};
use support::text;

use super::{SETTINGS_FILE, Variables};
use crate::failure::Failure;
use crate::output::print_to_stderr;
use crate::restart::restart_with;
use crate::settings::env::{self, Variable, is_same_setting};

/// Settings that select a deployment.
const SERVERS: [Variable; 2] = [env::OVERDUE_DATABASE_URL, env::OVERDUE_AMQP_URL];

/// Settings of one call of the program.
pub(crate) struct Invocation {
    /// Folder with the installed settings.
    pub(crate) folder: PathBuf,
    /// Variables that the subcommand reads, without the global ones.
    accepted: Vec<String>,
    /// Settings on the command line, by the names of their variables.
    pub(crate) flags: Variables,
    /// Shop file that the subcommand has as a positional argument.
    shop_file: Option<PathBuf>,
}

/// Restarts this process with the installed settings in its environment, where the units have them too, so that proxy
/// and `PG…` variables also apply. Returns if there is nothing to add.
pub(crate) fn apply(invocation: &Invocation) -> Result<(), Failure> {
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
    /// Collects the settings of the innermost subcommand. `command` must be built, so that it has the global flags.
    pub(crate) fn new(command: &Command, matches: &ArgMatches, folder: &Path, shop_file: Option<&Path>) -> Self {
        if let Some((name, matches)) = matches.subcommand()
            && let Some(command) = command.find_subcommand(name)
        {
            return Self::new(command, matches, folder, shop_file);
        }

        let (mut accepted, mut flags) = (Vec::new(), Variables::new());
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
            flags,
            shop_file: shop_file.map(Path::to_owned),
        }
    }

    /// Returns the installed settings that apply to this call.
    pub(crate) fn defaults(&self) -> Variables {
        let mut given = env::current();
        given.extend(self.flags.clone());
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

    /// Returns true if the call names a server. A subcommand that uses no server is complete with any setting.
    fn is_self_contained(&self, given: &Variables) -> bool {
        let is_server = |name: &String| SERVERS.iter().any(|server| is_same_setting(name, server.name));
        let has_setting = self.accepted.iter().any(|name| given.contains_key(name));

        given.keys().any(is_server) || (has_setting && !self.accepted.iter().any(is_server))
    }

    fn read(&self) -> Variables {
        let file = super::read(&self.folder).unwrap_or_else(|error| {
            if !matches!(error.kind(), ErrorKind::NotFound | ErrorKind::PermissionDenied) {
                let path = self.folder.join(SETTINGS_FILE);
                print_to_stderr(format_args!("note: cannot read {}: {error}", path.display()));
            }
            Default::default()
        });

        for problem in file.problems {
            print_to_stderr(format_args!("note: {problem}"));
        }
        file.variables
    }

    /// Returns true if the call names a shop other than the installed one. A copy of the shop file is the same shop.
    fn names_other_shop(&self, given: &Variables, installed: &Variables) -> bool {
        let file_in = |variables: &Variables| variables.get(env::OVERDUE_SHOP_FILE.name).map(PathBuf::from);
        let content = |path: Option<PathBuf>| text::read_again(&path?);

        // An unreadable file counts as another one, except under the installed path.
        let file = self.shop_file.clone().or_else(|| file_in(given));
        let is_copy = content(file.clone()).is_some_and(|text| Some(text) == content(file_in(installed)));
        let is_other_file = file.is_some() && file != file_in(installed) && !is_copy;

        let urls = [
            env::OVERDUE_SHOP_URL,
            env::OVERDUE_SHOP_DATABASE_URL,
            env::OVERDUE_SHOP_DATABASE_URL_FILE,
        ];
        let is_other = |name| given.get(name).is_some_and(|url| installed.get(name) != Some(url));
        is_other_file || urls.iter().any(|url| is_other(url.name))
    }
}

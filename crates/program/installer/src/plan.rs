//! The desired state: the installed settings together with the arguments. It is validated before anything changes, so
//! that a mistake does not stop running services.

use std::path::{Path, PathBuf};

use database::Client;
use runtime::servers;
use secrecy::{ExposeSecret as _, SecretString};
use settings::env::{self, Variable};
use settings::failure::Failure;
use settings::installed::Variables;
use settings::{Role, RoleSettings, from_variables};

use crate::args::{Args, is_stored};
use crate::history::History;
use crate::logins::{COMMANDS, Server, read_url};
use crate::{layout, sandbox, validation};

#[derive(Default)]
pub(crate) struct Plan {
    /// Servers on which setup creates the users.
    managed: Vec<Server>,
    /// Files to store, with their content.
    pub(crate) files: Vec<(PathBuf, Vec<u8>)>,
    /// Settings to add, each of which names one of `files`.
    pub(crate) additions: Vec<(Variable, PathBuf)>,
    /// Files that the installed settings name.
    pub(crate) named_files: Vec<PathBuf>,
    /// Roles to enable.
    pub(crate) roles: Vec<Role>,
    /// True for a new installation whose settings do not mention the daily reconciliation.
    pub(crate) enables_reconciliation: bool,
    /// Settings that the services will have, with the arguments in place of the files that will store them.
    variables: Variables,
    /// Validated settings, each with the file that they come from.
    settings: Vec<(PathBuf, RoleSettings)>,
}

impl Plan {
    /// Creates and validates the plan. `flags` are the settings on the command line.
    pub(crate) async fn new(args: &Args, flags: &Variables) -> Result<Self, Failure> {
        let mut plan = Self {
            variables: layout::variables(&layout::settings_file()).map_err(Failure::settings)?,
            ..Self::default()
        };
        plan.reject_unstored(flags)?;
        plan.choose_roles()?;

        let is_new = !layout::exists(Server::PostgreSql.url_file())? && !layout::exists(layout::APPLIED)?;
        plan.enables_reconciliation = is_new && !plan.variables.contains_key(env::OVERDUE_RECONCILE.name);

        plan.add_server(Server::PostgreSql, args.database.url_text()?)?;
        let broker_url = args.broker.is_set().then(|| args.broker.url()).transpose()?;
        plan.add_server(Server::RabbitMq, broker_url)?;
        plan.add_shop(args)?;

        plan.validate().await?;

        // A shop that is down must not prevent an upgrade, so only a given file or key has to pass the pings.
        if args.shop_file.is_some() || args.hook_key.is_set() {
            validation::check_hooks(&plan.variables).await?;
        }
        Ok(plan)
    }

    pub(crate) fn manages(&self, server: Server) -> bool {
        self.managed.contains(&server)
    }

    /// Returns true if the orders are in the shop's tables or service.
    pub(crate) fn has_shop(&self) -> bool {
        [env::OVERDUE_SHOP_FILE, env::OVERDUE_SHOP_URL]
            .iter()
            .any(|setting| self.variables.contains_key(setting.name))
    }

    /// Returns a client with the login of commands.
    pub(crate) fn client(&self) -> Result<Client, Failure> {
        let mut variables = self.variables.clone();

        // A URL that this run has generated is only in its file.
        if !variables.contains_key(env::OVERDUE_DATABASE_URL.name) {
            let url_file = Server::PostgreSql.url_file().display().to_string();
            variables.insert(env::OVERDUE_DATABASE_URL_FILE.to_string(), url_file);
        }
        servers::single_client(&from_variables(&variables)?)
    }

    /// Compares the settings with the records of earlier processes. The database must exist.
    pub(crate) async fn check_history(&self) -> Result<(), Failure> {
        if let Some(history) = History::read(self.client()?).await? {
            for (path, settings) in &self.settings {
                history
                    .check(settings)
                    .await
                    .map_err(|failure| concerning(path, failure))?;
            }
        }
        Ok(())
    }

    /// Fails if the caller has settings that the services would not get, such as the exports of `overdue dev env`.
    fn reject_unstored(&self, flags: &Variables) -> Result<(), Failure> {
        let is_for_log = |name: &str| [env::OVERDUE_LOG.name, env::OVERDUE_LOG_FORMAT.name].contains(&name);

        let mut given = env::current();
        given.extend(flags.clone());
        given.retain(|name, _| name.starts_with(env::PREFIX) && !is_stored(name) && !is_for_log(name));
        given.retain(|name, value| self.variables.get(name) != Some(value));

        if given.is_empty() {
            return Ok(());
        }
        Err(Failure::settings(format!(
            "the services would not get these settings: {}. Write them into {}, or unset them",
            given.into_keys().collect::<Vec<_>>().join(", "),
            layout::settings_file().display()
        )))
    }

    fn choose_roles(&mut self) -> Result<(), Failure> {
        for role in Role::ALL {
            let role_variables = layout::variables(&layout::role_file(role)).map_err(Failure::settings)?;
            let has = |setting: Variable| {
                role_variables.contains_key(setting.name) || self.variables.contains_key(setting.name)
            };

            let is_wanted = match role {
                Role::Webhooks => has(env::OVERDUE_WEBHOOKS),
                Role::Api => role_variables.contains_key(env::OVERDUE_LISTEN.name),
                Role::Relay | Role::Worker | Role::Sweep | Role::Console => true,
            };
            if is_wanted {
                self.roles.push(role);
            }
        }
        Ok(())
    }

    /// Chooses between the given URL, the stored one and a new one. A stored URL is never replaced, because that would
    /// leave the orders behind.
    fn add_server(&mut self, server: Server, given: Option<SecretString>) -> Result<(), Failure> {
        let path = server.url_file();
        let is_url_setting = |name: &&String| env::is_same_setting(name, server.variable().name);
        if let Some(name) = self.variables.keys().find(is_url_setting) {
            return Err(Failure::settings(format!(
                "remove {name} from {}: the URL belongs in {}",
                layout::settings_file().display(),
                path.display()
            )));
        }

        // Up to three URLs exist: one that an earlier run generated, the one in use, and one from the command line.
        let generated = read_url(&server.login_file(COMMANDS))?;
        let stored = read_url(&path)?.or(generated.clone());
        let given = given.map(|url| url.expose_secret().to_owned());

        match (&stored, &given) {
            (None, Some(url)) => self.files.push((path.clone(), format!("{url}\n").into())),
            (Some(stored), Some(given)) if stored != given => {
                let advice = format!(
                    "to move the deployment, edit {} (docs/operations/recovery.md)",
                    path.display()
                );
                return Err(Failure::settings(format!(
                    "this machine uses another URL for {server}; {advice}"
                )));
            }
            _ => {}
        }

        // Setup manages the server if it generated the URL, or if there is no URL yet.
        let url = stored.or(given);
        if url == generated {
            self.managed.push(server);
        } else if layout::exists(server.login_file(Role::Relay.name()))? {
            return Err(Failure::settings(format!(
                "{} differs from the URL that setup created, so all roles would share that login. To accept this, \
                 delete {}. Otherwise delete the first file, and setup creates it again",
                path.display(),
                server.login_file("*").display()
            )));
        }

        if let Some(url) = url {
            self.variables.insert(server.variable().to_string(), url);
        }
        Ok(())
    }

    /// Plans the files for the shop's database URL, the hook's key and the shop file, if the arguments name them.
    fn add_shop(&mut self, args: &Args) -> Result<(), Failure> {
        let url_variables = [env::OVERDUE_SHOP_DATABASE_URL, env::OVERDUE_SHOP_DATABASE_URL_FILE];
        self.add_secret(args.shop_database.url_text()?, url_variables, "shop-database-url")?;

        let key_variables = [env::OVERDUE_SHOP_HOOK_KEY, env::OVERDUE_SHOP_HOOK_KEY_FILE];
        self.add_secret(args.hook_key.text()?, key_variables, "shop-hook-key")?;

        if let Some(path) = &args.shop_file {
            let unreadable = |error| Failure::settings(format!("--shop-file: cannot read {}: {error}", path.display()));
            self.add_file(
                env::OVERDUE_SHOP_FILE,
                "shop.toml",
                std::fs::read(path).map_err(unreadable)?,
            );
        }

        // The given shop file is added last, because the services read only its copy.
        self.named_files.extend(sandbox::readable_files(&self.variables)?);
        if let Some(path) = &args.shop_file {
            self.variables
                .insert(env::OVERDUE_SHOP_FILE.to_string(), path.display().to_string());
        }
        Ok(())
    }

    /// Checks the common settings, and those of each role that has a settings file.
    async fn validate(&mut self) -> Result<(), Failure> {
        if self.variables.contains_key(env::OVERDUE_LISTEN.name) {
            let problem = format!("the roles cannot share the port of {}", env::OVERDUE_LISTEN);
            return Err(Failure::settings(format!(
                "{problem}: move it to a role's file, such as /etc/overdue/api.env"
            )));
        }
        let common = validation::check(&self.variables, &self.managed).await?;
        self.settings.push((layout::settings_file(), common));

        for role in &self.roles {
            let path = layout::role_file(*role);
            if !layout::exists(&path)? {
                continue;
            }

            let mut role_variables = layout::variables(&path)?;
            role_variables.retain(|_, value| !is_provided_later(Path::new(value)));
            self.named_files.extend(sandbox::readable_files(&role_variables)?);

            let mut merged = self.variables.clone();
            merged.retain(|name, _| !role_variables.keys().any(|other| env::is_same_setting(name, other)));
            merged.extend(role_variables);

            let settings = validation::check(&merged, &self.managed)
                .await
                .map_err(|failure| concerning(&path, failure))?;
            self.settings.push((path, settings));
        }
        Ok(())
    }

    /// Plans a file for a given secret, unless the settings file contains the secret itself.
    fn add_secret(
        &mut self,
        given: Option<SecretString>,
        [variable, file_variable]: [Variable; 2],
        file_name: &str,
    ) -> Result<(), Failure> {
        let Some(given) = given else { return Ok(()) };
        let secret = given.expose_secret();

        match self.variables.get(variable.name) {
            Some(installed) if installed == secret => Ok(()),
            Some(_) => Err(Failure::settings(format!(
                "{} has another {variable}: change it there",
                layout::settings_file().display()
            ))),
            None => {
                self.add_file(file_variable, file_name, format!("{secret}\n").into());
                self.variables.insert(variable.to_string(), secret.to_owned());
                Ok(())
            }
        }
    }

    /// Plans a file in the credentials folder, which replaces the one that `variable` names.
    fn add_file(&mut self, variable: Variable, name: &str, content: Vec<u8>) {
        let path = Path::new(layout::CREDENTIALS).join(name);

        self.variables.remove(variable.name);
        self.files.push((path.clone(), content));
        self.additions.push((variable, path.clone()));
        self.named_files.push(path);
    }
}

/// Adds the name of a role's settings file to a failure.
fn concerning(path: &Path, failure: Failure) -> Failure {
    if path == layout::settings_file() {
        return failure;
    }
    failure.with_advice(&format!("This concerns {}.", path.display()))
}

/// Returns true for a missing file that setup will create, or that systemd passes only to a running unit.
fn is_provided_later(path: &Path) -> bool {
    !path.exists() && (path == Path::new(layout::CONSOLE_USERS) || path.starts_with("/run/credentials"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(value: &str) -> Variables {
        [(env::OVERDUE_SHOP_HOOK_KEY.to_string(), value.to_owned())].into()
    }

    fn plan(installed: Variables, given: &Variables) -> Result<Plan, Failure> {
        let mut plan = Plan {
            variables: installed,
            ..Plan::default()
        };
        plan.add_shop(&from_variables(given)?)?;
        Ok(plan)
    }

    #[test]
    fn given_hook_key_is_stored_for_the_services() {
        let path = Path::new(layout::CREDENTIALS).join("shop-hook-key");
        let installed = [(env::OVERDUE_SHOP_HOOK_KEY_FILE.to_string(), "/old".to_owned())].into();

        let plan = plan(installed, &key("new")).unwrap();

        assert_eq!(plan.files, [(path, b"new\n".to_vec())]);
        assert_eq!(plan.additions[0].0.name, env::OVERDUE_SHOP_HOOK_KEY_FILE.name);
        assert_eq!(plan.variables, key("new"), "the new key is validated");
    }

    #[test]
    fn key_in_the_settings_file_is_not_replaced() {
        assert!(plan(key("old"), &key("old")).unwrap().files.is_empty());
        assert!(plan(key("old"), &key("new")).is_err());
    }
}

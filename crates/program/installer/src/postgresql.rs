//! Database and users on this machine's PostgreSQL, which `psql` creates as the system user `postgres`.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, bail};
use database::DatabaseError;
use runtime::servers;
use serde::Deserialize;
use settings::failure::Failure;
use settings::{Role, env, from_variables};

use crate::logins::{self, COMMANDS, DEPLOYMENT, MARK, Server};
use crate::steps::Steps;
use crate::{layout, program, versions};

/// User who owns the database. Commands log in with it.
const OWNER: &str = "overdue_owner";

/// State of the server.
#[derive(Default, Deserialize)]
pub(crate) struct PostgreSql {
    version: String,
    port: u16,
    /// Owner of the database, if it exists.
    owner: Option<String>,
    /// True if the database exists, and only users with a grant may connect.
    is_private: bool,
    roles: BTreeMap<String, DatabaseRole>,
}

#[derive(Deserialize)]
struct DatabaseRole {
    comment: Option<String>,
    member_of: Vec<String>,
}

impl PostgreSql {
    /// Reads the state. Fails if the server is too old, or a database or role that setup needs exists, but was not
    /// created by setup.
    pub(crate) fn inspect() -> Result<Self> {
        let script = format!("\\set database {DEPLOYMENT}\n{}", include_str!("postgresql_state.sql"));
        let state = psql(&script).context(
            "cannot query PostgreSQL on this machine (if it does not run: `apt install postgresql`, `systemctl start \
             postgresql`, or name a database with --database-url-file)",
        )?;
        let server: Self = serde_json::from_str(&state).context("cannot parse the output of psql")?;
        versions::check_postgresql(&server.version)?;

        let advice = "create a database yourself, or choose the existing one, and name it with --database-url-file";
        if server.owner.as_deref().is_some_and(|owner| owner != OWNER) {
            bail!("PostgreSQL has a database {DEPLOYMENT} that setup did not create: {advice}");
        }

        // All databases share the roles, so members of existing ones would get privileges in two deployments.
        let groups = doctor::database_setup::role_names()
            .into_iter()
            .chain([OWNER])
            .map(str::to_owned);
        for name in groups.chain(Role::ALL.map(user_of)) {
            if let Some(role) = server.roles.get(&name)
                && role.comment.as_deref() != Some(MARK)
            {
                bail!("PostgreSQL has a role {name} that setup did not create: {advice}");
            }
        }

        Ok(server)
    }

    /// Returns true if the database exists and can be queried. If the owner's password is lost or outdated, as after
    /// a restore, this sets it, because the settings cannot be checked without a login.
    pub(crate) async fn open_database(&self, steps: &Steps) -> Result<bool, Failure> {
        if self.owner.is_none() {
            return Ok(false);
        }
        if can_log_in(COMMANDS).await? {
            return Ok(true);
        }

        logins::create_folders(steps)?;
        let password = Server::PostgreSql.password(steps, COMMANDS, OWNER, self.port)?;
        steps.change(format_args!("set the password of {OWNER}"), || {
            commit(&allow_login(OWNER, &password))
        })?;

        if steps.is_dry_run {
            steps.note(format!(
                "{OWNER} cannot log in yet, so the settings were not compared with the database"
            ));
        }
        Ok(!steps.is_dry_run)
    }

    /// Creates the missing roles, users and database. `has_shop` is true if the shop stores the orders.
    pub(crate) async fn provision(&self, steps: &Steps, has_shop: bool) -> Result<(), Failure> {
        let groups = doctor::database_setup::role_names();
        let missing: Vec<&str> = groups
            .iter()
            .copied()
            .filter(|name| !self.roles.contains_key(*name))
            .collect();
        if !missing.is_empty() {
            let statements: String = missing.iter().map(|name| create_role(name)).collect();
            steps.change(format_args!("create the database roles {}", missing.join(", ")), || {
                commit(&statements)
            })?;
        }

        self.provision_user(steps, COMMANDS, OWNER, &groups).await?;
        for role in Role::ALL {
            self.provision_user(steps, role.name(), &user_of(role), &groups_of(role, has_shop))
                .await?;
        }

        if self.owner.is_none() {
            // A server that was installed without a locale has the encoding SQL_ASCII by default.
            let options = "template template0 encoding 'UTF8' locale 'C'";
            let create = format!("create database {DEPLOYMENT} owner {OWNER} {options}");
            steps.change(format_args!("create the database {DEPLOYMENT}"), || psql(&create))?;
        }

        if !self.is_private {
            let revoke = format!("revoke connect on database {DEPLOYMENT} from public");
            steps.change("close that database to other users", || psql(&revoke))?;
        }

        Ok(())
    }

    async fn provision_user(&self, steps: &Steps, login: &str, user: &str, groups: &[&str]) -> Result<(), Failure> {
        let password = Server::PostgreSql.password(steps, login, user, self.port)?;
        let existing = self.roles.get(user);

        let is_member = |group: &&str| existing.is_some_and(|role| role.member_of.iter().any(|name| name == group));
        if groups.iter().all(is_member) && can_log_in(login).await? {
            return Ok(());
        }

        // The admin option lets the owner run `overdue migrate --roles` without the privilege to change other roles.
        let option = if user == OWNER { "with admin option" } else { "" };
        let (verb, create) = if existing.is_some() {
            ("update", String::new())
        } else {
            ("create", create_role(user))
        };
        let statements = format!(
            "{create} {} grant {} to {user} {option};",
            allow_login(user, &password),
            groups.join(", ")
        );
        Ok(steps.change(format_args!("{verb} the database user {user}"), || commit(&statements))?)
    }
}

/// Returns false if a login has no stored URL, or the server rejects it.
async fn can_log_in(login: &str) -> Result<bool, Failure> {
    let file = Server::PostgreSql.login_file(login);
    if !layout::exists(&file)? {
        return Ok(false);
    }

    let variables = [(env::OVERDUE_DATABASE_URL_FILE.to_string(), file.display().to_string())].into();
    match servers::single_client(&from_variables(&variables)?)?.probe().await {
        Ok(()) => Ok(true),
        Err(DatabaseError::Rejected { .. }) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

fn user_of(role: Role) -> String {
    format!("overdue_{}_login", role.name())
}

/// Returns the roles of docs/database-roles.sql that a process needs.
fn groups_of(role: Role, has_shop: bool) -> Vec<&'static str> {
    let mut groups = vec![match role {
        Role::Relay => "overdue_relay",
        Role::Worker | Role::Sweep => "overdue_worker",
        Role::Webhooks => "overdue_webhooks",
        Role::Api => "overdue_api",
        Role::Console => "overdue_console",
    }];

    if has_shop && Role::SETTLING.contains(&role) {
        groups.push("overdue_mirror");
    }
    groups
}

fn create_role(name: &str) -> String {
    format!("create role {name}; comment on role {name} is '{MARK}';")
}

fn allow_login(user: &str, password: &str) -> String {
    format!("alter role {user} login password '{password}';")
}

/// Runs statements in one transaction, and keeps their passwords out of the server's log.
fn commit(statements: &str) -> Result<String> {
    let quiet = "set log_statement = none; set log_min_error_statement = panic; set log_min_duration_statement = -1;";
    psql(&format!("{quiet} begin; {statements} commit;"))
}

fn psql(script: &str) -> Result<String> {
    let arguments = [
        "--user=postgres",
        "--",
        "psql",
        "--no-psqlrc",
        "--no-password",
        "--quiet",
        "--tuples-only",
        "--no-align",
        "--set=ON_ERROR_STOP=1",
        "--set=VERBOSITY=terse",
    ];
    program::run_with_input("runuser", &arguments, script)
}

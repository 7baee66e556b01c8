//! The restricted roles of PostgreSQL.

use std::time::Duration;

use database::{Client, DatabaseUrl, PoolSettings, Purpose};
use sqlx::{AssertSqlSafe, Connection as _, PgConnection};
use url::Url;

use crate::process::Process;
use crate::world::World;

const PASSWORD: &str = "secret-of-a-test";

/// The SQLSTATE of "permission denied".
const INSUFFICIENT_PRIVILEGE: &str = "42501";

/// Revokes every privilege from PUBLIC, as hardening guides recommend.
pub const REVOKE_ALL_FROM_PUBLIC: &str = "
    revoke execute on all functions in schema public from public;
    revoke all on all tables in schema public from public;
    revoke all on schema public from public;
    revoke usage on language plpgsql, sql from public;
    do $$ begin execute format('revoke all on database %I from public', current_database()); end $$";

/// A test's private copy of the roles in `docs/database-roles.sql`, with one user each. PUBLIC has no privileges.
pub struct DatabaseRoles<'a> {
    /// Servers of the test.
    pub world: &'a World,
}

impl<'a> DatabaseRoles<'a> {
    const NAMES: [&'static str; 8] = [
        "relay", "worker", "mirror", "api", "operator", "timers", "webhooks", "console",
    ];

    /// Creates the roles and their users.
    pub async fn create(world: &'a World) -> Self {
        world.execute(REVOKE_ALL_FROM_PUBLIC).await;

        // Roles are shared by all databases of a server, so each test needs unique names.
        let mut script = include_str!("../../docs/database-roles.sql").to_owned();
        for role in Self::NAMES {
            script = script.replace(&format!("overdue_{role}"), &format!("{}_{role}", world.vhost));
        }

        // The script must be idempotent.
        for _ in 0..2 {
            world.execute(&script).await;
        }

        for role in Self::NAMES {
            let name = format!("{}_{role}", world.vhost);
            let login = Self::login(world, role);
            world
                .execute(&format!("create user {login} password '{PASSWORD}' in role {name}"))
                .await;
        }

        Self { world }
    }

    /// Returns the name of the user that has this role.
    pub fn login(world: &World, role: &str) -> String {
        format!("{}_{role}_1", world.vhost)
    }

    /// Returns the database URL of a role's user.
    pub fn url(&self, role: &str) -> String {
        let mut url: Url = self.world.database_url.parse().unwrap();
        url.set_username(&Self::login(self.world, role)).unwrap();
        url.set_password(Some(PASSWORD)).unwrap();
        url.to_string()
    }

    /// Returns connections with this role.
    pub fn client(&self, role: &str, purpose: Purpose) -> Client {
        let url = DatabaseUrl::parse(&self.url(role).as_str().into()).unwrap();
        let settings = PoolSettings {
            connections_max: 4,
            statement_timeout: Duration::from_secs(9),
            purpose,
        };
        Client::new(&url, &settings).unwrap()
    }

    /// Starts Overdue with this role.
    pub fn start(&self, role: &str, arguments: &[&str]) -> Process {
        let mut command = self.world.command(arguments);
        command.env("OVERDUE_DATABASE_URL", self.url(role));
        self.world.start_command(command)
    }

    /// Returns whether the role lacks a privilege for the statement, whose changes are rolled back.
    pub async fn is_denied(&self, role: &str, statement: &str) -> bool {
        let mut connection = PgConnection::connect(&self.url(role)).await.unwrap();
        let mut transaction = connection.begin().await.unwrap();

        match sqlx::raw_sql(AssertSqlSafe(statement)).execute(&mut *transaction).await {
            Ok(_) => false,
            Err(error) => {
                let code = error.as_database_error().and_then(|error| error.code());
                assert_eq!(
                    code.as_deref(),
                    Some(INSUFFICIENT_PRIVILEGE),
                    "{role}: {statement}: {error}"
                );
                true
            }
        }
    }

    /// Removes the roles and their users.
    pub async fn drop(self) {
        for role in Self::NAMES {
            let name = format!("{}_{role}", self.world.vhost);
            let login = Self::login(self.world, role);
            self.world
                .execute(&format!("drop owned by {login}, {name}; drop role {login}"))
                .await;
        }

        for role in Self::NAMES {
            self.world
                .execute(&format!("drop role {}_{role}", self.world.vhost))
                .await;
        }
    }
}

//! The database roles that the Helm chart's migration job creates.

use std::time::Duration;

use sqlx::{AssertSqlSafe, Connection as _, PgConnection};
use tests::{World, env, eventually};
use url::Url;

/// Creates the roles twice, to check idempotence, and runs a relay as a member of its role.
pub(crate) async fn roles() -> String {
    let world = World::new().await;
    for _ in 0..2 {
        let output = world.run_cli(&["migrate", "--roles"]).await;
        assert!(output.status.success(), "{output:?}");
    }

    let user = format!("{}_relay", world.vhost);
    world
        .execute(&format!("create user {user} password 'secret' in role overdue_relay"))
        .await;
    world.add_stock("tea", 5).await;
    world.create_order("tea", Duration::from_secs(3600)).await;

    let mut url: Url = world.database_url.parse().expect("a URL");
    url.set_username(&user)
        .and_then(|()| url.set_password(Some("secret")))
        .expect("a user");
    let mut command = world.command(&["run", "--only", "relay"]);
    command.env("OVERDUE_DATABASE_URL", url.as_str());
    let relay = world.start_command(command);

    eventually("the relay works", async || {
        world.query_i64("select count(*) from outbox").await == 0
    })
    .await;

    relay.kill().await;
    world.close().await;

    // Roles are shared by all databases of the server, so they outlive the test's database.
    let mut server = PgConnection::connect(&env("OVERDUE_DATABASE_URL"))
        .await
        .expect("the server");
    let roles = [
        "relay", "worker", "mirror", "api", "operator", "timers", "webhooks", "console",
    ];
    for role in [user].into_iter().chain(roles.map(|role| format!("overdue_{role}"))) {
        // Dropping fails if another database uses the role, which is fine.
        let _ = sqlx::raw_sql(AssertSqlSafe(format!("drop role {role}")))
            .execute(&mut server)
            .await;
    }

    format!(
        "{} made by `overdue migrate --roles`; a relay works as a user in one of them",
        roles.len()
    )
}

//! A misconfigured database is reported before it causes damage.

use std::time::Duration;

use database::Purpose;
use tests::World;

use crate::commands::{assert_exit, assert_fails_with, assert_success, stderr_of, stdout_of};
use crate::database::{execute, query_i64_at};

/// Returns the URL of another database on the same server.
fn url_of(world: &World, database: &str) -> url::Url {
    let mut url: url::Url = world.database_url.parse().unwrap();
    url.set_path(database);
    url
}

#[tokio::test(flavor = "multi_thread")]
async fn a_non_utf8_database_is_rejected_with_a_working_fix() {
    let world = World::without_topology(&[]).await;
    let latin1 = format!("{}_latin1", world.vhost);
    let utf8 = format!("{}_latin1_utf8", world.vhost);
    let mut admin = world.connection().await;
    execute(
        &mut admin,
        &format!("create database {latin1} template template0 encoding 'LATIN1' locale 'C'"),
    )
    .await;
    let run_cli_on = async |database: &str, subcommand: &str| {
        let mut command = world.command(&[subcommand]);
        command.env("OVERDUE_DATABASE_URL", url_of(&world, database).as_str());
        command.output().await.unwrap()
    };

    // Each error message quotes, in backticks, the statement that creates a suitable database.
    let mut fix = String::new();
    for (subcommand, exit_code) in [("run", 4), ("doctor", 1), ("migrate", 4)] {
        let output = run_cli_on(&latin1, subcommand).await;
        assert_exit(&output, exit_code, "LATIN1, but Overdue needs UTF-8");

        let printed = stdout_of(&output) + &stderr_of(&output);
        let statement = printed.split('`').find(|part| part.starts_with("create database"));
        fix = statement.unwrap().to_owned();
    }
    let tables = "select count(*) from pg_tables where schemaname = 'public'";
    assert_eq!(
        query_i64_at(url_of(&world, &latin1).as_str(), tables).await,
        0,
        "nothing is changed"
    );

    execute(&mut admin, &fix).await;
    assert_success(&run_cli_on(&utf8, "migrate").await);

    for name in [latin1, utf8] {
        execute(&mut admin, &format!("drop database {name} with (force)")).await;
    }

    drop(admin);
    world.close().await;
}

/// This happens if the shop has a table with the same name, or if a table was copied to another schema.
#[tokio::test(flavor = "multi_thread")]
async fn a_table_shadowed_through_the_search_path_is_reported_at_startup() {
    let world = World::new().await;
    world
        .execute("create schema shop; create table shop.payments (like public.payments including all)")
        .await;
    let audit_with = async |search_path: &str| {
        let mut url = url_of(&world, &world.vhost);
        url.query_pairs_mut().append_pair("search_path", search_path);
        world
            .command(&["audit"])
            .env("OVERDUE_DATABASE_URL", url.as_str())
            .output()
            .await
            .unwrap()
    };

    let output = audit_with("shop,public").await;
    assert_fails_with(&output, 4, "resolves to the table shop.payments");
    assert_fails_with(&output, 4, "`?search_path=public`");

    assert_success(&audit_with("public,shop").await);

    world.close().await;
}

/// The audit of a very large shop reads tables for longer than any other statement may take.
#[tokio::test(flavor = "multi_thread")]
async fn an_audit_has_no_statement_timeout() {
    let world = World::without_broker().await;
    // Replace `timers` with a view that fails if it is read with a statement timeout.
    world
        .execute(
            "alter table timers rename to all_timers;
             create function is_unlimited() returns boolean language plpgsql volatile as $$
             begin
                 if current_setting('statement_timeout') <> '0' then raise exception 'this would take too long'; end if;
                 return true;
             end $$;
             create view timers as select * from all_timers where is_unlimited();
             insert into all_timers (kind, subject, due_at) values ('receipt', '1', now() + interval '1 day')",
        )
        .await;

    let audit = store::check::audit(&world.client(1, Purpose::Shop), Duration::ZERO)
        .await
        .unwrap();
    let timers_check = audit.checks.iter().find(|check| check.name == "overdue_timers");
    assert_eq!(timers_check.unwrap().violations, 0);

    world.close().await;
}

/// The check must also find problems that affect other users than the one that runs it.
#[tokio::test(flavor = "multi_thread")]
async fn the_advice_fixes_unlogged_tables_row_security_and_missing_privileges() {
    let world = World::without_broker().await;
    let role = format!("overdue_{}", world.vhost);
    let user = format!("{}_worker_1", world.vhost);
    world
        .execute(&format!(
            "create role {role};
             grant select on payments to {role};
             create user {user} in role {role};
             alter table outbox set unlogged;
             alter table payments enable row level security;
             revoke execute on function overdue_is_id from public;
             grant insert on orders to {user}"
        ))
        .await;

    let client = world.client(1, Purpose::Shop);
    let hidden = format!("row security hides rows of public.payments from the user {user}");
    for problem in [
        "a crash of the server empties it",
        hidden.as_str(),
        "may insert orders, but not",
    ] {
        let find_problem = async || {
            let findings = doctor::database_setup::setup_findings(&client).await.unwrap();
            findings.into_iter().find(|finding| finding.problem.contains(problem))
        };
        let finding = find_problem().await.expect(problem);

        // The advice quotes its SQL in backticks.
        let fix = finding.advice.split('`').nth(1).unwrap();
        world.execute(fix).await;

        assert!(find_problem().await.is_none(), "{finding:?}");
    }

    world
        .execute(&format!(
            "drop owned by {user}, {role}; drop role {user}; drop role {role}"
        ))
        .await;

    world.close().await;
}

/// Roles are shared by all databases of a server. Privileges inherited from PUBLIC do not mean that one is used here.
#[tokio::test(flavor = "multi_thread")]
async fn roles_used_only_by_another_database_are_not_checked() {
    let world = World::without_broker().await;
    let create = "do $$ begin create role overdue_mirror; exception when duplicate_object then null; end $$";
    world.execute(create).await;

    let findings = doctor::database_setup::setup_findings(&world.client(1, Purpose::Shop))
        .await
        .unwrap();
    assert!(
        !findings.iter().any(|finding| finding.object == "role overdue_mirror"),
        "{findings:?}"
    );

    world.close().await;
}

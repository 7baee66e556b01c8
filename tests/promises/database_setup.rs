//! Databases that are set up in other ways than Overdue needs are named, before anything goes wrong in them.

use std::time::Duration;

use database::Purpose;
use tests::World;

use crate::database::{execute, number};

/// Returns the URL of another database, or of other search paths.
fn url_of(world: &World, name: &str, parameters: &str) -> String {
    let mut url: url::Url = world.database_url.parse().unwrap();
    url.set_path(name);
    url.query_pairs_mut()
        .extend_pairs((!parameters.is_empty()).then_some(("search_path", parameters)));
    url.to_string()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_database_without_utf_8_is_refused_with_the_statement_that_creates_another() {
    let world = World::without_topology(&[]).await;
    let (old, new) = (
        format!("{}_latin1", world.vhost),
        format!("{}_latin1_utf8", world.vhost),
    );
    let mut administrator = world.connection().await;
    execute(
        &mut administrator,
        &format!("create database {old} template template0 encoding 'LATIN1' locale 'C'"),
    )
    .await;
    let overdue = async |database: &str, arguments: &[&str]| {
        let output = world
            .command(arguments)
            .env("OVERDUE_DATABASE_URL", url_of(&world, database, ""))
            .output();
        let output = output.await.unwrap();
        let text = [output.stdout, output.stderr].concat();
        (output.status.code(), String::from_utf8_lossy(&text).into_owned())
    };
    let mut advice = String::new();
    for (arguments, code) in [(&["run"][..], 4), (&["doctor"], 1), (&["migrate"], 4)] {
        let (status, text) = overdue(&old, arguments).await;
        assert!(
            status == Some(code) && text.contains("LATIN1, but Overdue needs UTF-8"),
            "{arguments:?}: {text}"
        );
        text.split('`')
            .find(|part| part.starts_with("create database"))
            .unwrap()
            .clone_into(&mut advice);
    }
    let tables = "select count(*) from pg_tables where schemaname = 'public'";
    assert_eq!(number(&url_of(&world, &old, ""), tables).await, 0, "nothing is changed");
    execute(&mut administrator, &advice).await;
    assert_eq!(overdue(&new, &["migrate"]).await.0, Some(0));
    for name in [old, new] {
        execute(&mut administrator, &format!("drop database {name} with (force)")).await;
    }
    drop(administrator);
    world.close().await;
}

/// The shop has tables with common names, or somebody has copied a table without its rows.
#[tokio::test(flavor = "multi_thread")]
async fn a_table_that_hides_one_of_ours_by_the_search_path_is_named_at_the_start() {
    let world = World::new().await;
    world
        .execute("create schema shop; create table shop.payments (like public.payments including all)")
        .await;
    let run = async |search_path: &str| {
        let url = url_of(&world, &world.vhost, search_path);
        world
            .command(&["audit"])
            .env("OVERDUE_DATABASE_URL", url)
            .output()
            .await
            .unwrap()
    };
    let refused = run("shop,public").await;
    let text = String::from_utf8_lossy(&refused.stderr);
    assert_eq!(refused.status.code(), Some(4), "{text}");
    assert!(
        text.contains("resolves to the table shop.payments") && text.contains("`?search_path=public`"),
        "{text}"
    );
    assert_eq!(run("public,shop").await.status.code(), Some(0));
    world.close().await;
}

/// The audit of a very large shop reads tables for longer than any other statement may take.
#[tokio::test(flavor = "multi_thread")]
async fn an_audit_has_no_statement_timeout() {
    let world = World::new().await;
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
    let audit = store::audit(&world.client(1, Purpose::Shop), Duration::ZERO)
        .await
        .unwrap();
    assert_eq!(
        audit
            .checks
            .iter()
            .find(|check| check.name == "overdue_timers")
            .unwrap()
            .violations,
        0
    );
    world.close().await;
}

/// Other users than the one that runs the check have these faults.
#[tokio::test(flavor = "multi_thread")]
async fn the_advice_about_lost_and_hidden_rows_and_refused_orders_ends_them() {
    let world = World::without_broker().await;
    let (role, user) = (format!("overdue_{}", world.vhost), format!("{}_worker_1", world.vhost));
    world
        .execute(&format!(
            "create role {role}; grant select on payments to {role}; create user {user} in role {role};
             alter table outbox set unlogged; alter table payments enable row level security;
             revoke execute on function overdue_is_id from public; grant insert on orders to {user}"
        ))
        .await;
    let client = world.client(1, Purpose::Shop);
    let hidden = format!("row security hides rows of public.payments from the user {user}");
    for problem in [
        "a crash of the server empties it",
        hidden.as_str(),
        "may insert orders, but not",
    ] {
        let findings = async || store::setup_findings(&client).await.unwrap();
        let found = findings()
            .await
            .into_iter()
            .find(|finding| finding.problem.contains(problem))
            .expect(problem);
        world.execute(found.advice.split('`').nth(1).unwrap()).await;
        assert!(
            findings()
                .await
                .iter()
                .all(|finding| !finding.problem.contains(problem)),
            "{found:?}"
        );
    }
    world
        .execute(&format!(
            "drop owned by {user}, {role}; drop role {user}; drop role {role}"
        ))
        .await;
    world.close().await;
}

/// Roles belong to all databases of a server. What PUBLIC may do here does not make a role one of this database.
#[tokio::test(flavor = "multi_thread")]
async fn roles_that_only_another_database_uses_lack_no_rights() {
    let world = World::without_broker().await;
    let create = "do $$ begin create role overdue_mirror; exception when duplicate_object then null; end $$";
    world.execute(create).await;
    let findings = store::setup_findings(&world.client(1, Purpose::Shop)).await.unwrap();
    assert!(
        !findings.iter().any(|finding| finding.object == "role overdue_mirror"),
        "{findings:?}"
    );
    world.close().await;
}

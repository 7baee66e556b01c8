//! What `overdue doctor` says of the servers as they are, not as they were set up; and that its advice, followed to the letter,
//! ends the trouble.

use sqlx::{AssertSqlSafe, Connection as _, PgConnection};
use tests::{World, eventually};

use crate::doctor::{doctor, finds, report};

/// The advice about this, as soon as the doctor gives it.
pub(crate) async fn advice(world: &World, object: &str, problem: &str) -> String {
    let mut found = None;
    eventually(&format!("the doctor says {object}: {problem}"), async || {
        found = look(world, object, problem).await;
        found.is_some()
    })
    .await;
    found.unwrap()
}

pub(crate) async fn look(world: &World, object: &str, problem: &str) -> Option<String> {
    let mut findings = report(doctor(world)).await.into_iter();
    let [_, _, advice] = findings.find(|[is, what, _]| is.contains(object) && what.contains(problem))?;
    Some(advice)
}

pub(crate) async fn is_gone(world: &World, object: &str, problem: &str) {
    eventually(&format!("the doctor says no more of {object}"), async || {
        look(world, object, problem).await.is_none()
    })
    .await;
}

pub(crate) async fn text(world: &World, query: &'static str) -> String {
    sqlx::query_scalar(query).fetch_one(&world.pool).await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_database_that_takes_no_writes_is_named() {
    let world = World::new().await;
    let database = text(&world, "select current_database()::text").await;
    let mut admin = PgConnection::connect(&world.database_url).await.unwrap();
    let set = format!("alter database {database} set default_transaction_read_only = on");
    sqlx::query(AssertSqlSafe(set)).execute(&mut admin).await.unwrap();
    finds(&world, "database", "does not accept writes").await;
    let process = world.start(&["run"]);
    process.wait_for_log("does not accept writes").await;
    let reset =
        format!("set transaction_read_only = off; alter database {database} reset default_transaction_read_only");
    sqlx::raw_sql(AssertSqlSafe(reset)).execute(&mut admin).await.unwrap();
    process.wait_for_log("running").await;
    process.stop().await;
    is_gone(&world, "database", "does not accept writes").await;
    world.close().await;
}

//! `overdue doctor` reports the current state of the servers, and following its advice fixes the problem.

use sqlx::{AssertSqlSafe, Connection as _, PgConnection};
use tests::{World, eventually};

use crate::doctor::{doctor_command, run_doctor, wait_for_finding};

/// Waits until the doctor reports this problem, and returns its advice.
pub(crate) async fn wait_for_advice(world: &World, object: &str, problem: &str) -> String {
    let mut found = None;
    eventually(&format!("the doctor reports {object}: {problem}"), async || {
        found = find_advice(world, object, problem).await;
        found.is_some()
    })
    .await;

    found.unwrap()
}

/// Runs the doctor once, and returns its advice if it reports this problem.
pub(crate) async fn find_advice(world: &World, object: &str, problem: &str) -> Option<String> {
    for finding in run_doctor(doctor_command(world)).await {
        if finding.object.contains(object) && finding.problem.contains(problem) {
            return Some(finding.advice);
        }
    }

    None
}

pub(crate) async fn wait_until_resolved(world: &World, object: &str, problem: &str) {
    eventually(&format!("the doctor stops reporting {object}"), async || {
        find_advice(world, object, problem).await.is_none()
    })
    .await;
}

pub(crate) async fn query_string(world: &World, query: &'static str) -> String {
    sqlx::query_scalar(query).fetch_one(&world.pool).await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_read_only_database_is_reported() {
    let world = World::new().await;
    let database = query_string(&world, "select current_database()::text").await;
    let mut admin = PgConnection::connect(&world.database_url).await.unwrap();

    let set = format!("alter database {database} set default_transaction_read_only = on");
    sqlx::query(AssertSqlSafe(set)).execute(&mut admin).await.unwrap();
    wait_for_finding(&world, "database", "does not accept writes").await;
    let process = world.start(&["run"]);
    process.wait_for_log("does not accept writes").await;

    let reset =
        format!("set transaction_read_only = off; alter database {database} reset default_transaction_read_only");
    sqlx::raw_sql(AssertSqlSafe(reset)).execute(&mut admin).await.unwrap();
    process.wait_for_log("running").await;
    process.stop().await;
    wait_until_resolved(&world, "database", "does not accept writes").await;

    world.close().await;
}

//! `overdue doctor` names each fault that is planted, and nothing where nothing is wrong.

use gateway_sim::Mishap;
use reqwest::Method;
use serde_json::{Value, json};
use tests::{World, env, eventually, management};
use tokio::process::Command;

use crate::money::{scene, start};

pub(crate) fn doctor(world: &World) -> Command {
    let mut command = world.command(&["doctor", "--json"]);
    command.env("OVERDUE_MANAGEMENT_URL", env("OVERDUE_MANAGEMENT_URL"));
    command
}

/// What it finds: objects and problems.
pub(crate) async fn findings(command: Command) -> Vec<(String, String)> {
    let told = |[object, problem, advice]: [String; 3]| {
        assert!(advice.len() > 10, "{object}: {problem} -> {advice}");
        (object, problem)
    };
    report(command).await.into_iter().map(told).collect()
}

/// What it finds: objects, problems and what to do.
pub(crate) async fn report(mut command: Command) -> Vec<[String; 3]> {
    let output = command.output().await.unwrap();
    let report: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|error| panic!("{error}: {output:?}"));
    let findings: Vec<[String; 3]> = report["findings"]
        .as_array()
        .unwrap()
        .iter()
        .map(|finding| ["object", "problem", "advice"].map(|field| finding[field].as_str().unwrap().to_owned()))
        .collect();
    assert_eq!(
        output.status.code(),
        Some(i32::from(!findings.is_empty())),
        "{output:?}"
    );
    findings
}

/// Waits until it finds this (RabbitMQ tells of its queues only now and then).
pub(crate) async fn finds(world: &World, object: &str, problem: &str) {
    eventually(&format!("the doctor says {object}: {problem}"), async || {
        findings(doctor(world))
            .await
            .iter()
            .any(|(o, p)| o == object && p.contains(problem))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn missing_rights_are_named() {
    let world = World::new().await;
    let user = format!("{}-looker", world.vhost);
    management(
        Method::PUT,
        &["users", &user],
        Some(json!({ "password": "secret", "tags": "monitoring" })),
    )
    .await;
    // It may look at everything, publish events, and read the parked queue.
    let rights =
        json!({ "configure": "^overdue[.].*", "write": "^overdue[.]events$", "read": "^overdue[.]v1[.]parked$" });
    management(Method::PUT, &["permissions", &world.vhost, &user], Some(rights)).await;
    let mut url: url::Url = world.amqp_url.parse().unwrap();
    url.set_username(&user).unwrap();
    url.set_password(Some("secret")).unwrap();
    let mut command = doctor(&world);
    command.env("OVERDUE_AMQP_URL", url.as_str());
    let found = findings(command).await;
    let refused: Vec<&str> = found
        .iter()
        .filter(|(_, problem)| problem.contains("may not be used by this user"))
        .map(|(object, _)| object.as_str())
        .collect();
    assert_eq!(
        refused,
        [
            "queue overdue.v1.due.payment",
            "queue overdue.v1.due.payment.0",
            "queue overdue.v1.due.gateway",
            "queue overdue.v1.due.gateway.0",
            "queue overdue.v1.due.timer",
            "queue overdue.v1.due.timer.0",
            "queue overdue.v1.commands",
            "exchange overdue.lanes",
            "exchange overdue.parked"
        ]
    );
    management(Method::DELETE, &["users", &user], None).await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_gateway_that_does_not_answer_is_named_while_one_order_waits_for_it() {
    let (world, simulator) = scene().await;
    let order = world.order_at_gateway(&simulator, &[]).await;
    simulator.outage(Some(Mishap::Html(502)));
    let process = start(&world, &simulator, "relay,worker", &[]).await;
    world
        .amqp_client()
        .await
        .publish_due(order.id.as_str().as_bytes())
        .await;
    let gateway = "payment gateway wechat";
    finds(&world, gateway, "HTTP 502").await;
    simulator.outage(None);
    world.wait_for_status(&order.id, "closed").await;
    eventually("it is not named any more", async || {
        findings(doctor(&world))
            .await
            .iter()
            .all(|(object, _)| object != gateway)
    })
    .await;
    process.stop().await;
    world.close().await;
}

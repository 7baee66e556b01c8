//! `overdue doctor` reports injected problems, and stops reporting them once they are fixed.

use gateway_sim::InjectedFault;
use reqwest::Method;
use serde_json::{Value, json};
use support::finding::{Code, Finding};
use tests::{World, env, eventually, management};
use tokio::process::Command;

use crate::closing::publish_due;
use crate::console::stage::TestConsole;
use crate::money::{start_with_simulator, world_with_simulator};

pub(crate) fn doctor_command(world: &World) -> Command {
    let mut command = world.command(&["doctor", "--json"]);
    command.env("OVERDUE_MANAGEMENT_URL", env("OVERDUE_MANAGEMENT_URL"));
    command
}

/// Runs the doctor, asserts that every finding has advice, and returns the findings.
pub(crate) async fn findings(command: Command) -> Vec<Finding> {
    let findings = run_doctor(command).await;
    for finding in &findings {
        assert!(finding.advice.len() > 10, "{finding:?}");
    }

    findings
}

/// Runs the doctor, checks its exit code, and returns its findings.
pub(crate) async fn run_doctor(mut command: Command) -> Vec<Finding> {
    let output = command.output().await.unwrap();
    let report: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|error| panic!("{error}: {output:?}"));
    let findings: Vec<Finding> = report["findings"]
        .as_array()
        .unwrap()
        .iter()
        .map(parse_finding)
        .collect();

    let expected_code = if findings.is_empty() { 0 } else { 1 };
    assert_eq!(output.status.code(), Some(expected_code), "{output:?}");

    findings
}

/// Spells out the JSON keys, so that renaming one fails the tests.
fn parse_finding(json: &Value) -> Finding {
    let finding: Finding = serde_json::from_value(json.clone()).unwrap();
    assert_ne!(finding.code, Code::Unknown, "{json}");
    finding
}

/// Waits until the doctor reports this problem. RabbitMQ updates its queue statistics only periodically.
pub(crate) async fn wait_for_finding(world: &World, object: &str, problem: &str) {
    eventually(&format!("the doctor reports {object}: {problem}"), async || {
        findings(doctor_command(world))
            .await
            .iter()
            .any(|finding| finding.object == object && finding.problem.contains(problem))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn missing_broker_permissions_are_reported() {
    let world = World::new().await;
    let user = format!("{}-monitor", world.vhost);
    management(
        Method::PUT,
        &["users", &user],
        Some(json!({ "password": "secret", "tags": "monitoring" })),
    )
    .await;

    // The user may inspect everything, but only publish events and read the parked queue.
    let permissions =
        json!({ "configure": "^overdue[.].*", "write": "^overdue[.]events$", "read": "^overdue[.]v1[.]parked$" });
    management(Method::PUT, &["permissions", &world.vhost, &user], Some(permissions)).await;

    let mut url: url::Url = world.amqp_url.parse().unwrap();
    url.set_username(&user).unwrap();
    url.set_password(Some("secret")).unwrap();
    let mut command = doctor_command(&world);
    command.env("OVERDUE_AMQP_URL", url.as_str());
    let found = findings(command).await;

    let denied: Vec<&str> = found
        .iter()
        .filter(|finding| finding.problem.contains("may not be used by this user"))
        .map(|finding| finding.object.as_str())
        .collect();
    assert_eq!(
        denied,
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
async fn a_gateway_outage_is_reported_while_an_order_waits_for_it() {
    let (world, simulator) = world_with_simulator().await;
    let order = world.order_at_gateway(&simulator, &[]).await;

    simulator.set_outage(Some(InjectedFault::Html(502)));
    let process = start_with_simulator(&world, &simulator, "relay,worker", &[]).await;
    publish_due(&world, &order.id).await;
    let gateway = "payment gateway wechat";
    wait_for_finding(&world, gateway, "HTTP 502").await;

    simulator.set_outage(None);
    world.wait_for_status(&order.id, "closed").await;
    eventually("the doctor stops reporting the gateway", async || {
        findings(doctor_command(&world))
            .await
            .iter()
            .all(|finding| finding.object != gateway)
    })
    .await;

    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn metrics_console_doctor_and_audit_agree_on_orders_at_an_unreachable_gateway() {
    let (world, simulator) = world_with_simulator().await;
    for _ in 0..3 {
        world.order_at_gateway(&simulator, &[]).await;
    }
    world
        .execute("update orders set payment_deadline = now() - interval '20 minutes'")
        .await;
    simulator.set_outage(Some(InjectedFault::Html(502)));

    let worker = start_with_simulator(&world, &simulator, "relay,worker", &[]).await;
    let console = TestConsole::start_console_only(&world).await;

    console
        .wait_for_text("/metrics", "overdue_orders_past_deadline_at_gateway 3")
        .await;
    console
        .wait_for_text("/metrics", "overdue_orders_past_deadline 0")
        .await;
    console.wait_for_text("/console", "still pending: 3").await;

    let found = findings(doctor_command(&world)).await;
    let with_code = |code| found.iter().find(|finding| finding.code == code);
    assert!(
        with_code(Code::OrdersOverdueAtGateway)
            .unwrap()
            .problem
            .starts_with("3 ")
    );
    assert_eq!(with_code(Code::OrdersOverdue), None);

    let output = world.run_cli(&["audit", "--json"]).await;
    let audit: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(audit["checks"][0]["name"], "overdue_pending");
    assert_eq!(audit["checks"][0]["violations"], 3);

    simulator.set_outage(None);
    console.stop().await;
    worker.stop().await;
    world.close().await;
}

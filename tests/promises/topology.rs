//! The topology in the code matches `rabbitmq/definitions.json`, and can be verified against a live broker.

use broker::{Management, Topology, verify};
use order::Lanes;
use reqwest::Method;
use serde_json::{Value, json};
use tests::{World, env, management, read};

pub(crate) fn standard_topology() -> Topology {
    Topology::new(&Lanes::standard(&[]))
}

#[test]
fn the_definitions_file_is_what_the_code_exports() {
    let file: Value = serde_json::from_str(&read("rabbitmq/definitions.json")).unwrap();
    assert!(
        file == standard_topology().definitions("/"),
        "rabbitmq/definitions.json is not what the code exports: run `make definitions`"
    );
}

/// Returns Overdue's exchanges, queues and bindings, in a form that can be compared across virtual hosts.
pub(crate) async fn live_topology(vhost: &str) -> Value {
    let exchange_fields = ["name", "type", "durable", "auto_delete", "internal", "arguments"];
    let queue_fields = ["name", "type", "durable", "auto_delete", "exclusive", "arguments"];
    let binding_fields = ["source", "destination", "destination_type", "routing_key", "arguments"];

    json!({
        "exchanges": list_objects(vhost, "exchanges", &exchange_fields).await,
        "queues": list_objects(vhost, "queues", &queue_fields).await,
        "bindings": list_objects(vhost, "bindings", &binding_fields).await,
    })
}

/// Returns these fields of Overdue's objects of one kind, sorted.
async fn list_objects(vhost: &str, kind: &str, fields: &[&str]) -> Vec<Value> {
    let response = management(Method::GET, &[kind, vhost], None).await;

    let mut rows = Vec::new();
    for object in response.as_array().unwrap() {
        if object.to_string().contains("overdue.") {
            rows.push(fields.iter().map(|field| object[field].clone()).collect());
        }
    }

    rows.sort_by_key(Value::to_string);
    rows
}

#[tokio::test(flavor = "multi_thread")]
async fn verify_changes_nothing() {
    let world = World::without_topology(&[]).await;

    // The virtual host is empty, so everything is reported as missing.
    let verification = verify(&standard_topology(), &world.broker(), None).await.unwrap();
    assert_eq!(verification.findings.len(), 63, "{:?}", verification.findings);
    assert_eq!(
        verification.unchecked.len(),
        1,
        "checks that need the management API are reported as skipped"
    );

    let objects = live_topology(&world.vhost).await;
    assert_eq!(objects, json!({ "exchanges": [], "queues": [], "bindings": [] }));
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn verification_fails_if_the_management_api_rejects_the_login() {
    let world = World::new().await;
    let url_with_wrong_password = env("OVERDUE_MANAGEMENT_URL").replace('@', "wrong@");
    let api = Management::new(&url_with_wrong_password.into()).unwrap();

    let verification = verify(&standard_topology(), &world.broker(), Some(&api)).await.unwrap();
    assert_eq!(verification.findings.len(), 1, "{verification:?}");
    assert!(
        verification.findings[0].problem.contains("refused access"),
        "{verification:?}"
    );
    world.close().await;
}

#[tokio::test]
async fn the_brokers_version_is_known_without_the_management_api() {
    let world = World::without_topology(&[]).await;
    let broker = world.broker();

    broker.probe().await.unwrap();

    let version = broker.version().unwrap();
    assert!(
        version.split('.').take(2).all(|part| part.parse::<u32>().is_ok()),
        "{version}"
    );
    world.close().await;
}

//! Code, definitions file and live broker say the same.

use broker::{Management, Topology, verify};
use order::Lanes;
use reqwest::Method;
use serde_json::{Value, json};
use tests::{World, env, management, read};

pub(crate) fn standard() -> Topology {
    Topology::new(&Lanes::standard(&[]))
}

#[test]
fn the_definitions_file_is_what_the_code_exports() {
    let file: Value = serde_json::from_str(&read("rabbitmq/definitions.json")).unwrap();
    assert!(
        file == standard().definitions("/"),
        "rabbitmq/definitions.json is not what the code exports: run `make definitions`"
    );
}

/// Everything of ours that the broker has, without what tells the virtual hosts apart.
pub(crate) async fn live(vhost: &str) -> Value {
    let rows = async |kind: &str, fields: &[&str]| {
        let listed = management(Method::GET, &[kind, vhost], None).await;
        let row = |row: &Value| fields.iter().map(|field| row[field].clone()).collect::<Value>();
        let ours = |row: &&Value| row.to_string().contains("overdue.");
        let mut rows: Vec<Value> = listed.as_array().unwrap().iter().filter(ours).map(row).collect();
        rows.sort_by_key(Value::to_string);
        rows
    };
    json!({
        "exchanges": rows("exchanges", &["name", "type", "durable", "auto_delete", "internal", "arguments"]).await,
        "queues": rows("queues", &["name", "type", "durable", "auto_delete", "exclusive", "arguments"]).await,
        "bindings": rows("bindings", &["source", "destination", "destination_type", "routing_key", "arguments"]).await,
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn verify_changes_nothing() {
    let world = World::without_topology(&[]).await;
    let verification = verify(&standard(), &world.broker(), None).await.unwrap();
    assert_eq!(verification.findings.len(), 61, "{:?}", verification.findings);
    assert_eq!(
        verification.unchecked.len(),
        1,
        "says what it could not check without the management API"
    );
    let left = live(&world.vhost).await;
    assert_eq!(left, json!({ "exchanges": [], "queues": [], "bindings": [] }));
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_check_that_was_asked_for_and_could_not_be_made_is_no_pass() {
    let world = World::new().await;
    let nobody = Management::new(&env("OVERDUE_MANAGEMENT_URL").replace('@', "wrong@").into()).unwrap();
    let verification = verify(&standard(), &world.broker(), Some(&nobody)).await.unwrap();
    assert_eq!(verification.findings.len(), 1, "{verification:?}");
    assert!(
        verification.findings[0].problem.contains("refused access"),
        "{verification:?}"
    );
    world.close().await;
}

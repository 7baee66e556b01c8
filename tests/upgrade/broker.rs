//! A newer RabbitMQ replaces an older one while processes run, each with its role's restricted user.

use std::collections::HashMap;
use std::time::Duration;

use reqwest::{Method, StatusCode};
use serde_json::{Value, json};
use tests::{Process, Proxy, World, env, eventually, management, use_servers};
use url::Url;

const PASSWORD: &str = "secret-of-a-test";

/// Starts a role under a dedicated RabbitMQ user, connected to `port`. Returns the process and its readiness URL.
async fn start_role(world: &World, role: &str, port: u16) -> (Process, String) {
    let user = broker::users()
        .into_iter()
        .find(|user| user.name == format!("overdue-{role}"))
        .expect("a user");

    let name = format!("{}-{role}", world.vhost);
    management(
        Method::PUT,
        &["users", &name],
        Some(json!({ "password": PASSWORD, "tags": user.tags })),
    )
    .await;
    let permissions = json!({ "configure": user.configure, "write": user.write, "read": user.read });
    management(Method::PUT, &["permissions", &world.vhost, &name], Some(permissions)).await;

    let mut url: Url = world.amqp_url.parse().expect("a URL");
    url.set_username(&name)
        .and_then(|()| url.set_password(Some(PASSWORD)))
        .expect("a login");
    url.set_port(Some(port)).expect("a port");

    let mut command = world.command(&["run", "--only", role, "--listen", "127.0.0.1:0"]);
    command.env("OVERDUE_AMQP_URL", url.as_str());
    let process = world.start_command(command);

    let ready_url = format!("{}/readyz", process.http_base().await);
    (process, ready_url)
}

/// Filters a broker's exported definitions down to one virtual host and its users.
fn vhost_definitions(definitions: &Value, vhost: &str) -> Value {
    let is_ours = |entry: &&Value| match &entry["vhost"] {
        Value::String(name) => name == vhost,
        _ => entry["name"].as_str().is_some_and(|name| name.starts_with(vhost)),
    };
    let kinds = ["vhosts", "users", "permissions", "exchanges", "queues", "bindings"];
    let entries_of = |kind: &str| -> Vec<Value> {
        definitions[kind]
            .as_array()
            .into_iter()
            .flatten()
            .filter(is_ours)
            .cloned()
            .collect()
    };

    kinds
        .into_iter()
        .map(|kind| (kind.to_owned(), Value::from(entries_of(kind))))
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn processes_stay_ready_when_a_newer_broker_takes_over() {
    let newer = HashMap::from(
        ["AMQP_URL", "MANAGEMENT_URL"]
            .map(|name| (format!("OVERDUE_{name}"), env(&format!("OVERDUE_TEST_NEWER_{name}")))),
    );
    let version = async || -> Vec<u32> {
        let overview = management(Method::GET, &["overview"], None).await;
        let numbers = overview["rabbitmq_version"].as_str().expect("a version").split('.');
        numbers.map_while(|number| number.parse().ok()).collect()
    };
    let address_of = |url: &str| {
        let url: Url = url.parse().expect("a URL");
        format!("127.0.0.1:{}", url.port().expect("a port"))
    };

    let world = World::with_timeouts(&["2s"]).await;
    world.add_stock("tea", 100).await;
    let to_broker = Proxy::to(&address_of(&world.amqp_url)).await;
    let mut processes = Vec::new();
    for role in ["relay", "worker"] {
        processes.push(start_role(&world, role, to_broker.port()).await);
    }

    let all_ready = async || {
        for (_, ready_url) in &processes {
            if tests::http::get(ready_url).await.expect("a response").status() != StatusCode::OK {
                return false;
            }
        }
        true
    };

    let assert_order_closes = async |when: &str| {
        let order = world.create_order("tea", Duration::from_secs(2)).await;
        world.wait_for_status(&order.id, "closed").await;
        eventually("all are ready", &all_ready).await;
        println!("{when}: RabbitMQ {:?}, orders close", version().await);
    };

    assert_order_closes("before").await;
    let definitions = vhost_definitions(&management(Method::GET, &["definitions"], None).await, &world.vhost);

    let old_version = version().await;
    use_servers(Some(newer));
    assert!(version().await > old_version, "the second broker is not newer");

    management(Method::POST, &["definitions"], Some(definitions)).await;
    to_broker.cut();
    to_broker.set_target(&address_of(&env("OVERDUE_AMQP_URL")));
    to_broker.restore();
    assert_order_closes("after").await;

    // Poll for longer than readiness is cached.
    for _ in 0..10 {
        assert!(all_ready().await, "they stay ready");
        tokio::time::sleep(Duration::from_secs(1)).await;
    }

    for (process, _) in processes {
        assert!(!process.log_text().contains("refused access"), "{}", process.log_text());
        process.kill().await;
    }

    management(Method::DELETE, &["vhosts", &world.vhost], None).await;
    use_servers(None);
    world.close().await;
}

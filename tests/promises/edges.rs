//! Edge cases of order IDs, amounts, addresses and settings.

use serde_json::{Value, json};
use tests::{Proxy, World, simulator};
use url::Url;

use crate::api::Server;
use crate::commands::{assert_fails_with, assert_success, stderr_of};
use crate::gateway_messages::start_gateway_worker;

/// Valid order IDs that WeChat Pay does not accept as trade numbers.
const NOT_FOR_WECHAT: [&str; 5] = [
    "A-1",
    "8e03978e-40d5-43e8-bc93-6894a57f9324",
    "SO.2024.0001",
    "shop:2024:1",
    "123456789012345678901234567890123",
];

fn order_body(id: &str, gateway: &str) -> Value {
    json!({
        "id": id,
        "items": [{ "sku": "tea", "quantity": 1 }],
        "amount_minor": 100,
        "currency": "CNY",
        "gateway": gateway,
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn an_id_that_is_invalid_at_the_gateway_is_rejected_at_creation() {
    let world = World::new().await;
    world.add_stock("tea", 100).await;
    let simulator = simulator().await;
    let server = Server::start_with_wechat(&world, &simulator).await;

    for id in NOT_FOR_WECHAT {
        let (status, body) = server.post("/orders", order_body(id, "wechat")).await;
        assert_eq!(status.as_u16(), 422, "{id}: {body}");
        assert!(
            body["detail"].as_str().unwrap().contains("6 to 32 characters"),
            "{body}"
        );

        let output = world
            .run_cli(&[
                "order",
                "create",
                id,
                "--item",
                "tea=1",
                "--amount-minor",
                "100",
                "--gateway",
                "wechat",
            ])
            .await;
        assert_eq!(output.status.code(), Some(1), "{id}: {output:?}");

        let (status, _) = server.post("/orders", order_body(id, "none")).await;
        assert_eq!(status, 201, "{id} is valid without a gateway");
    }

    let (status, _) = server.post("/orders", order_body("SO_2024-0001", "wechat")).await;
    assert_eq!(status, 201);

    server.process.kill().await;
    world.close().await;
}

/// Such an order can be created only with plain SQL, which bypasses the validation.
#[tokio::test(flavor = "multi_thread")]
async fn a_free_order_at_a_gateway_is_parked_instead_of_closed() {
    let world = World::new().await;
    world.add_stock("tea", 100).await;
    let free = world.overdue_order("tea").await;
    let regular = world.overdue_order("tea").await;
    let change = format!(
        "insert into payments (order_id, gateway, trade_no, prepay) values ('{0}', 'wechat', 'for-nothing', 'none');
         update orders set amount_minor = 0 where id = '{0}'",
        free.id
    );
    world.execute(&change).await;

    let simulator = simulator().await;
    let worker = start_gateway_worker(&world, &simulator);
    let amqp = world.amqp_client().await;
    for order in [&free, &regular] {
        amqp.publish_due(order.id.as_str().as_bytes()).await;
    }

    world.wait_for_status(&regular.id, "closed").await;
    assert_eq!(amqp.take_parked(1).await[0].reason(), "nothing_to_pay");
    assert_eq!(world.status(&free.id).await, "pending");

    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_ipv6_broker_address_is_used_without_fallback() {
    let world = World::new().await;
    let mut url: Url = world.amqp_url.parse().unwrap();
    let proxy = Proxy::bind("::1", &format!("127.0.0.1:{}", url.port().unwrap())).await;
    url.set_host(Some("[::1]")).unwrap();
    url.set_port(Some(proxy.port())).unwrap();
    let verify = async || {
        let mut command = world.command(&["topology", "verify"]);
        command.env("OVERDUE_AMQP_URL", url.as_str());
        command.output().await.unwrap()
    };

    let output = verify().await;
    assert_success(&output);

    proxy.cut();
    assert_fails_with(&verify().await, 3, &format!("[::1]:{}", proxy.port()));

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_empty_virtual_host_name_is_reported() {
    let world = World::new().await;
    let mut command = world.command(&["topology", "verify"]);
    command.env("OVERDUE_AMQP_URL", "amqp://guest:guest@127.0.0.1:9/");

    let text = stderr_of(&command.output().await.unwrap());
    assert!(text.contains("leave the slash out"), "{text}");

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_empty_or_malformed_setting_is_reported_by_name() {
    let world = World::new().await;

    for (name, value, arguments, expected) in [
        ("OVERDUE_DATABASE_URL", "", &["audit"][..], "OVERDUE_DATABASE_URL"),
        ("OVERDUE_DATABASE_URL", " ", &["audit"], "database"),
        ("OVERDUE_AMQP_URL", "", &["topology", "verify"], "OVERDUE_AMQP_URL"),
        (
            "OVERDUE_STATEMENT_TIMEOUT",
            " ",
            &["audit"],
            "OVERDUE_STATEMENT_TIMEOUT",
        ),
        ("OVERDUE_LISTEN", "\n", &["run"], "OVERDUE_LISTEN"),
        ("OVERDUE_LISTEN", "8080", &["run"], "OVERDUE_LISTEN"),
        (
            "OVERDUE_API_TOKEN",
            "sixteen bytes and more",
            &["run", "--listen", "127.0.0.1:0"],
            "OVERDUE_API_TOKEN",
        ),
        (
            "OVERDUE_API_TOKEN",
            "sixteen-bytes-and-more\n\n",
            &["run", "--listen", "127.0.0.1:0"],
            "OVERDUE_API_TOKEN",
        ),
        (
            "OVERDUE_PAYMENT_TIMEOUTS",
            "30x",
            &["topology", "export"],
            "OVERDUE_PAYMENT_TIMEOUTS",
        ),
    ] {
        let mut command = world.command(arguments);
        command.env(name, value);
        let output = command.output().await.unwrap();

        let text = stderr_of(&output);
        assert_eq!(output.status.code(), Some(2), "{name}={value:?}: {text}");
        assert!(text.contains(expected), "{name}={value:?}: {text}");
    }

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_secret_on_the_command_line_causes_a_warning_that_omits_it() {
    let world = World::new().await;
    let url: Url = world.database_url.parse().unwrap();
    let mut command = world.command(&[
        "audit",
        "--database-url",
        &world.database_url.replace("127.0.0.1", "localhost"),
    ]);
    command.env_remove("OVERDUE_DATABASE_URL");

    let text = stderr_of(&command.output().await.unwrap());
    assert!(text.contains("a secret on the command line"), "{text}");
    assert!(!text.contains(url.password().unwrap()), "{text}");

    world.close().await;
}

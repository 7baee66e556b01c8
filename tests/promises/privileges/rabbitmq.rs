//! Each role works with minimal permissions in RabbitMQ (`rabbitmq/users.json`), and is denied everything else.

use std::time::Duration;

use gateway_sim::Simulator;
use lapin::options::{
    BasicConsumeOptions, BasicPublishOptions, ExchangeDeclareOptions, QueueDeclareOptions, QueuePurgeOptions,
};
use lapin::types::FieldTable;
use lapin::{BasicProperties, Connection, ConnectionProperties, ExchangeKind};
use reqwest::Method;
use serde_json::{Value, json};
use tests::{
    AmqpClient, EndpointFile, Process, Receiver, Reply, World, endpoint, eventually, management, read, simulator,
};
use tokio::process::Command;
use url::Url;

const PASSWORD: &str = "secret-of-a-test";

/// The AMQP URL of each user.
struct Users {
    publisher: String,
    relay: String,
    worker: String,
    operator: String,
    timers: String,
    webhooks: String,
}

/// Creates a copy of a predefined user for this test's virtual host, and returns its AMQP URL.
async fn create_user(world: &World, name: &str) -> String {
    let user = broker::users().into_iter().find(|user| user.name == name).unwrap();
    let name = format!("{}-{}", world.vhost, user.name);
    management(
        Method::PUT,
        &["users", &name],
        Some(json!({ "password": PASSWORD, "tags": user.tags })),
    )
    .await;

    let permissions = json!({ "configure": user.configure, "write": user.write, "read": user.read });
    management(Method::PUT, &["permissions", &world.vhost, &name], Some(permissions)).await;

    let mut url: Url = world.amqp_url.parse().unwrap();
    url.set_username(&name).unwrap();
    url.set_password(Some(PASSWORD)).unwrap();
    url.to_string()
}

async fn delete_users(world: &World) {
    for user in broker::users() {
        management(
            Method::DELETE,
            &["users", &format!("{}-{}", world.vhost, user.name)],
            None,
        )
        .await;
    }
}

fn command_as(world: &World, user_url: &str, arguments: &[&str]) -> Command {
    let mut command = world.command(arguments);
    command.env("OVERDUE_AMQP_URL", user_url);
    command
}

async fn assert_succeeds_as(world: &World, user_url: &str, arguments: &[&str]) {
    let output = command_as(world, user_url, arguments).output().await.unwrap();
    assert!(output.status.success(), "{arguments:?}: {output:?}");
}

/// An AMQP operation that needs a permission.
#[derive(Debug)]
enum Operation {
    Publish(&'static str),
    Consume(&'static str),
    DeclareExchange,
    DeclareQueue,
    Purge(&'static str),
}

async fn is_denied(url: &str, operation: &Operation) -> bool {
    let connection = Connection::connect(url, ConnectionProperties::default()).await.unwrap();
    let channel = connection.create_channel().await.unwrap();
    let no_arguments = FieldTable::default;

    let outcome = match operation {
        Operation::Publish(exchange) => {
            channel.tx_select().await.unwrap();
            let options = BasicPublishOptions::default();
            let properties = BasicProperties::default();

            // Publishing is asynchronous, so a denial shows up in the result of the rollback.
            let _ = channel
                .basic_publish((*exchange).into(), "x".into(), options, b"", properties)
                .await;
            channel.tx_rollback().await
        }
        Operation::Consume(queue) => {
            let options = BasicConsumeOptions::default();
            channel
                .basic_consume((*queue).into(), "".into(), options, no_arguments())
                .await
                .map(drop)
        }
        Operation::DeclareExchange => {
            let options = ExchangeDeclareOptions::default();
            channel
                .exchange_declare("overdue.mine".into(), ExchangeKind::Fanout, options, no_arguments())
                .await
        }
        Operation::DeclareQueue => channel
            .queue_declare("overdue.mine".into(), QueueDeclareOptions::default(), no_arguments())
            .await
            .map(drop),
        Operation::Purge(queue) => channel
            .queue_purge((*queue).into(), QueuePurgeOptions::default())
            .await
            .map(drop),
    };

    match outcome {
        Ok(()) => false,
        Err(error) => {
            // While a channel is still closing, lapin does not report the reason.
            let text = error.to_string();
            assert!(
                text.contains("ACCESS_REFUSED") || text.contains("invalid channel state"),
                "{error}"
            );
            true
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_role_works_with_its_user_and_is_denied_other_operations() {
    let world = World::without_topology(&["2s"]).await;
    let simulator = simulator().await;
    world.add_stock("tea", 10).await;
    let users = Users {
        publisher: create_user(&world, "overdue-publisher").await,
        relay: create_user(&world, "overdue-relay").await,
        worker: create_user(&world, "overdue-worker").await,
        operator: create_user(&world, "overdue-operator").await,
        timers: create_user(&world, "overdue-timers").await,
        webhooks: create_user(&world, "overdue-webhooks").await,
    };
    assert_only_the_operator_declares(&world, &users).await;

    let relay = world.start_command(command_as(&world, &users.relay, &["run", "--only", "relay"]));
    let mut worker_command = command_as(&world, &users.worker, &["run", "--only", "worker"]);
    worker_command.envs(tests::wechat_environment(&simulator));
    let worker = world.start_command(worker_command);
    let amqp = world.amqp_client().await;

    assert_orders_close(&world, &simulator, &amqp).await;
    assert_timer_command_fires(&world, &users).await;
    assert_parked_message_is_requeued_and_dropped(&world, &users, &amqp, &worker).await;
    assert_webhooks_are_sent(&world, &users, &amqp).await;
    for process in [relay, worker] {
        assert_never_denied(&process);
        process.kill().await;
    }

    assert_other_operations_are_denied(&users).await;

    delete_users(&world).await;
    world.close().await;
}

async fn assert_only_the_operator_declares(world: &World, users: &Users) {
    for arguments in [
        &["topology", "declare"][..],
        &["topology", "verify"],
        &["parked", "list"],
    ] {
        assert_succeeds_as(world, &users.operator, arguments).await;
    }

    for url in [&users.publisher, &users.relay, &users.worker] {
        let output = command_as(world, url, &["topology", "declare"]).output().await.unwrap();
        assert_eq!(output.status.code(), Some(3));
    }
}

async fn assert_orders_close(world: &World, simulator: &Simulator, amqp: &AmqpClient) {
    let at_gateway = world.order_at_gateway(simulator, &[]).await;
    amqp.publish_due(at_gateway.id.as_str().as_bytes()).await;

    // This order's timeout arrives early, so the worker must publish it again.
    let extended = world.create_order("tea", Duration::from_secs(2)).await;
    world.set_deadline(&extended.id, 3.0).await;
    let plain = world.create_order("tea", Duration::from_secs(2)).await;

    for order in [at_gateway, extended, plain] {
        world.wait_for_status(&order.id, "closed").await;
    }
}

async fn assert_timer_command_fires(world: &World, users: &Users) {
    let arm = br#"{"v":1,"arm":[{"kind":"sms","subject":"1","due":"2020-01-01T00:00:00Z"}]}"#;
    let connection = Connection::connect(&users.timers, ConnectionProperties::default())
        .await
        .unwrap();
    let channel = connection.create_channel().await.unwrap();

    let options = BasicPublishOptions::default();
    let properties = BasicProperties::default();
    let _confirm = channel
        .basic_publish("overdue.commands".into(), "".into(), options, arm, properties)
        .await
        .unwrap();

    let fired = "select count(*) from timers where state = 'fired'";
    eventually("the timer fires", async || world.query_i64(fired).await == 1).await;
}

async fn assert_parked_message_is_requeued_and_dropped(
    world: &World,
    users: &Users,
    amqp: &AmqpClient,
    worker: &Process,
) {
    let parked = "select count(*) from parked where state = 'held'";
    let is_parked = async || world.query_i64(parked).await == 1;

    amqp.publish_due(b"not an\tID").await;
    eventually("the invalid message is parked", is_parked).await;
    eventually("events and timeouts are sent", async || {
        world.query_i64("select count(*) from outbox").await == 0
    })
    .await;

    assert_succeeds_as(world, &users.operator, &["parked", "requeue", "--all"]).await;
    worker.wait_for_log("settled").await;
    eventually("the message is parked again", is_parked).await;

    assert_succeeds_as(world, &users.operator, &["parked", "drop", "--all", "--yes"]).await;
}

/// Sends one event that the endpoint accepts, and one that it rejects.
async fn assert_webhooks_are_sent(world: &World, users: &Users, amqp: &AmqpClient) {
    let receiver = Receiver::start().await;
    receiver.respond_with(|received| Reply::status(if received.event()["id"] == "refused" { 422 } else { 204 }));
    let file = EndpointFile::create(world, &[endpoint("shop", &receiver.url(), "")]);
    let declare = ["topology", "declare", "--webhooks", file.path()];
    assert_succeeds_as(world, &users.operator, &declare).await;

    let webhooks = world.start_command(command_as(
        world,
        &users.webhooks,
        &["run", "--only", "webhooks", "--webhooks", file.path()],
    ));
    webhooks.wait_for_log("running").await;

    for event in [
        r#"{"id":"refused","type":"order.closed"}"#,
        r#"{"id":"fine","type":"order.closed"}"#,
    ] {
        amqp.publish(
            "overdue.events",
            "order.closed",
            event.as_bytes(),
            BasicProperties::default(),
        )
        .await;
    }

    eventually("both were sent", async || receiver.received().len() == 2).await;
    amqp.wait_for_message_count("overdue.v1.webhook.shop", 0).await;
    assert_never_denied(&webhooks);
    webhooks.kill().await;
}

fn assert_never_denied(process: &Process) {
    assert!(!process.log_text().contains("refused access"), "{}", process.log_text());
}

async fn assert_other_operations_are_denied(users: &Users) {
    for (url, operation) in [
        (&users.publisher, Operation::Publish("overdue.parked")),
        (&users.publisher, Operation::Publish("overdue.events")),
        (&users.publisher, Operation::Publish("overdue.lanes")),
        (&users.publisher, Operation::Publish("overdue.commands")),
        (&users.publisher, Operation::Publish("overdue.due")),
        (&users.publisher, Operation::Consume("overdue.v1.due.payment")),
        (&users.publisher, Operation::Consume("overdue.v1.parked")),
        (&users.publisher, Operation::DeclareExchange),
        (&users.publisher, Operation::Purge("overdue.v1.due.payment")),
        (&users.webhooks, Operation::Publish("overdue.events")),
        (&users.webhooks, Operation::Consume("overdue.v1.due.payment")),
        (&users.timers, Operation::Publish("overdue.delay")),
        (&users.timers, Operation::Publish("overdue.events")),
        (&users.timers, Operation::Consume("overdue.v1.commands")),
        (&users.relay, Operation::Publish("overdue.delay")),
        (&users.relay, Operation::Consume("overdue.v1.parked")),
        (&users.worker, Operation::Publish("overdue.delay")),
        (&users.worker, Operation::Publish("overdue.due")),
        (&users.worker, Operation::Publish("overdue.events")),
        (&users.worker, Operation::Consume("overdue.v1.delay.30m")),
        (&users.worker, Operation::Consume("overdue.v2.foreign.30m")),
        (&users.worker, Operation::DeclareQueue),
        (&users.worker, Operation::Purge("overdue.v1.delay.30m")),
    ] {
        assert!(is_denied(url, &operation).await, "{url}: {operation:?}");
    }

    // Control: a permitted operation is not reported as denied.
    assert!(!is_denied(&users.relay, &Operation::Publish("overdue.events")).await);
}

#[tokio::test]
async fn the_users_file_matches_the_code() {
    let written: Value = serde_json::from_str(&read("rabbitmq/users.json")).unwrap_or_default();
    assert!(
        written == broker::user_definitions("/"),
        "rabbitmq/users.json is out of date: run `make definitions`"
    );
}

//! Declaring and verifying the RabbitMQ topology: the code, the definitions file and the live broker must agree.

use broker::{Management, declare, verify};
use lapin::options::{
    BasicConsumeOptions, BasicGetOptions, BasicPublishOptions, BasicRejectOptions, QueueBindOptions,
    QueueDeclareOptions, QueueDeleteOptions, QueuePurgeOptions,
};
use lapin::types::{AMQPValue, FieldTable};
use lapin::{BasicProperties, Channel};
use reqwest::Method;
use serde_json::json;
use tests::{World, env, eventually, management, run_script};

use crate::topology::{live_topology, standard_topology};

#[tokio::test(flavor = "multi_thread")]
async fn declare_retries_queues_that_the_broker_fails_to_start() {
    let world = World::new().await;
    management(Method::DELETE, &["queues", &world.vhost, "overdue.v1.delay.5s"], None).await;
    let evaluate = async |erlang: String| run_script("local", &["rabbitmqctl", "eval", &erlang]).await;
    let process_name = |queue| format!("'{}_{queue}'", world.vhost);

    // A queue fails with `cluster_not_formed` while another Erlang process has its name.
    let queues = ["overdue.v1.delay.5s", "overdue.v1.owner"];
    let names = queues.map(process_name).join(", ");
    evaluate(format!(
        "[register(Name, spawn(timer, sleep, [600000])) || Name <- [{names}]]."
    ))
    .await;

    let mut command = world.start(&["topology", "declare"]);
    for queue in queues {
        command.wait_for_log(queue).await;

        // On a busy machine, the command would use up its attempts while rabbitmqctl starts.
        command.signal("STOP").await;
        evaluate(format!("exit(whereis({}), kill).", process_name(queue))).await;
        command.signal("CONT").await;
    }

    assert!(command.wait_for_exit().await.success());
    assert!(command.log_text().contains("cluster_not_formed"));
    assert!(!command.log_text().contains("not marked"));
    assert!(world.run_cli(&["topology", "verify"]).await.status.success());

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn importing_definitions_and_declaring_create_the_same_topology() {
    let declared = World::new().await;
    let imported = World::without_topology(&[]).await;
    let definitions = standard_topology().definitions(&imported.vhost);
    management(Method::POST, &["definitions", &imported.vhost], Some(definitions)).await;

    let expected = live_topology(&declared.vhost).await;
    assert_eq!(expected["queues"].as_array().map(Vec::len), Some(53));
    assert_eq!(live_topology(&imported.vhost).await, expected);

    // Declaring after an import succeeds and changes nothing.
    declare(&standard_topology(), &imported.broker()).await.unwrap();
    assert_eq!(live_topology(&imported.vhost).await, expected);

    declared.close().await;
    imported.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn verify_reports_every_deviation() {
    let world = World::new().await;
    let admin = Management::new(&env("OVERDUE_MANAGEMENT_URL").into()).unwrap();
    let findings = async || {
        let verification = verify(&standard_topology(), &world.broker(), Some(&admin))
            .await
            .unwrap();
        assert_eq!(verification.unchecked, []);
        verification
            .findings
            .iter()
            .map(|finding| format!("{}: {}", finding.object, finding.problem))
            .collect::<Vec<_>>()
    };
    assert_eq!(findings().await, Vec::<String>::new());

    // A missing binding, queue and exchange.
    let amqp = world.amqp_client().await;
    let lane = "overdue.v2.foreign.5s";
    amqp.channel
        .queue_unbind(
            lane.into(),
            "overdue.delay".into(),
            "5s.payment".into(),
            FieldTable::default(),
        )
        .await
        .unwrap();
    management(Method::DELETE, &["queues", &world.vhost, "overdue.v1.delay.2m"], None).await;
    management(Method::DELETE, &["exchanges", &world.vhost, "overdue.events"], None).await;

    // A classic queue instead of a quorum queue.
    management(Method::DELETE, &["queues", &world.vhost, "overdue.v1.delay.2h"], None).await;
    declare_queue(&amqp.channel, "overdue.v1.delay.2h", FieldTable::default()).await;

    // A policy that expires a lane, with the orders that wait in it.
    let policy = json!({ "pattern": "30s$", "apply-to": "queues", "definition": { "expires": 3600000 } });
    management(Method::PUT, &["policies", &world.vhost, "tidy"], Some(policy)).await;

    // A policy with a shorter TTL than the queue's. RabbitMQ applies the lower value.
    let policy = json!({ "pattern": "30m$", "apply-to": "queues", "definition": { "message-ttl": 2000 } });
    management(Method::PUT, &["policies", &world.vhost, "hasty"], Some(policy)).await;

    // A binding that bypasses the lanes.
    bind_queue(&amqp.channel, "overdue.v1.due.payment", "overdue.delay", "#").await;

    let expected = [
        "exchange overdue.events: is missing",
        "queue overdue.v1.delay.2m: is missing",
        "queue overdue.v1.delay.2h: was declared with different arguments",
        "binding overdue.delay -> overdue.v2.foreign.5s (5s.payment): is missing",
        "binding overdue.lanes -> overdue.v1.delay.2m (2m.gateway): is missing",
        "queue overdue.v1.delay.2h: the effective dead-letter-strategy is null, not \"at-least-once\"",
        "queue overdue.v1.delay.30s: the effective expires is 3600000, not null",
        "queue overdue.v1.delay.30m: the effective message-ttl is 2000, not 1800000",
        "binding overdue.delay -> overdue.v1.due.payment (#): \
         is not part of this topology, and routes Overdue's messages past their lane",
    ];
    // The management API lags behind the broker by some seconds.
    for text in expected {
        eventually(text, async || {
            findings().await.iter().any(|finding| finding.starts_with(text))
        })
        .await;
    }

    world.close().await;
}

/// An upgraded installation may have a lane that is bound to both exchanges, or with a wildcard for the kind.
#[tokio::test(flavor = "multi_thread")]
async fn legacy_bindings_are_reported_and_removed_by_declare() {
    let world = World::new().await;
    let admin = Management::new(&env("OVERDUE_MANAGEMENT_URL").into()).unwrap();
    assert!(world.run_cli(&["topology", "declare"]).await.status.success());
    let before = live_topology(&world.vhost).await;

    let channel = world.amqp_client().await.channel;
    for (source, key) in [
        ("overdue.delay", "30m.payment"),
        ("overdue.delay", "30m.*"),
        ("overdue.lanes", "30m.#"),
    ] {
        bind_queue(&channel, "overdue.v1.delay.30m", source, key).await;

        let binding = format!("binding {source} -> overdue.v1.delay.30m ({key}): belongs to an earlier version");
        eventually(&binding, async || {
            let verification = verify(&standard_topology(), &world.broker(), Some(&admin))
                .await
                .unwrap();
            verification.findings.iter().any(|finding| {
                finding.to_string().starts_with(&binding) && finding.advice == "run `overdue topology declare`"
            })
        })
        .await;
    }

    assert!(world.run_cli(&["topology", "declare"]).await.status.success());
    assert_eq!(live_topology(&world.vhost).await, before);

    world.close().await;
}

/// An upgraded installation may have `v1` lanes for foreign publishers, which lead directly to the due queues.
#[tokio::test(flavor = "multi_thread")]
async fn messages_in_legacy_lanes_are_still_delivered() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let amqp = world.amqp_client().await;

    let text = |text: &str| AMQPValue::LongString(text.into());
    let mut arguments = FieldTable::default();
    for (name, value) in [
        ("x-queue-type", text("quorum")),
        ("x-message-ttl", AMQPValue::LongLongInt(5_000)),
        ("x-dead-letter-exchange", text("overdue.due")),
        ("x-dead-letter-strategy", text("at-least-once")),
        ("x-overflow", text("reject-publish")),
    ] {
        arguments.insert(name.into(), value);
    }
    let lane = "overdue.v1.foreign.5s";
    let key = "5s.payment";
    declare_queue(&amqp.channel, lane, arguments).await;
    bind_queue(&amqp.channel, lane, "overdue.delay", key).await;

    // The first message is routed to both the legacy lane and the current one.
    let order = world.overdue_order("tea").await;
    amqp.publish(
        "overdue.delay",
        key,
        order.id.as_str().as_bytes(),
        BasicProperties::default(),
    )
    .await;
    amqp.wait_for_message_count(lane, 1).await;

    // Declaring unbinds the legacy lane, so the second message is routed only once.
    declare(&standard_topology(), &world.broker()).await.unwrap();
    let later = world.overdue_order("tea").await;
    amqp.publish(
        "overdue.delay",
        key,
        later.id.as_str().as_bytes(),
        BasicProperties::default(),
    )
    .await;

    let worker = world.start_worker();
    for order in [order, later] {
        world.wait_for_status(&order.id, "closed").await;
    }
    eventually(
        "two copies of the first message and one of the second arrive",
        async || worker.counters().messages == 3,
    )
    .await;
    amqp.wait_for_message_count(lane, 0).await;
    world.assert_audit_clean().await;
    worker.stop().await;
    delete_queue(&amqp.channel, lane).await;

    world.close().await;
}

/// A queue's arguments cannot be changed, so it must be deleted and declared again. That is safe only if it is unused.
#[tokio::test(flavor = "multi_thread")]
async fn verify_prints_delete_commands_only_for_unused_queues() {
    let world = World::with_timeouts(&["45m"]).await;
    let channel = world.amqp_client().await.channel;
    let delete_command = |queue: &str| format!("rabbitmqctl --vhost {} delete_queue {queue}", world.vhost);
    let obsolete_lanes = ["overdue.v1.delay.45m", "overdue.v2.foreign.45m"];

    // This lane has the wrong arguments, and a message in it.
    let lane = "overdue.v1.delay.2h";
    management(Method::DELETE, &["queues", &world.vhost, lane], None).await;
    declare_queue(&channel, lane, FieldTable::default()).await;
    let options = BasicPublishOptions::default();
    channel
        .basic_publish("".into(), lane.into(), options, b"waits", BasicProperties::default())
        .await
        .unwrap();

    let obsolete_advice = obsolete_lanes.map(|queue| {
        format!(
            "it is empty: once no process runs with its settings, and none will start with them, run `{}`",
            delete_command(queue)
        )
    });
    eventually("only the empty lanes may be deleted", async || {
        let (exit_code, report) = verify_without_45m_lane(&world).await;
        exit_code == Some(1)
            && report.contains("1 message waits in it: stop the relays")
            && !report.contains(&delete_command(lane))
            && obsolete_advice.iter().all(|advice| report.contains(advice))
    })
    .await;

    // A queue with a consumer must not be deleted, even if it is empty.
    let consumed_lane = obsolete_lanes[0];
    let options = BasicConsumeOptions::default();
    let consumer = channel
        .basic_consume(consumed_lane.into(), "".into(), options, FieldTable::default())
        .await
        .unwrap();
    eventually("the consumer is reported", async || {
        let (_, report) = verify_without_45m_lane(&world).await;
        report.contains("processes with its settings still read it") && !report.contains(&delete_command(consumed_lane))
    })
    .await;
    drop(consumer);

    // Nor must a queue with an unacknowledged message, although AMQP reports it as empty.
    eventually("RabbitMQ has counted the message", async || {
        management(Method::GET, &["queues", &world.vhost, lane], None).await["messages"] == 1
    })
    .await;
    let options = BasicGetOptions { no_ack: false };
    let unacked = channel
        .basic_get(lane.into(), options)
        .await
        .unwrap()
        .expect("the message");
    let (_, report) = verify_without_45m_lane(&world).await;
    assert!(!report.contains(&delete_command(lane)), "{report}");
    unacked.reject(BasicRejectOptions { requeue: true }).await.unwrap();

    // Once the lane is empty, the report ends with the commands that replace it.
    channel
        .queue_purge(lane.into(), QueuePurgeOptions::default())
        .await
        .unwrap();
    let repair_steps = format!(
        "to repair this, run:\n    \
         # stop all processes of Overdue first, and verify again if any ran: \
         messages that they had not acknowledged return to the queue, \
         and messages that they publish while it is replaced are lost\n    \
         {}\n    \
         overdue topology declare\n",
        delete_command(lane)
    );
    eventually("the repair steps are printed", async || {
        let (_, report) = verify_without_45m_lane(&world).await;
        report.ends_with(&repair_steps)
    })
    .await;

    // Following the advice repairs the topology.
    for queue in obsolete_lanes {
        delete_queue(&channel, queue).await;
    }
    delete_queue(&channel, lane).await;
    let mut command = world.command(&["topology", "declare"]);
    command.env("OVERDUE_PAYMENT_TIMEOUTS", "30m");
    assert!(command.status().await.unwrap().success());
    eventually("nothing is left to do", async || {
        let (exit_code, report) = verify_without_45m_lane(&world).await;
        exit_code == Some(0) && !report.contains("to repair this") && !report.contains("left over")
    })
    .await;

    world.close().await;
}

/// Runs `topology verify` with settings that need only the standard lanes. Returns its exit code and output.
async fn verify_without_45m_lane(world: &World) -> (Option<i32>, String) {
    let output = world
        .command(&["topology", "verify"])
        .env("OVERDUE_PAYMENT_TIMEOUTS", "30m")
        .env("OVERDUE_MANAGEMENT_URL", env("OVERDUE_MANAGEMENT_URL"))
        .output()
        .await
        .unwrap();
    (output.status.code(), String::from_utf8(output.stdout).unwrap())
}

async fn declare_queue(channel: &Channel, queue: &str, arguments: FieldTable) {
    let options = QueueDeclareOptions {
        durable: true,
        ..QueueDeclareOptions::default()
    };
    channel.queue_declare(queue.into(), options, arguments).await.unwrap();
}

async fn bind_queue(channel: &Channel, queue: &str, exchange: &str, key: &str) {
    let options = QueueBindOptions::default();
    channel
        .queue_bind(
            queue.into(),
            exchange.into(),
            key.into(),
            options,
            FieldTable::default(),
        )
        .await
        .unwrap();
}

async fn delete_queue(channel: &Channel, queue: &str) {
    let options = QueueDeleteOptions::default();
    channel.queue_delete(queue.into(), options).await.unwrap();
}

//! Code, definitions file and live broker say the same.

use broker::{Management, declare, verify};
use lapin::BasicProperties;
use lapin::options::{
    BasicConsumeOptions, BasicGetOptions, BasicPublishOptions, BasicRejectOptions, QueueBindOptions,
    QueueDeclareOptions, QueueDeleteOptions, QueuePurgeOptions,
};
use lapin::types::{AMQPValue, FieldTable};
use reqwest::Method;
use serde_json::json;
use tests::{World, env, eventually, management};

use crate::topology::{live, standard};

#[tokio::test(flavor = "multi_thread")]
async fn importing_the_file_and_declaring_are_the_same() {
    let declared = World::new().await;
    let imported = World::without_topology(&[]).await;
    management(
        Method::POST,
        &["definitions", &imported.vhost],
        Some(standard().definitions(&imported.vhost)),
    )
    .await;
    let both = (live(&declared.vhost).await, live(&imported.vhost).await);
    assert_eq!(both.0["queues"].as_array().map(Vec::len), Some(52));
    assert_eq!(both.0, both.1);
    // And declaring on top of an import changes nothing and conflicts with nothing.
    declare(&standard(), &imported.broker()).await.unwrap();
    assert_eq!(live(&imported.vhost).await, both.1);
    declared.close().await;
    imported.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn verify_names_everything_that_is_off() {
    let world = World::new().await;
    let admin = Management::new(&env("OVERDUE_MANAGEMENT_URL").into()).unwrap();
    let findings = async || {
        let verification = verify(&standard(), &world.broker(), Some(&admin)).await.unwrap();
        assert_eq!(verification.unchecked, Vec::<String>::new());
        verification
            .findings
            .iter()
            .map(|finding| format!("{}: {}", finding.object, finding.problem))
            .collect::<Vec<_>>()
    };
    assert_eq!(findings().await, Vec::<String>::new());

    let foreign = world.amqp_client().await;
    let nothing = FieldTable::default;
    let lane = "overdue.v2.foreign.5s";
    foreign
        .channel
        .queue_unbind(lane.into(), "overdue.delay".into(), "5s.payment".into(), nothing())
        .await
        .unwrap();
    management(Method::DELETE, &["queues", &world.vhost, "overdue.v1.delay.2m"], None).await;
    // A classic queue in the place of a quorum queue.
    management(Method::DELETE, &["queues", &world.vhost, "overdue.v1.delay.2h"], None).await;
    let options = QueueDeclareOptions {
        durable: true,
        ..QueueDeclareOptions::default()
    };
    foreign
        .channel
        .queue_declare("overdue.v1.delay.2h".into(), options, nothing())
        .await
        .unwrap();
    management(Method::DELETE, &["exchanges", &world.vhost, "overdue.events"], None).await;
    // A policy that sets what the arguments leave open: waiting orders would vanish.
    let policy = json!({ "pattern": "30s$", "apply-to": "queues", "definition": { "expires": 3600000 } });
    management(Method::PUT, &["policies", &world.vhost, "tidy"], Some(policy)).await;
    // Of two numbers the lower one holds.
    let policy = json!({ "pattern": "30m$", "apply-to": "queues", "definition": { "message-ttl": 2000 } });
    management(Method::PUT, &["policies", &world.vhost, "hasty"], Some(policy)).await;
    // A way past the lanes.
    let (due, delay) = ("overdue.v1.due.payment".into(), "overdue.delay".into());
    foreign
        .channel
        .queue_bind(due, delay, "#".into(), QueueBindOptions::default(), nothing())
        .await
        .unwrap();

    let expected = [
        "exchange overdue.events: is missing",
        "queue overdue.v1.delay.2m: is missing",
        "queue overdue.v1.delay.2h: was declared with different arguments",
        "binding overdue.delay -> overdue.v2.foreign.5s (5s.payment): is missing",
        "binding overdue.lanes -> overdue.v1.delay.2m (2m.gateway): is missing",
        "queue overdue.v1.delay.2h: the effective dead-letter-strategy is null, not \"at-least-once\"",
        "queue overdue.v1.delay.30s: the effective expires is 3600000, not null",
        "queue overdue.v1.delay.30m: the effective message-ttl is 2000, not 1800000",
        "binding overdue.delay -> overdue.v1.due.payment (#): is not part of this topology, and routes Overdue's messages past their lane",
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

/// Versions before bound one lane to both exchanges, and the first ones for every kind.
#[tokio::test(flavor = "multi_thread")]
async fn what_earlier_versions_bound_is_named_and_removed_by_declaring() {
    let world = World::new().await;
    let admin = Management::new(&env("OVERDUE_MANAGEMENT_URL").into()).unwrap();
    assert!(world.run_cli(&["topology", "declare"]).await.status.success());
    let before = live(&world.vhost).await;
    let channel = world.amqp_client().await.channel;
    for (source, key) in [
        ("overdue.delay", "30m.payment"),
        ("overdue.delay", "30m.*"),
        ("overdue.lanes", "30m.#"),
    ] {
        let lane = "overdue.v1.delay.30m".into();
        channel
            .queue_bind(
                lane,
                source.into(),
                key.into(),
                QueueBindOptions::default(),
                FieldTable::default(),
            )
            .await
            .unwrap();
        let binding = format!("binding {source} -> overdue.v1.delay.30m ({key}): belongs to an earlier version");
        eventually(&binding, async || {
            let verification = verify(&standard(), &world.broker(), Some(&admin)).await.unwrap();
            verification.findings.iter().any(|finding| {
                finding.to_string().starts_with(&binding) && finding.advice == "run `overdue topology declare`"
            })
        })
        .await;
    }
    assert!(world.run_cli(&["topology", "declare"]).await.status.success());
    assert_eq!(live(&world.vhost).await, before);
    world.close().await;
}

/// Messages of foreign publishers had lanes that led to our own due queues.
#[tokio::test(flavor = "multi_thread")]
async fn what_waits_in_the_lanes_of_an_earlier_version_comes_out() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let foreign = world.amqp_client().await;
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
    let (lane, key) = ("overdue.v1.foreign.5s", "5s.payment");
    let (options, nothing) = (
        QueueDeclareOptions {
            durable: true,
            ..QueueDeclareOptions::default()
        },
        FieldTable::default,
    );
    foreign
        .channel
        .queue_declare(lane.into(), options, arguments)
        .await
        .unwrap();
    let options = QueueBindOptions::default();
    foreign
        .channel
        .queue_bind(lane.into(), "overdue.delay".into(), key.into(), options, nothing())
        .await
        .unwrap();
    let order = world.overdue_order("tea").await;
    foreign
        .publish(
            "overdue.delay",
            key,
            order.id.as_str().as_bytes(),
            BasicProperties::default(),
        )
        .await;
    foreign.wait_for_message_count(lane, 1).await;
    declare(&standard(), &world.broker()).await.unwrap();
    let later = world.overdue_order("tea").await;
    foreign
        .publish(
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
    eventually("both messages of the first have come", async || {
        worker.counters().messages == 3
    })
    .await;
    foreign.wait_for_message_count(lane, 0).await;
    world.assert_audit_clean().await;
    worker.stop().await;
    foreign
        .channel
        .queue_delete(lane.into(), QueueDeleteOptions::default())
        .await
        .unwrap();
    world.close().await;
}

/// A queue cannot get other arguments: it is deleted, and declared anew. Not as long as something waits in it.
#[tokio::test(flavor = "multi_thread")]
async fn a_change_of_two_steps_is_printed_as_the_commands_to_type() {
    let world = World::with_timeouts(&["45m"]).await;
    let channel = world.amqp_client().await.channel;
    let lane = "overdue.v1.delay.2h";
    management(Method::DELETE, &["queues", &world.vhost, lane], None).await;
    let options = QueueDeclareOptions {
        durable: true,
        ..QueueDeclareOptions::default()
    };
    channel
        .queue_declare(lane.into(), options, FieldTable::default())
        .await
        .unwrap();
    let (publish, properties) = (BasicPublishOptions::default(), BasicProperties::default());
    channel
        .basic_publish("".into(), lane.into(), publish, b"waits", properties)
        .await
        .unwrap();
    // With settings that no longer have the lane of 45 minutes.
    let verify = async || {
        let mut command = world.command(&["topology", "verify"]);
        command
            .env("OVERDUE_PAYMENT_TIMEOUTS", "30m")
            .env("OVERDUE_MANAGEMENT_URL", env("OVERDUE_MANAGEMENT_URL"));
        let output = command.output().await.unwrap();
        (output.status.code(), String::from_utf8(output.stdout).unwrap())
    };
    let delete = |queue: &str| format!("rabbitmqctl --vhost {} delete_queue {queue}", world.vhost);
    let old = ["overdue.v1.delay.45m", "overdue.v2.foreign.45m"];
    eventually("the message is seen, and the old lane", async || {
        let (code, said) = verify().await;
        code == Some(1)
            && said.contains("1 messages wait in it: stop the relays")
            && !said.contains(&delete(lane))
            && old.iter().all(|queue| {
                said.contains(&format!(
                    "it is empty: once no process runs with its settings, and none will start with them, run `{}`",
                    delete(queue)
                ))
            })
    })
    .await;
    // What a process of before reads is not to be deleted, however empty it is.
    let options = BasicConsumeOptions::default();
    let of_before = channel
        .basic_consume(old[0].into(), "".into(), options, FieldTable::default())
        .await
        .unwrap();
    eventually("its consumer is seen", async || {
        let (_, said) = verify().await;
        said.contains("processes with its settings still read it") && !said.contains(&delete(old[0]))
    })
    .await;
    drop(of_before);
    // Nor is one whose message somebody has in hand: AMQP says that nothing waits in it.
    eventually("RabbitMQ has counted it", async || {
        management(Method::GET, &["queues", &world.vhost, lane], None).await["messages"] == 1
    })
    .await;
    let get = BasicGetOptions { no_ack: false };
    let in_hand = channel.basic_get(lane.into(), get).await.unwrap().expect("the message");
    let (_, said) = verify().await;
    assert!(!said.contains(&delete(lane)), "{said}");
    in_hand.reject(BasicRejectOptions { requeue: true }).await.unwrap();

    channel
        .queue_purge(lane.into(), QueuePurgeOptions::default())
        .await
        .unwrap();
    eventually("it can be replaced", async || {
        let (_, said) = verify().await;
        let delete = format!("to repair this, run:\n    # stop all processes of Overdue first, and verify again if any ran: messages that they had not acknowledged return to the queue, and messages that they publish while it is replaced are lost\n    {}\n    overdue topology declare\n", delete(lane));
        said.ends_with(&delete)
    })
    .await;
    for queue in old.iter().chain([&lane]) {
        channel
            .queue_delete((*queue).into(), QueueDeleteOptions::default())
            .await
            .unwrap();
    }
    assert!(
        world
            .command(&["topology", "declare"])
            .env("OVERDUE_PAYMENT_TIMEOUTS", "30m")
            .status()
            .await
            .unwrap()
            .success()
    );
    eventually("nothing is left to do", async || {
        let (code, said) = verify().await;
        code == Some(0) && !said.contains("to repair this") && !said.contains("left over")
    })
    .await;
    world.close().await;
}

//! A queue of another service that does not accept events costs the others neither time nor many copies.

use std::time::Duration;

use lapin::options::{QueueBindOptions, QueueDeclareOptions};
use lapin::types::{AMQPValue, FieldTable};
use relay::RelaySettings;
use tests::{AmqpClient, Process, World, env, eventually, run_script};

use crate::doctor::finds;
use crate::event_queues::copies;
use crate::events::listen;

/// Declares a quorum queue and binds it to events.
async fn subscribe_quorum(foreign: &AmqpClient, queue: &str, pattern: &str) {
    let mut arguments = FieldTable::default();
    arguments.insert("x-queue-type".into(), AMQPValue::LongString("quorum".into()));
    let options = QueueDeclareOptions {
        durable: true,
        ..QueueDeclareOptions::default()
    };
    foreign
        .channel
        .queue_declare(queue.into(), options, arguments)
        .await
        .unwrap();
    let (exchange, options) = ("overdue.events".into(), QueueBindOptions::default());
    foreign
        .channel
        .queue_bind(queue.into(), exchange, pattern.into(), options, FieldTable::default())
        .await
        .unwrap();
}

/// Stops the only member of a quorum queue from answering, as if it had lost its majority, or lets it answer again.
async fn member(world: &World, queue: &str, action: &str) {
    let member = format!("sys:{action}({{list_to_atom(\"{}_{queue}\"), node()}}).", world.vhost);
    assert_eq!(
        run_script("local", &["rabbitmqctl", "--quiet", "eval", &member])
            .await
            .trim(),
        "ok"
    );
}

fn relay(world: &World) -> Process {
    let mut command = world.command(&["run", "--only", "relay", "--confirm-timeout", "2s"]);
    command.env("OVERDUE_MANAGEMENT_URL", env("OVERDUE_MANAGEMENT_URL"));
    world.start_command(command)
}

/// RabbitMQ handles nothing else on a channel for over a minute after a message for such a queue.
#[tokio::test(flavor = "multi_thread")]
async fn events_for_a_queue_that_does_not_respond_hold_up_no_others() {
    const EVENTS: u32 = 700;
    let world = World::new().await;
    let foreign = world.amqp_client().await;
    listen(&foreign).await;
    subscribe_quorum(&foreign, "stock", "order.*").await;
    subscribe_quorum(&foreign, "mailer", "order.paid").await;
    member(&world, "stock", "suspend").await;
    let paid = format!(
        "insert into outbox (order_id, due_at, event, event_id, data)
         select 'x-' || n, clock_timestamp(), 'order.paid', 'e-' || n, '{{}}' from generate_series(1, {EVENTS}) n;
         insert into outbox (order_id, due_at, event, event_id, data) values ('x', now(), 'timer.tea', 'timer', '{{}}')"
    );
    world.execute(&paid).await;
    let process = relay(&world);
    let left = "select coalesce(sum(events), 0)::bigint from outbox where refused_type is distinct from 'order.paid'";
    eventually("only the events of the silent queue wait", async || {
        world.query_i64(left).await == 0
    })
    .await;
    finds(&world, "queue stock", "does not respond; 700 events wait in the outbox").await;
    for (queue, events) in [("listener", EVENTS + 1), ("mailer", EVENTS)] {
        let received = copies(&foreign, queue).await;
        assert_eq!(received.len(), events as usize, "{queue}");
        assert!(received.values().all(|copies| *copies <= 4), "{queue}: {received:?}");
    }
    process.terminate().await;

    // Another relay, or the same after a restart, sends them once the queue responds.
    let process = relay(&world);
    member(&world, "stock", "resume").await;
    eventually("all are sent", async || {
        world.query_i64("select count(*) from outbox").await == 0
    })
    .await;
    assert_eq!(copies(&foreign, "stock").await.len(), EVENTS as usize);
    process.terminate().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lane_that_does_not_respond_delays_only_its_own_timeouts() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    member(&world, "overdue.v1.delay.30m", "suspend").await;
    let silent = world.create_order("tea", Duration::from_mins(35)).await;
    let fine = world.create_order("tea", Duration::from_hours(2)).await;
    let settings = RelaySettings {
        confirm_timeout: Duration::from_secs(2),
        ..RelaySettings::default()
    };
    let relay = world.start_relay_with(settings);
    eventually("the other is sent", async || relay.published_orders() == 1).await;
    let left: Vec<String> = sqlx::query_scalar("select order_id from outbox")
        .fetch_all(&world.pool)
        .await
        .unwrap();
    assert_eq!(left, [silent.id.to_string()], "not {}", fine.id);
    member(&world, "overdue.v1.delay.30m", "resume").await;
    eventually("both are sent", async || relay.published_orders() == 2).await;
    relay.stop().await;
    world.close().await;
}

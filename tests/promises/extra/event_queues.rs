//! An unresponsive queue neither delays messages for other queues nor floods them with duplicates.

use std::time::Duration;

use lapin::options::{QueueBindOptions, QueueDeclareOptions};
use lapin::types::{AMQPValue, FieldTable};
use relay::RelaySettings;
use tests::{AmqpClient, Process, World, env, eventually, run_script};

use crate::doctor::wait_for_finding;
use crate::event_queues::take_event_counts;
use crate::events::subscribe_to_events;

/// Declares a quorum queue and binds it to events.
async fn subscribe_quorum(amqp: &AmqpClient, queue: &str, pattern: &str) {
    let mut arguments = FieldTable::default();
    arguments.insert("x-queue-type".into(), AMQPValue::LongString("quorum".into()));
    let options = QueueDeclareOptions {
        durable: true,
        ..QueueDeclareOptions::default()
    };
    amqp.channel
        .queue_declare(queue.into(), options, arguments)
        .await
        .unwrap();

    let exchange = "overdue.events".into();
    let options = QueueBindOptions::default();
    amqp.channel
        .queue_bind(queue.into(), exchange, pattern.into(), options, FieldTable::default())
        .await
        .unwrap();
}

/// Makes a quorum queue unresponsive, as if it had lost its majority.
async fn suspend_queue(world: &World, queue: &str) {
    call_on_queue_process(world, queue, "sys:suspend").await;
}

async fn resume_queue(world: &World, queue: &str) {
    call_on_queue_process(world, queue, "sys:resume").await;
}

/// Calls an Erlang function on the process of the queue's only member.
async fn call_on_queue_process(world: &World, queue: &str, function: &str) {
    let call = format!("{function}({{list_to_atom(\"{}_{queue}\"), node()}}).", world.vhost);
    let output = run_script("local", &["rabbitmqctl", "--quiet", "eval", &call]).await;
    assert_eq!(output.trim(), "ok");
}

fn start_relay_process(world: &World) -> Process {
    let mut command = world.command(&["run", "--only", "relay", "--confirm-timeout", "2s"]);
    command.env("OVERDUE_MANAGEMENT_URL", env("OVERDUE_MANAGEMENT_URL"));
    world.start_command(command)
}

/// After a message for an unresponsive queue, RabbitMQ blocks the channel for over a minute.
#[tokio::test(flavor = "multi_thread")]
async fn an_unresponsive_queue_does_not_delay_events_for_other_queues() {
    const EVENTS: u32 = 700;

    let world = World::new().await;
    let amqp = world.amqp_client().await;
    subscribe_to_events(&amqp).await;
    subscribe_quorum(&amqp, "stock", "order.*").await;
    subscribe_quorum(&amqp, "mailer", "order.paid").await;
    suspend_queue(&world, "stock").await;

    let insert_events = format!(
        "insert into outbox (order_id, due_at, event, event_id, data)
         select 'x-' || n, clock_timestamp(), 'order.paid', 'e-' || n, '{{}}' from generate_series(1, {EVENTS}) n;
         insert into outbox (order_id, due_at, event, event_id, data)
         values ('x', now(), 'timer.tea', 'timer', '{{}}')"
    );
    world.execute(&insert_events).await;

    let process = start_relay_process(&world);
    let other_events =
        "select coalesce(sum(events), 0)::bigint from outbox where refused_type is distinct from 'order.paid'";
    eventually("only events for the suspended queue remain", async || {
        world.query_i64(other_events).await == 0
    })
    .await;
    wait_for_finding(&world, "queue stock", "does not respond; 700 events wait in the outbox").await;

    // The listener also receives the timer event.
    for (queue, events) in [("listener", EVENTS + 1), ("mailer", EVENTS)] {
        let received = take_event_counts(&amqp, queue).await;
        assert_eq!(received.len(), events as usize, "{queue}");
        assert!(received.values().all(|copies| *copies <= 4), "{queue}: {received:?}");
    }
    process.terminate().await;

    // A new relay publishes the remaining events once the queue responds.
    let process = start_relay_process(&world);
    resume_queue(&world, "stock").await;
    eventually("the outbox is published", async || {
        world.query_i64("select count(*) from outbox").await == 0
    })
    .await;
    assert_eq!(take_event_counts(&amqp, "stock").await.len(), EVENTS as usize);

    process.terminate().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lane_that_does_not_respond_delays_only_its_own_timeouts() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    suspend_queue(&world, "overdue.v1.delay.30m").await;
    let blocked = world.create_order("tea", Duration::from_mins(35)).await;
    let unaffected = world.create_order("tea", Duration::from_hours(2)).await;

    let settings = RelaySettings {
        confirm_timeout: Duration::from_secs(2),
        ..RelaySettings::default()
    };
    let relay = world.start_relay_with(settings);
    eventually("the unaffected order is published", async || {
        relay.published_orders() == 1
    })
    .await;

    let unpublished: Vec<String> = sqlx::query_scalar("select order_id from outbox")
        .fetch_all(&world.pool)
        .await
        .unwrap();
    assert_eq!(unpublished, [blocked.id.to_string()], "not {}", unaffected.id);

    resume_queue(&world, "overdue.v1.delay.30m").await;
    eventually("both orders are published", async || relay.published_orders() == 2).await;

    relay.stop().await;
    world.close().await;
}

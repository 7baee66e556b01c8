//! What cannot be understood is set aside with its reason, its bytes and its headers, and nothing else suffers.

use tests::{Stock, World};

#[tokio::test(flavor = "multi_thread")]
async fn a_message_that_breaks_the_session_is_parked_alone() {
    let world = World::new().await;
    world.add_stock("tea", 50).await;
    let foreign = world.amqp_client().await;
    // A property that is not UTF-8: the AMQP library hangs up when it is to read this, each time anew.
    let publish = "import pika, sys; c = pika.BlockingConnection(pika.URLParameters(sys.argv[1])); \
                   c.channel().basic_publish('overdue.due', '30m.payment', b'unreadable', pika.BasicProperties(correlation_id=b'\\xff\\xfe\\x01', delivery_mode=2)); c.close()";
    let python = tokio::process::Command::new("python3")
        .args(["-c", publish, &world.amqp_url])
        .output()
        .await
        .unwrap();
    assert!(python.status.success(), "{}", String::from_utf8_lossy(&python.stderr));
    let mut orders = Vec::new();
    for _ in 0..20 {
        let order = world.overdue_order("tea").await;
        foreign.publish_due(order.id.as_str().as_bytes()).await;
        orders.push(order);
    }
    let worker = world.start_worker();
    for order in &orders {
        world.wait_for_status(&order.id, "closed").await;
    }
    // The broker parks it at its delivery limit. No client of ours can read it there, so it is only counted.
    foreign.wait_for_message_count("overdue.v1.parked", 1).await;
    assert_eq!(world.stock_levels("tea").await, Stock::available(50));
    worker.stop().await;
    world.close().await;
}

/// Properties that are not UTF-8, headers nested so deeply that reading them overflows a stack, keys that are no text: such a
/// message costs no process its life, and orders that it names close as any other.
#[tokio::test(flavor = "multi_thread")]
async fn no_message_breaks_a_session_or_a_process_whatever_its_bytes() {
    let world = World::new().await;
    world.add_stock("tea", 50).await;
    let mut orders = Vec::new();
    for _ in 0..12 {
        orders.push(world.overdue_order("tea").await);
    }
    let named = orders[0].id.as_str();
    world
        .publish_oddly(&format!(
            "p = lambda body, key='30m.payment', **k: ch.basic_publish('overdue.due', key, body, pika.BasicProperties(delivery_mode=2, **k))\n  \
             [p(b'unreadable', correlation_id=b'\\xff\\xfe\\x01') for _ in range(20)]\n  \
             [p(b'no ID', headers=nested(depth, kind)) for depth in (40, 1000, 2500) for kind in ('table', 'list')]\n  \
             p(b'no ID', message_id=b'\\xc3')\n  \
             ch.basic_publish('overdue.delay', b'30m.\\xff\\xfe', b'842317', pika.BasicProperties(delivery_mode=2, headers={{'tenant': 'shop-7'}}))\n  \
             p(b'{named}', type=b'\\xff', headers=nested(2500, 'table'))"
        ))
        .await;
    let foreign = world.amqp_client().await;
    for order in &orders[1..] {
        foreign.publish_due(order.id.as_str().as_bytes()).await;
    }
    let mut process = world.start(&["run", "--only", "worker"]);
    for order in &orders {
        world.wait_for_status(&order.id, "closed").await;
    }
    foreign.wait_for_message_count("overdue.v1.due.payment", 0).await;
    assert!(!process.has_exited(), "{}", process.log_text());
    assert!(
        !process.log_text().contains("cannot consume messages"),
        "{}",
        process.log_text()
    );
    process.terminate().await;
    let listed = world.run_cli(&["parked", "list", "--json"]).await;
    assert_eq!(listed.status.code(), Some(0), "{listed:?}");
    assert_eq!(world.stock_levels("tea").await, Stock::available(50));
    world.close().await;
}

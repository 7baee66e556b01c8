//! A service in another language publishes order IDs and needs to know no more than the exchange and the key.

use std::process::Stdio;
use std::time::Duration;

use serde_json::json;
use tests::{World, repository};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::process::Command;

use crate::api::{Server, TOKEN};

#[tokio::test(flavor = "multi_thread")]
async fn a_cache_of_a_shops_own_drops_an_order_when_an_event_tells_of_it() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let order = world.create_order("tea", Duration::from_secs(1800)).await;
    let (server, relay) = (Server::start(&world, &[]).await, world.start_relay());
    let mut cache = Command::new("python3")
        .arg(repository("examples/python/cache.py"))
        .arg(&server.base)
        .envs([
            ("OVERDUE_AMQP_URL", world.amqp_url.as_str()),
            ("OVERDUE_API_TOKEN", TOKEN),
        ])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .expect("python runs");
    let (mut asks, answers) = (cache.stdin.take().expect("piped"), cache.stdout.take().expect("piped"));
    let mut answers = BufReader::new(answers).lines();
    let mut next = async || answers.next_line().await.expect("it can be read").expect("it goes on");
    let id = order.id.to_string();
    assert_eq!(next().await, "listening");
    for expected in ["pending loaded", "pending kept"] {
        asks.write_all(format!("{id}\n").as_bytes()).await.unwrap();
        assert_eq!(next().await, expected);
    }
    server
        .post(&format!("/orders/{id}/pay"), json!({ "transaction_id": "t-1" }))
        .await;
    assert_eq!(next().await, format!("dropped {id}"));
    asks.write_all(format!("{id}\n").as_bytes()).await.unwrap();
    assert_eq!(next().await, "paid loaded");
    relay.stop().await;
    world.close().await;
}

//! The Python example `cache.py`, a cache of orders that events invalidate.
//!
//! For each order ID on its standard input, it prints the status and `loaded` (a miss) or `kept` (a hit).

use std::process::Stdio;
use std::time::Duration;

use serde_json::json;
use tests::{World, repository};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::process::Command;

use crate::api::{Server, TOKEN};

#[tokio::test(flavor = "multi_thread")]
async fn the_example_cache_evicts_an_order_when_it_is_paid() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let order = world.create_order("tea", Duration::from_secs(1800)).await;
    let server = Server::start(&world, &[]).await;
    let relay = world.start_relay();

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

    let mut stdin = cache.stdin.take().unwrap();
    let mut stdout = BufReader::new(cache.stdout.take().unwrap()).lines();
    let mut read_line = async || stdout.next_line().await.unwrap().expect("the cache is running");
    let id = order.id.to_string();
    assert_eq!(read_line().await, "listening");

    for expected in ["pending loaded", "pending kept"] {
        stdin.write_all(format!("{id}\n").as_bytes()).await.unwrap();
        assert_eq!(read_line().await, expected);
    }

    server
        .post(&format!("/orders/{id}/pay"), json!({ "transaction_id": "t-1" }))
        .await;
    assert_eq!(read_line().await, format!("dropped {id}"));

    stdin.write_all(format!("{id}\n").as_bytes()).await.unwrap();
    assert_eq!(read_line().await, "paid loaded");

    relay.stop().await;
    world.close().await;
}

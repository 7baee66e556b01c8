//! The HTTP server disconnects clients that never read their responses.

use std::net::SocketAddr;

use tests::{World, eventually};
use tokio::io::AsyncWriteExt;

use crate::api::Server;
use crate::hostile_clients::connect_from;

/// Returns true if the kernel lists the server's side of the connection as established. Ports are in hexadecimal.
fn is_connected(server: SocketAddr, client: SocketAddr) -> bool {
    const ESTABLISHED: &str = "01";
    let table = std::fs::read_to_string("/proc/net/tcp").unwrap();
    let server_port = format!(":{:04X}", server.port());
    let client_port = format!(":{:04X}", client.port());

    table.lines().any(|line| {
        let fields: Vec<&str> = line.split_whitespace().collect();
        let [_, local, remote, state, ..] = fields[..] else {
            return false;
        };
        local.ends_with(&server_port) && remote.ends_with(&client_port) && state == ESTABLISHED
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn client_that_reads_no_responses_is_disconnected() {
    let world = World::new().await;
    let server = Server::start(&world, &[]).await;
    let mut client = connect_from("127.0.0.1", server.address()).await;
    let client_address = client.local_addr().unwrap();

    // The responses exceed the socket buffers. The task returns the socket so that the client does not close it.
    let requests = "GET /openapi.json HTTP/1.1\r\nHost: x\r\n\r\n".repeat(2_000);
    let sender = tokio::spawn(async move {
        let _ = client.write_all(requests.as_bytes()).await;
        client
    });

    eventually("the client is connected", async || {
        is_connected(server.address(), client_address)
    })
    .await;
    eventually("the client is disconnected", async || {
        !is_connected(server.address(), client_address)
    })
    .await;

    sender.abort();
    server.process.kill().await;
    world.close().await;
}

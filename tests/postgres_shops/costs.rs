//! The number of statements that the server completes for a poll and for a close.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use tests::{Proxy, eventually};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use url::Url;

use crate::shop::{Shop, id, load};

/// Type of the message with which the server ends each statement.
const COMMAND_COMPLETE: u8 = b'C';

#[tokio::test]
async fn a_poll_takes_five_statements() {
    let mut shop = Shop::open().await;
    let statements = count_statements(&mut shop).await;
    let mut feed = shop.connector().new_orders(None).await.unwrap();

    // Some polls also read the types or the indexes.
    eventually("a poll sends begin, settings, two queries and commit", async || {
        feed.poll().await.unwrap();
        statements.swap(0, Ordering::Relaxed) == 5
    })
    .await;
    shop.finish().await;
}

#[tokio::test]
async fn the_close_of_one_order_does_not_read_the_catalog() {
    let mut shop = Shop::open().await;
    let statements = count_statements(&mut shop).await;
    let connector = shop.connector();
    let order = (id("1"), load(&*connector, "1").await.revision);

    statements.store(0, Ordering::Relaxed);
    connector.close(&[order], None).await.unwrap();

    // The close takes 13, and up to 7 more for types. The four tables would add 24.
    let count = statements.load(Ordering::Relaxed);
    assert!(count <= 20, "{count} statements");
    assert_eq!(shop.state().await, "EXPIRED UNPAID UNPAID, stock 96");
    shop.finish().await;
}

#[tokio::test]
async fn a_poll_replaces_a_lost_connection_without_an_error() {
    let mut shop = Shop::open().await;
    let proxy = Proxy::intercept(&mut shop.url).await;
    let mut feed = shop.connector().new_orders(None).await.unwrap();

    proxy.cut();
    proxy.restore();
    shop.place(4).await;

    assert_eq!(feed.poll().await.unwrap().waiting[0].id, id("4"));
    shop.finish().await;
}

/// Puts a proxy before the shop's database, and returns its count of completed statements.
async fn count_statements(shop: &mut Shop) -> Arc<AtomicUsize> {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut url = Url::parse(&shop.url).unwrap();
    let target = url.socket_addrs(|| None).unwrap();

    url.set_host(Some("127.0.0.1")).unwrap();
    url.set_port(Some(listener.local_addr().unwrap().port())).unwrap();
    url.set_query(Some("sslmode=disable"));
    shop.url = url.into();

    let statements = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&statements);
    tokio::spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            let server = TcpStream::connect(&target[..]).await.unwrap();
            tokio::spawn(forward(client, server, Arc::clone(&counter)));
        }
    });
    statements
}

async fn forward(client: TcpStream, server: TcpStream, statements: Arc<AtomicUsize>) -> std::io::Result<()> {
    client.set_nodelay(true)?;
    let (mut requests, mut to_client) = client.into_split();
    let (responses, mut to_server) = server.into_split();
    tokio::spawn(async move { tokio::io::copy(&mut requests, &mut to_server).await });

    let mut responses = BufReader::new(responses);
    loop {
        let kind = responses.read_u8().await?;
        let length = responses.read_u32().await?;
        let mut body = vec![0; length as usize - size_of::<u32>()];
        responses.read_exact(&mut body).await?;

        statements.fetch_add(usize::from(kind == COMMAND_COMPLETE), Ordering::Relaxed);
        to_client
            .write_all(&[&[kind][..], &length.to_be_bytes(), &body].concat())
            .await?;
    }
}

//! Database proxies prepare only some statements, and send errors of their own.

use connector::{NoVerdict, OrderLookup, Outcome};
use tests::World;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

use crate::shop::{Shop, add_orders, close, id, try_close};

/// Starts a proxy that forwards all statements, but replaces the response to one with this text by an error. Returns
/// the URL of the shop behind it.
async fn failing_at(shop: &Shop, statement: &'static str, code: u16) -> String {
    // Length, sequence number, marker of an error, code, SQLSTATE and message.
    let error = [&[15, 0, 0, 1, 0xff][..], &code.to_le_bytes(), b"#HY000failed"].concat();
    responding_to(shop, statement, error).await
}

/// Starts a proxy that replaces the response by this packet.
async fn responding_to(shop: &Shop, statement: &'static str, packet: Vec<u8>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("mysql://root@{}/mall?sslmode=disable", listener.local_addr().unwrap());
    let port = shop.server.port;

    tokio::spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            let server = TcpStream::connect(("127.0.0.1", port)).await.unwrap();
            tokio::spawn(forward(client, server, statement, packet.clone()));
        }
    });
    url
}

async fn forward(
    mut client: TcpStream,
    mut server: TcpStream,
    statement: &str,
    packet: Vec<u8>,
) -> std::io::Result<()> {
    let (mut request, mut response) = (vec![0; 1 << 16], vec![0; 1 << 16]);
    let mut fails = false;

    loop {
        tokio::select! {
            read = client.read(&mut request) => {
                let length @ 1.. = read? else { return Ok(()) };
                fails = String::from_utf8_lossy(&request[..length]).contains(statement);
                server.write_all(&request[..length]).await?;
            }
            read = server.read(&mut response) => {
                let length @ 1.. = read? else { return Ok(()) };
                client.write_all(if fails { &packet } else { &response[..length] }).await?;
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_error_after_a_commit_is_uncertain_unless_it_means_a_rollback() {
    let world = World::without_broker().await;
    let shop = Shop::open(&world, "mall").await;
    add_orders(&shop, 5).await;

    for (order, (code, is_uncertain)) in
        (1001..).zip([(1927, true), (2013, true), (1180, true), (1317, true), (1290, false)])
    {
        let order = id(&order.to_string());
        let (_, loaded) = shop.database().load(std::slice::from_ref(&order)).await.unwrap();
        let OrderLookup::Order(loaded) = &loaded[&order] else {
            panic!("{loaded:?}")
        };

        let database = shop.database_at(&failing_at(&shop, "\x03COMMIT", code).await);
        let result = database.close(&[(order.clone(), loaded.revision.clone())]).await;
        let result = result.ok().map(|(_, results)| results[&order].clone());
        assert_eq!(result, is_uncertain.then_some(Err(NoVerdict::Unanswered)), "{code}");
    }
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn session_statements_are_sent_as_text_and_an_old_server_is_named() {
    let world = World::without_broker().await;
    let shop = Shop::open_with_log(&world, "mall").await;
    add_orders(&shop, 100).await;

    let ids: Vec<_> = (1001..=1100).map(|number| id(&number.to_string())).collect();
    assert_eq!(close(&shop.database(), &ids).await, vec![Outcome::Done(None); 100]);
    assert!(shop.executions("select %").await > 0);
    for pattern in ["set %", "show %", "do %"] {
        assert_eq!(shop.executions(pattern).await, 0, "{pattern}");
    }

    let old = shop.database_at(&failing_at(&shop, "_time = 30", 1193).await);
    let error = old.ready().await.unwrap_err().to_string();
    assert!(error.contains("at least MySQL 5.7.8"), "{error}");
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_packet_with_too_few_results_fails_the_close() {
    let world = World::without_broker().await;
    let shop = Shop::open_with_log(&world, "mall").await;
    let before = shop.tables().await;
    // An OK packet for one matched row, without the flag that more results follow.
    let last_result = vec![7, 0, 0, 1, 0, 1, 0, 1, 0, 0, 0];
    let database = shop.database_at(&responding_to(&shop, "update pms_sku_stock", last_result).await);

    let error = try_close(&database, &[id("104")]).await.unwrap_err();

    assert!(error.text.contains("1 results for 2 statements"), "{error}");
    let sent = "select 1 from mysql.general_log where argument like concat('%update ', 'pms_sku_stock%')";
    assert!(shop.texts(sent).await.len() <= 1);
    assert_eq!(shop.tables().await, before);
    world.close().await;
}

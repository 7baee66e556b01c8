//! Shops behind a database proxy, which may support only some prepared statements and may generate its own errors.

use std::sync::Arc;

use connector::{Closed, OrderError};
use tests::World;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Mutex;

use crate::shop::Shop;
use crate::support::mall;
use crate::support::orders::{close, id, try_close};

// MySQL and MariaDB error codes.
const ER_ERROR_DURING_COMMIT: u16 = 1180;
const ER_UNKNOWN_SYSTEM_VARIABLE: u16 = 1193;
const ER_OPTION_PREVENTS_STATEMENT: u16 = 1290;
const ER_QUERY_INTERRUPTED: u16 = 1317;
const ER_CONNECTION_KILLED: u16 = 1927;
const CR_SERVER_LOST: u16 = 2013;

/// The `COM_QUERY` command byte, followed by the statement.
const COMMIT_REQUEST: &str = "\x03COMMIT";

const BUFFER_BYTES: usize = 64 * 1024;

/// Like [`start_proxy`], with an error packet as the replacement.
async fn start_failing_proxy(shop: &Shop, statement: &'static str, code: u16) -> String {
    // Length, sequence number, marker of an error, code, SQLSTATE and message.
    let error = [&[15, 0, 0, 1, 0xff][..], &code.to_le_bytes(), b"#HY000failed"].concat();
    start_proxy(shop, statement, error).await
}

/// Starts a proxy that forwards all requests, but replaces the response to those that contain `statement` with
/// `packet`. Returns the shop's URL through the proxy.
async fn start_proxy(shop: &Shop, statement: &'static str, packet: Vec<u8>) -> String {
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
    let mut request = vec![0; BUFFER_BYTES];
    let mut response = vec![0; BUFFER_BYTES];
    let mut replace_response = false;

    loop {
        tokio::select! {
            read = client.read(&mut request) => {
                let length = read?;
                if length == 0 {
                    return Ok(());
                }

                replace_response = String::from_utf8_lossy(&request[..length]).contains(statement);
                server.write_all(&request[..length]).await?;
            }
            read = server.read(&mut response) => {
                let length = read?;
                if length == 0 {
                    return Ok(());
                }

                client.write_all(if replace_response { &packet } else { &response[..length] }).await?;
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_error_after_a_commit_is_uncertain_unless_it_means_a_rollback() {
    let world = World::without_broker().await;
    let shop = Shop::open(&world, "mall").await;
    mall::add_due_orders(&shop, 5).await;

    let cases = [
        (ER_CONNECTION_KILLED, Some(Err(OrderError::NoResponse))),
        (CR_SERVER_LOST, Some(Err(OrderError::NoResponse))),
        (ER_ERROR_DURING_COMMIT, Some(Err(OrderError::NoResponse))),
        (ER_QUERY_INTERRUPTED, Some(Err(OrderError::NoResponse))),
        // This error implies a rollback, so the whole call fails and there is no outcome per order.
        (ER_OPTION_PREVENTS_STATEMENT, None),
    ];
    for (order, (code, expected)) in (1001..).zip(cases) {
        let order = id(&order.to_string());
        let (_, loaded) = shop.connector().load(std::slice::from_ref(&order)).await.unwrap();
        let Ok(loaded) = &loaded[&order] else {
            panic!("{loaded:?}")
        };

        let connector = shop.connector_at(&start_failing_proxy(&shop, COMMIT_REQUEST, code).await);
        let result = connector.close(&[(order.clone(), loaded.revision.clone())], None).await;

        let outcome = result.ok().map(|(_, outcomes)| outcomes[&order].clone());
        assert_eq!(outcome, expected, "{code}");
    }
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn session_statements_are_not_prepared_and_an_outdated_server_is_reported() {
    let world = World::without_broker().await;
    let shop = Shop::open_with_log(&world, "mall").await;
    mall::add_due_orders(&shop, 100).await;

    let ids: Vec<_> = (1001..=1100).map(|number| id(&number.to_string())).collect();
    assert_eq!(close(&shop.connector(), &ids).await, vec![Ok(Closed { at: None }); 100]);
    assert!(shop.prepared_executions("select %").await > 0);
    for pattern in ["set %", "show %", "do %"] {
        assert_eq!(shop.prepared_executions(pattern).await, 0, "{pattern}");
    }

    // An outdated server lacks the variable for the statement timeout.
    let url = start_failing_proxy(&shop, "_time = 30", ER_UNKNOWN_SYSTEM_VARIABLE).await;
    let error = shop.connector_at(&url).ready().await.unwrap_err().to_string();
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
    let connector = shop.connector_at(&start_proxy(&shop, "update pms_sku_stock", last_result).await);

    let error = try_close(&connector, &[id("104")]).await.unwrap_err();

    assert!(error.text.contains("1 result for 2 statements"), "{error}");

    // The update is not sent again. `concat` keeps this query from matching itself in the log.
    let sent = "select 1 from mysql.general_log where argument like concat('%update ', 'pms_sku_stock%')";
    assert!(shop.query_column(sent).await.len() <= 1);
    assert_eq!(shop.tables().await, before);
    world.close().await;
}

/// Starts a proxy that lets each client log in, and then sends the queries of all clients to the first one's session.
/// Returns the shop's URL through the proxy, and the text of all queries.
async fn start_sharing_proxy(shop: &Shop) -> (String, Arc<Mutex<String>>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("mysql://root@{}/mall?sslmode=disable", listener.local_addr().unwrap());
    let port = shop.server.port;
    let queries = Arc::new(Mutex::new(String::new()));

    let log = Arc::clone(&queries);
    tokio::spawn(async move {
        let mut shared = None;
        while let Ok((client, _)) = listener.accept().await {
            let own = Arc::new(Mutex::new(TcpStream::connect(("127.0.0.1", port)).await.unwrap()));
            let shared = Arc::clone(shared.get_or_insert_with(|| Arc::clone(&own)));
            tokio::spawn(share(client, own, shared, Arc::clone(&log)));
        }
    });
    (url, queries)
}

/// Relays requests and responses in turn. The server sends each of these short responses in one piece.
async fn share(
    mut client: TcpStream,
    own: Arc<Mutex<TcpStream>>,
    shared: Arc<Mutex<TcpStream>>,
    log: Arc<Mutex<String>>,
) -> std::io::Result<()> {
    let mut buffer = vec![0; BUFFER_BYTES];
    let mut session = &own;

    loop {
        let length = session.lock().await.read(&mut buffer).await?;
        client.write_all(&buffer[..length]).await?;

        let length = client.read(&mut buffer).await?;
        match buffer[..length] {
            // The sequence number 0 begins a command, and 3 is `COM_QUERY`.
            [_, _, _, 0, 3, ..] => session = &shared,
            [] | [_, _, _, 0, ..] => return Ok(()),
            _ => {}
        }

        *log.lock().await += &String::from_utf8_lossy(&buffer[..length]);
        session.lock().await.write_all(&buffer[..length]).await?;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_proxy_that_shares_sessions_is_rejected_before_it_gets_a_session_variable() {
    let world = World::without_broker().await;
    let shop = Shop::open(&world, "mall").await;
    let (url, queries) = start_sharing_proxy(&shop).await;

    let error = shop.connector_at(&url).ready().await.unwrap_err().to_string();

    assert!(error.contains("turn off its transaction pooling"), "{error}");
    let queries = queries.lock().await.to_lowercase();
    let mut settings = queries.split("set ").skip(1);
    assert!(
        settings.all(|rest| rest.starts_with("names") || rest.starts_with('@')),
        "{queries}"
    );
    world.close().await;
}

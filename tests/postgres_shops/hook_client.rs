//! Requests to a shop's hook, the interpretation of its responses, and the rotation of its key.

use std::sync::Arc;
use std::time::Duration;

use connector::{Hook as _, HookAction, HookFailure, HookResponse, Reach};
use hook_client::{HookClient, HookKeys};
use serde_json::json;
use support::finding::{Code, Finding};
use tempfile::NamedTempFile;
use tests::{ENDPOINT_KEY, HOOK_KEY, Receiver, Reply, eventually, is_signed_with};
use tokio::net::{TcpListener, TcpSocket};

use crate::shop::id;

const TIMEOUT: Duration = Duration::from_mins(1);

fn client(url: &str) -> HookClient {
    client_with(url, HookKeys::new(&HOOK_KEY.into(), None).unwrap())
}

fn client_with(url: &str, keys: HookKeys) -> HookClient {
    let _ = network::tls::provider().install_default();
    HookClient::new(url, "shop.orders", Arc::new(keys), TIMEOUT).unwrap()
}

async fn close(client: &HookClient) -> HookResponse {
    let deadline = "2026-11-22T08:30:00Z".parse().unwrap();
    client
        .call(&id("42"), &HookAction::Close(deadline, Vec::new()), TIMEOUT)
        .await
}

/// Calls a server that accepts the connection and stays silent, and lets the clock jump to the time limit.
async fn call_silent_server(scheme: &str) -> HookResponse {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let client = client(&format!("{scheme}://{}/", listener.local_addr().unwrap()));
    let call = tokio::spawn(async move { close(&client).await });

    let (stream, _) = listener.accept().await.unwrap();
    stream.peek(&mut [0]).await.unwrap();
    tokio::time::pause();
    call.await.unwrap()
}

#[tokio::test]
async fn a_retry_has_the_same_id_and_a_new_connection() {
    let hook = Receiver::start().await;
    let client = client(&hook.url().replace("127.0.0.1", "localhost"));

    for _ in 0..2 {
        assert_eq!(close(&client).await, HookResponse::Accepted(204));
    }

    let requests = hook.received();
    let expected = json!({ "id": requests[0].header("webhook-id"), "action": "close", "order_id": "42", "trades": [] });
    for request in &requests {
        assert_eq!(request.event(), expected);
        assert_eq!(request.header("content-type"), "application/json");
        assert_eq!(request.target, "/hooks?key=of-the-shop");
        assert!(is_signed_with(request, HOOK_KEY));
    }
    assert_eq!(hook.connection_count(), 2);
}

#[tokio::test]
async fn a_request_without_a_response_is_unknown_and_not_repeated() {
    let hook = Receiver::start().await;
    hook.respond_with(|_| Reply::Disconnect);

    let response = close(&client(&hook.url())).await;

    assert!(matches!(response, HookResponse::Unknown(_)), "{response:?}");
    assert!(!format!("{response:?}").contains("of-the-shop"), "{response:?}");
    assert_eq!(hook.received().len(), 1);
}

#[tokio::test]
async fn a_timeout_after_the_request_is_unknown() {
    assert_eq!(call_silent_server("http").await, HookResponse::timed_out(TIMEOUT));
}

#[tokio::test]
async fn a_timeout_of_the_tls_handshake_is_a_failure() {
    let cause = "cannot connect: timed out".to_owned();
    let failure = HookFailure {
        cause,
        reach: Reach::Nowhere,
    };
    assert_eq!(call_silent_server("https").await, HookResponse::Failed(failure));
}

#[tokio::test]
async fn a_closed_port_is_a_failure() {
    let reserved = TcpSocket::new_v4().unwrap();
    reserved.bind(([127, 0, 0, 1], 0).into()).unwrap();

    let response = close(&client(&format!("http://{}/", reserved.local_addr().unwrap()))).await;

    assert!(matches!(response, HookResponse::Failed(_)), "{response:?}");
}

#[tokio::test]
async fn a_redirect_is_named_and_not_followed() {
    let hook = Receiver::start().await;
    hook.respond_with(|_| Reply::Status(308, vec![("location", "/hooks/?key=secret".to_owned())], Duration::ZERO));

    let target = hook.url_of("/hooks/");
    let cause = format!("HTTP 308 (a redirect to {target}, which Overdue does not follow)");
    let failure = HookFailure {
        cause,
        reach: Reach::Server,
    };
    assert_eq!(close(&client(&hook.url())).await, HookResponse::Failed(failure));
    assert_eq!(hook.received().len(), 1);
}

#[tokio::test]
async fn only_a_client_error_counts_as_the_rejection_of_a_signature() {
    let hook = Receiver::start().await;
    let client = client(&hook.url());
    let codes = |findings: &[Finding]| findings.iter().map(|finding| finding.code).collect::<Vec<_>>();

    for ([valid, wrong, missing], verified, not_verified, failed) in [
        ([200, 401, 400], 3, 0, None),
        ([200, 401, 500], 2, 1, None),
        ([200, 429, 302], 1, 2, None),
        ([200, 408, 504], 1, 2, None),
        ([200, 204, 401], 1, 0, Some(Code::HookSignatureIgnored)),
        ([200, 401, 200], 2, 0, Some(Code::HookSignatureIgnored)),
        ([401, 401, 401], 0, 0, Some(Code::HookPingFailed)),
        ([503, 401, 401], 0, 0, Some(Code::HookPingFailed)),
    ] {
        hook.respond_with(move |request| match request.header("webhook-signature") {
            "" => Reply::status(missing),
            _ if is_signed_with(request, HOOK_KEY) => Reply::status(valid),
            _ => Reply::status(wrong),
        });

        let evidence = client.ping().await;

        assert_eq!(evidence.verified.len(), verified, "{evidence:#?}");
        assert_eq!(evidence.not_verified.len(), not_verified, "{evidence:#?}");
        assert_eq!(codes(&evidence.failed), failed.as_slice(), "{evidence:#?}");
    }
}

#[tokio::test]
async fn a_broken_key_file_keeps_the_key_and_a_changed_one_replaces_it() {
    let hook = Receiver::start().await;
    let file = NamedTempFile::new().unwrap();
    let client = client_with(&hook.url(), HookKeys::new(&HOOK_KEY.into(), Some(file.path())).unwrap());
    let signing_keys = async || {
        close(&client).await;
        let request = hook.received().pop().unwrap();
        [HOOK_KEY, ENDPOINT_KEY].map(|key| is_signed_with(&request, key))
    };

    std::fs::write(&file, "whsec_half").unwrap();
    assert_eq!(signing_keys().await, [true, false]);

    let both = format!("\u{feff}{HOOK_KEY}\r\n{ENDPOINT_KEY}\r\n");
    let utf16: Vec<u8> = both.encode_utf16().flat_map(u16::to_le_bytes).collect();
    std::fs::write(&file, utf16).unwrap();
    eventually("both keys sign", async || signing_keys().await == [true, true]).await;

    std::fs::write(&file, ENDPOINT_KEY).unwrap();
    eventually("only the new key signs", async || signing_keys().await == [false, true]).await;
}

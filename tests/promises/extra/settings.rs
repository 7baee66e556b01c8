//! Proxy settings for outgoing HTTP requests.

use tests::{World, use_own_resolver};

#[tokio::test(flavor = "multi_thread")]
async fn requests_use_the_http_proxy_and_errors_name_it() {
    let world = World::new().await;

    let mut verify = world.command(&["topology", "verify"]);
    // Nothing listens on port 9, so the request fails at the proxy.
    verify
        .env("OVERDUE_MANAGEMENT_URL", "http://user:secret@broker.test:9")
        .env("HTTP_PROXY", "http://127.0.0.1:9")
        .env("http_proxy", "http://127.0.0.1:9");
    let output = use_own_resolver(&mut verify).output().await.unwrap();

    let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(printed.contains("through the proxy 127.0.0.1:9"), "{printed}");
    assert!(!printed.contains("secret"), "{printed}");

    world.close().await;
}

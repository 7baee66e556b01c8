//! Settings that name other machines.

use tests::{World, use_own_resolver};

#[tokio::test(flavor = "multi_thread")]
async fn other_machines_are_called_through_the_proxy_and_errors_name_it() {
    let world = World::new().await;
    let mut verify = world.command(&["topology", "verify"]);
    // Nothing listens there.
    verify
        .env("OVERDUE_MANAGEMENT_URL", "http://user:secret@broker.test:9")
        .env("HTTP_PROXY", "http://127.0.0.1:9")
        .env("http_proxy", "http://127.0.0.1:9");
    let output = use_own_resolver(&mut verify).output().await.unwrap();
    let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(
        said.contains("through the proxy 127.0.0.1:9") && !said.contains("secret"),
        "{said}"
    );
    world.close().await;
}

//! Access to the console: passwords, roles, trusted proxies, and protection against cross-site requests.

use std::time::Duration;

use console::{Action, PAGES};
use reqwest::{Method, StatusCode};
use tests::World;

use super::stage::{OPERATOR, TestConsole, VIEWER, park_messages, status_of, with_form};

#[tokio::test(flavor = "multi_thread")]
async fn viewer_cannot_change_anything_and_attempts_are_recorded() {
    let world = World::new().await;
    let console = TestConsole::start(&world).await;
    world.add_stock("tea", 5).await;
    let order = world.create_order("tea", Duration::from_secs(3600)).await;
    park_messages(&world, 1, "p").await;

    // One form with the fields of all actions.
    let form = [
        ("order", order.id.as_str()),
        ("minutes", "5"),
        ("id", "1"),
        ("reason", "not_json"),
        ("until", "99"),
        ("kind", "gateway"),
        ("name", "wechat"),
        ("note", "x"),
    ];
    for &action in Action::ALL {
        let response = console.post_action(VIEWER, action.slug(), &form).await;
        assert_eq!(response.status(), StatusCode::FORBIDDEN, "{}", action.slug());

        let rejections = format!(
            "select count(*) from operator_actions
             where operator = 'bob' and role = 'look' and state = 'refused' and action = '{}'",
            action.name()
        );
        assert_eq!(world.query_i64(&rejections).await, 1, "{}", action.name());
    }

    // The viewer can read every page, but no page accepts another method than GET.
    for page in PAGES {
        let page = &page.replace("A-1", order.id.as_str());
        let status = status_of(console.request(Method::GET, page, VIEWER)).await;
        assert!(status.is_success(), "{page}: {status}");

        for method in [Method::POST, Method::PUT, Method::DELETE, Method::PATCH] {
            let request = console.request(method.clone(), page, VIEWER);
            let status = status_of(with_form(request, &form)).await;
            let is_rejected = matches!(status, StatusCode::FORBIDDEN | StatusCode::METHOD_NOT_ALLOWED);
            assert!(is_rejected, "{method} {page}: {status}");
        }
    }

    assert_eq!(world.status(&order.id).await, "pending");
    let changed_messages = "select count(*) from parked where state <> 'held'";
    assert_eq!(world.query_i64(changed_messages).await, 0);
    let accepted_actions = "select count(*) from operator_actions where state <> 'refused'";
    assert_eq!(world.query_i64(accepted_actions).await, 0);
    assert_eq!(world.query_i64("select count(*) from probes").await, 0);
    assert_eq!(world.query_i64("select count(*) from checks").await, 0);

    let page = console.page("/console/actions").await;
    assert!(page.contains("Close order"), "{page}");
    assert!(page.contains("refused"), "{page}");
    assert!(page.contains("bob (look)"), "{page}");

    console.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_credentials_and_cross_site_requests_are_rejected() {
    let world = World::new().await;
    let console = TestConsole::start(&world).await;

    let anonymous = || console.get_anonymously("/console");
    assert_eq!(status_of(anonymous()).await, 401);
    assert_eq!(status_of(anonymous().basic_auth("alice", Some("wrong"))).await, 401);
    assert_eq!(status_of(anonymous().basic_auth("nobody", Some("x"))).await, 401);
    let via_untrusted_proxy = anonymous().header("x-forwarded-user", "alice");
    assert_eq!(status_of(via_untrusted_proxy).await, 401);
    assert_eq!(status_of(console.get("/console")).await, 200);

    let action = || console.request(Method::POST, "/console/act/doctor-run", OPERATOR);
    assert_eq!(status_of(action().header("sec-fetch-site", "cross-site")).await, 403);
    assert_eq!(status_of(action().header("origin", "http://evil.example")).await, 403);
    let rejections = "select count(*) from operator_actions where operator = 'alice' and state = 'refused'";
    assert_eq!(world.query_i64(rejections).await, 2);
    assert_eq!(status_of(action().header("sec-fetch-site", "same-origin")).await, 303);

    assert!(!console.process.log_text().contains(OPERATOR.password));

    console.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn trusted_proxy_identifies_the_user_and_the_users_file_sets_the_role() {
    let world = World::new().await;
    let trusted = [("OVERDUE_CONSOLE_TRUST_HEADER", "X-Forwarded-User=127.0.0.1")];
    let console = TestConsole::start_with(&world, &["run", "--only", "console"], &trusted).await;
    let page_for = async |name: &str| {
        let request = console.get_anonymously("/console").header("x-forwarded-user", name);
        request.send().await.unwrap().text().await.unwrap()
    };

    assert!(page_for("alice").await.contains("Operator: alice (act)"));
    assert!(
        page_for("carol").await.contains("Operator: carol (look)"),
        "a user who is not in the file is a viewer"
    );
    assert_eq!(status_of(console.get_anonymously("/console")).await, 401);

    assert!(
        console.page("/console").await.contains("Operator: alice (act)"),
        "a password works too"
    );

    console.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn console_without_users_does_not_start_on_a_public_address() {
    let world = World::new().await;

    let arguments = ["run", "--only", "console", "--listen", "0.0.0.0:0"];
    let output = world.run_cli(&arguments).await;

    assert_eq!(output.status.code(), Some(2), "{output:?}");
    assert!(String::from_utf8_lossy(&output.stderr).contains("OVERDUE_CONSOLE_USERS_FILE"));

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn console_without_users_is_disabled_if_an_api_token_is_set() {
    let world = World::new().await;

    // A token suggests that other hosts connect, perhaps through a proxy.
    let mut command = world.command(&["run", "--listen", "127.0.0.1:0"]);
    command.env("OVERDUE_API_TOKEN", "correct-horse-battery");
    let process = world.start_command(command);

    process.wait_for_log("there is no console at").await;
    let url = format!("{}/console", process.http_base().await);
    assert_eq!(tests::http::get(url).await.unwrap().status(), 404);

    process.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn missing_users_file_is_reported_at_startup() {
    let world = World::new().await;

    let mut command = world.command(&["run", "--only", "console", "--listen", "127.0.0.1:0"]);
    command.env("OVERDUE_CONSOLE_USERS_FILE", "/nowhere/users.toml");
    let output = command.output().await.unwrap();

    assert_eq!(output.status.code(), Some(2));
    assert!(String::from_utf8_lossy(&output.stderr).contains("/nowhere/users.toml"));

    world.close().await;
}

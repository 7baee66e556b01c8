//! Content, escaping and security headers of the console's pages, also during outages.

use std::time::Duration;

use console::PAGES;
use order::OrderId;
use shop::NewOrder;
use tests::{EndpointFile, Proxy, Receiver, Reply, SHOP_KEY, World, endpoint, eventually, simulator};
use url::Url;

use super::order_page::titles;
use super::stage::{OPERATOR, TestConsole, between, park_messages, redirect_path, status_of};

#[tokio::test(flavor = "multi_thread")]
async fn order_history_shows_operator_close_late_payment_and_refund() {
    let world = World::with_timeouts(&["2s"]).await;
    let simulator = simulator().await;
    world.add_stock("tea", 5).await;
    let environment = tests::wechat_environment(&simulator);
    let environment: Vec<(&str, &str)> = environment
        .iter()
        .map(|(name, value)| (*name, value.as_str()))
        .collect();
    let console = TestConsole::start_with(&world, &["run"], &environment).await;

    let order = world.order_at_gateway(&simulator, &[]).await;
    let path = format!("/console/orders/{}", order.id);
    let form = [("order", order.id.as_str()), ("why", "asked by phone")];
    console.perform("order-close", &form).await;
    world.wait_for_status(&order.id, "closed").await;
    // Wait until the gateway query is recorded, so that it precedes the next steps.
    console.wait_for_text(&path, "gateway queried").await;

    // The customer pays although the order is closed.
    simulator.ledger().pay_closed(order.id.as_str());
    let (headers, body) = simulator.notification(order.id.as_str());
    let notify = console
        .client
        .post(format!("{}/payments/wechat/notify", console.base))
        .headers(headers)
        .body(body);
    assert!(tests::http::deliver(notify).await.status().is_success());
    let refunded = "select count(*) from refunds where state = 'succeeded'";
    eventually("the refund succeeds", async || world.query_i64(refunded).await == 1).await;

    for step in [
        "order created",
        "gateway queried",
        "asked by phone",
        "deadline changed",
        "Close order",
        "alice",
        "notification",
        "refund recorded",
        "refund succeeded",
        "event published",
        "payment.late",
        "payment.refunded",
        "Nothing to do.",
    ] {
        console.wait_for_text(&path, step).await;
    }

    let history = titles(&console.page(&path).await, "trail");
    let steps = [
        "order created",
        "gateway queried",
        "closed",
        "payment notification",
        "refund recorded",
    ];
    let positions = steps.map(|step| history.iter().position(|title| title == step).expect(step));
    assert!(positions.is_sorted(), "{history:?}");

    console.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn order_ids_with_special_characters_have_a_page() {
    let world = World::new().await;
    world.add_stock("tea", 50).await;
    let console = TestConsole::start(&world).await;

    for id in [".", "..", "a.b", "a:b", "close", "list", "-", "~x"] {
        let new = NewOrder {
            id: OrderId::new(id).unwrap(),
            ..world.new_order(&[("tea", 1)], Duration::from_secs(3600))
        };
        world.create(&new).await.unwrap();

        // Follow the redirect as a browser does, which resolves `.` and `..` in a path.
        let response = console
            .get(&format!("/console/orders?id={}", id.replace(':', "%3A")))
            .send()
            .await
            .unwrap();
        let page = console.page(&redirect_path(&response)).await;
        assert!(page.contains("order created"), "{id}: {page}");
        assert!(page.contains(&format!("Order {id}")), "{id}: {page}");
    }

    // Unknown and malformed IDs cause no server error and are escaped.
    for encoded_id in [
        "SO%2F2024%2F001",
        "%23x",
        "%3Cscript%3E",
        "%E8%AE%A2%E5%8D%95",
        "a%00b",
        "%FF",
    ] {
        let response = console
            .get(&format!("/console/orders/{encoded_id}"))
            .send()
            .await
            .unwrap();
        let status = response.status();
        let page = response.text().await.unwrap();
        assert!(
            status.as_u16() < 500 && !page.contains("<script>x") && !page.contains("<script></"),
            "{encoded_id}: {status}"
        );
    }

    let page = console.page("/console/orders?id=SO%2F2024%2F001").await;
    assert!(
        page.contains("No recorded order, payment or refund has the number SO/2024/001"),
        "{page}"
    );
    assert!(console.page("/console/orders?id=a").await.contains(">a.b</a>"));

    console.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn overview_diagram_links_each_part_to_its_page() {
    let world = World::new().await;
    let console = TestConsole::start(&world).await;

    let page = console.page("/console/system").await;
    let diagram = between(&page, "<svg", "</svg>");

    for (part, path) in [
        ("Outbox", "/console/processes"),
        ("Lanes", "/console/lanes"),
        ("Buffered in memory", "/console/processes"),
        ("Closed", "/console/orders?show=closed"),
        ("Paid", "/console/gateways"),
        ("Parked", "/console/parked"),
    ] {
        let link = format!("<a href=\"{}\"", path.trim_start_matches("/console/"));
        let is_linked = diagram
            .split("</a>")
            .any(|card| card.contains(&link) && card.contains(&format!(">{part}<")));
        assert!(is_linked, "{part} does not lead to {path}: {diagram}");
        assert!(status_of(console.get(path)).await.is_success(), "{path}");
    }

    console.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn untrusted_text_is_escaped() {
    let world = World::new().await;
    let console = TestConsole::start(&world).await;

    let payload = "<img src=x onerror=alert(1)>\u{202e}\"'";
    sqlx::query(
        "insert into parked (reason, detail, orders, routing_key, headers, body, fingerprint, first_at, last_at)
         values ($1, $1, array[$1], $1, jsonb_build_object($1, $1), convert_to($1, 'UTF8'), 'x', now(), now())",
    )
    .bind(payload)
    .execute(&world.pool)
    .await
    .unwrap();
    console
        .post_action(OPERATOR, "endpoint-stop", &[("name", "shop"), ("note", payload)])
        .await;
    console.post_action(OPERATOR, "order-look", &[("order", payload)]).await;

    let message_path = format!("/console/parked/{}", world.query_i64("select id from parked").await);
    for path in [
        "/console",
        "/console/system",
        "/console/parked",
        "/console/parked/list",
        &message_path,
        "/console/gateways",
        "/console/actions",
    ] {
        let page = console.page(path).await;
        assert!(!page.contains("<img src=x"), "{path}: {page}");
        assert!(!page.contains('\u{202e}'), "{path}: {page}");
    }

    for path in [&message_path, "/console/actions"] {
        let page = console.page(path).await;
        assert!(page.contains("img src=x onerror"), "{path} omits the text: {page}");
    }

    console.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn every_page_has_security_headers_and_is_not_cached() {
    let world = World::new().await;
    let console = TestConsole::start(&world).await;

    for path in PAGES
        .into_iter()
        .chain(["/console/nowhere", "/console/assets/console.js"])
    {
        let response = console.get(path).send().await.unwrap();
        let header = |name: &str| {
            response
                .headers()
                .get(name)
                .map(|value| value.to_str().unwrap().to_owned())
                .unwrap_or_default()
        };

        let policy = header("content-security-policy");
        assert!(policy.starts_with("default-src 'none'"), "{path}: {policy}");
        assert!(!policy.contains("unsafe"), "{path}: {policy}");
        assert_eq!(header("referrer-policy"), "same-origin");
        assert_eq!(header("x-content-type-options"), "nosniff");
        assert_eq!(
            header("cache-control").contains("no-store"),
            !path.contains("assets"),
            "{path}"
        );

        let page = response.text().await.unwrap();
        let has_inline_code = page.contains("<script>")
            || page.contains(" style=")
            || page.contains(" onclick=")
            || page.contains("<style");
        assert!(path.contains("assets") || !has_inline_code, "{path}");
    }

    assert_eq!(console.get("/console/nowhere").send().await.unwrap().status(), 404);

    console.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn database_outage_is_shown_with_its_start_and_the_last_known_state() {
    let mut world = World::new().await;

    // Only the console connects through the proxy.
    let mut url: Url = world.database_url.parse().unwrap();
    let server = format!("{}:{}", url.host_str().unwrap(), url.port().unwrap_or(5432));
    let proxy = Proxy::to(&server).await;
    let direct = world.database_url.clone();
    url.set_port(Some(proxy.port())).unwrap();
    world.database_url = url.to_string();
    let console = TestConsole::start_with(&world, &["run", "--only", "console,sweep"], &[]).await;
    world.database_url = direct;

    park_messages(&world, 2, "k").await;
    console.wait_for_text("/console/system", "Parked messages: 6").await;

    proxy.cut();
    console.wait_for_text("/console", "No response from the database").await;
    let page = console.page("/console/system").await;
    assert!(
        page.contains("Parked messages: 6") && page.contains("since <time"),
        "the last known state is shown: {page}"
    );
    assert!(!page.contains("No problems"), "the current state is unknown");
    assert!(console.page("/console").await.contains("problems may be missing"));
    assert!(
        !console.page("/console/orders/A-1").await.contains("Nothing to do"),
        "the order's next step is unknown"
    );

    let response = console.post_action(OPERATOR, "doctor-run", &[]).await;
    assert_eq!(response.status(), 409, "an action that cannot be recorded is rejected");

    proxy.restore();
    eventually("the database is back", async || {
        !console.page("/console").await.contains("No response from the database")
    })
    .await;

    console.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn open_circuit_of_an_endpoint_is_shown_and_probed_on_request() {
    let world = World::new().await;
    world.add_stock("tea", 50).await;
    let receiver = Receiver::start().await;
    receiver.respond_with(|_| Reply::status(503));
    let file = EndpointFile::create(&world, &[endpoint("shop", &receiver.url(), "concurrency = 16")]);
    let output = world.run_cli(&["topology", "declare", "--webhooks", file.path()]).await;
    assert!(output.status.success());
    let console = TestConsole::start_with(&world, &["run", "--webhooks", file.path()], &[]).await;

    // The failed deliveries of 21 events open the circuit.
    let order = world.create_order("tea", Duration::from_millis(300)).await;
    for _ in 0..20 {
        world.create_order("tea", Duration::from_millis(300)).await;
    }
    console
        .wait_for_text("/console/gateways", "failing, deliveries paused")
        .await;
    console
        .wait_for_text("/console", "Events do not reach the webhook shop")
        .await;

    // The endpoint recovers. Without the operator, the next probe would be a minute later.
    receiver.respond_with(|_| Reply::status(204));
    console
        .perform("circuit-probe", &[("kind", "endpoint"), ("name", "shop")])
        .await;
    console.wait_for_text("/console/gateways", "delivering").await;
    eventually("deliveries resume", async || receiver.received().len() > 21).await;
    let delivered = "select count(*) from order_trail where step = 'delivered'";
    eventually("deliveries are recorded", async || world.query_i64(delivered).await > 0).await;
    console
        .wait_for_text(&format!("/console/orders/{}", order.id), "webhook failed")
        .await;
    console.stop().await;

    // Without a process in the webhooks role there is no circuit to show, so the page reports the endpoint's queue.
    world.execute("delete from processes").await;
    let console = TestConsole::start_with(
        &world,
        &["run", "--only", "relay,worker,sweep,console", "--webhooks", file.path()],
        &[],
    )
    .await;
    world.create_order("tea", Duration::from_millis(300)).await;
    console.wait_for_text("/console", "overdue.v1.webhook.shop").await;
    assert!(!console.page("/console").await.contains("Nothing needs attention"));

    console.stop().await;
    world.close().await;
}

/// The order may exist in the shop's service although Overdue has not loaded it.
#[tokio::test(flavor = "multi_thread")]
async fn remote_order_that_was_never_loaded_is_not_reported_as_unknown() {
    let world = World::new().await;
    let environment = [
        ("OVERDUE_SHOP_URL", "http://127.0.0.1:9/shop"),
        ("OVERDUE_SHOP_SECRET", SHOP_KEY.1),
    ];
    let console = TestConsole::start_with(&world, &["run", "--only", "console"], &environment).await;

    let page = console.page("/console/orders/A-1").await;
    assert!(page.contains("cannot be read from the shop now"), "{page}");

    console.stop().await;
    world.close().await;
}

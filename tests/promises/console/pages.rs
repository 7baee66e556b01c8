//! What the pages tell.

use std::time::Duration;

use console::PAGES;
use order::OrderId;
use shop::NewOrder;
use tests::{EndpointFile, Proxy, Receiver, Reply, SHOP_KEY, World, endpoint, eventually, simulator};
use url::Url;

use super::order_page::titles;
use super::stage::{ACTS, Stage, park, redirect};

#[tokio::test(flavor = "multi_thread")]
async fn the_story_of_an_order_has_its_late_payment_and_its_refund_and_who_did_what() {
    let (world, simulator) = (World::with_timeouts(&["2s"]).await, simulator().await);
    world.add_stock("tea", 5).await;
    let environment = tests::wechat_environment(&simulator);
    let environment: Vec<(&str, &str)> = environment
        .iter()
        .map(|(name, value)| (*name, value.as_str()))
        .collect();
    let stage = Stage::with(&world, &["run"], &environment).await;
    let order = world.order_at_gateway(&simulator, &[]).await;
    let path = format!("/console/orders/{}", order.id);
    stage
        .done(
            "order-close",
            &[("order", order.id.as_str()), ("why", "asked by phone")],
        )
        .await;
    world.wait_for_status(&order.id, "closed").await;
    // What the gateway has said is on record before anything comes after it.
    stage.shows(&path, "gateway queried").await;
    // The customer pays all the same.
    simulator.ledger().pay_closed(order.id.as_str());
    let (headers, body) = simulator.notification(order.id.as_str());
    let notify = stage
        .client
        .post(format!("{}/payments/wechat/notify", stage.base))
        .headers(headers)
        .body(body);
    eventually("the notification is accepted", async || {
        notify.try_clone().unwrap().send().await.unwrap().status().is_success()
    })
    .await;
    eventually("the money is back", async || {
        world
            .query_i64("select count(*) from refunds where state = 'succeeded'")
            .await
            == 1
    })
    .await;
    for step in [
        "order created",
        "gateway queried",
        "payment started",
        "deadline changed",
        "order.close",
        "alice",
        "notification",
        "late payment: refund recorded",
        "refund succeeded",
        "event published",
        "payment.late",
        "payment.refunded",
        "None: the order has ended.",
    ] {
        stage.shows(&path, step).await;
    }
    let history = titles(&stage.page(&path).await, "story");
    let steps = [
        "order created",
        "gateway queried",
        "closed",
        "payment notification",
        "late payment: refund recorded",
    ];
    let places = steps.map(|step| history.iter().position(|title| title == step).expect(step));
    assert!(places.is_sorted(), "{history:?}");
    stage.end().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn whatever_an_id_has_in_it_has_a_page() {
    let world = World::new().await;
    world.add_stock("tea", 50).await;
    let stage = Stage::new(&world).await;
    for id in [".", "..", "a.b", "a:b", "close", "list", "-", "~x"] {
        let Ok(order) = OrderId::new(id) else { continue };
        let new = NewOrder {
            id: order,
            ..world.new_order(&[("tea", 1)], Duration::from_secs(3600))
        };
        world.create(&new).await.unwrap();
        // As a browser goes: a segment of dots leads up.
        let found = stage
            .get(&format!("/console/orders?id={}", id.replace(':', "%3A")))
            .send()
            .await
            .unwrap();
        let page = stage.page(&redirect(&found)).await;
        assert!(
            page.contains("order created") && page.contains(&format!("Order {id}")),
            "{id}: {page}"
        );
    }
    // What can be no ID is told of, whatever is in it.
    for odd in [
        "SO%2F2024%2F001",
        "%23x",
        "%3Cscript%3E",
        "%E8%AE%A2%E5%8D%95",
        "a%00b",
        "%FF",
    ] {
        let response = stage.get(&format!("/console/orders/{odd}")).send().await.unwrap();
        let (status, page) = (response.status(), response.text().await.unwrap());
        assert!(
            status.as_u16() < 500 && !page.contains("<script>x") && !page.contains("<script></"),
            "{odd}: {status}"
        );
    }
    let page = stage.page("/console/orders?id=SO%2F2024%2F001").await;
    assert!(page.contains("No order ID begins with SO/2024/001"), "{page}");
    assert!(stage.page("/console/orders?id=a").await.contains("Search results"));
    stage.end().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_picture_on_the_first_page_links_each_part_to_its_page_without_a_script() {
    let world = World::new().await;
    let stage = Stage::new(&world).await;
    let page = stage.page("/console").await;
    let picture = page
        .split("<svg")
        .nth(1)
        .and_then(|rest| rest.split("</svg>").next())
        .expect("a picture");
    for (part, path) in [
        ("Outbox", "/console/processes"),
        ("Lanes", "/console/lanes"),
        ("Held in memory", "/console/processes"),
        ("Closed", "/console/orders?show=closed"),
        ("Paid", "/console/gateways"),
        ("Parked", "/console/parked"),
    ] {
        let link = format!("<a href=\"{}\"", path.trim_start_matches('/'));
        let is_linked = picture
            .split("</a>")
            .any(|card| card.contains(&link) && card.contains(&format!(">{part}<")));
        assert!(is_linked, "{part} does not lead to {path}: {picture}");
        assert!(stage.get(path).send().await.unwrap().status().is_success(), "{path}");
    }
    stage.end().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn what_others_write_is_text_and_nothing_else() {
    let world = World::new().await;
    let stage = Stage::new(&world).await;
    let evil = "<img src=x onerror=alert(1)>\u{202e}\"'";
    sqlx::query(
        "insert into parked (reason, detail, orders, routing_key, headers, body, fingerprint, first_at, last_at)
         values ($1, $1, array[$1], $1, jsonb_build_object($1, $1), convert_to($1, 'UTF8'), 'x', now(), now())",
    )
    .bind(evil)
    .execute(&world.pool)
    .await
    .unwrap();
    stage
        .act(ACTS, "endpoint-stop", &[("name", "shop"), ("note", evil)])
        .await;
    stage.act(ACTS, "order-look", &[("order", evil)]).await;
    let message = format!("/console/parked/{}", world.query_i64("select id from parked").await);
    for path in [
        "/console",
        "/console/parked",
        "/console/parked/list",
        &message,
        "/console/gateways",
        "/console/actions",
    ] {
        let page = stage.page(path).await;
        assert!(
            !page.contains("<img src=x") && !page.contains('\u{202e}'),
            "{path}: {page}"
        );
    }
    stage.end().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn every_page_has_its_policy_and_is_kept_by_nobody() {
    let world = World::new().await;
    let stage = Stage::new(&world).await;
    for path in PAGES
        .into_iter()
        .chain(["/console/nowhere", "/console/assets/console.js"])
    {
        let response = stage.get(path).send().await.unwrap();
        let header = |name: &str| {
            response
                .headers()
                .get(name)
                .map(|value| value.to_str().unwrap().to_owned())
                .unwrap_or_default()
        };
        let policy = header("content-security-policy");
        assert!(
            policy.starts_with("default-src 'none'") && !policy.contains("unsafe"),
            "{path}: {policy}"
        );
        assert_eq!(
            (header("referrer-policy"), header("x-content-type-options")),
            ("same-origin".to_owned(), "nosniff".to_owned())
        );
        assert_eq!(
            header("cache-control").contains("no-store"),
            !path.contains("assets"),
            "{path}"
        );
        let page = response.text().await.unwrap();
        let inline = page.contains("<script>")
            || page.contains(" style=")
            || page.contains(" onclick=")
            || page.contains("<style");
        assert!(path.contains("assets") || !inline, "{path}");
    }
    assert_eq!(stage.get("/console/nowhere").send().await.unwrap().status(), 404);
    stage.end().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn while_the_database_is_away_the_page_says_since_when_and_shows_what_it_knew() {
    let mut world = World::new().await;
    let mut url: Url = world.database_url.parse().unwrap();
    let server = format!("{}:{}", url.host_str().unwrap(), url.port().unwrap_or(5432));
    let proxy = Proxy::to(&server).await;
    let direct = world.database_url.clone();
    url.set_port(Some(proxy.port())).unwrap();
    world.database_url = url.to_string();
    let stage = Stage::with(&world, &["run", "--only", "console,sweep"], &[]).await;
    world.database_url = direct;
    park(&world, 2, "k").await;
    stage.shows("/console", "Parked messages: 2 (not_json)").await;
    proxy.cut();
    stage.shows("/console", "No response from the database").await;
    let page = stage.page("/console").await;
    assert!(
        page.contains("Parked messages: 2 (not_json)") && page.contains("since <time"),
        "what it knew: {page}"
    );
    assert!(!page.contains("No problems"), "it is not known");
    assert!(
        !stage.page("/console/orders/A-1").await.contains("None: the order"),
        "nothing is made up"
    );
    let refused = stage.act(ACTS, "doctor-run", &[]).await;
    assert_eq!(refused.status(), 409, "what cannot be written down is not done");
    proxy.restore();
    eventually("it is back", async || {
        !stage.page("/console").await.contains("No response from the database")
    })
    .await;
    stage.end().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_endpoint_that_was_given_up_is_shown_and_tried_when_an_operator_says_so() {
    let world = World::new().await;
    world.add_stock("tea", 50).await;
    let receiver = Receiver::start().await;
    receiver.respond_with(|_| Reply::status(503));
    let file = EndpointFile::create(&world, &[endpoint("shop", &receiver.url(), "concurrency = 16")]);
    assert!(
        world
            .run_cli(&["topology", "declare", "--webhooks", file.path()])
            .await
            .status
            .success()
    );
    let stage = Stage::with(&world, &["run", "--webhooks", file.path()], &[]).await;
    let order = world.create_order("tea", Duration::from_millis(300)).await;
    for _ in 0..20 {
        world.create_order("tea", Duration::from_millis(300)).await;
    }
    // Another look would be a minute later.
    stage.shows("/console/gateways", "circuit breaker open").await;
    stage
        .shows("/console", "Circuit breaker open for endpoint shop: HTTP 503")
        .await;
    receiver.respond_with(|_| Reply::status(204));
    stage
        .done("circuit-probe", &[("kind", "endpoint"), ("name", "shop")])
        .await;
    stage.shows("/console/gateways", "delivering").await;
    eventually("it is delivered to again", async || receiver.received().len() > 21).await;
    let delivered = "select count(*) from order_trail where step = 'delivered'";
    eventually("deliveries are on record", async || {
        world.query_i64(delivered).await > 0
    })
    .await;
    stage
        .shows(&format!("/console/orders/{}", order.id), "webhook failed")
        .await;
    stage.end().await;
    // Nobody delivers any more, and nobody's circuit tells of it.
    world.execute("delete from processes").await;
    let stage = Stage::with(
        &world,
        &["run", "--only", "relay,worker,sweep,console", "--webhooks", file.path()],
        &[],
    )
    .await;
    world.create_order("tea", Duration::from_millis(300)).await;
    stage.shows("/console", "overdue.v1.webhook.shop").await;
    assert!(!stage.page("/console").await.contains("No problems"));
    stage.end().await;
    world.close().await;
}

/// It may well be in the shop's service.
#[tokio::test(flavor = "multi_thread")]
async fn an_order_of_a_service_that_was_not_seen_here_is_not_called_unknown() {
    let world = World::new().await;
    let elsewhere = [
        ("OVERDUE_SHOP_URL", "http://127.0.0.1:9/shop"),
        ("OVERDUE_SHOP_SECRET", SHOP_KEY.1),
    ];
    let stage = Stage::with(&world, &["run", "--only", "console"], &elsewhere).await;
    for path in ["/console/orders/A-1", "/console/orders?id=A-1"] {
        let page = stage.page(path).await;
        assert!(page.contains("No data about order A-1 yet"), "{page}");
    }
    stage.end().await;
    world.close().await;
}

//! The console in a browser: `browser.mjs` drives Chromium.

use std::process::Stdio;
use std::time::Duration;

use console::PAGES;
use gateway_sim::Simulator;
use serde_json::json;
use tests::{World, env, eventually, repository, simulator};
use tokio::process::Command;
use tokio::time::timeout;

use super::size::furnish;
use crate::console::stage::{ACTS, LOOKS, Stage, park};

/// Whether everything is to be run.
pub(crate) fn all() -> bool {
    std::env::var("OVERDUE_TEST_CONSOLE").is_ok_and(|part| part == "all")
}

async fn browse(stage: &Stage, (name, password): (&str, &str), scenarios: &[&str], more: &[(&str, String)]) {
    let script = repository("tests/promises/console/extra/browser.mjs");
    let mut command = Command::new("node");
    command
        .arg(script)
        .args(scenarios)
        .env("CONSOLE_URL", &stage.base)
        .kill_on_drop(true);
    command.env("CONSOLE_USER", name).env("CONSOLE_PASSWORD", password);
    command
        .env("NODE_PATH", env("NODE_PATH"))
        .env("OVERDUE_TEST_CHROMIUM", env("OVERDUE_TEST_CHROMIUM"));
    command
        .envs(more.iter().map(|(name, value)| (*name, value.as_str())))
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let output = timeout(Duration::from_mins(15), command.output())
        .await
        .expect("the browser ends")
        .expect("node runs");
    let (said, complained) = (
        String::from_utf8_lossy(&output.stdout),
        String::from_utf8_lossy(&output.stderr),
    );
    println!("{said}");
    assert!(output.status.success(), "{said}\n{complained}");
}

/// Totals of the last day, with five minutes in which the relay was down.
const PAST_MINUTES: &str = "
    insert into minute_totals
    select date_trunc('minute', now()) - m * interval '1 minute',
           case when m between 21 and 25 then '{}'
                when m = 20 then array[orders, 0, 0, 0, 0, 0, 0, 0, 0, 0, orders, 4 * orders, 0, 0, 0]
                else array[orders, 1 + m % 2, (m % 9 = 0)::int, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0] end,
           case m when 20 then 298000 else 21 + m % 20 end,
           case when m between 21 and 25 then 0 when m = 20 then 4 * orders else orders * 2 / 3 + m % 5 end,
           case when m > 42 then 24 else 36 end, case when m between 20 and 24 then (25 - m) * 2 * orders else m % 4 end
    from generate_series(1, 1440) m, lateral (select (40 + 12 * sin(m / 200.0) + m * m % 11)::int as orders) per_minute";

/// A console with something on every page.
async fn furnished(world: &World) -> (Stage, Simulator) {
    let simulator = simulator().await;
    let environment = tests::wechat_environment(&simulator);
    let environment: Vec<(&str, &str)> = environment
        .iter()
        .map(|(name, value)| (*name, value.as_str()))
        .collect();
    world.add_stock("tea", 500).await;
    world.execute(PAST_MINUTES).await;
    park(world, 12, "x").await;
    let stage = Stage::with(world, &["run"], &environment).await;
    for number in 0..60 {
        let order = world
            .create_order("tea", Duration::from_millis([200, 1_800_000][number % 10 / 9]))
            .await;
        if number % 20 == 9 {
            world.pay(&order.id, None).await.unwrap();
        }
    }
    let order = world.order_at_gateway(&simulator, &[]).await;
    stage
        .done(
            "order-close",
            &[("order", order.id.as_str()), ("why", "asked by phone")],
        )
        .await;
    world.wait_for_status(&order.id, "closed").await;
    simulator.ledger().pay_closed(order.id.as_str());
    let (headers, body) = simulator.notification(order.id.as_str());
    let notify = stage
        .client
        .post(format!("{}/payments/wechat/notify", stage.base))
        .headers(headers)
        .body(body);
    assert!(notify.send().await.unwrap().status().is_success());
    let waiting = world.new_order(&[("tea", 2)], Duration::from_secs(1800));
    let waiting = shop::NewOrder {
        id: order::OrderId::new("A-1").unwrap(),
        ..waiting
    };
    world.create(&waiting).await.unwrap();
    world
        .execute("select overdue_arm('receipt', 'A-1', now() + interval '2 hours', '{\"sms\":true}')")
        .await;
    world
        .execute("insert into refunds (refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency, reason, state, problem, created_at)
                  values ('overdue-7', 'A-0', 'wechat', 'A-0', '4200001234202611301234567890', 129900, 'CNY', 'the order was closed before', 'needs_person',
                          'the gateway cannot complete it (the customer''s account may be gone); complete it there', now() - interval '5 hours')")
        .await;
    stage.done("doctor-run", &[]).await;
    stage.done("audit-run", &[]).await;
    stage
        .done("endpoint-stop", &[("name", "warehouse"), ("note", "it is being moved")])
        .await;
    (stage, simulator)
}

/// The page of a parked message.
async fn message(world: &World) -> String {
    format!(
        "/console/parked/{}",
        world.query_i64("select min(id) from parked where state = 'held'").await
    )
}

/// Returns the page of the order that was paid too late.
async fn refunded_order(world: &World) -> String {
    let query = sqlx::query_scalar("select order_id from refunds where refund_no <> 'overdue-7' limit 1");
    let id: String = query.fetch_one(&world.pool).await.unwrap();
    format!("/console/orders/{id}")
}

#[tokio::test(flavor = "multi_thread")]
async fn in_a_browser_it_is_whole_readable_and_within_its_policy() {
    let world = World::new().await;
    let (stage, _simulator) = furnished(&world).await;
    let message = message(&world).await;
    let refunded = refunded_order(&world).await;
    let pages: Vec<&str> = PAGES
        .into_iter()
        .chain([
            message.as_str(),
            "/console/parked/list",
            "/console/nowhere",
            "/console/timers?subject=A-1",
        ])
        .chain([
            refunded.as_str(),
            "/console?period=day",
            "/console?period=month",
            "/console/orders?show=parked",
        ])
        .collect();
    let pages = json!(pages).to_string();
    browse(&stage, ACTS, &["look", "renew", "away"], &[("CONSOLE_PAGES", pages)]).await;
    stage.end().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn it_works_without_javascript_and_shows_a_looker_what_is_not_his() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let stage = Stage::new(&world).await;
    park(&world, 3, "x").await;
    let order = world.create_order("tea", Duration::from_secs(3600)).await;
    let order = [("CONSOLE_ORDER", order.id.to_string())];
    browse(&stage, LOOKS, &["looker"], &order).await;
    browse(&stage, ACTS, &["plain"], &order).await;
    stage.end().await;
    world.close().await;
}

/// In both cases the console decides by the header `Origin`, which depends on the page's referrer policy.
#[tokio::test(flavor = "multi_thread")]
async fn buttons_work_without_users_and_over_plain_http_under_a_host_name() {
    let without_users = (&[("OVERDUE_CONSOLE_USERS_FILE", "")][..], ("", ""), "127.0.0.1");
    for (environment, user, host) in [without_users, (&[], ACTS, "console.test")] {
        let world = World::new().await;
        world.add_stock("tea", 5).await;
        let stage = Stage::with(&world, &["run"], environment).await;
        park(&world, 3, "x").await;
        let order = world.create_order("tea", Duration::from_secs(3600)).await;
        let more = [
            ("CONSOLE_ORDER", order.id.to_string()),
            ("CONSOLE_URL", stage.base.replace("127.0.0.1", host)),
        ];
        browse(&stage, user, &["plain"], &more).await;
        stage.end().await;
        world.close().await;
    }
}

/// Heavy: `make test-console` runs it.
#[tokio::test(flavor = "multi_thread")]
async fn sixty_tabs_cost_the_database_no_more_than_one() {
    if !all() {
        return;
    }
    let world = World::new().await;
    furnish(&world).await;
    let stage = Stage::with(&world, &["run", "--only", "console"], &[]).await;
    let commits = format!(
        "select xact_commit from pg_stat_database where datname = '{}'",
        world.vhost
    );
    let before = world.query_i64(&commits).await;
    browse(&stage, ACTS, &["tabs"], &[]).await;
    let cost = world.query_i64(&commits).await - before;
    println!("transactions while sixty tabs renewed themselves: {cost}");
    // They renew themselves three hundred times in ten seconds; each look is some ten statements.
    assert!(cost < 1_500, "{cost} transactions");
    stage.end().await;
    world.close().await;
}

/// Makes the pictures of `docs/console.md` and the README anew: `make test-console`.
#[tokio::test(flavor = "multi_thread")]
async fn the_manual_has_its_pictures() {
    if !all() {
        return;
    }
    let world = World::new().await;
    let (stage, _simulator) = furnished(&world).await;
    let paid = "select coalesce(sum(paid), 0)::bigint from process_minutes";
    eventually("the orders are counted", async || world.query_i64(paid).await == 3).await;
    let shots = json!({ "order": refunded_order(&world).await, "overview": "/console", "orders": "/console/orders" });
    let folder = repository("docs/console");
    let more = [
        ("CONSOLE_SHOTS", shots.to_string()),
        ("CONSOLE_PICTURES", folder.to_str().unwrap().to_owned()),
    ];
    browse(&stage, ACTS, &["pictures"], &more).await;
    stage.end().await;
    world.close().await;
}

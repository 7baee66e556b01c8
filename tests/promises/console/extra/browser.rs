//! The console in a browser: `browser.mjs` drives Chromium.

use std::process::Stdio;
use std::time::Duration;

use console::PAGES;
use gateway_sim::Simulator;
use serde_json::json;
use tests::{World, env, repository, simulator};
use tokio::process::Command;
use tokio::time::timeout;

use crate::console::attention::MANY_PROBLEMS;
use crate::console::stage::{OPERATOR, TestConsole, User, VIEWER, park_messages};

/// Runs these scenarios of `browser.mjs`, which reads its parameters from environment variables.
pub(super) async fn browse(console: &TestConsole, user: User, scenarios: &[&str], variables: &[(&str, String)]) {
    run_script("browser.mjs", console, user, scenarios, variables).await;
}

/// Runs a script of this folder, and panics if it fails.
pub(super) async fn run_script(
    name: &str,
    console: &TestConsole,
    user: User,
    arguments: &[&str],
    variables: &[(&str, String)],
) {
    let script = repository(&format!("tests/promises/console/extra/{name}"));
    let mut command = Command::new("node");
    command
        .arg(script)
        .args(arguments)
        .env("CONSOLE_URL", &console.base)
        .env("CONSOLE_USER", user.name)
        .env("CONSOLE_PASSWORD", user.password)
        .env("NODE_PATH", env("NODE_PATH"))
        .env("OVERDUE_TEST_CHROMIUM", env("OVERDUE_TEST_CHROMIUM"))
        .envs(variables.iter().cloned())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true);

    let output = timeout(Duration::from_mins(15), command.output())
        .await
        .expect("the browser ends")
        .expect("node runs");

    let stdout = String::from_utf8_lossy(&output.stdout);
    let stderr = String::from_utf8_lossy(&output.stderr);
    println!("{stdout}");
    assert!(output.status.success(), "{stdout}\n{stderr}");
}

/// Totals of the last day, with five minutes in which the relay was down.
const PAST_MINUTES: &str = "
    insert into minute_totals (minute, late, late_max_ms, paid, parked_messages, outbox_rows)
    select date_trunc('minute', now()) - m * interval '1 minute',
           case when m between 21 and 25 then '{}'
                when m = 20 then array[orders, 0, 0, 0, 0, 0, 0, 0, 0, 0, orders, 4 * orders, 0, 0, 0]
                else array[orders, 1 + m % 2, (m % 9 = 0)::int, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0] end,
           case m when 20 then 298000 else 21 + m % 20 end,
           case when m between 21 and 25 then 0 when m = 20 then 4 * orders else orders * 2 / 3 + m % 5 end,
           case when m > 42 then 24 else 36 end,
           case when m between 20 and 24 then (25 - m) * 2 * orders else m % 4 end
    from generate_series(1, 1440) m,
         lateral (select (40 + 12 * sin(m / 200.0) + m * m % 11)::int as orders) per_minute";

const REFUND_FOR_OPERATOR: &str = "
    insert into refunds (refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency,
                         reason, state, problem, created_at)
    values ('overdue-7', 'A-0', 'wechat', 'A-0', '4200001234202611301234567890', 129900, 'CNY',
            'the order was closed before', 'needs_person',
            'the gateway cannot complete it (the customer''s account may be gone); complete it there',
            now() - interval '5 hours')";

/// Starts a console that has data on every page.
pub(super) async fn start_with_sample_data(world: &World) -> (TestConsole, Simulator) {
    let simulator = simulator().await;
    let environment = tests::wechat_environment(&simulator);
    let environment: Vec<(&str, &str)> = environment
        .iter()
        .map(|(name, value)| (*name, value.as_str()))
        .collect();

    world.add_stock("tea", 500).await;
    world.execute(PAST_MINUTES).await;
    park_messages(world, 12, "x").await;
    let console = TestConsole::start_with(world, &["run"], &environment).await;

    // Nine of ten orders close immediately. Half of the others are paid.
    for number in 0..60 {
        let timeout_ms = if number % 10 == 9 { 1_800_000 } else { 200 };
        let order = world.create_order("tea", Duration::from_millis(timeout_ms)).await;
        if number % 20 == 9 {
            world.pay(&order.id, None).await.unwrap();
        }
    }

    // An order that is paid after an operator has closed it.
    let order = world.order_at_gateway(&simulator, &[]).await;
    let form = [("order", order.id.as_str()), ("why", "asked by phone")];
    console.perform("order-close", &form).await;
    world.wait_for_status(&order.id, "closed").await;
    simulator.ledger().pay_closed(order.id.as_str());
    let (headers, body) = simulator.notification(order.id.as_str());
    let notify = console
        .client
        .post(format!("{}/payments/wechat/notify", console.base))
        .headers(headers)
        .body(body);
    assert!(tests::http::deliver(notify).await.status().is_success());

    // A pending order with a timer.
    let pending = shop::NewOrder {
        id: order::OrderId::new("A-1").unwrap(),
        ..world.new_order(&[("tea", 2)], Duration::from_secs(1800))
    };
    world.create(&pending).await.unwrap();
    world
        .execute("select overdue_arm('receipt', 'A-1', now() + interval '2 hours', '{\"sms\":true}')")
        .await;

    world.execute(REFUND_FOR_OPERATOR).await;

    console.perform("doctor-run", &[]).await;
    console.perform("audit-run", &[]).await;
    console
        .perform("endpoint-stop", &[("name", "warehouse"), ("note", "it is being moved")])
        .await;

    (console, simulator)
}

async fn parked_message_path(world: &World) -> String {
    let id = world.query_i64("select min(id) from parked where state = 'held'").await;
    format!("/console/parked/{id}")
}

/// Returns the page of the order that was paid too late.
async fn refunded_order_path(world: &World) -> String {
    let query = sqlx::query_scalar("select order_id from refunds where refund_no <> 'overdue-7' limit 1");
    let id: String = query.fetch_one(&world.pool).await.unwrap();
    format!("/console/orders/{id}")
}

#[tokio::test(flavor = "multi_thread")]
async fn pages_render_readably_without_policy_violations() {
    let world = World::new().await;
    let (console, _simulator) = start_with_sample_data(&world).await;

    let message = parked_message_path(&world).await;
    let refunded = refunded_order_path(&world).await;
    let pages: Vec<&str> = PAGES
        .into_iter()
        .chain([
            message.as_str(),
            "/console/parked/list",
            "/console/nowhere",
            "/console/timers?subject=A-1",
            refunded.as_str(),
            "/console/system?period=day",
            "/console/system?period=month",
            "/console/orders/A-0",
            "/console/attention?problem=overdue-7",
            "/console/orders?id=nothing",
            "/console/orders?show=parked",
        ])
        .collect();
    let pages = json!(pages).to_string();

    browse(
        &console,
        OPERATOR,
        &["look", "renew", "away"],
        &[("CONSOLE_PAGES", pages)],
    )
    .await;

    console.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn fifteen_problems_fit_on_a_small_screen() {
    let world = World::new().await;
    world.execute(MANY_PROBLEMS).await;
    let console = TestConsole::start_console_only(&world).await;

    browse(&console, OPERATOR, &["rows"], &[]).await;

    console.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn console_works_without_javascript_and_for_viewers() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let console = TestConsole::start(&world).await;
    park_messages(&world, 3, "x").await;
    let order = world.create_order("tea", Duration::from_secs(3600)).await;
    let variables = [("CONSOLE_ORDER", order.id.to_string())];

    browse(&console, VIEWER, &["looker"], &variables).await;
    browse(&console, OPERATOR, &["plain"], &variables).await;

    console.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn buttons_work_without_a_users_file() {
    let anonymous = User { name: "", password: "" };
    assert_buttons_work(anonymous, "127.0.0.1", &[("OVERDUE_CONSOLE_USERS_FILE", "")]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn buttons_work_over_plain_http_under_a_host_name() {
    assert_buttons_work(OPERATOR, "console.test", &[]).await;
}

/// Covers setups in which the console checks the `Origin` header, which depends on the page's referrer policy.
async fn assert_buttons_work(user: User, host: &str, environment: &[(&str, &str)]) {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let console = TestConsole::start_with(&world, &["run"], environment).await;
    park_messages(&world, 3, "x").await;
    let order = world.create_order("tea", Duration::from_secs(3600)).await;

    let variables = [
        ("CONSOLE_ORDER", order.id.to_string()),
        ("CONSOLE_URL", console.base.replace("127.0.0.1", host)),
    ];
    browse(&console, user, &["plain"], &variables).await;

    console.stop().await;
    world.close().await;
}

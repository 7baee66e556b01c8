//! A shop file whose orders are paid at Stripe.

use gateway_sim::{Simulator, State, stripe_charge_id};
use tests::{Process, World, simulator};

use crate::shop::{NOW, Shop};
use crate::support::process::{skip_wait_for_poll, wait_for_rows, wait_for_search};

const FILE: &str = r#"time_zone = "+08:00"
[orders]
table = "orders"
id = "id"
waiting = "status = 0"
paid = "status = 1"
created = "created"
minutes = 0.05
amount_minor = "100"
currency = "USD"
trades = """
select id as order_id, 'stripe' as gateway, stripe_id as trade_no from orders
where id in (:orders) and stripe_id is not null
"""
paid_with = "charge_id"
[close]
set = "status = 2"
"#;

/// Opens an empty shop with this file, and starts Overdue with the simulator as Stripe.
async fn start_shop(world: &World, simulator: &Simulator, file: &str) -> (Shop, Process) {
    let shop = Shop::open_small(world).await;
    shop.execute("delete from orders; alter table orders add stripe_id text, add charge_id text")
        .await;
    shop.write_file(file, &[]);

    let mut command = shop.command(world, &["run", "--sweep-every", "200ms", "--listen", "127.0.0.1:0"]);
    command
        .envs(simulator.stripe_settings())
        .env("OVERDUE_API_TOKEN", "a-token-for-the-tests");
    let process = world.start_command(command);

    wait_for_search(world).await;
    (shop, process)
}

/// Places order 1, which is paid at Stripe but still pending in the shop.
async fn place_paid_order(shop: &Shop, simulator: &Simulator, currency: &str) {
    simulator.ledger().open("pi_1", 100, currency);
    simulator.ledger().pay("pi_1");
    let insert = format!("insert into orders (id, created, stripe_id) values (1, {NOW}, 'pi_1')");
    shop.execute(&insert).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unpaid_orders_close_and_an_authorized_one_waits_until_the_shop_stores_its_charge() {
    let world = World::new().await;
    let simulator = simulator().await;
    let (shop, process) = start_shop(&world, &simulator, FILE).await;
    let ledger = simulator.ledger();

    ledger.open("cs_unpaid", 100, "USD");
    ledger.open("cs_authorized", 100, "USD");
    ledger.authorize("cs_authorized");
    let insert = format!(
        "insert into orders (id, created, stripe_id)
         values (1, {NOW}, null), (2, {NOW}, 'cs_unpaid'), (3, {NOW}, 'cs_authorized')"
    );
    shop.execute(&insert).await;

    wait_for_rows(&world, 2, "orders where status = 'closed' and id in ('1', '2')").await;
    wait_for_rows(&world, 1, "payments where under_way_at is not null").await;
    assert_eq!(ledger.trade("cs_unpaid").unwrap().state, State::Closed);

    // The shop captures the authorization.
    let charge = stripe_charge_id("cs_authorized");
    let update = format!("update orders set status = 1, charge_id = '{charge}' where id = 3");
    shop.execute(&update).await;
    assert!(ledger.pay("cs_authorized"));
    wait_for_rows(&world, 1, "received_payments where outcome = 'applied'").await;

    assert_eq!(world.query_i64("select count(*) from refunds").await, 0);

    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_event_that_arrives_before_the_shop_records_the_payment_needs_no_redelivery() {
    let world = World::new().await;
    let simulator = simulator().await;
    let file = FILE.replace("minutes = 0.05", "minutes = 30");
    let (shop, process) = start_shop(&world, &simulator, &file).await;
    place_paid_order(&shop, &simulator, "USD").await;
    wait_for_rows(&world, 1, "payments where trade_no = 'pi_1'").await;

    let (headers, body) = simulator.stripe_notification("pi_1");
    let url = format!("{}/payments/stripe/notify", process.http_base().await);
    tests::http::client()
        .post(url)
        .headers(headers)
        .body(body)
        .send()
        .await
        .unwrap();
    wait_for_rows(&world, 1, "received_payments where reason = 'missed_by_shop'").await;

    shop.execute("update orders set status = 1").await;
    skip_wait_for_poll(&world).await;
    wait_for_rows(&world, 1, "received_payments where outcome = 'applied'").await;

    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_payment_in_ugx_pays_its_order_when_an_operator_accepts_it() {
    let world = World::new().await;
    let simulator = simulator().await;
    let file = FILE.replace("USD", "UGX") + "[payment]\nset = 'status = 1'\n";
    let (shop, process) = start_shop(&world, &simulator, &file).await;

    place_paid_order(&shop, &simulator, "UGX").await;
    wait_for_rows(&world, 1, "refunds where state = 'needs_person'").await;

    let accepted = world
        .run_cli(&["order", "accept-payment", "1", "--reason", "checked at Stripe"])
        .await;
    assert!(accepted.status.success(), "{accepted:?}");
    wait_for_rows(&world, 1, "orders where status = 'paid'").await;

    process.stop().await;
    world.close().await;
}

//! Operators extend and close orders of a shop file, through the commands, the HTTP API and the console.

use gateway_sim::State;
use order::Deadline;
use serde_json::{Value, json};
use tests::{DatabaseRoles, Process, World};
use time::{Duration, OffsetDateTime};

use super::stage::Stage;

/// Returns a shop whose first search has ended. It has the old order 9, and a change of `minutes` applies immediately.
async fn open(world: World) -> Stage {
    let stage = Stage::open(world).await;
    stage.append_to_file("[payment]\nset = '''\"orderStatus\" = 'PAID' '''");
    stage.edit_file("currency =", "backdated = true\ncurrency =");
    stage
        .execute(r#"insert into "Order" (id, "placedAt") values (9, now() - interval '2 hours')"#)
        .await;

    let sweep = stage.run_roles("sweep");
    stage
        .wait_for_row("order_book where old_orders = 1 and seen_until is not null")
        .await;
    sweep.stop().await;
    stage
}

async fn assert_command(stage: &Stage, command: &str, succeeds: bool, expected: &str) {
    let (is_success, output) = stage.cli(&Vec::from_iter(command.split(' '))).await;
    assert!(
        is_success == succeeds && output.contains(expected),
        "{command}: {output}"
    );
}

/// Sends `extend` or `close` to the API, and returns the status and the body.
async fn post(process: &Process, id: u32, action: &str) -> (u16, Value) {
    let mut body = json!({ "operator_type": "support", "operator": "alice", "reason": "asked" });
    if action == "extend" {
        body["payment_deadline"] = Deadline::at(OffsetDateTime::now_utc() + Duration::DAY)
            .to_string()
            .into();
    }

    let request = tests::http::client()
        .post(format!("{}/orders/{id}/{action}", process.http_base().await))
        .header("content-type", "application/json")
        .header("idempotency-key", format!("{action}-{id}"));
    let (status, body) = tests::http::send_with_retries(request.body(body.to_string())).await;
    (status.as_u16(), body)
}

async fn assert_action(console: &Process, id: u32, action: &str, expected: &str) {
    let url = format!("{}/console/act/order-{action}", console.http_base().await);
    let request = tests::http::client().post(url).body(format!("order={id}&minutes=15"));

    let page = request.send().await.unwrap().text().await.unwrap();
    assert!(page.contains(expected), "{action} {id}: {page}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_extension_outlasts_the_shops_deadline_without_changing_its_row() {
    const ROW: &str = r#"select xmin::text from "Order" where id = 1"#;
    let stage = open(World::new().await).await;

    // No process runs, so the order has no copy.
    stage.checkout(1, "UNPAID").await;
    let version = stage.query_strings(ROW).await;
    assert_command(
        &stage,
        "order extend 1 --by 1h --operator support:bob",
        true,
        "is extended",
    )
    .await;
    assert_eq!(stage.query_strings(ROW).await, version);

    stage.update(1, "minutes = 0.0001").await;
    let process = stage.run().await;
    assert_command(&stage, "order check 1", true, "status pending").await;

    // Order 2 comes due during a pause, so its extension counts from now.
    assert_command(&stage, "pause", true, "paused").await;
    stage.checkout(2, "UNPAID").await;
    stage.update(2, "minutes = 0.0001").await;
    let start = stage.query_strings("select now()::text").await.remove(0);
    assert_command(&stage, "order extend 2 --by 2s", true, "is extended").await;
    assert!(stage.cli(&["resume", "--keep-deadlines"]).await.0);

    stage
        .wait_for_row(&format!(
            "orders where id = '2' and closed_at - interval '2 s' >= '{start}'"
        ))
        .await;
    let extended = "orders where status = 'pending' and payment_deadline = created_at + interval '90 minutes'";
    assert_eq!(stage.count(extended).await, 1);
    assert_ne!(stage.trade_state(1), State::Closed);

    process.stop().await;
    stage.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_close_queries_the_gateway_and_does_not_apply_to_the_reopened_order() {
    let stage = open(World::without_broker().await).await;
    for id in [1, 2] {
        stage.checkout(id, "UNPAID").await;
    }

    stage.ledger().pay("pi_1");
    stage
        .ledger()
        .set_paid_at("pi_1", Some(OffsetDateTime::now_utc() - Duration::seconds(31)));
    assert_command(&stage, "order close 1", false, "is already paid").await;
    assert_command(&stage, "order close 2", true, "is closed").await;
    assert_eq!(stage.state().await, "PAID EXPIRED UNPAID, stock 100");
    assert_eq!(stage.trade_state(2), State::Closed);

    // The first reading reopens the copy, and the second must keep its deadline.
    stage.edit_file("backdated = true", "");
    let start = stage.query_strings("select now()::text").await.remove(0);
    stage.set_status(2, "UNPAID").await;
    assert_command(&stage, "order check 2", true, "status pending").await;
    assert_command(
        &stage,
        "order extend 2 --by 1m",
        true,
        "A trade at Stripe is already closed",
    )
    .await;
    let reopened = format!("orders where id = '2' and payment_deadline - interval '31 minutes' >= '{start}'");
    assert_eq!(stage.count(&reopened).await, 1);

    stage.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_settles_an_order_although_the_database_is_too_slow_for_a_batch() {
    let stage = open(World::without_broker().await).await;
    for id in 1..=4 {
        stage.checkout(id, "UNPAID").await;
    }
    for trade_no in ["pi_1", "pi_2"] {
        stage.ledger().pay(trade_no);
        stage
            .ledger()
            .set_paid_at(trade_no, Some(OffsetDateTime::now_utc() - Duration::seconds(31)));
    }

    // A worker gives up after half a second, and retries. No worker runs here.
    let slow =
        "create function slow() returns trigger language plpgsql as 'begin perform pg_sleep(0.6); return new; end';
         create trigger slow before update on orders for each row
         when (old.status = 'pending' and new.status <> 'pending') execute function slow()";
    stage.world.execute(slow).await;

    assert_command(&stage, "order close 1", false, "is already paid").await;
    assert_command(&stage, "order check 2", true, "status paid").await;
    assert_command(&stage, "order close 3", true, "is closed").await;

    let api = stage.run_roles("api");
    post(&api, 4, "close").await;
    for (id, status) in [(1, "paid"), (2, "paid"), (3, "closed"), (4, "closed")] {
        stage.wait_for_copy(id, status).await;
    }

    api.stop().await;
    stage.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rejected_request_changes_no_deadline() {
    let stage = open(World::without_broker().await).await;
    let process = stage.run_roles("api");
    let assert_problem = async |id, action, expected: &str| {
        let (_, problem) = post(&process, id, action).await;
        assert_eq!(problem["type"], format!("urn:overdue:problem:{expected}"), "{problem}");
    };

    stage.checkout(1, "PAID").await;
    stage.checkout(2, "UNPAID").await;
    let older_process = "insert into processes (id, host, pid, version, roles, started_at, seen_at)
                         values (gen_random_uuid(), 'old', 7, '0', '{worker}', now(), now() + interval '1 hour')";
    stage.world.execute(older_process).await;

    for action in ["extend", "close"] {
        assert_problem(1, action, "order-not-pending").await;
        assert_problem(2, action, "upgrade-unfinished").await;
        assert_problem(3, action, "unknown-order").await;
        assert_problem(9, action, "order-overdue").await;
    }

    // A worker has recorded the start of its close just before the extension commits.
    let begun_close = "delete from processes where host = 'old';
                       insert into shop_closes (order_id, attempt, payment_deadline)
                       select id, gen_random_uuid(), payment_deadline from orders where id = '2'";
    stage.world.execute(begun_close).await;
    assert_command(&stage, "order extend 2 --by 1h", false, "already being closed").await;

    let changed = "orders where id = '9' or payment_deadline <> created_at + interval '30 minutes'";
    assert_eq!(stage.count(changed).await, 0);
    assert_eq!(stage.count("deadline_changes").await, 0);

    process.stop().await;
    stage.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn restricted_roles_extend_and_close_the_orders_of_a_joint_trade() {
    let stage = open(World::new().await).await;
    let of_same_trade = r#"trade_no in (select trade_no from "Shop".attempts where order_id in (:orders))"#;
    stage.edit_file("order_id in (:orders)", of_same_trade);

    let roles = DatabaseRoles::create(&stage.world).await;
    let api_user = DatabaseRoles::login(&stage.world, "api");
    stage
        .world
        .execute(&format!("grant {}_mirror to {api_user}", stage.world.vhost))
        .await;

    let worker = stage.run_roles("relay,worker");
    let [api, console] = ["api", "console"].map(|role| {
        let mut command = stage.command(&["run", "--only", role]);
        command
            .envs(stage.settings())
            .env("OVERDUE_DATABASE_URL", roles.url(role));
        stage.world.start_command(command)
    });

    stage.ledger().open("pi_1", 2 * 1999, "CNY");
    let joint = r#"alter table attempts drop constraint attempts_pkey;
                   insert into "Order" (id) values (1), (2), (3);
                   insert into attempts values (1, 'pi_1'), (2, 'pi_1')"#;
    stage.execute(joint).await;

    let (status, order) = post(&api, 1, "extend").await;
    assert_eq!(status, 200, "{order}");
    assert_eq!(order["warnings"][0]["code"], "extended_together", "{order}");
    assert_eq!(
        stage
            .count("orders where payment_deadline > now() + interval '23 hours'")
            .await,
        2
    );

    let (status, order) = post(&api, 1, "close").await;
    assert_eq!(
        (status, &order["warnings"][0]["code"]),
        (202, &json!("closes_together")),
        "{order}"
    );
    assert_ne!(stage.trade_state(1), State::Closed);

    assert_action(&console, 2, "close", "<strong>done</strong>").await;
    stage.wait_for_state("EXPIRED EXPIRED UNPAID UNPAID, stock 100").await;
    assert_action(&console, 2, "extend", "<strong>failed</strong>").await;
    assert_action(&console, 9, "close", "is on hold").await;

    // The console passes order 3 to the worker, because it has no copy. On a busy machine, that takes a second attempt.
    assert_action(&console, 3, "extend", "act/order-extend").await;
    stage.wait_for_copy(3, "pending").await;
    assert_action(&console, 3, "extend", "<strong>done</strong>").await;

    for process in [api, console, worker] {
        // A retry must not hide a privilege that only one attempt has needed.
        assert!(!process.log_text().contains("permission denied"));
        process.stop().await;
    }
    roles.drop().await;
    stage.finish().await;
}

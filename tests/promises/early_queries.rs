//! A payment whose notification is lost pays its order before the deadline.

use gateway_sim::{Call, InjectedFault, Simulator, State};
use tests::{DatabaseRoles, World, eventually, fast_gateway_command, simulator};
use time::{Duration, OffsetDateTime};

/// Inserts an order that is due in nine minutes, and begins its payment.
async fn checkout(world: &World, id: &str, gateway: &str) {
    let rows = format!(
        "insert into orders (id, amount_minor, currency, created_at, payment_deadline)
         values ('{id}', 1999, 'CNY', now() - interval '21 min', now() + interval '9 min');
         select overdue_begin_payment('{id}', '{gateway}')"
    );
    world.execute(&rows).await;
}

fn pay_a_minute_ago(simulator: &Simulator, trade_no: &str, amount_minor: i64) {
    let ledger = simulator.ledger();
    ledger.open(trade_no, amount_minor, "CNY");
    assert!(ledger.pay(trade_no));
    ledger.set_paid_at(trade_no, Some(OffsetDateTime::now_utc() - Duration::minutes(1)));
}

async fn count(world: &World, rows: &str) -> i64 {
    world.query_i64(&format!("select count(*) from {rows}")).await
}

async fn wait_for_rows(world: &World, expected: i64, rows: &str) {
    eventually(rows, async || count(world, rows).await == expected).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_worker_with_its_own_privileges_pays_the_order_at_every_gateway() {
    let world = World::new().await;
    let simulator = simulator().await;
    let roles = DatabaseRoles::create(&world).await;
    for (id, gateway) in [
        ("lost_1", "wechat"),
        ("lost_2", "alipay"),
        ("lost_3", "http"),
        ("pi_4", "stripe"),
    ] {
        checkout(&world, id, gateway).await;
        pay_a_minute_ago(&simulator, id, 1999);
    }
    checkout(&world, "too-little", "wechat").await;
    pay_a_minute_ago(&simulator, "too-little", 1);

    let mut command = fast_gateway_command(&world, &simulator, "worker");
    command.envs(simulator.stripe_settings());
    command.env("OVERDUE_DATABASE_URL", roles.url("worker"));
    command.env("OVERDUE_EARLY_QUERIES", "1s,10s,20s");
    let process = world.start_command(command);

    wait_for_rows(&world, 4, "orders where status = 'paid' and id <> 'too-little'").await;
    wait_for_rows(&world, 1, "refunds where cause = 'wrong_amount'").await;
    process.stop().await;

    assert_eq!(count(&world, "orders where status = 'pending'").await, 1);
    roles.drop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_query_that_finds_no_payment_is_one_call_and_changes_nothing() {
    let world = World::new().await;
    let simulator = simulator().await;
    for id in ["abandoned", "failing", "missing"] {
        checkout(&world, id, "wechat").await;
    }
    world.execute("update payments set prepay = 'created'").await;
    for id in ["abandoned", "failing"] {
        simulator.ledger().open(id, 1999, "CNY");
    }
    simulator
        .ledger()
        .plan("failing", Call::Query(1), InjectedFault::Html(502));

    let mut command = fast_gateway_command(&world, &simulator, "worker,sweep");
    command.env("OVERDUE_EARLY_QUERIES", "1s");
    let process = world.start_command(command);
    wait_for_rows(&world, 3, "order_trail where step = 'asked'").await;
    process.stop().await;

    for id in ["abandoned", "failing"] {
        let trade = simulator.ledger().trade(id).unwrap();
        assert_eq!((trade.state, trade.calls[0], trade.calls[1]), (State::NotPaid, 1, 0));
    }
    let untouched = "payments join orders on id = order_id
                     where (status, state, ask_at) = ('pending', 'open', payment_deadline) and not_found_at is null";
    assert_eq!(count(&world, untouched).await, 3);
    assert_eq!(count(&world, "parked").await, 0);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reminder_pays_the_order_unless_early_queries_are_off() {
    for (schedule, expected) in [
        ("1h", "orders where status = 'paid'"),
        (
            "off",
            "received_payments, orders where status = 'pending' and decide_by > payment_deadline",
        ),
    ] {
        let world = World::new().await;
        let simulator = simulator().await;
        world
            .execute("insert into order_policy (queries_early) values (null)")
            .await;
        checkout(&world, "lost_1", "wechat").await;
        pay_a_minute_ago(&simulator, "lost_1", 1999);

        let mut command = fast_gateway_command(&world, &simulator, "worker");
        command.envs([("OVERDUE_EARLY_QUERIES", schedule), ("OVERDUE_REMIND_BEFORE", "10m")]);
        let process = world.start_command(command);
        wait_for_rows(&world, 1, expected).await;

        process.stop().await;
        world.close().await;
    }
}

//! `overdue watch` and its page tell where Overdue and the shop's own job differ, and what would stop Overdue.

use std::time::Duration;

use database::Purpose;
use gateway_sim::{Mishap, Simulator, State};
use store::ObstacleKind::{Gateway, Order};
use store::{Obstacle, WatchLog};
use tests::{Process, World, eventually, fast_gateway_command, simulator};

use super::{SWEEPING, close_by_job, has_listed, has_recorded, insert_order, report, watching};
use crate::console::stage::Stage;

/// Returns the exit code and the text of `overdue watch`.
async fn text(world: &World) -> (Option<i32>, String) {
    let output = world.run_cli(&["watch"]).await;
    (
        output.status.code(),
        String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned(),
    )
}

/// Starts a watch that queries the simulated gateways, and waits until it has listed the pending orders.
async fn watching_at_gateways(world: &World, simulator: &Simulator) -> Process {
    let mut command = fast_gateway_command(world, simulator, "relay,worker,sweep");
    command.arg("--watch");
    let process = world.start_command(command);
    has_listed(world).await;
    process
}

#[tokio::test(flavor = "multi_thread")]
async fn each_difference_to_the_shops_job_is_reported_with_its_order() {
    let (world, simulator) = (World::new().await, simulator().await);
    world.add_stock("tea", 100).await;
    assert!(matches!(text(&world).await, (Some(1), text) if text.contains("never watched")));
    let mut ids = Vec::new();
    for _ in 0..6 {
        ids.push(world.order_at_gateway(&simulator, &[]).await.id.to_string());
    }
    let [closed, forgotten, closed_paid, paid_late, paid_after_close, missed] =
        std::array::from_fn(|n| ids[n].as_str());
    world
        .execute("update orders set payment_deadline = now() + interval '1 hour'")
        .await;
    let process = watching_at_gateways(&world, &simulator).await;
    world.backdate_watch_start().await;
    has_recorded(&world, 6, "status = 'pending'").await;
    assert!(simulator.ledger().pay(closed_paid) && simulator.ledger().pay(missed));
    world
        .execute("update orders set payment_deadline = now() - interval '5 minutes'")
        .await;
    has_recorded(&world, 6, "decision is not null").await;

    assert!(simulator.ledger().pay(paid_late), "the trade is still open");
    world
        .execute(&format!(
            "update orders set status = 'paid', paid_at = now() where id = '{paid_late}'"
        ))
        .await;
    world.execute("update inventory set reserved = reserved - 1").await;
    for id in [closed, closed_paid, paid_after_close] {
        close_by_job(&world, id).await;
    }
    // Gateways report whole seconds, so the payment must be made in a later second than the close.
    let is_later = "select count(*) from orders where closed_at >= date_trunc('second', clock_timestamp())";
    eventually("the next second starts", async || world.query_i64(is_later).await == 0).await;
    assert!(simulator.ledger().pay(paid_after_close), "the trade is still open");
    // Minutes pass, after which orders are read again.
    world.execute("update watched_orders set next_read_at = now()").await;
    eventually("the payments are found", async || {
        // An answer from before a payment puts the next query off by a quarter of an hour.
        let hasten = "update watched_orders set next_query_at = now() where order_id in (
            select order_id from watched_orders where next_query_at > now() + '5 minutes' for update skip locked)";
        world.execute(hasten).await;
        world
            .query_i64("select count(transaction_id) from watched_orders")
            .await
            == 4
    })
    .await;
    has_recorded(&world, 2, "status = 'pending'").await;
    eventually("the job is overdue, too", async || {
        report(&world).await.has("never_closed", &[forgotten])
    })
    .await;

    let report = report(&world).await;
    assert!(
        report.has("would_close", &[closed, forgotten, paid_late, paid_after_close]),
        "{report:#?}"
    );
    assert!(report.has("also_closed", &[closed, paid_after_close]), "{report:#?}");
    assert!(report.has("closed_although_paid", &[closed_paid]), "{report:#?}");
    assert!(report.has("paid_after_close", &[paid_after_close]), "{report:#?}");
    assert!(
        report.has("paid_afterwards", &[paid_late, paid_after_close]),
        "{report:#?}"
    );
    assert!(report.has("missed_payments", &[missed]), "{report:#?}");
    let job_s = "select extract(epoch from max(closed_at - payment_deadline) * 1000)::bigint from orders where transaction_id is null";
    assert_eq!(
        (report.0["job_delays"]["max_s"].as_f64().unwrap() * 1000.0).round() as i64,
        world.query_i64(job_s).await
    );
    assert_eq!(report.blockers().lines().count(), 1, "{}", report.blockers());
    assert_eq!(simulator.ledger().trade(closed).unwrap().state, State::NotPaid);

    let transaction = simulator.ledger().trade(closed_paid).unwrap().transaction_id.unwrap();
    let (code, text) = text(&world).await;
    assert_eq!(code, Some(1));
    for part in [
        "2 pending orders seen, 2 in the table",
        "1 that your job never closed",
        "1 that your job closed although the customer had paid",
        &format!("19.99 CNY, wechat trade {closed_paid}, transaction {transaction}"),
        "min after the deadline",
        "97 -> 98",
        "1 order that came due in the last hour would close at once",
        "1 more would not: paid at the gateway",
        "speak against switching over:\n",
    ] {
        assert!(text.contains(part), "{part}: {text}");
    }
    let stage = Stage::with(&world, &["run", "--watch", "--only", "console"], &[]).await;
    let page = stage.page("/console/watch").await;
    for part in [
        "Overdue only watches",
        "Never closed by your job: 1",
        &transaction,
        "97 -&#62; 98",
        "speak against",
    ] {
        assert!(page.contains(part), "{part}: {page}");
    }
    assert!(!stage.page("/console").await.contains("past their deadline"));
    world.assert_audit_clean().await;
    stage.end().await;
    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_watch_without_findings_says_so_after_it_has_seen_a_due_order() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let process = watching(&world, &SWEEPING).await;
    let order = world.create_order("tea", Duration::from_hours(1)).await;
    has_recorded(&world, 1, "has_timeout").await;
    let early = report(&world).await;
    assert!(early.blockers().contains("has not seen an order"), "{early:#?}");
    assert_eq!(
        [&early.0["pending"]["seen"], &early.0["pending"]["with_timeout"]],
        [1, 1]
    );

    // A deadline before the start of the watch counts for no delay, however busy the machine is.
    world.set_deadline(&order.id, -600.0).await;
    has_recorded(&world, 1, "decision = 'close'").await;
    let (code, text) = text(&world).await;
    assert!(
        code == Some(0) && text.ends_with("\nnothing speaks against switching over\n"),
        "{text}"
    );
    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn missing_messages_parked_orders_silent_gateways_and_wrong_stock_speak_against_it() {
    let (world, simulator) = (World::new().await, simulator().await);
    world.add_stock("tea", 10).await;
    let process = watching_at_gateways(&world, &simulator).await;
    insert_order(&world, "unarmed", "0").await;
    let short = world.order_without_trade("wechat").await.id.to_string();
    simulator.ledger().open(&short, 5, "CNY");
    simulator.ledger().pay(&short);
    world
        .execute(&format!(
            "insert into outbox (order_id, due_at) values ('{short}', now())"
        ))
        .await;
    has_recorded(&world, 2, "decision = 'close' or problem like 'payment_mismatch%'").await;
    simulator.outage(Some(Mishap::Html(502)));
    let unanswered = world.order_at_gateway(&simulator, &[]).await.id.to_string();
    world
        .execute(&format!(
            "insert into outbox (order_id, due_at) values ('{unanswered}', now())"
        ))
        .await;
    world.execute("update inventory set reserved = 0").await;
    eventually("the gateway is missed", async || {
        report(&world).await.ids("unanswered").contains(&unanswered)
    })
    .await;

    let found = report(&world).await;
    assert!(
        found.has("without_timeout", &["unarmed"]) && found.has("would_park", &[&short]),
        "{found:#?}"
    );
    for part in [
        "without a message",
        "would need an operator",
        "no usable answer",
        "less reserved stock",
    ] {
        assert!(found.blockers().contains(part), "{part}: {}", found.blockers());
    }
    simulator.outage(None);
    eventually("the gateway answers", async || {
        report(&world).await.has("unanswered", &[])
    })
    .await;
    let recent = tests::WatchReport::of(world.command(&["watch", "--since", "1ms"])).await;
    assert!(recent.has("without_timeout", &[]), "{recent:#?}");
    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_outage_of_the_gateway_does_not_hide_that_an_order_would_be_parked() {
    let world = World::without_topology(&[]).await;
    let log = WatchLog::new(world.client(1, Purpose::Settle));
    let obstacle = |id: &str, kind, detail: &str| Obstacle {
        id: id.parse().unwrap(),
        kind,
        detail: detail.to_owned(),
    };
    let (parked, silent) = (
        |id| obstacle(id, Order, "payment_mismatch"),
        |id| obstacle(id, Gateway, "HTTP 502"),
    );
    log.record_obstacles(&[parked("a"), silent("b"), silent("c"), parked("c")])
        .await
        .unwrap();
    log.record_obstacles(&[silent("a"), parked("b"), silent("d")])
        .await
        .unwrap();
    let recorded = "select order_id || ' ' || problem_kind || ' ' || problem from watched_orders order by order_id";
    assert_eq!(
        sqlx::query_scalar::<_, String>(recorded)
            .fetch_all(&world.pool)
            .await
            .unwrap(),
        [
            "a order payment_mismatch",
            "b order payment_mismatch",
            "c order payment_mismatch",
            "d gateway HTTP 502"
        ]
    );
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn faults_of_orders_that_the_shop_has_ended_speak_against_it_too() {
    let (world, simulator) = (World::new().await, simulator().await);
    world.add_stock("tea", 20).await;
    let (disputed, plain) = (
        world.order_at_gateway(&simulator, &[]).await,
        world.order_at_gateway(&simulator, &[]).await,
    );
    let (disputed, plain) = (disputed.id.as_str(), plain.id.as_str());
    world
        .execute("update orders set payment_deadline = now() + interval '1 hour'")
        .await;
    let process = watching_at_gateways(&world, &simulator).await;
    world.backdate_watch_start().await;
    simulator.ledger().open("unarmed", 1999, "CNY");
    let unarmed = "insert into orders (id, amount_minor, currency, payment_deadline)
                   values ('unarmed', 1999, 'CNY', now() - interval '1 minute');
                   insert into payments (order_id, gateway) values ('unarmed', 'wechat')";
    world.execute(unarmed).await;
    has_recorded(&world, 1, "was_due and not has_timeout").await;
    // The end of an order with a trade causes a message, which is no timeout.
    world
        .execute("update orders set status = 'cancelled' where id = 'unarmed'")
        .await;

    let pay = async |id: &str, transaction: &str| {
        let paid = format!("status = 'paid', paid_at = now(), transaction_id = '{transaction}'");
        world
            .execute(&format!("update orders set {paid} where id = '{id}'"))
            .await;
        world.execute("update inventory set reserved = reserved - 1").await;
    };
    assert!(simulator.ledger().pay(disputed) && simulator.ledger().pay(plain));
    pay(disputed, "own-1").await;
    let transaction = simulator.ledger().trade(plain).unwrap().transaction_id.unwrap();
    pay(plain, &transaction).await;
    // Alipay does not know these trades, which the answers of WeChat Pay must not hide.
    for id in (0..5).map(|n| format!("A{n}")) {
        insert_order(&world, &id, "1 hour").await;
        world
            .execute(&format!(
                "insert into payments (order_id, gateway) values ('{id}', 'alipay')"
            ))
            .await;
        pay(&id, &id).await;
    }
    has_recorded(
        &world,
        8,
        "status <> 'pending' and order_id in (select order_id from watched_trades) or paid_at is not null",
    )
    .await;
    insert_order(&world, "without-items", "1 hour").await;
    world
        .execute("delete from order_items where order_id = 'without-items'")
        .await;

    let found = report(&world).await;
    assert!(
        found.has("without_timeout", &["unarmed"]) && found.has("would_park", &[disputed]),
        "{found:#?}"
    );
    for part in [
        "another transaction, own-1",
        "payment gateway alipay",
        "no pending order has items",
    ] {
        assert!(found.blockers().contains(part), "{part}: {}", found.blockers());
    }
    assert!(text(&world).await.1.contains("wechat has the trades of 2 of 2 orders"));
    process.stop().await;
    world.close().await;
}

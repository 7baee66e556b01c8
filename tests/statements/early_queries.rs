//! The schedule of early queries, and the statements that claim them.

use std::time::Duration;

use database::Purpose;
use order::ReportedPayment;
use sqlx::{AssertSqlSafe, Row as _};
use store::money::EarlySchedule;
use store::orders::ReceivedPayment;
use tests::{World, read};
use time::OffsetDateTime;

use crate::rows::{ENTRIES, arrange, assert_rows, cny, id, insert_orders};

const NEXT_AGE_S: &str = "select extract(epoch from ask_at - attempt_at)::bigint from payments where ask_at = early_at";

async fn world_with_attempts(ids: &str, due_in: &str) -> World {
    let world = World::without_broker().await;
    insert_orders(&world, ids, "pending", due_in).await;
    world
        .execute("select overdue_begin_payment(id, 'wechat') from orders")
        .await;
    world
}

/// Moves all stored times back.
async fn pass(world: &World, seconds: i64) {
    let time = format!("interval '{seconds} seconds'");
    let rows = format!(
        "update orders set payment_deadline = payment_deadline - {time};
         update payments set attempt_at = attempt_at - {time}, ask_at = ask_at - {time}, early_at = early_at - {time};
         update received_payments set paid_at = paid_at - {time}, received_at = received_at - {time}"
    );
    arrange(world, &rows).await;
}

/// Returns the claimed trade numbers, with `!` after the recordable ones.
async fn claim(world: &World) -> Vec<String> {
    let due = world.store().claim_early_queries("wechat", 10).await.unwrap();
    let mut trades: Vec<_> = due
        .into_iter()
        .map(|query| query.trade_no.unwrap() + if query.is_recordable { "!" } else { "" })
        .collect();
    trades.sort();
    trades
}

/// Returns the ages in seconds at which the trade of an abandoned order is queried.
async fn query_ages(due_in: &str) -> Vec<i64> {
    let world = world_with_attempts("a", due_in).await;

    let mut ages = Vec::new();
    while let age @ 1.. = world.query_i64(&format!("select coalesce(({NEXT_AGE_S}), 0)")).await {
        pass(&world, age - ages.last().unwrap_or(&0)).await;
        assert_eq!(claim(&world).await, ["a"]);
        ages.push(age);
    }

    assert_rows(
        &world,
        "select ask_at = payment_deadline from payments, orders",
        &["true"],
    )
    .await;
    world.close().await;
    ages
}

async fn store_found(world: &World, order: &str, paid_ago_s: Option<i64>) -> Duration {
    let payment = found(order, paid_ago_s);
    world.store().store_found_payment(&payment).await.unwrap()
}

fn found(order: &str, paid_ago_s: Option<i64>) -> ReceivedPayment {
    ReceivedPayment {
        id: Some(id(order)),
        gateway: "wechat".into(),
        trade_no: order.into(),
        money: ReportedPayment {
            transaction_id: Some(order.into()),
            paid_at: paid_ago_s.map(|ago| OffsetDateTime::now_utc() - time::Duration::seconds(ago)),
            amount: Some(cny(1999)),
            said: Vec::new(),
        },
        other_ids: Vec::new(),
    }
}

#[tokio::test]
async fn the_shops_callback_gets_a_head_start_by_the_age_of_the_payment_or_of_its_first_report() {
    let world = world_with_attempts("new old undated slow unstored", "1 hour").await;
    arrange(
        &world,
        "update payments set under_way_at = now() where order_id = 'slow'",
    )
    .await;
    let payments = [
        found("new", Some(0)),
        found("old", Some(40)),
        found("undated", None),
        found("slow", Some(40)),
        found("unstored", Some(0)),
    ];
    let store = world.store();
    store.receive_payments(&payments[..4], Duration::ZERO).await.unwrap();
    let must_wait = async || store.give_head_start(&payments).await.unwrap();

    assert_eq!(must_wait().await, [false; 5], "Overdue's own tables");

    arrange(
        &world,
        "delete from order_book; insert into order_book (is_elsewhere) values (true)",
    )
    .await;
    assert_eq!(must_wait().await, [true, false, true, true, true]);
    assert_eq!(claim(&world).await, [""; 0]);

    pass(&world, 31).await;
    assert_eq!(claim(&world).await, ["new!", "slow!", "undated!", "unstored!"]);
    assert_eq!(must_wait().await, [false; 5]);
    assert_eq!(
        claim(&world).await,
        [""; 0],
        "a payment that is due is not scheduled again"
    );
    world.close().await;
}

#[tokio::test]
async fn an_abandoned_order_of_half_an_hour_gets_six_queries() {
    assert_eq!(query_ages("30 minutes").await, [60, 120, 210, 360, 600, 1080]);
}

#[tokio::test]
async fn a_trade_is_queried_again_before_its_age_has_doubled() {
    let mut ages = query_ages("365 days").await;
    ages.push(365 * 86_400);

    assert!(ages[1..].windows(2).all(|pair| pair[1] < 2 * pair[0]), "{ages:?}");
}

#[tokio::test]
async fn only_started_trades_of_waiting_orders_are_claimed() {
    let world = world_with_attempts("waiting paid shortened closed-trade", "1 hour").await;
    let others = "insert into payments (order_id, gateway, trade_no, prepay)
                  values ('waiting', 'wechat', 'not-started', 'none'), ('waiting', 'alipay', 'elsewhere', 'created')";
    world.execute(others).await;
    let changes = "update orders set status = 'paid', paid_at = now() where id = 'paid';
                   update orders set payment_deadline = now() where id = 'shortened';
                   update payments set state = 'closed' where order_id = 'closed-trade'";
    arrange(&world, changes).await;
    assert_eq!(claim(&world).await, [""; 0]);

    pass(&world, 60).await;
    assert_eq!(claim(&world).await, ["waiting"]);
    assert_eq!(claim(&world).await, [""; 0]);

    let at_deadline = "select trade_no from payments join orders on id = order_id where ask_at = payment_deadline";
    assert_rows(&world, at_deadline, &["not-started", "paid"]).await;
    world.close().await;
}

#[tokio::test]
async fn the_sweep_leaves_late_queries_to_the_workers_which_make_only_one() {
    let world = world_with_attempts("waiting paid", "1 hour").await;
    arrange(
        &world,
        "update orders set status = 'paid', paid_at = now() where id = 'paid'",
    )
    .await;
    pass(&world, 700).await;

    assert_eq!(world.store().claim_open_payments(10).await.unwrap(), []);
    assert_eq!(claim(&world).await, ["waiting"]);
    assert_rows(&world, NEXT_AGE_S, &["1080"]).await;

    // A trade that another statement has given to the sweep returns to its schedule, unless its order has ended.
    arrange(&world, "update payments set ask_at = now(), early_at = null").await;
    assert_eq!(claim(&world).await, [""; 0]);
    assert_eq!(world.store().claim_open_payments(10).await.unwrap(), [id("paid")]);
    assert_rows(&world, NEXT_AGE_S, &["1080"]).await;
    world.close().await;
}

#[tokio::test]
async fn a_new_attempt_restarts_the_schedule_but_postpones_no_query() {
    let world = world_with_attempts("repeated renumbered confirmed", "1 hour").await;
    pass(&world, 1100).await;
    assert_eq!(claim(&world).await.len(), 3);

    let attempts = "select overdue_begin_payment('repeated', 'wechat');
                    update payments set trade_no = 'new-number' where order_id = 'renumbered';
                    update payments set prepay = 'created' where order_id = 'confirmed'";
    world.execute(attempts).await;
    pass(&world, 60).await;
    world
        .execute("select overdue_begin_payment('repeated', 'wechat')")
        .await;

    assert_eq!(claim(&world).await, ["new-number", "repeated"]);
    assert_rows(&world, NEXT_AGE_S, &["120", "1920", "1920", "60"]).await;
    world.close().await;
}

#[tokio::test]
async fn a_found_payment_is_recordable_after_the_time_of_the_callback() {
    let world = world_with_attempts("old fresh undated future", "1 hour").await;
    insert_orders(&world, "no-row", "pending", "1 hour").await;

    assert_eq!(store_found(&world, "old", Some(31)).await, Duration::ZERO);
    for (order, paid_ago_s) in [
        ("fresh", Some(0)),
        ("undated", None),
        ("future", Some(-3600)),
        ("no-row", None),
    ] {
        assert!(store_found(&world, order, paid_ago_s).await > Duration::ZERO);
    }

    // Not even a query that falls due meanwhile records a payment sooner.
    arrange(
        &world,
        "update payments set ask_at = now(), early_at = now() where order_id = 'fresh'",
    )
    .await;
    assert_eq!(claim(&world).await, ["old!"]);

    // A payment that is still undecided is claimed again, also if the shop has recorded it.
    arrange(
        &world,
        "update orders set status = 'paid', paid_at = now() where id = 'fresh'",
    )
    .await;
    pass(&world, 31).await;
    assert_eq!(
        claim(&world).await,
        ["fresh!", "future!", "no-row!", "old!", "undated!"]
    );
    world.close().await;
}

#[tokio::test]
async fn a_decided_payment_is_claimed_again_only_if_it_may_still_pay_its_order() {
    let world = world_with_attempts("undecided on_time revived wrong_amount", "1 hour").await;
    for reason in ["undecided", "on_time", "revived", "wrong_amount"] {
        store_found(&world, reason, Some(60)).await;
    }
    let decisions = "
        update received_payments
        set reason = order_id, outcome = case when order_id in ('on_time', 'revived') then 'applied' else 'operator' end;
        update orders set status = 'paid', paid_at = now() where id = 'revived'";
    arrange(&world, decisions).await;

    assert_eq!(claim(&world).await, ["on_time!", "undecided!"]);
    world.close().await;
}

#[tokio::test]
async fn a_change_of_the_schedule_applies_to_open_trades() {
    let world = world_with_attempts("a b", "1 hour").await;
    let client = world.client(1, Purpose::Settle);
    assert_eq!(
        EarlySchedule::registered(&client).await,
        Ok(Some(EarlySchedule::Standard))
    );

    EarlySchedule::Off.register(&client).await.unwrap();
    pass(&world, 60).await;
    assert_eq!(claim(&world).await, [""; 0]);
    world.execute("select overdue_begin_payment('a', 'wechat')").await;
    assert_rows(&world, NEXT_AGE_S, &[]).await;

    let schedule = EarlySchedule::Ages(vec![Duration::from_mins(5)]);
    schedule.register(&client).await.unwrap();
    EarlySchedule::restart_open_trades(&client).await.unwrap();
    assert_eq!(EarlySchedule::registered(&client).await, Ok(Some(schedule)));
    assert_rows(&world, NEXT_AGE_S, &["300", "300"]).await;

    pass(&world, 300).await;
    assert_eq!(claim(&world).await, ["a", "b"]);
    assert_rows(&world, NEXT_AGE_S, &[]).await;
    world.close().await;
}

#[tokio::test]
async fn a_restart_skips_the_trades_of_ended_orders() {
    let world = world_with_attempts("waiting cancelled", "1 hour").await;
    let changes = "update orders set status = 'cancelled' where id = 'cancelled';
                   update payments set attempt_at = now() - interval '1 day', ask_at = now() + interval '1 hour'";
    arrange(&world, changes).await;

    let client = world.client(1, Purpose::Settle);
    EarlySchedule::restart_open_trades(&client).await.unwrap();

    let restarted = "select order_id from payments where attempt_at > now() - interval '1 hour'";
    assert_rows(&world, restarted, &["waiting"]).await;
    world.close().await;
}

#[tokio::test]
async fn the_sweep_takes_over_a_late_query_only_if_its_order_has_ended_and_is_past_its_deadline() {
    let world = world_with_attempts("extended ended", "1 hour").await;
    let changes = "
        update orders set status = 'cancelled', payment_deadline = now() where id = 'ended';
        insert into order_log (order_id, from_status, to_status, reason, actor)
        values ('extended', 'pending', 'pending', 'deadline moved', 'shop')";
    arrange(&world, changes).await;
    pass(&world, 180).await;

    assert_eq!(world.store().claim_open_payments(10).await.unwrap(), [id("ended")]);
    assert_eq!(claim(&world).await, ["extended"]);
    world.close().await;
}

#[tokio::test]
async fn the_same_trade_number_at_another_gateway_does_not_affect_a_trade() {
    let world = world_with_attempts("a", "1 hour").await;
    let at_alipay = "
        insert into payments (order_id, gateway, trade_no, ask_at, early_at) values ('b', 'alipay', 'a', now(), now());
        insert into received_payments (trade_no, gateway, transaction_id, account, order_id, paid_at)
        values ('a', 'alipay', 't-1', 'alipay', 'b', now())";
    arrange(&world, at_alipay).await;
    pass(&world, 60).await;

    let due = world.store().claim_early_queries("wechat", 1).await.unwrap();
    assert!(matches!(&due[..], [query] if !query.is_recordable), "{due:?}");

    assert!(store_found(&world, "a", Some(0)).await > Duration::ZERO);
    world.close().await;
}

#[tokio::test]
async fn a_found_payment_schedules_no_trade_that_is_closed_and_none_if_it_is_recorded_already() {
    let world = world_with_attempts("open closed recorded", "1 hour").await;
    let changes = "
        update payments set state = 'closed' where order_id = 'closed';
        insert into payments (order_id, gateway, trade_no, state, transaction_id)
        values ('sibling', 'wechat', 'recorded', 'paid', 'recorded');
        update payments set ask_at = now() + interval '1 day', early_at = null";
    arrange(&world, changes).await;

    for order in ["open", "closed", "recorded"] {
        store_found(&world, order, Some(0)).await;
    }

    assert_rows(
        &world,
        "select order_id from payments where ask_at = early_at",
        &["open"],
    )
    .await;
    world.close().await;
}

#[tokio::test]
async fn a_missed_payment_is_claimed_again_if_the_decision_for_another_order_has_ended_its_entry() {
    let world = world_with_attempts("matched resolved", "1 hour").await;
    for order in ["matched", "resolved"] {
        store_found(&world, order, Some(60)).await;
    }
    let decisions = format!(
        "update received_payments set outcome = 'operator', reason = 'missed_by_shop';
         {ENTRIES};
         update refunds set trade_no = order_id;
         select overdue_end_entry(id, id, 'x') from orders"
    );
    arrange(&world, &decisions).await;

    assert_eq!(claim(&world).await, ["matched!"]);
    world.close().await;
}

#[tokio::test]
async fn a_handover_decides_who_claims_the_trade() {
    let world = world_with_attempts("a", "30 minutes").await;

    for (handover, is_for_workers) in [
        ("workers(now())", true),
        ("workers(null, or_sweep_at => now())", false),
        ("sweep(now())", false),
        ("sweep(now(), then_workers_at => now())", false),
    ] {
        let update = format!("update payments set (ask_at, early_at) = (select * from overdue_query_by_{handover})");
        world.execute(&update).await;

        assert_rows(&world, "select ask_at <= now() from payments", &["true"]).await;
        assert_eq!(claim(&world).await.len(), usize::from(is_for_workers), "{handover}");
    }

    world.close().await;
}

/// The index matches only while PostgreSQL can inline `overdue_is_for_workers`.
#[tokio::test]
async fn workers_find_their_trades_through_the_index() {
    let world = World::without_broker().await;
    let claim = read("crates/engine/store/src/orders/postgres/payments/early_queries.sql");
    let explain = format!(
        "drop index payments_to_ask; set local enable_seqscan = off;
         prepare claim as {claim}; explain execute claim('wechat', 10)"
    );

    let rows = sqlx::raw_sql(AssertSqlSafe(explain))
        .fetch_all(&world.pool)
        .await
        .unwrap();

    let plan: Vec<String> = rows.iter().map(|row| row.get(0)).collect();
    assert!(plan.concat().contains("payments_to_ask_early"), "{plan:#?}");
    world.close().await;
}

//! `payments.sql`: the rows of `payments` after a shop has begun, repeated or changed an attempt to pay.

use sqlx::AssertSqlSafe;
use tests::World;

use crate::rows::{arrange, orders, texts};

/// Arranges `wechat` as the default gateway, and `alipay`, which accepts only CNY.
async fn gateways(world: &World) {
    let insert = "insert into gateways (name, trade_nos, currencies, is_default, default_since)
                  values ('wechat', '^[a-z-]+$', null, true, now()), ('alipay', null, '^CNY$', false, null)";
    arrange(world, insert).await;
}

#[tokio::test]
async fn a_repeated_attempt_starts_anew_only_if_it_is_old_and_the_gateway_has_never_reported_it() {
    let world = World::without_broker().await;
    orders(&world, "old young seen", "pending", "1 day").await;
    arrange(
        &world,
        "insert into payments (order_id, gateway, trade_no, created_at, seen_at, payable_until) values
             ('old', 'wechat', 'old', now() - interval '2 hours', null, now()),
             ('young', 'wechat', 'young', now() - interval '1 minute', null, now()),
             ('seen', 'wechat', 'seen', now() - interval '2 hours', now(), now());
         create table earlier as table payments",
    )
    .await;
    world
        .execute("select overdue_begin_payment(order_id, 'wechat') from earlier")
        .await;
    let begun_anew =
        "select order_id from payments p join earlier e using (order_id) where p.created_at > e.created_at";
    assert_eq!(texts(&world, begun_anew).await, ["old"]);
    assert_eq!(
        texts(&world, "select order_id from payments where payable_until is null").await,
        ["old"]
    );
    world.close().await;
}

#[tokio::test]
async fn an_update_resets_the_reports_of_the_gateway_only_if_a_payment_begins() {
    let world = World::without_broker().await;
    orders(&world, "begun reopened repeated still-closed paid", "pending", "1 day").await;
    arrange(
        &world,
        "insert into payments (order_id, prepay, state, transaction_id, gateway, trade_no, seen_at, ask_at)
         select *, 'wechat', column1, now(), '2020-01-01Z' from (values
             ('begun', 'none', 'open', null),
             ('reopened', 'attempted', 'closed', null),
             ('repeated', 'attempted', 'open', null),
             ('still-closed', 'attempted', 'closed', null),
             ('paid', 'none', 'paid', 't-1')) cases",
    )
    .await;
    let update =
        "update payments set prepay = 'attempted', state = case order_id when 'reopened' then 'open' else state end";
    world.execute(update).await;
    assert_eq!(
        texts(&world, "select order_id from payments where seen_at is null").await,
        ["begun", "reopened"]
    );
    let queried_at_the_deadline =
        "select id from payments join orders on id = order_id where ask_at = payment_deadline";
    assert_eq!(texts(&world, queried_at_the_deadline).await, ["begun", "reopened"]);
    assert_eq!(
        texts(&world, "select order_id from payments where state <> 'open'").await,
        ["paid", "still-closed"]
    );
    world.close().await;
}

#[tokio::test]
async fn a_new_trade_number_counts_as_attempted_only_if_the_old_one_had_begun() {
    let world = World::without_broker().await;
    orders(&world, "none attempted created", "pending", "1 day").await;
    arrange(
        &world,
        "insert into payments (order_id, gateway, trade_no, prepay) select id, 'wechat', id, id from orders",
    )
    .await;
    world.execute("update payments set trade_no = 'new-' || trade_no").await;
    assert_eq!(
        texts(&world, "select trade_no || ' ' || prepay from payments").await,
        [
            "attempted attempted",
            "created created",
            "new-attempted attempted",
            "new-created attempted",
            "new-none none",
            "none none"
        ]
    );
    world.close().await;
}

#[tokio::test]
async fn a_payment_begins_only_for_a_pending_order_with_an_amount_in_an_accepted_currency() {
    let world = World::without_broker().await;
    gateways(&world).await;
    orders(&world, "payable free dollars", "pending", "1 day").await;
    orders(&world, "closed", "closed", "1 day").await;
    arrange(
        &world,
        "update orders set amount_minor = 0 where id = 'free'; update orders set currency = 'USD' where id = 'dollars'",
    )
    .await;
    let cases = [
        ("payable", None),
        ("closed", Some("OV001")),
        ("free", Some("OV002")),
        ("dollars", Some("OV005")),
    ];
    for (id, refusal) in cases {
        let insert = format!("insert into payments (order_id, gateway) values ('{id}', 'alipay')");
        let error = sqlx::query(AssertSqlSafe(insert)).execute(&world.pool).await.err();
        let code = error
            .as_ref()
            .map(|error| error.as_database_error().unwrap().code().unwrap());
        assert_eq!(code.as_deref(), refusal, "{id}");
    }
    world.close().await;
}

#[tokio::test]
async fn a_first_payment_elsewhere_keeps_the_default_trade_on_record_if_a_customer_can_have_it_open() {
    let world = World::without_broker().await;
    gateways(&world).await;
    orders(&world, "kept NO-TRADE-NO second-payment", "pending", "1 day").await;
    orders(&world, "closed", "closed", "1 day").await;
    arrange(
        &world,
        "insert into payments (order_id, gateway, trade_no) values ('second-payment', 'alipay', 'first')",
    )
    .await;
    world
        .execute(
            "begin;
             insert into orders (id, amount_minor, currency, payment_deadline) values ('just-created', 1999, 'CNY', now() + '1 day');
             insert into payments (order_id, gateway, prepay) select id, 'alipay', 'created' from orders;
             commit",
        )
        .await;
    assert_eq!(
        texts(&world, "select trade_no from payments where gateway = 'wechat'").await,
        ["kept"]
    );
    world.close().await;
}

//! `payments.sql`: the triggers that run when a shop starts, repeats or changes a payment attempt.
//!
//! `prepay` is the progress of creating a trade at its gateway: `none`, `attempted` or `created`. `seen_at` is set once
//! the gateway has reported the trade, and `ask_at` is the time of the next query.

use sqlx::AssertSqlSafe;
use tests::World;

use crate::rows::{arrange, assert_rows, assert_table, insert_orders};

/// Inserts `wechat` as the default gateway, and `alipay`, which accepts only CNY.
async fn insert_gateways(world: &World) {
    let insert = "
        insert into gateways (name, trade_nos, currencies, is_default, default_since)
        values ('wechat', '^[a-z-]+$', null, true, now()), ('alipay', null, '^CNY$', false, null)";
    arrange(world, insert).await;
}

#[tokio::test]
async fn repeated_attempt_restarts_only_if_it_is_old_and_unknown_to_the_gateway() {
    let world = World::without_broker().await;
    insert_orders(&world, "old young seen", "pending", "1 day").await;
    let rows = "
        insert into payments (order_id, gateway, trade_no, created_at, seen_at, payable_until) values
            ('old', 'wechat', 'old', now() - interval '2 hours', null, now()),
            ('young', 'wechat', 'young', now() - interval '1 minute', null, now()),
            ('seen', 'wechat', 'seen', now() - interval '2 hours', now(), now());
        create table earlier as table payments";
    arrange(&world, rows).await;

    world
        .execute("select overdue_begin_payment(order_id, 'wechat') from earlier")
        .await;

    let restarted = "select order_id from payments p join earlier e using (order_id) where p.created_at > e.created_at";
    assert_rows(&world, restarted, &["old"]).await;

    let query = "select order_id from payments where payable_until is null";
    assert_rows(&world, query, &["old"]).await;
    world.close().await;
}

#[tokio::test]
async fn update_resets_the_gateway_state_only_if_it_starts_a_payment() {
    let world = World::without_broker().await;
    insert_orders(&world, "begun reopened repeated still-closed paid", "pending", "1 day").await;
    let rows = "
        insert into payments (order_id, prepay, state, transaction_id, gateway, trade_no, seen_at, ask_at)
        select *, 'wechat', order_id, now(), '2020-01-01Z' from (values
            ('begun', 'none', 'open', null),
            ('reopened', 'attempted', 'closed', null),
            ('repeated', 'attempted', 'open', null),
            ('still-closed', 'attempted', 'closed', null),
            ('paid', 'none', 'paid', 't-1')
        ) cases (order_id, prepay, state, transaction_id)";
    arrange(&world, rows).await;

    let update =
        "update payments set prepay = 'attempted', state = case order_id when 'reopened' then 'open' else state end";
    world.execute(update).await;

    let query = "select order_id from payments where seen_at is null";
    assert_rows(&world, query, &["begun", "reopened"]).await;

    let rescheduled = "select order_id from payments where ask_at = attempt_at + interval '1 minute'";
    assert_rows(&world, rescheduled, &["begun", "reopened"]).await;

    let query = "select order_id from payments where state <> 'open'";
    assert_rows(&world, query, &["paid", "still-closed"]).await;
    world.close().await;
}

#[tokio::test]
async fn new_trade_number_counts_as_attempted_only_if_the_old_trade_had_started() {
    let world = World::without_broker().await;
    // Each order is named after the `prepay` state of its trade.
    insert_orders(&world, "none attempted created", "pending", "1 day").await;
    let rows = "insert into payments (order_id, gateway, trade_no, prepay) select id, 'wechat', id, id from orders";
    arrange(&world, rows).await;

    world.execute("update payments set trade_no = 'new-' || trade_no").await;

    let query = "select trade_no, prepay from payments";
    let expected = [
        ["attempted", "attempted"],
        ["created", "created"],
        ["new-attempted", "attempted"],
        ["new-created", "attempted"],
        ["new-none", "none"],
        ["none", "none"],
    ];
    assert_table(&world, query, &expected).await;
    world.close().await;
}

#[tokio::test]
async fn payment_requires_a_pending_order_with_an_amount_in_an_accepted_currency() {
    let world = World::without_broker().await;
    insert_gateways(&world).await;
    insert_orders(&world, "payable free dollars", "pending", "1 day").await;
    insert_orders(&world, "closed", "closed", "1 day").await;
    let rows =
        "update orders set amount_minor = 0 where id = 'free'; update orders set currency = 'USD' where id = 'dollars'";
    arrange(&world, rows).await;

    // Each order, and the SQLSTATE with which the trigger rejects its payment.
    let cases = [
        ("payable", None),
        ("closed", Some("OV001")),
        ("free", Some("OV002")),
        ("dollars", Some("OV005")),
    ];
    for (id, expected_code) in cases {
        let insert = format!("insert into payments (order_id, gateway) values ('{id}', 'alipay')");
        let error = sqlx::query(AssertSqlSafe(insert)).execute(&world.pool).await.err();

        let code = error
            .as_ref()
            .map(|error| error.as_database_error().unwrap().code().unwrap());
        assert_eq!(code.as_deref(), expected_code, "{id}");
    }
    world.close().await;
}

#[tokio::test]
async fn first_payment_at_another_gateway_records_the_default_trade_if_it_may_be_open() {
    let world = World::without_broker().await;
    insert_gateways(&world).await;
    insert_orders(&world, "kept NO-TRADE-NO second-payment", "pending", "1 day").await;
    insert_orders(&world, "closed", "closed", "1 day").await;
    let rows = "insert into payments (order_id, gateway, trade_no) values ('second-payment', 'alipay', 'first')";
    arrange(&world, rows).await;

    let statements = "
        begin;
        insert into orders (id, amount_minor, currency, payment_deadline)
        values ('just-created', 1999, 'CNY', now() + '1 day');
        insert into payments (order_id, gateway, prepay) select id, 'alipay', 'created' from orders;
        commit";
    world.execute(statements).await;

    let query = "select trade_no from payments where gateway = 'wechat'";
    assert_rows(&world, query, &["kept"]).await;
    world.close().await;
}

//! Follow-up checks of undecided payments, and of refunds whose order the shop may still mark as paid.

use database::Purpose;
use store::money::{FollowUps, Refunds};
use tests::{World, read_by};

use crate::rows::{HOUR, arrange, assert_rows, insert_orders};

/// Inserts paid orders, each with a late payment being refunded. Trade, transaction and refund use the order's ID.
async fn insert_refunded_orders(world: &World, ids: &str) -> FollowUps {
    insert_orders(world, ids, "paid", "-1 minute").await;
    let rows = "
        insert into payments (order_id, gateway, trade_no, state, transaction_id)
        select id, 'wechat', id, 'paid', id from orders;
        insert into refunds (refund_no, order_id, trade_no, transaction_id, gateway,
                             amount_minor, currency, reason, kind, cause,
                             state, recheck_at)
        select id, id, id, id, 'wechat', 1999, 'CNY', 'late', 'refund', 'late', 'processing', now() from orders";
    arrange(world, rows).await;

    Refunds::new(world.client(1, Purpose::Settle)).follow_ups()
}

#[tokio::test]
async fn a_refund_is_rechecked_and_kept_for_four_days_or_until_it_ends() {
    let world = World::without_broker().await;
    // Each ID is the age of the order's refund in days.
    let follow_ups = insert_refunded_orders(&world, "3 5 6").await;
    let ages = "
        update orders set payment_deadline = now() - interval '6 days';
        update refunds
        set created_at = now() - order_id::int * interval '1 day', state = 'succeeded', succeeded_at = now();
        update refunds set state = 'needs_person', succeeded_at = null where order_id = '6'";
    arrange(&world, ages).await;

    assert_rows(&world, "select unnest(overdue_prunable('{3, 5}', now()))", &["5"]).await;

    assert_eq!(follow_ups.claim_rechecks(10).await.unwrap().len(), 3);
    assert_eq!(follow_ups.claim_rechecks(10).await.unwrap(), []);

    let query = "select order_id from refunds where recheck_at is not null";
    assert_rows(&world, query, &["3", "6"]).await;
    world.close().await;
}

#[tokio::test]
async fn a_trade_is_queried_before_its_undecided_payment_goes_to_an_operator() {
    let world = World::without_broker().await;
    let ids = "undecided decided expected-later escalated closed-trade other-gateway already-due";
    insert_orders(&world, ids, "pending", "1 hour").await;

    let rows = "
        insert into payments (order_id, gateway, trade_no, state, ask_at)
        select id, 'stripe', id, case id when 'closed-trade' then 'closed' else 'open' end, payment_deadline
        from orders;
        insert into received_payments (trade_no, gateway, transaction_id, account, order_id, decide_by)
        select id, 'stripe', id, 'stripe', id, now() + interval '100 seconds' from orders;
        update payments set gateway = 'wechat' where order_id = 'other-gateway';
        update payments set ask_at = now() - interval '1 day' where order_id = 'already-due';
        update received_payments set decide_by = null where order_id = 'decided';
        update received_payments set decide_by = now() + interval '1 hour' where order_id = 'expected-later';
        update received_payments set decide_by = now() where order_id = 'escalated'";
    arrange(&world, rows).await;

    let follow_ups = Refunds::new(world.client(1, Purpose::Settle)).follow_ups();
    assert_eq!(follow_ups.undecided(10).await.unwrap().len(), 1);

    let queried_soon = "select order_id from payments where ask_at < now() + interval '1 minute'";
    assert_rows(&world, queried_soon, &["already-due", "undecided"]).await;

    let not_postponed = "select order_id from payments where ask_at < now() - interval '1 hour'";
    assert_rows(&world, not_postponed, &["already-due"]).await;
    world.close().await;
}

#[tokio::test]
async fn only_a_due_refund_that_the_gateway_has_made_is_claimed_for_confirmation() {
    let world = World::without_broker().await;
    let follow_ups = insert_refunded_orders(&world, "due later unfinished disputed resolved other-gateway").await;
    let differences = "
        update refunds set state = 'succeeded', succeeded_at = now() - interval '30 minutes'
        where order_id <> 'unfinished';
        update refunds set next_attempt_at = now() + interval '1 hour' where order_id = 'later';
        update refunds set kind = 'disputed' where order_id = 'disputed';
        update refunds set resolution = 'resolved' where order_id = 'resolved';
        update refunds set gateway = 'alipay' where order_id = 'other-gateway'";
    arrange(&world, differences).await;

    let claim = async || follow_ups.claim_confirmations("wechat", HOUR, 10).await.unwrap();

    assert_eq!(claim().await, ["due"]);
    assert!(claim().await.is_empty());
    world.close().await;
}

#[tokio::test]
async fn confirmations_are_claimed_without_reading_final_refunds() {
    let world = World::without_broker().await;
    let final_refunds = "
        insert into refunds (refund_no, order_id, trade_no, gateway, reason, state, succeeded_at, next_attempt_at)
        select n, n, n, 'wechat', 'late', 'succeeded', now(), '9000-01-01Z' from generate_series(1, 3000) n;
        analyze refunds";
    arrange(&world, final_refunds).await;
    let client = world.client(1, Purpose::Settle);
    let follow_ups = Refunds::new(client.clone()).follow_ups();

    let claim = async { follow_ups.claim_confirmations("wechat", HOUR, 10).await.unwrap() };
    let reads = read_by(&client, "refunds", claim).await;

    assert_eq!(reads.scanned_rows, 0);
    assert!(reads.index_entries < 100, "{}", reads.index_entries);
    world.close().await;
}

//! `money/paid_orders*.sql`: which paid orders count as confirmed or denied by a gateway.

use database::Purpose;
use store::{Mode, PaidOrder};
use tests::World;
use time::OffsetDateTime;

use crate::rows::{HOUR, arrange, orders};

/// Returns the paid orders of the last hour, each with `+` if it is confirmed, or else `-` if it is denied.
async fn paid_orders(world: &World, mode: Mode) -> Vec<String> {
    let (client, since) = (world.client(1, Purpose::Shop), OffsetDateTime::now_utc() - HOUR);
    let describe = |order: PaidOrder| {
        assert_eq!(order.denied_by.len(), order.denied_trades.len());
        let sign = if order.confirmed_by.is_some() {
            "+".to_owned()
        } else {
            "-".repeat(order.denied_by.len())
        };
        order.id + &sign
    };

    let mut found: Vec<_> = store::recent_paid_orders(&client, mode, since, 100)
        .await
        .unwrap()
        .into_iter()
        .map(describe)
        .collect();
    found.sort();
    found
}

#[tokio::test]
async fn a_live_order_is_denied_only_after_a_response_of_its_gateway() {
    let world = World::without_broker().await;
    orders(&world, "paid received closed unknown unasked wallet", "paid", "0").await;
    orders(&world, "old", "paid", "-2 hours").await;
    orders(&world, "cancelled", "cancelled", "0").await;
    let trades = "insert into payments (order_id, gateway, trade_no, state, transaction_id, not_found_at) values
            ('paid', 'wechat', '1', 'paid', 't', null), ('received', 'wechat', '2', 'closed', null, null),
            ('closed', 'wechat', '3', 'closed', null, null), ('unknown', 'wechat', '4', 'open', null, now()),
            ('unasked', 'wechat', '5', 'open', null, null), ('wallet', 'none', '6', 'closed', null, null);
        insert into received_payments (trade_no, gateway, transaction_id, account, order_id)
            values ('2', 'wechat', 'u', 'wechat', 'received')";
    arrange(&world, trades).await;

    assert_eq!(
        paid_orders(&world, Mode::Closing).await,
        ["closed-", "paid+", "received+", "unasked", "unknown-", "wallet"]
    );
    world.close().await;
}

#[tokio::test]
async fn a_watched_order_is_denied_only_by_a_response_after_its_payment() {
    let world = World::without_broker().await;
    let records = "insert into watched_orders (order_id, status, payment_deadline, ended_at)
            select unnest('{paid, denied, stale, again, refunded, parked, old, closed}'::text[]), 'paid', now(), now();
        insert into watched_trades (order_id, gateway, trade_no, is_seen, answered_at)
            select order_id, 'wechat', order_id, false, now() - interval '1 second' from watched_orders;
        update watched_trades set answered_at = now() where order_id = 'again';
        update watched_orders set decision = 'close' where order_id in ('stale', 'again');
        update watched_orders set gateway = 'wechat' where order_id = 'paid';
        update watched_orders set is_refunded = true where order_id = 'refunded';
        update watched_orders set problem_kind = 'order' where order_id = 'parked';
        update watched_orders set payment_deadline = now() - interval '2 hours' where order_id = 'old';
        update watched_orders set status = 'closed' where order_id = 'closed'";
    arrange(&world, records).await;

    assert_eq!(
        paid_orders(&world, Mode::Watching).await,
        ["again-", "denied-", "paid+", "stale"]
    );
    world.close().await;
}

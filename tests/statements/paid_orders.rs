//! `money/paid_orders*.sql`: comparing orders that are marked as paid with the responses of their gateways. A gateway
//! confirms an order if it has the payment, and denies it if the trade is unpaid or unknown.

use database::Purpose;
use store::mode::Mode;
use store::money::PaidOrder;
use tests::{World, read_by};
use time::OffsetDateTime;

use crate::rows::{HOUR, arrange, insert_orders};

/// Returns the paid orders of the last hour, sorted, in the format of `describe`.
async fn paid_orders(world: &World, mode: Mode) -> Vec<String> {
    let client = world.client(1, Purpose::Shop);
    let since = OffsetDateTime::now_utc() - HOUR;
    let orders = store::money::recent_paid_orders(&client, mode, since, 100)
        .await
        .unwrap();

    let mut descriptions: Vec<_> = orders.iter().map(describe).collect();
    descriptions.sort();
    descriptions
}

fn describe(order: &PaidOrder) -> String {
    let unpaid_trades = order.unpaid_trades().count();

    let id = &order.id;
    if order.payment_gateway.is_some() {
        format!("{id}: confirmed")
    } else if unpaid_trades == 0 {
        format!("{id}: undecided")
    } else {
        format!("{id}: denied by {unpaid_trades} gateway")
    }
}

#[tokio::test]
async fn a_live_order_is_denied_only_after_a_response_of_its_gateway() {
    let world = World::without_broker().await;
    insert_orders(&world, "paid received closed unknown not-queried wallet", "paid", "0").await;
    insert_orders(&world, "old", "paid", "-2 hours").await;
    insert_orders(&world, "cancelled", "cancelled", "0").await;

    let trades = "
        insert into payments (order_id, gateway, trade_no, state, transaction_id, not_found_at) values
            ('paid', 'wechat', '1', 'paid', 't', null),
            ('received', 'wechat', '2', 'closed', null, null),
            ('closed', 'wechat', '3', 'closed', null, null),
            ('unknown', 'wechat', '4', 'open', null, now()),
            ('not-queried', 'wechat', '5', 'open', null, null),
            ('wallet', 'none', '6', 'closed', null, null);
        insert into received_payments (trade_no, gateway, transaction_id, account, order_id)
            values ('2', 'wechat', 'u', 'wechat', 'received')";
    arrange(&world, trades).await;

    assert_eq!(
        paid_orders(&world, Mode::Closing).await,
        [
            "closed: denied by 1 gateway",
            "not-queried: undecided",
            "paid: confirmed",
            "received: confirmed",
            "unknown: denied by 1 gateway",
            "wallet: undecided"
        ]
    );
    world.close().await;
}

#[tokio::test]
async fn a_watched_order_is_denied_only_by_a_response_after_its_payment() {
    let world = World::without_broker().await;
    let records = "
        insert into watched_orders (order_id, status, payment_deadline, ended_at)
            select unnest('{paid, denied, early, stale, again, refunded, parked, old, closed, under-way}'::text[]),
                   'paid', now(), now();
        insert into watched_trades (order_id, gateway, trade_no, is_seen, answered_at)
            select order_id, 'wechat', order_id, false, now() from watched_orders;
        update watched_trades set answered_at = now() - interval '1 second' where order_id in ('early', 'stale');
        update watched_orders set decision = 'close' where order_id in ('stale', 'again');
        update watched_orders set gateway = 'wechat' where order_id = 'paid';
        update watched_orders set under_way_at = now() where order_id in ('paid', 'under-way');
        update watched_orders set is_refunded = true where order_id = 'refunded';
        update watched_orders set problem_kind = 'order' where order_id = 'parked';
        update watched_orders set payment_deadline = now() - interval '2 hours' where order_id = 'old';
        update watched_orders set status = 'closed' where order_id = 'closed'";
    arrange(&world, records).await;

    assert_eq!(
        paid_orders(&world, Mode::Watching).await,
        [
            "again: denied by 1 gateway",
            "denied: denied by 1 gateway",
            "early: undecided",
            "paid: confirmed",
            "stale: undecided"
        ]
    );
    world.close().await;
}

#[tokio::test]
async fn recent_paid_orders_are_found_without_reading_old_ones() {
    let world = World::without_broker().await;
    let old_ids: Vec<_> = (0..3000).map(|number| format!("old-{number}")).collect();
    insert_orders(&world, &old_ids.join(" "), "paid", "-2 hours").await;
    insert_orders(&world, "recent", "paid", "0").await;
    world.execute("analyze orders").await;
    let client = world.client(1, Purpose::Shop);
    let since = OffsetDateTime::now_utc() - HOUR;

    let reads = read_by(&client, "orders", async {
        let orders = store::money::recent_paid_orders(&client, Mode::Closing, since, 100).await;
        assert_eq!(orders.unwrap().len(), 1);
    })
    .await;

    assert_eq!(reads.scanned_rows, 0);
    assert!(reads.index_entries < 100, "{}", reads.index_entries);
    world.close().await;
}

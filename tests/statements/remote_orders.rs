//! `upsert_orders.sql`: updating Overdue's copies of remote orders and their payments from the shop's reports.
//!
//! A row's `xmin` changes with every write, so the tests use it to detect unnecessary writes.

use database::Purpose;
use order::{Deadline, Money, Prepay};
use shop_types::{PaymentAttempt, ShopOrder, ShopStatus, Trade};
use tests::{World, remote_table};
use time::OffsetDateTime;

use crate::rows::{HOUR, arrange, assert_rows, assert_table, cny, deadline_of, id, insert_orders, query_strings};

/// Returns the shop's report of a pending order, with the same amount and deadline as Overdue's copy.
async fn report(world: &World, order: &str, attempts: &[PaymentAttempt]) -> ShopOrder {
    let mut attempts = attempts.to_vec();
    for attempt in attempts.iter_mut().filter(|attempt| attempt.trade.trade_no.is_empty()) {
        attempt.trade.trade_no = order.into();
    }

    ShopOrder {
        attempts,
        ..ShopOrder::pending(id(order), deadline_of(world, order).await, cny(1999))
    }
}

/// Returns a payment to which `report` gives the order's ID as its trade number.
fn payment_at(gateway: &str) -> PaymentAttempt {
    PaymentAttempt::of(Trade {
        gateway: gateway.into(),
        trade_no: String::new(),
    })
}

fn started_hours_ago(hours: u32) -> PaymentAttempt {
    PaymentAttempt {
        begun_at: Some(OffsetDateTime::now_utc() - hours * HOUR),
        ..payment_at("wechat")
    }
}

fn with_later_deadline(order: ShopOrder) -> ShopOrder {
    ShopOrder {
        deadline: Deadline::at(order.deadline.instant() + HOUR),
        ..order
    }
}

async fn upsert(world: &World, reports: &[ShopOrder]) {
    remote_table(world.client(1, Purpose::Settle))
        .upsert(reports)
        .await
        .unwrap();
}

#[tokio::test]
async fn a_row_is_written_only_if_its_amount_currency_or_deadline_has_changed() {
    let world = World::without_broker().await;
    insert_orders(&world, "same amount currency deadline", "pending", "1 hour").await;

    let version = query_strings(&world, "select distinct xmin::text from orders")
        .await
        .remove(0);
    let reports = [
        report(&world, "same", &[]).await,
        ShopOrder {
            amount: cny(5),
            ..report(&world, "amount", &[]).await
        },
        ShopOrder {
            amount: Money {
                minor: 1999,
                currency: "USD".into(),
            },
            ..report(&world, "currency", &[]).await
        },
        with_later_deadline(report(&world, "deadline", &[]).await),
    ];
    upsert(&world, &reports).await;

    let written = format!("select id from orders where xmin::text <> '{version}'");
    assert_rows(&world, &written, &["amount", "currency", "deadline"]).await;
    world.close().await;
}

#[tokio::test]
async fn a_payment_at_the_default_gateway_gets_a_row_only_if_it_cannot_be_assumed() {
    let world = World::without_broker().await;
    insert_orders(&world, "plain begun ended not.accepted", "pending", "1 hour").await;
    let rows = "
        insert into gateways (name, trade_nos, is_default, default_since)
        values ('wechat', '^[a-z]+$', true, now()), ('alipay', null, false, null);
        insert into payments (order_id, gateway, trade_no) values
            ('begun', 'alipay', 'begun'),
            ('ended', 'alipay', 'ended')";
    arrange(&world, rows).await;

    let reports = [
        report(&world, "plain", &[]).await,
        report(&world, "begun", &[]).await,
        ShopOrder {
            status: ShopStatus::Cancelled,
            ..report(&world, "ended", &[]).await
        },
        report(&world, "not.accepted", &[]).await,
    ];
    upsert(&world, &reports).await;

    let added = "select order_id, gateway from payments where gateway <> 'alipay'";
    assert_table(&world, added, &[["begun", "wechat"], ["not.accepted", "none"]]).await;
    world.close().await;
}

#[tokio::test]
async fn an_open_payment_at_an_unknown_gateway_is_closed_when_the_shop_stops_reporting_it() {
    let world = World::without_broker().await;
    let ids = "dropped corrected repeated paid no-gateway known";
    insert_orders(&world, ids, "pending", "1 hour").await;

    // The misspelled `wehcat` is the unknown gateway.
    let rows = "
        insert into gateways (name) values ('wechat');
        insert into payments (order_id, gateway, trade_no)
        select id, case id when 'no-gateway' then 'none' when 'known' then 'wechat' else 'wehcat' end, id from orders;
        update payments set state = 'paid', transaction_id = 't-1' where order_id = 'paid'";
    arrange(&world, rows).await;

    let mut reports = vec![
        report(&world, "corrected", &[payment_at("wechat")]).await,
        report(&world, "repeated", &[payment_at("wehcat")]).await,
    ];

    for order in ["dropped", "paid", "no-gateway", "known"] {
        reports.push(report(&world, order, &[]).await);
    }

    upsert(&world, &reports).await;

    let query = "select order_id from payments where state = 'closed'";
    assert_rows(&world, query, &["corrected", "dropped"]).await;
    world.close().await;
}

#[tokio::test]
async fn replaced_account_is_queried_for_payments_that_may_have_started_there() {
    let world = World::without_broker().await;
    insert_orders(&world, "before since unknown not-begun", "pending", "1 hour").await;
    let gateways =
        "insert into gateways (name, replaced_at) values ('wechat', null), ('wechat@1', now() - interval '2 hours')";
    arrange(&world, gateways).await;

    let not_started = PaymentAttempt {
        prepay: Prepay::None,
        ..started_hours_ago(3)
    };
    let reports = [
        report(&world, "before", &[started_hours_ago(3)]).await,
        report(&world, "since", &[started_hours_ago(1)]).await,
        report(&world, "unknown", &[payment_at("wechat")]).await,
        report(&world, "not-begun", &[not_started]).await,
    ];
    upsert(&world, &reports).await;

    let query = "select order_id from payments where gateway = 'wechat@1'";
    assert_rows(&world, query, &["before", "unknown"]).await;
    world.close().await;
}

#[tokio::test]
async fn payment_is_written_only_if_it_is_new_or_may_have_restarted() {
    let world = World::without_broker().await;
    let ids = "same other-gateway other-trade begun-again extended no-gateway";
    insert_orders(&world, ids, "pending", "1 hour").await;
    let rows = "
        insert into payments (order_id, gateway, trade_no, state, created_at)
        select id, case id when 'no-gateway' then 'none' else 'wechat' end, id, 'closed', now() - interval '2 hours'
        from orders";
    arrange(&world, rows).await;

    let version = query_strings(&world, "select distinct xmin::text from payments")
        .await
        .remove(0);

    let mut second_trade = payment_at("wechat");
    second_trade.trade.trade_no = "second".into();
    let reports = [
        report(&world, "same", &[started_hours_ago(3)]).await,
        report(&world, "other-gateway", &[payment_at("alipay")]).await,
        report(&world, "other-trade", &[second_trade]).await,
        report(&world, "begun-again", &[started_hours_ago(1)]).await,
        with_later_deadline(report(&world, "extended", &[payment_at("wechat")]).await),
        with_later_deadline(report(&world, "no-gateway", &[payment_at("none")]).await),
    ];
    upsert(&world, &reports).await;

    let written = format!("select gateway, trade_no, state from payments where xmin::text <> '{version}'");
    let expected = [
        ["alipay", "other-gateway", "open"],
        ["wechat", "begun-again", "open"],
        ["wechat", "extended", "open"],
        ["wechat", "second", "open"],
    ];
    assert_table(&world, &written, &expected).await;
    world.close().await;
}

#[tokio::test]
async fn a_deadline_from_the_shop_is_not_logged_as_moved_by_hand() {
    let world = World::without_broker().await;
    let client = world.client(1, Purpose::Settle);
    let conflict = store::orders::order_location::register_order_location(
        &client,
        store::orders::order_location::OrderLocation::ShopService,
    )
    .await;
    assert_eq!(conflict.unwrap(), None);
    insert_orders(&world, "reported edited", "pending", "1 hour").await;

    upsert(&world, &[with_later_deadline(report(&world, "reported", &[]).await)]).await;
    world
        .execute("update orders set payment_deadline = now() where id = 'edited'")
        .await;

    let by_shop = "select order_id from order_log where actor = 'shop' and reason like 'deadline updated%'";
    assert_rows(&world, by_shop, &["reported"]).await;
    let by_hand = "select order_id from order_log where reason like '%by hand%'";
    assert_rows(&world, by_hand, &["edited"]).await;
    world.close().await;
}

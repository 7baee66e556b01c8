//! Overdue keeps a copy of each order, which records who ended it and decides whether a payment is refunded.

use order::{Money, Receipt};
use shop_file::ShopFile;
use store::orders::{ItemReply, PageRequest, Payment, PaymentOutcome};
use tests::World;

use crate::shop::Shop;
use crate::support::mall;
use crate::support::orders::{actor, id, load_for_close, reply_of, settle};

#[tokio::test(flavor = "multi_thread")]
async fn a_close_is_attributed_to_overdue_even_if_recording_it_fails_at_first() {
    let world = World::without_broker().await;
    let shop = Shop::open(&world, "mall").await;
    let store = shop.store(&world);
    let requests = load_for_close(&*store, &["101"]).await;

    // Overdue's copy is locked, so the order closes in the shop but the close cannot be recorded.
    let lock = world.lock_order(&id("101")).await;
    let reply = settle(&*store, &requests).await;
    assert_eq!(*reply_of(&reply, "101"), ItemReply::Changed);

    // Another process tries as well, and finds the order closed.
    let other_store = shop.store(&world);
    let reply = settle(&*other_store, &requests).await;
    assert_eq!(*reply_of(&reply, "101"), ItemReply::Changed);
    drop(lock);

    // Overdue fails to close order 104, and then its customer cancels it.
    let requests = load_for_close(&*store, &["104"]).await;
    let update = "update oms_order_item set product_sku_id = 999 where order_id = 104";
    shop.execute(update).await;
    assert!(store.close(&requests, &actor(), None).await.is_err());
    shop.execute("update oms_order set status = 4 where id = 104").await;

    // While the first attempt may still be running, other processes defer the order.
    let ids = [id("101"), id("104")];
    let loaded = other_store.sync(&ids, None).await.unwrap();
    assert!(matches!(reply_of(&loaded, "101"), ItemReply::Later(_)), "{loaded:?}");
    assert_eq!(world.status(&id("101")).await, "pending");

    // A minute later, they record the outcome of both orders.
    let update = "update shop_closes set begun_at = begun_at - interval '1 minute'";
    world.execute(update).await;
    other_store.sync(&ids, None).await.unwrap();
    assert_eq!(world.status(&id("101")).await, "closed");
    assert_eq!(world.status(&id("104")).await, "cancelled");

    let unrecorded = "select count(*) from shop_closes where recorded_at is null";
    assert_eq!(world.query_i64(unrecorded).await, 0);
    let events = "select count(*) from outbox, json_array_elements(data) e where e->>'event' = 'order.closed'";
    assert_eq!(world.query_i64(events).await, 1);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stale_read_does_not_reopen_a_cancelled_order() {
    let world = World::without_broker().await;
    let shop = Shop::open(&world, "mall").await;
    let store = shop.store(&world);
    load_for_close(&*store, &["101"]).await;

    shop.execute("update oms_order set status = 4 where id = 101").await;
    shop.create_call_counter().await;
    load_for_close(&*store, &["101"]).await;
    assert_eq!(world.status(&id("101")).await, "cancelled");

    // This store's first read returns the order as if it were still pending.
    let text = shop
        .file_text()
        .replace("\ncancelled =", "\n# cancelled =")
        .replace("status = 0 and", "(status = 0 or call_count() = 1) and");
    let stale_store = shop.store_with_file(&world, ShopFile::parse("shop.toml", &text).unwrap());
    stale_store.sync(&[id("101")], None).await.unwrap();
    let query = "select call_count()";
    assert_eq!(shop.query_column(query).await, ["3"], "it was loaded twice");
    assert_eq!(world.status(&id("101")).await, "cancelled");

    // The next sweep passes the leftover record of a close attempt on to the rechecks.
    let insert = "insert into shop_closes values ('101', gen_random_uuid(), now(), now() - interval '1 minute')";
    world.execute(insert).await;
    let page = PageRequest {
        grace: std::time::Duration::ZERO,
        after: None,
        orders_max: 1,
    };
    store.overdue(&page).await.unwrap();
    assert_eq!(world.query_i64("select count(recorded_at) from shop_closes").await, 1);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_sweep_closes_a_known_order_without_a_timeout_message() {
    let world = World::new().await;
    let shop = Shop::open(&world, "mall").await;
    shop.allow_backdating();
    let process = shop.start_overdue(
        &world,
        &[("OVERDUE_SWEEP_EVERY", "100ms"), ("OVERDUE_SWEEP_GRACE", "0s")],
    );
    process.wait_for_log("running").await;

    // The order becomes due just now, because a full table scan would also find an older one.
    let update = "update oms_order set create_time = utc_timestamp() + interval 6 hour where id = 101";
    shop.execute(update).await;
    shop.store(&world).sync(&[id("101")], None).await.unwrap();
    world.wait_for_status(&id("101"), "closed").await;

    assert_eq!(mall::order_status(&shop, 101).await, mall::CLOSED);
    assert_eq!(mall::order_status(&shop, 104).await, mall::UNPAID);

    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_payment_is_refunded_only_if_overdue_closed_the_order() {
    let world = World::without_broker().await;
    let shop = Shop::open(&world, "mall").await;
    let store = shop.store(&world);

    // Overdue closes 101, 102 is pending, 103 is paid, and 104 gets a status that the file does not define.
    let requests = load_for_close(&*store, &["101"]).await;
    settle(&*store, &requests).await;
    shop.execute("update oms_order set status = 9 where id = 104").await;

    let payments = ["101", "102", "103", "104"].map(payment);
    load_for_close(&*store, &["102", "103", "104"]).await;
    let reply = store.pay(&payments, &actor(), None).await.unwrap();

    assert_eq!(*reply_of(&reply, "101"), ItemReply::Done(PaymentOutcome::Late));
    assert_eq!(*reply_of(&reply, "102"), ItemReply::Done(PaymentOutcome::Awaited));
    assert_eq!(*reply_of(&reply, "103"), ItemReply::Done(PaymentOutcome::Paid));
    assert_eq!(*reply_of(&reply, "104"), ItemReply::Done(PaymentOutcome::Unclassified));
    let query = "select count(*) from refunds where kind = 'refund'";
    assert_eq!(world.query_i64(query).await, 1);
    assert_eq!(world.status(&id("103")).await, "paid");

    // The customer has paid twice, and the gateway reports no times.
    let mut second_payment = payment("103");
    second_payment.trade_no = "second".to_owned();
    second_payment.receipt.transaction_id = "second".to_owned();
    let reply = store.pay(&[second_payment], &actor(), None).await.unwrap();
    assert_eq!(*reply_of(&reply, "103"), ItemReply::Done(PaymentOutcome::Disputed));

    // The first payment is reported again.
    let reply = store.pay(&[payment("103")], &actor(), None).await.unwrap();
    assert_eq!(
        *reply_of(&reply, "103"),
        ItemReply::Done(PaymentOutcome::AlreadyRecorded)
    );
    world.close().await;
}

fn payment(order: &str) -> Payment {
    Payment {
        id: id(order),
        gateway: "alipay".to_owned(),
        trade_no: order.to_owned(),
        receipt: Receipt {
            transaction_id: format!("paid-{order}"),
            paid_at: None,
            amount: Money {
                minor: 3000,
                currency: "CNY".to_owned(),
            },
            combined: false,
        },
        refund_no: format!("refund-{order}"),
        payer: None,
        is_accepted: false,
    }
}

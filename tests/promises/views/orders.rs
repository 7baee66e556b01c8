//! Order statuses, deadlines and payments when orders are written through a view's trigger.

use std::time::Duration;

use order::Deadline;
use shop::OrderError::{DeadlineComputed, NotClosed, NotPending};
use store::orders::PaymentOutcome;
use tests::Stock;
use time::OffsetDateTime;

use super::{close, order_id, race_with_update, record_payment, set_trigger, shop_with_views};

const AUTOMATIC_REFUNDS: &str = "select count(*) from refunds where state <> 'needs_person'";
const DAY: Duration = Duration::from_hours(24);

#[tokio::test(flavor = "multi_thread")]
async fn a_concurrent_change_of_the_status_wins() {
    let world = shop_with_views().await;
    let id = order_id();
    let set_status = |status| format!("update shop.orders set status = '{status}'");

    let cancelled = race_with_update(&world, &set_status("paid"), world.cancel(&id)).await;
    assert!(matches!(cancelled, Err(NotPending { .. })), "{cancelled:?}");

    world.execute(&set_status("pending")).await;
    let paid = race_with_update(&world, &set_status("closed"), world.pay(&id, None)).await;
    assert!(matches!(paid, Err(NotPending { .. })), "{paid:?}");

    let reopened = race_with_update(
        &world,
        &set_status("paid"),
        shop::reopen(&mut *world.connection().await, &id, DAY, "test", None),
    )
    .await;
    assert!(matches!(reopened, Err(NotClosed { .. })), "{reopened:?}");

    assert_eq!(world.stock_levels("tea").await, Stock::available(98).reserved(2));
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn deadline_change_succeeds_only_if_the_trigger_stores_it() {
    let world = shop_with_views().await;
    let id = order_id();
    let tomorrow = OffsetDateTime::now_utc().replace_nanosecond(0).unwrap() + DAY;
    let with_fraction = Deadline::at(tomorrow + Duration::from_millis(300));

    // The shop's column has whole seconds, and the result is the deadline as stored.
    let rounded = shop::extend(&mut *world.connection().await, &id, with_fraction, "test", None)
        .await
        .unwrap();
    assert_eq!(rounded.instant(), tomorrow);

    // This trigger discards deadlines, so every operation that sets one must fail.
    set_trigger(&world, "orders", "status = new.status where id = old.id").await;
    let before = world.table_digests().await;
    for to in [with_fraction, Deadline::at(tomorrow + DAY)] {
        let extended = shop::extend(&mut *world.connection().await, &id, to, "test", None).await;
        assert!(matches!(extended, Err(DeadlineComputed)), "{extended:?}");
    }
    let due = shop::make_due(&mut *world.connection().await, &id, "test", None).await;
    assert!(matches!(due, Err(DeadlineComputed)), "{due:?}");
    assert_eq!(world.table_digests().await, before);

    close(&world).await.unwrap();
    let reopened = shop::reopen(&mut *world.connection().await, &id, DAY, "test", None).await;
    assert!(matches!(reopened, Err(DeadlineComputed)), "{reopened:?}");

    // So must creating an order through a trigger that computes its own deadline.
    let insert = "
        create function add_order() returns trigger language plpgsql as $$ begin
            insert into shop.orders values (new.id, 'pending', now() + interval '30 minutes'); return new; end $$;
        create trigger add_order instead of insert on orders for each row execute function add_order()";
    world.execute(insert).await;
    let created = shop::create(&mut *world.connection().await, &world.new_order(&[("tea", 1)], DAY)).await;
    assert!(matches!(created, Err(DeadlineComputed)), "{created:?}");

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn without_payment_details_the_only_payment_is_accepted_and_a_second_needs_an_operator() {
    let world = shop_with_views().await;
    world.execute("update shop.orders set status = 'paid'").await;

    assert_eq!(
        record_payment(&world, "first").await,
        Ok(PaymentOutcome::AlreadyRecorded)
    );
    assert_eq!(world.query_i64("select count(*) from refunds").await, 0);

    assert_eq!(record_payment(&world, "second").await, Ok(PaymentOutcome::Disputed));
    assert_eq!(world.query_i64(AUTOMATIC_REFUNDS).await, 0);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn payment_of_an_order_closed_by_overdue_is_refunded() {
    let world = shop_with_views().await;
    close(&world).await.unwrap();

    record_payment(&world, "first").await.unwrap();

    assert_eq!(world.query_i64("select count(*) from refunds").await, 1);
    assert_eq!(world.query_i64(AUTOMATIC_REFUNDS).await, 1);
    world.close().await;
}

/// The view has no payment time, so the order may have been paid before the shop ended it.
#[tokio::test(flavor = "multi_thread")]
async fn payment_of_an_order_ended_by_the_shop_needs_an_operator() {
    for status in ["cancelled", "closed"] {
        let world = shop_with_views().await;
        world
            .execute(&format!("update shop.orders set status = '{status}'"))
            .await;

        record_payment(&world, "first").await.unwrap();

        assert_eq!(world.query_i64("select count(*) from refunds").await, 1);
        assert_eq!(world.query_i64(AUTOMATIC_REFUNDS).await, 0);
        world.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_payment_is_refunded_if_the_view_shows_that_the_shop_closed_its_order_earlier() {
    let world = shop_with_views().await;
    let closed_by_shop = "
        create or replace view orders as
        select *, 1999 as amount_minor, 'CNY' as currency, now() - interval '1 day' as created_at,
            null::timestamptz as paid_at, now() - interval '1 hour' as closed_at, null as transaction_id
        from shop.orders;
        update shop.orders set status = 'closed'";
    world.execute(closed_by_shop).await;

    record_payment(&world, "late").await.unwrap();

    assert_eq!(world.query_i64(AUTOMATIC_REFUNDS).await, 1);
    world.close().await;
}

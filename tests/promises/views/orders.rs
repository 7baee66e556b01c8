//! Statuses, deadlines and payments of orders that a trigger writes.

use std::time::Duration;
use tests::Stock;

use order::Deadline;
use shop::OrderError::{DeadlineComputed, NotClosed, NotPending};
use store::PaymentOutcome;
use time::OffsetDateTime;

use super::{close, order, racing, record_payment, set_trigger, shop_with_views};

const DAY: Duration = Duration::from_hours(24);

#[tokio::test(flavor = "multi_thread")]
async fn a_concurrent_change_of_the_status_wins() {
    let (world, id) = (shop_with_views().await, order());
    let set = |status| format!("update shop.orders set status = '{status}'");

    let cancelled = racing(&world, &set("paid"), world.cancel(&id)).await;
    assert!(matches!(cancelled, Err(NotPending { .. })), "{cancelled:?}");

    world.execute(&set("pending")).await;
    let paid = racing(&world, &set("closed"), world.pay(&id, None)).await;
    assert!(matches!(paid, Err(NotPending { .. })), "{paid:?}");

    let reopened = racing(
        &world,
        &set("paid"),
        shop::reopen(&mut *world.connection().await, &id, DAY, "test", None),
    )
    .await;
    assert!(matches!(reopened, Err(NotClosed { .. })), "{reopened:?}");

    assert_eq!(world.stock_levels("tea").await, Stock::available(98).reserved(2));
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deadline_is_confirmed_only_as_it_was_stored() {
    let (world, id) = (shop_with_views().await, order());
    let tomorrow = OffsetDateTime::now_utc().replace_nanosecond(0).unwrap() + DAY;
    let with_fraction = Deadline::at(tomorrow + Duration::from_millis(300));
    let rounded = shop::extend(&mut *world.connection().await, &id, with_fraction, "test", None)
        .await
        .unwrap();
    assert_eq!(rounded.instant(), tomorrow);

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

    let insert = "create function add_order() returns trigger language plpgsql as $$ begin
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
    assert_eq!(
        world
            .query_i64("select count(*) from refunds where state <> 'needs_person'")
            .await,
        0
    );
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_time_of_payment_only_an_order_that_overdue_has_closed_is_refunded() {
    for (ended_by_shop, refunds) in [(Some("cancelled"), 0), (Some("closed"), 0), (None, 1)] {
        let world = shop_with_views().await;
        match ended_by_shop {
            Some(status) => {
                world
                    .execute(&format!("update shop.orders set status = '{status}'"))
                    .await
            }
            None => close(&world).await.unwrap(),
        }

        record_payment(&world, "first").await.unwrap();

        assert_eq!(world.query_i64("select count(*) from refunds").await, 1);
        assert_eq!(
            world
                .query_i64("select count(*) from refunds where state <> 'needs_person'")
                .await,
            refunds
        );
        world.close().await;
    }
}

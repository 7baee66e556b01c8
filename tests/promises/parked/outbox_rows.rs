//! The relay parks outbox rows that it cannot publish.

use std::time::Duration;

use tests::{World, eventually};

use crate::helpers::{count_rows, wait_for_rows};

/// An invalid outbox row neither fails the shop's transaction nor affects other rows.
#[tokio::test(flavor = "multi_thread")]
async fn invalid_rows_are_parked_and_the_others_are_published() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    world
        .execute(
            "-- Three invalid IDs, then two extreme due times.
             insert into outbox (order_id, due_at) values
                 (E'a\tb', now()),
                 ((select string_agg(md5(n::text), '') from generate_series(1, 300) n), now()),
                 ('', 'infinity'),
                 ('x', '-infinity'),
                 ('y', '0001-01-01');

             -- An unknown kind.
             insert into outbox (order_id, due_at, kind) values ('z', now(), 'receipt');

             -- Invalid trace contexts, which are ignored.
             insert into outbox (order_id, due_at, traceparent) values
                 ('t-1', now(), '01-0AF7651916CD43DD8448EB211C80319C-00F067AA0BA902B7-01'),
                 ('t-2', now(), 'nonsense');

             -- Events: one too large, one with an extreme due time, one with an invalid ID.
             insert into outbox (order_id, due_at, event, event_id, data) values
                 ('e', now(), 'order.closed', 'e-1', json_build_object('reason', repeat('x', 140000000)));
             insert into outbox (order_id, due_at, event, event_id, data) values
                 ('e', 'infinity', 'order.closed', 'e-2', '{}'),
                 (E'e\te', now(), 'order.closed', 'e-3', '{}')",
        )
        .await;

    let relay = world.start_relay();
    let order = world.create_order("tea", Duration::from_secs(1)).await;
    let worker = world.start_worker();
    world.wait_for_status(&order.id, "closed").await;
    wait_for_rows(&world, "outbox", 0).await;

    assert_eq!(count_rows(&world, "parked where reason = 'illegal_order_id'").await, 4);
    assert_eq!(count_rows(&world, "parked where reason = 'unknown_kind'").await, 1);
    assert_eq!(count_rows(&world, "parked where reason = 'event_too_large'").await, 1);

    worker.stop().await;
    relay.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn identical_invalid_rows_are_parked_as_one() {
    let world = World::new().await;
    let insert = "insert into outbox (order_id, due_at)
                  values ('', '2026-11-22Z'), ('', '2026-11-22Z'), (E'a\tb', '2026-11-22Z'), ('fine', now())";
    world.execute(insert).await;

    let relay = world.start_relay();
    wait_for_rows(&world, "outbox", 0).await;
    assert_eq!(world.query_i64("select times from parked where body = ''").await, 2);

    world
        .execute("insert into outbox (order_id, due_at) values ('', '2026-11-22Z')")
        .await;
    eventually("the third copy is counted", async || {
        world.query_i64("select times from parked where body = ''").await == 3
    })
    .await;
    assert_eq!(count_rows(&world, "parked").await, 2);

    relay.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rows_that_cannot_be_parked_do_not_block_others() {
    let world = World::new().await;

    // First, parking is blocked by a lock on the table.
    let mut locked = world.pool.begin().await.unwrap();
    sqlx::query("lock table parked").execute(&mut *locked).await.unwrap();
    let relay = world.start_relay();
    world
        .execute("insert into outbox (order_id, due_at) values (E'a\tb', now()), ('first', now())")
        .await;
    eventually("the valid row is published", async || {
        relay.published_orders() == 1 && relay.failures() == 0
    })
    .await;

    locked.rollback().await.unwrap();
    wait_for_rows(&world, "parked", 1).await;

    // Then a trigger rejects one of nine invalid rows. The other eight join the row that is already parked.
    world
        .execute(
            "create function refuse() returns trigger language plpgsql as $$
             begin
                 if convert_from(new.body, 'UTF8') = E'never\tmind' then raise exception 'not this one'; end if;
                 return new;
             end $$;
             create trigger refuse before insert on parked for each row execute function refuse();
             insert into outbox (order_id, due_at)
             select case n when 3 then E'never\tmind' else E'bad\t' || n end, now() from generate_series(1, 9) n;
             insert into outbox (order_id, due_at) values ('second', now())",
        )
        .await;
    eventually("the valid row is published", async || {
        relay.published_orders() == 2 && relay.failures() == 0
    })
    .await;
    wait_for_rows(&world, "parked", 9).await;

    // The rejected row stays leased, and is parked on a later attempt.
    wait_for_rows(&world, "outbox where claimed_until > created_at + interval '4 s'", 1).await;
    world.execute("drop trigger refuse on parked").await;
    world.expire_leases().await;
    wait_for_rows(&world, "outbox", 0).await;

    relay.stop().await;
    world.close().await;
}

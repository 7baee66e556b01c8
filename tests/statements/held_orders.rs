//! `held_orders.sql`: the orders that the first start holds, and their release.

use tests::World;

use crate::rows::{arrange, orders, texts};

const TIMEOUT: &str = "insert into outbox (order_id, due_at) select id, payment_deadline from orders";
const EVENT: &str = "insert into outbox (order_id, due_at, event, event_id, data)
                     select id, now(), 'order.expiring', id, '{}' from orders";
const LOG: &str = "insert into order_log (order_id, to_status, reason, actor)
                   select id, 'pending', 'created', 'shop' from orders";

#[tokio::test]
async fn the_first_start_holds_an_overdue_order_unless_it_was_created_for_overdue_which_leaves_it_one_timeout() {
    let world = World::without_broker().await;
    let cases: [(_, _, &[&str], _, _); 6] = [
        ("imported", "-1 hour", &[], "true", 0),
        ("not-due", "1 hour", &[], "false", 0),
        ("with-event", "-1 hour", &[EVENT], "true", 0),
        ("armed", "-1 hour", &[TIMEOUT], "false", 1),
        ("logged", "-1 hour", &[LOG], "false", 1),
        ("armed-and-logged", "-1 hour", &[TIMEOUT, LOG], "false", 1),
    ];
    for (id, due_in, rows, is_held, timeouts) in cases {
        arrange(&world, "delete from orders; delete from outbox; delete from order_log").await;
        orders(&world, id, "pending", due_in).await;
        arrange(&world, &rows.join(";")).await;
        assert_eq!(
            texts(&world, "select overdue_first_start() is not null").await,
            [is_held],
            "{id}"
        );
        assert_eq!(
            world.query_i64("select count(*) from outbox where event is null").await,
            timeouts,
            "{id}"
        );
    }
    world.close().await;
}

#[tokio::test]
async fn the_first_start_assigns_reserved_stock_to_known_orders_and_then_to_the_newest() {
    let world = World::without_broker().await;
    orders(&world, "oldest-but-known", "pending", "-1 hour").await;
    arrange(&world, LOG).await;
    orders(&world, "older", "pending", "-1 hour").await;
    orders(&world, "newest", "pending", "-1 hour").await;
    arrange(
        &world,
        "insert into inventory values ('tea', 0, 4); insert into order_items select id, 'tea', 2 from orders",
    )
    .await;
    world.execute("select overdue_first_start()").await;
    assert_eq!(texts(&world, "select order_id from unreserved_orders").await, ["older"]);
    world.close().await;
}

#[tokio::test]
async fn closing_old_orders_without_stock_concerns_only_those_that_are_held() {
    let world = World::without_broker().await;
    orders(&world, "held logged logged-while-watching", "pending", "-3 hours").await;
    orders(&world, "due-after-the-start", "pending", "-1 hour").await;
    orders(&world, "paid", "paid", "-3 hours").await;
    arrange(
        &world,
        "insert into order_book (is_elsewhere, held_before, switched_at)
         values (false, now() - interval '2 hours', now() - interval '2 hours');
         insert into order_log (order_id, to_status, reason, actor, at) values
             ('logged', 'pending', 'created', 'shop', now()),
             ('logged-while-watching', 'pending', 'created', 'shop', now() - interval '4 hours')",
    )
    .await;
    assert_eq!(world.query_i64("select overdue_close_held(false)").await, 2);
    assert_eq!(
        texts(&world, "select order_id from unreserved_orders").await,
        ["held", "logged-while-watching"]
    );
    world.close().await;
}

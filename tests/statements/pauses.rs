//! `functions/pauses.sql`: what a pause keeps open, and the time that its end returns.

use database::{Client, Purpose};
use shop::OrderError;
use store::mode::Mode;
use store::orders::{Actor, ItemReply};
use store::pause::{PauseResult, Resumed};
use tests::World;

use crate::rows::{arrange, assert_rows, assert_table, deadline_of, id, insert_orders, query_strings};

/// Each order with the minutes from the end of the pause to its deadline.
const MINUTES_LEFT: &str = "
    select id, round(extract(epoch from overdue_deadline_in_effect(id, payment_deadline) - ended_at) / 60)
    from orders, pauses";

fn client(world: &World) -> Client {
    world.client(1, Purpose::Clients)
}

/// Returns a world whose pause began an hour ago. The order `before` was due by then, and `during` ten minutes later.
async fn paused_world() -> World {
    let world = World::without_broker().await;
    insert_orders(&world, "before during", "pending", "0").await;

    let rows = "select overdue_pause(); update pauses set begun_at = now() - interval '1 hour';
        update orders set payment_deadline = now() - interval '1 min' * case id when 'before' then 70 else 50 end";
    arrange(&world, rows).await;
    world
}

async fn resume(world: &World, returns_time: bool) -> Resumed {
    store::pause::resume(&client(world), returns_time)
        .await
        .unwrap()
        .unwrap()
}

/// Tries to close all orders, and returns the closed ones.
async fn close_all(world: &World) -> Vec<String> {
    let ids: Vec<_> = query_strings(world, "select id from orders")
        .await
        .iter()
        .map(|text| id(text))
        .collect();
    let by = Actor::on_timeout("worker");
    world.direct_close().close_due(&ids, &by, None).await.unwrap();

    query_strings(world, "select id from orders where status = 'closed'").await
}

#[tokio::test]
async fn only_an_operator_closes_an_order_during_a_pause() {
    let world = paused_world().await;
    insert_orders(&world, "requested", "pending", "1 hour").await;
    shop::make_due(&mut *world.connection().await, &id("requested"), "fraud", None)
        .await
        .unwrap();

    assert!(matches!(
        world.pay(&id("requested"), None).await,
        Err(OrderError::Overdue { .. })
    ));
    assert_eq!(close_all(&world).await, ["requested"]);

    let resumed = resume(&world, false).await;
    assert_eq!((resumed.extended, resumed.due), (Some(0), 2));
    assert_eq!(close_all(&world).await, ["before", "during", "requested"]);
    world.close().await;
}

#[tokio::test]
async fn an_order_that_came_due_in_the_pause_can_be_paid_and_is_queried() {
    let world = paused_world().await;
    let begin = async |order| shop::begin_prepay(&mut *world.connection().await, &id(order), "wechat", None).await;

    assert!(matches!(begin("before").await, Err(OrderError::Overdue { .. })));
    begin("during").await.unwrap();

    // The sweep hands the trade to the workers, which keep it.
    let is_scheduled = "select ask_at = early_at and ask_at > now() from payments";
    world.store().claim_open_payments(10).await.unwrap();
    assert_rows(&world, is_scheduled, &["true"]).await;
    arrange(&world, "update payments set ask_at = now(), early_at = now()").await;
    assert_eq!(world.store().claim_early_queries("wechat", 10).await.unwrap().len(), 1);
    assert_rows(&world, is_scheduled, &["true"]).await;

    assert!(matches!(
        world.pay(&id("before"), None).await,
        Err(OrderError::Overdue { .. })
    ));
    world.pay(&id("during"), None).await.unwrap();
    world.close().await;
}

#[tokio::test]
async fn each_order_gets_back_the_time_that_it_lost() {
    let world = paused_world().await;
    insert_orders(&world, "after new old reopened requested", "pending", "0").await;
    let rows = "
        update orders o set created_at = begun_at + created * interval '1 min',
                            payment_deadline = begun_at + due * interval '1 min'
        from pauses, (values ('after', -10, 100), ('new', 20, 50), ('old', -900, -40), ('reopened', -900, 70),
                             ('requested', -10, 30)) as times (id, created, due)
        where o.id = times.id;
        insert into order_log (order_id, from_status, to_status, reason, actor, at)
        select 'reopened', 'closed', 'pending', 'reopened', 'shop', begun_at + interval '45 min' from pauses;
        insert into order_book (is_elsewhere, registered_at, held_before)
        select false, begun_at - interval '30 min', begun_at - interval '30 min' from pauses;
        insert into order_log (order_id, from_status, to_status, reason, actor, idempotency_key)
        values ('requested', 'pending', 'pending', 'fraud', 'order-service', 'close-request:requested:1')";
    arrange(&world, rows).await;

    assert_eq!(resume(&world, true).await.extended, Some(4));
    assert_eq!(store::pause::resume(&client(&world), true).await.unwrap(), None);

    let expected = [["after", "100"], ["during", "10"], ["new", "30"], ["reopened", "25"]];
    assert_table(
        &world,
        &format!("{MINUTES_LEFT} where payment_deadline > ended_at"),
        &expected,
    )
    .await;
    let armed = "select order_id from outbox join orders o on o.id = order_id and due_at = payment_deadline";
    assert_rows(
        &world,
        armed,
        &["after", "before", "during", "new", "reopened", "requested"],
    )
    .await;
    world.close().await;
}

#[tokio::test]
async fn an_order_that_came_due_in_a_dry_run_within_the_pause_gets_a_timeout() {
    for returns_time in [true, false] {
        let world = paused_world().await;
        let went_live = "
            update orders set created_at = now() - interval '1 day';
            insert into order_book (is_elsewhere, registered_at, held_before)
            values (false, now() - interval '20 min', now() - interval '80 min')";
        arrange(&world, went_live).await;

        resume(&world, returns_time).await;

        assert_rows(&world, "select order_id from outbox", &["during"]).await;
        world.close().await;
    }
}

#[tokio::test]
async fn an_order_that_was_put_on_hold_during_the_pause_gets_no_time_back() {
    let world = paused_world().await;
    let rows = "
        update orders set created_at = now() - interval '1 day';
        insert into order_book (is_elsewhere, registered_at, held_before)
        select false, begun_at + interval '30 min', begun_at + interval '30 min' from pauses";
    arrange(&world, rows).await;

    assert_eq!(resume(&world, true).await.extended, Some(0));
    world.close().await;
}

#[tokio::test]
async fn an_extension_during_a_pause_adds_to_the_time_left_of_each_order_of_the_trade() {
    let world = paused_world().await;
    insert_orders(&world, "joint", "pending", "-50 minutes").await;
    let rows = "insert into order_book (is_elsewhere, place) values (true, 'shop');
        insert into payments (order_id, gateway, trade_no) values ('during', 'wechat', 't'), ('joint', 'wechat', 't')";
    arrange(&world, rows).await;

    let mut transaction = world.pool.begin().await.unwrap();
    let to = order::Deadline::at(time::OffsetDateTime::now_utc() + time::Duration::minutes(25));
    shop::extend_in(&mut transaction, &id("during"), to, "called", None)
        .await
        .unwrap();
    sqlx::query("select overdue_keep_deadline('during')")
        .execute(&mut *transaction)
        .await
        .unwrap();
    transaction.commit().await.unwrap();
    assert_rows(&world, "select order_id from deadline_changes", &["during", "joint"]).await;

    resume(&world, true).await;
    let expected = [["during", "35"], ["joint", "35"]];
    assert_table(&world, &format!("{MINUTES_LEFT} where id <> 'before'"), &expected).await;
    assert_rows(
        &world,
        "select order_id from outbox where due_at > now()",
        &["during", "joint"],
    )
    .await;
    world.close().await;
}

#[tokio::test]
async fn overdue_keeps_a_deadline_that_a_view_cannot_store() {
    let world = paused_world().await;
    let view = "alter table orders rename to sales;
        create view orders as
        select id, status, amount_minor, currency, payment_deadline + interval '0' as payment_deadline, created_at,
               paid_at, closed_at, transaction_id
        from sales";
    world.execute(view).await;

    assert_eq!(resume(&world, true).await.unwritten, 1);
    assert_table(
        &world,
        &format!("{MINUTES_LEFT} where id = 'during'"),
        &[["during", "10"]],
    )
    .await;
    assert_eq!(close_all(&world).await, ["before"]);
    world.execute("select overdue_begin_payment('during', 'none')").await;

    // The order closes once that deadline has passed.
    arrange(&world, "update deadline_changes set deadline = now()").await;
    let mut loaded = world.store().sync(&[id("during")], None).await.unwrap();
    let Some(ItemReply::Done(order)) = loaded.items.remove(&id("during")) else {
        panic!("not loaded")
    };
    assert!(order.facts.deadline > deadline_of(&world, "during").await);

    let request = store::orders::CloseRequest {
        id: id("during"),
        deadline: order.facts.deadline,
        revision: None,
        payments: Vec::new(),
        recheck: None,
    };
    world
        .store()
        .close(&[request], &Actor::on_timeout("worker"), None)
        .await
        .unwrap();
    assert_eq!(world.status(&id("during")).await, "closed");
    world.close().await;
}

#[tokio::test]
async fn a_pause_can_end_in_a_dry_run_but_not_begin() {
    let world = paused_world().await;
    let client = client(&world);
    assert!(matches!(
        store::pause::pause(&client).await,
        Ok(PauseResult::AlreadyPaused(_))
    ));

    store::mode::set_mode(&client, Mode::Watching).await.unwrap();

    assert_eq!(resume(&world, true).await.extended, Some(1));
    assert_eq!(store::pause::pause(&client).await, Ok(PauseResult::DryRun));
    world.close().await;
}

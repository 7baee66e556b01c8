//! `reminders/*.sql`: the orders that get a reminder, and the reminders that become events.

use database::Purpose;
use order::Deadline;
use store::{DueReminder, ReminderAction, ReminderSearch, Reminders};
use tests::World;

use crate::rows::{HOUR, arrange, id, orders, texts};

fn reminders(world: &World) -> Reminders {
    Reminders::new(world.client(1, Purpose::Shop))
}

/// Arranges a reminder for each order, two hours before its deadline.
async fn remind_all(world: &World) {
    let insert = "insert into reminders
                  select payment_deadline, id, 7200, payment_deadline - interval '2 hours' from orders";
    arrange(world, insert).await;
}

/// Returns the reminders with a next attempt, as `order/seconds before the deadline`.
async fn waiting(world: &World) -> Vec<String> {
    texts(
        world,
        "select order_id || '/' || before_s from reminders where next_attempt_at is not null",
    )
    .await
}

/// Claims all due reminders, and returns those that are needed, in the form of `waiting`.
async fn claim(world: &World) -> Vec<String> {
    let claimed = reminders(world).claim(100, HOUR).await.unwrap();
    let mut names: Vec<_> = claimed
        .iter()
        .map(|due| format!("{}/{}", due.id, due.before_s))
        .collect();
    names.sort();
    names
}

/// Records that the reminders of `remind_all` for these orders are to be sent, and returns the orders of all events.
async fn send(world: &World, ids: &str) -> Vec<String> {
    let mut due = Vec::new();
    for order in ids.split(' ') {
        let deadline = sqlx::query_scalar("select payment_deadline from reminders where order_id = $1").bind(order);
        let deadline = Deadline::at(deadline.fetch_one(&world.pool).await.unwrap());
        due.push(DueReminder {
            id: id(order),
            deadline,
            before_s: 7200,
        });
    }
    let results: Vec<_> = due.iter().map(|due| (due, ReminderAction::Send)).collect();
    reminders(world).record(&results).await.unwrap();
    texts(world, "select order_id from outbox where event = 'order.expiring'").await
}

#[tokio::test]
async fn the_shops_reminder_time_applies_to_pending_orders_near_their_deadline_without_times_of_their_own() {
    let world = World::without_broker().await;
    orders(&world, "due young own-times no-times other-option", "pending", "1 hour").await;
    orders(&world, "paid", "paid", "1 hour").await;
    orders(&world, "expired", "pending", "-1 minute").await;
    orders(&world, "distant", "pending", "1 day").await;
    arrange(
        &world,
        "update orders set created_at = now() where id = 'young';
         insert into order_options (order_id, remind_before, late_payments)
         values ('own-times', '{1 minute}', null), ('no-times', '{}', null), ('other-option', null, 'accept')",
    )
    .await;
    reminders(&world)
        .find_by_time(&mut ReminderSearch::new(7200))
        .await
        .unwrap();
    assert_eq!(waiting(&world).await, ["due/7200", "other-option/7200"]);
    world.close().await;
}

#[tokio::test]
async fn an_orders_own_reminder_is_added_between_its_time_and_the_deadline() {
    let world = World::without_broker().await;
    orders(&world, "due", "pending", "1 hour").await;
    orders(&world, "paid", "paid", "1 hour").await;
    orders(&world, "expired", "pending", "-1 minute").await;
    orders(&world, "distant", "pending", "1 day").await;
    arrange(
        &world,
        "insert into order_options (order_id, remind_before) select id, '{2 hours}' from orders",
    )
    .await;
    reminders(&world).find_by_order().await.unwrap();
    assert_eq!(waiting(&world).await, ["due/7200"]);
    world.close().await;
}

#[tokio::test]
async fn orders_that_decline_reminders_do_not_delay_those_of_others() {
    let world = World::without_broker().await;
    orders(&world, "due", "pending", "1 hour").await;
    arrange(
        &world,
        "insert into order_options (order_id, remind_before) select 'declines-' || n, '{}' from generate_series(1, 1000) n;
         insert into order_options (order_id, remind_before, next_look_at) values ('due', '{2 hours}', now() - interval '1 minute')",
    )
    .await;
    assert!(!reminders(&world).find_by_order().await.unwrap(), "no further page");
    assert_eq!(waiting(&world).await, ["due/7200"]);
    world.close().await;
}

#[tokio::test]
async fn an_order_that_may_still_get_a_deadline_is_read_again_during_its_first_day() {
    let world = World::without_broker().await;
    orders(&world, "endless", "pending", "1 hour").await;
    orders(&world, "paid", "paid", "1 hour").await;
    arrange(
        &world,
        "alter table orders rename to shop_orders;
         create view orders as
         select id, status, case id when 'endless' then 'infinity' else payment_deadline end as payment_deadline from shop_orders;
         insert into order_options (order_id, remind_before, created_at)
         values ('endless', '{2 hours}', now()), ('paid', '{2 hours}', now()), ('missing', '{2 hours}', now()),
                ('missing-for-days', '{2 hours}', now() - interval '2 days')",
    )
    .await;
    reminders(&world).find_by_order().await.unwrap();
    let read_again = texts(
        &world,
        "select order_id from order_options where next_look_at is not null",
    )
    .await;
    assert_eq!(read_again, ["endless", "missing"]);
    assert!(waiting(&world).await.is_empty());
    world.close().await;
}

#[tokio::test]
async fn a_reminder_is_needed_only_if_its_order_has_been_pending_with_that_deadline_since_its_time() {
    let world = World::without_broker().await;
    orders(
        &world,
        "due moved young extended-late extended-early other-log-entry",
        "pending",
        "1 hour",
    )
    .await;
    orders(&world, "paid", "paid", "1 hour").await;
    orders(&world, "expired", "pending", "-1 minute").await;
    remind_all(&world).await;
    arrange(
        &world,
        "update orders set payment_deadline = now() + interval '1 day' where id = 'moved';
         update orders set created_at = now() where id = 'young';
         insert into order_log (order_id, to_status, at, from_status, reason, actor)
         select *, 'pending', 'changed', 'shop' from (values
             ('extended-late', 'pending', now()),
             ('extended-early', 'pending', now() - interval '3 hours'),
             ('other-log-entry', 'cancelled', now())) cases",
    )
    .await;
    let needed = ["due/7200", "extended-early/7200", "other-log-entry/7200"];
    assert_eq!(claim(&world).await, needed);
    assert_eq!(waiting(&world).await, needed, "the others have ended");
    world.close().await;
}

#[tokio::test]
async fn only_the_latest_due_reminder_of_each_order_is_claimed() {
    let world = World::without_broker().await;
    orders(
        &world,
        "single both-due second-not-due claimed-by-another",
        "pending",
        "1 hour",
    )
    .await;
    remind_all(&world).await;
    arrange(
        &world,
        "insert into reminders
         select payment_deadline, id, before_s, payment_deadline - before_s * interval '1 second'
         from orders join (values ('both-due', 5400), ('second-not-due', 60)) second (id, before_s) using (id);
         update reminders set next_attempt_at = now() + interval '1 hour' where order_id = 'claimed-by-another'",
    )
    .await;
    assert_eq!(
        claim(&world).await,
        ["both-due/5400", "second-not-due/7200", "single/7200"]
    );
    let left = [
        "both-due/5400",
        "claimed-by-another/7200",
        "second-not-due/60",
        "second-not-due/7200",
        "single/7200",
    ];
    assert_eq!(waiting(&world).await, left);
    world.close().await;
}

#[tokio::test]
async fn a_reminder_becomes_one_event_unless_its_order_has_changed_or_expired_meanwhile() {
    let world = World::without_broker().await;
    orders(&world, "sent moved sent-by-another not-reported", "pending", "1 hour").await;
    orders(&world, "paid", "paid", "1 hour").await;
    orders(&world, "expired", "pending", "-1 minute").await;
    remind_all(&world).await;
    arrange(
        &world,
        "update orders set payment_deadline = now() + interval '1 day' where id = 'moved';
         update reminders set next_attempt_at = null where order_id = 'sent-by-another';
         insert into reminders select payment_deadline, id, 60, payment_deadline - interval '1 minute' from orders where id = 'sent'",
    )
    .await;
    assert_eq!(send(&world, "sent moved sent-by-another paid expired").await, ["sent"]);
    assert_eq!(waiting(&world).await, ["not-reported/7200", "sent/60"]);
    world.close().await;
}

#[tokio::test]
async fn no_reminder_is_sent_until_a_watch_has_ended() {
    let world = World::without_broker().await;
    orders(&world, "during after", "pending", "1 hour").await;
    remind_all(&world).await;
    arrange(&world, "insert into watch_mode (is_first) values (true)").await;
    assert!(send(&world, "during").await.is_empty());
    arrange(&world, "update watch_mode set ended_at = now()").await;
    assert_eq!(send(&world, "after").await, ["after"]);
    world.close().await;
}

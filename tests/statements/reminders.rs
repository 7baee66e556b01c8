//! `reminders/*.sql`: scheduling payment reminders, claiming them, and sending them as events.

use database::Purpose;
use order::Deadline;
use tests::World;
use worker::reminders::table::{DueReminder, ReminderAction, ReminderSearch, Reminders};

use crate::rows::{HOUR, arrange, assert_rows, id, insert_orders, query_strings};

fn reminders(world: &World) -> Reminders {
    Reminders::new(world.client(1, Purpose::Shop))
}

/// Inserts a reminder for each order, two hours before its deadline.
async fn insert_reminders(world: &World) {
    let insert = "
        insert into reminders
        select payment_deadline, id, 7200, payment_deadline - interval '2 hours' from orders";
    arrange(world, insert).await;
}

/// Returns the reminders with a next attempt, as `order/seconds before the deadline`.
async fn scheduled_reminders(world: &World) -> Vec<String> {
    let query = "select order_id || '/' || before_s from reminders where next_attempt_at is not null";
    query_strings(world, query).await
}

/// Claims all due reminders, and returns those that are still needed, as `order/seconds before the deadline`.
async fn claim(world: &World) -> Vec<String> {
    let claimed = reminders(world).claim(100, HOUR).await.unwrap();

    let mut names: Vec<_> = claimed
        .iter()
        .map(|due| format!("{}/{}", due.id, due.before_s))
        .collect();
    names.sort();
    names
}

/// Sends the reminders that `insert_reminders` created for these orders. Returns the order IDs of all reminder events.
async fn send(world: &World, ids: &str) -> Vec<String> {
    let mut due = Vec::new();
    for order in ids.split(' ') {
        let query = sqlx::query_scalar("select payment_deadline from reminders where order_id = $1").bind(order);
        let deadline = Deadline::at(query.fetch_one(&world.pool).await.unwrap());
        due.push(DueReminder {
            id: id(order),
            deadline,
            before_s: 7200,
        });
    }

    let results: Vec<_> = due.iter().map(|due| (due, ReminderAction::Send)).collect();
    reminders(world).record(&results).await.unwrap();

    query_strings(world, "select order_id from outbox where event = 'order.expiring'").await
}

#[tokio::test]
async fn default_reminder_applies_to_pending_orders_near_their_deadline_without_custom_times() {
    let world = World::without_broker().await;
    insert_orders(&world, "due young own-times no-times other-option", "pending", "1 hour").await;
    insert_orders(&world, "paid", "paid", "1 hour").await;
    insert_orders(&world, "expired", "pending", "-1 minute").await;
    insert_orders(&world, "distant", "pending", "1 day").await;
    let rows = "
        update orders set created_at = now() where id = 'young';
        insert into order_options (order_id, remind_before, late_payments)
        values ('own-times', '{1 minute}', null), ('no-times', '{}', null), ('other-option', null, 'accept')";
    arrange(&world, rows).await;

    reminders(&world)
        .find_by_time(&mut ReminderSearch::new(7200))
        .await
        .unwrap();

    assert_eq!(scheduled_reminders(&world).await, ["due/7200", "other-option/7200"]);
    world.close().await;
}

#[tokio::test]
async fn custom_reminder_is_scheduled_only_between_its_time_and_the_deadline() {
    let world = World::without_broker().await;
    insert_orders(&world, "due", "pending", "1 hour").await;
    insert_orders(&world, "paid", "paid", "1 hour").await;
    insert_orders(&world, "expired", "pending", "-1 minute").await;
    insert_orders(&world, "distant", "pending", "1 day").await;
    let rows = "insert into order_options (order_id, remind_before) select id, '{2 hours}' from orders";
    arrange(&world, rows).await;

    reminders(&world).find_by_order().await.unwrap();

    assert_eq!(scheduled_reminders(&world).await, ["due/7200"]);
    world.close().await;
}

#[tokio::test]
async fn orders_that_opt_out_of_reminders_do_not_delay_other_reminders() {
    let world = World::without_broker().await;
    insert_orders(&world, "due", "pending", "1 hour").await;
    let rows = "
        insert into order_options (order_id, remind_before)
        select 'declines-' || n, '{}' from generate_series(1, 1000) n;
        insert into order_options (order_id, remind_before, next_look_at)
        values ('due', '{2 hours}', now() - interval '1 minute')";
    arrange(&world, rows).await;

    assert!(!reminders(&world).find_by_order().await.unwrap(), "no further page");
    assert_eq!(scheduled_reminders(&world).await, ["due/7200"]);
    world.close().await;
}

#[tokio::test]
async fn an_order_that_may_still_get_a_deadline_is_read_again_during_its_first_day() {
    let world = World::without_broker().await;
    insert_orders(&world, "endless", "pending", "1 hour").await;
    insert_orders(&world, "paid", "paid", "1 hour").await;

    let rows = "
        alter table orders rename to shop_orders;
        create view orders as
        select id, status, case id when 'endless' then 'infinity' else payment_deadline end as payment_deadline
        from shop_orders;
        insert into order_options (order_id, remind_before, created_at)
        values ('endless', '{2 hours}', now()), ('paid', '{2 hours}', now()), ('missing', '{2 hours}', now()),
               ('missing-for-days', '{2 hours}', now() - interval '2 days')";
    arrange(&world, rows).await;

    reminders(&world).find_by_order().await.unwrap();

    let read_again = "select order_id from order_options where next_look_at is not null";
    assert_rows(&world, read_again, &["endless", "missing"]).await;
    assert!(scheduled_reminders(&world).await.is_empty());
    world.close().await;
}

#[tokio::test]
async fn reminder_is_needed_only_if_its_order_is_unchanged_since_the_reminder_time() {
    let world = World::without_broker().await;
    let ids = "due moved young extended-late extended-early other-log-entry";
    insert_orders(&world, ids, "pending", "1 hour").await;
    insert_orders(&world, "paid", "paid", "1 hour").await;
    insert_orders(&world, "expired", "pending", "-1 minute").await;
    insert_reminders(&world).await;

    let rows = "
        update orders set payment_deadline = now() + interval '1 day' where id = 'moved';
        update orders set created_at = now() where id = 'young';
        insert into order_log (order_id, to_status, at, from_status, reason, actor)
        select *, 'pending', 'changed', 'shop' from (values
            ('extended-late', 'pending', now()),
            ('extended-early', 'pending', now() - interval '3 hours'),
            ('other-log-entry', 'cancelled', now())
        ) cases (order_id, to_status, at)";
    arrange(&world, rows).await;

    let needed = ["due/7200", "extended-early/7200", "other-log-entry/7200"];
    assert_eq!(claim(&world).await, needed);
    assert_eq!(scheduled_reminders(&world).await, needed, "the others have ended");
    world.close().await;
}

#[tokio::test]
async fn only_the_latest_due_reminder_of_each_order_is_claimed() {
    let world = World::without_broker().await;
    let ids = "single both-due second-not-due claimed-by-another";
    insert_orders(&world, ids, "pending", "1 hour").await;
    insert_reminders(&world).await;

    let rows = "
        insert into reminders
        select payment_deadline, id, before_s, payment_deadline - before_s * interval '1 second'
        from orders join (values ('both-due', 5400), ('second-not-due', 60)) second (id, before_s) using (id);
        update reminders set next_attempt_at = now() + interval '1 hour' where order_id = 'claimed-by-another'";
    arrange(&world, rows).await;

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
    assert_eq!(scheduled_reminders(&world).await, left);
    world.close().await;
}

#[tokio::test]
async fn reminder_becomes_one_event_unless_its_order_has_changed_or_expired() {
    let world = World::without_broker().await;
    insert_orders(&world, "sent moved sent-by-another not-reported", "pending", "1 hour").await;
    insert_orders(&world, "paid", "paid", "1 hour").await;
    insert_orders(&world, "expired", "pending", "-1 minute").await;
    insert_reminders(&world).await;

    let rows = "
        update orders set payment_deadline = now() + interval '1 day' where id = 'moved';
        update reminders set next_attempt_at = null where order_id = 'sent-by-another';
        insert into reminders
        select payment_deadline, id, 60, payment_deadline - interval '1 minute' from orders where id = 'sent'";
    arrange(&world, rows).await;

    assert_eq!(send(&world, "sent moved sent-by-another paid expired").await, ["sent"]);
    assert_eq!(scheduled_reminders(&world).await, ["not-reported/7200", "sent/60"]);
    world.close().await;
}

#[tokio::test]
async fn no_reminder_is_sent_until_a_watch_has_ended() {
    let world = World::without_broker().await;
    insert_orders(&world, "during after", "pending", "1 hour").await;
    insert_reminders(&world).await;
    arrange(&world, "insert into watch_mode (is_first) values (true)").await;

    assert!(send(&world, "during").await.is_empty());

    arrange(&world, "update watch_mode set ended_at = now()").await;
    assert_eq!(send(&world, "after").await, ["after"]);
    world.close().await;
}

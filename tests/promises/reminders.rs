//! An unpaid order gets `order.expiring` before its deadline, once per time.

use std::time::Duration;

use database::Purpose;
use gateway_sim::{Call, Mishap};
use reqwest::StatusCode;
use serde_json::{Value, json};
use store::{ReminderAction, ReminderSearch, Reminders};
use tests::{EndpointFile, Receiver, ShopService, World, endpoint, eventually, fast_gateway_command, simulator};

use crate::api::Server;
use crate::event_items::written;
use crate::events::{assert_message, document, heard, listen};
use crate::own_tables::world_over;
use crate::remote_orders::with_service;
use crate::rights::DatabaseRoles;

/// Inserts an order of one `tea` that was created so long ago, and is due in so long.
async fn insert(world: &World, id: &str, age: &str, due_in: &str) {
    world
        .execute(&format!(
            "insert into inventory values ('tea', 100, 1) on conflict (sku_id) do update set reserved = inventory.reserved + 1;
             insert into orders (id, amount_minor, currency, created_at, payment_deadline)
                 values ('{id}', 1999, 'CNY', now() - interval '{age}', now() + interval '{due_in}');
             insert into order_items values ('{id}', 'tea', 1)"
        ))
        .await;
}

/// Returns order and time of the reminders in the outbox.
async fn reminded(world: &World) -> Vec<String> {
    let name = |data: &Value| format!("{} {}", data["order_id"].as_str().unwrap(), data["remind_before_s"]);
    written(world, "order.expiring").await.iter().map(name).collect()
}

/// Waits until the table has so many reminders, and all are done.
async fn has_done(world: &World, count: i64) {
    let done = format!("select (count(*) = {count} and count(next_attempt_at) = 0)::int::bigint from reminders");
    eventually(&format!("{count} reminders are done"), async || {
        world.query_i64(&done).await == 1
    })
    .await;
}

/// Makes the steps of a process for the times 10 and 60 minutes, for orders without trades.
async fn step(reminders: &Reminders) {
    for before_s in [600, 3600] {
        let mut search = ReminderSearch::new(before_s);
        while reminders.find_by_time(&mut search).await.unwrap() {}
    }
    while reminders.find_by_order().await.unwrap() {}
    let due = reminders.claim(10_000, Duration::from_mins(1)).await.unwrap();
    reminders
        .record(&due.iter().map(|due| (due, ReminderAction::Send)).collect::<Vec<_>>())
        .await
        .unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reminder_arrives_once_by_amqp_and_webhook_and_not_before_its_time() {
    let (world, receiver) = (World::new().await, Receiver::start().await);
    let endpoints = EndpointFile::create(&world, &[endpoint("shop", &receiver.url(), "")]);
    assert!(
        world
            .run_cli(&["topology", "declare", "--webhooks", endpoints.path()])
            .await
            .status
            .success()
    );
    let foreign = world.amqp_client().await;
    listen(&foreign).await;
    let start = || world.start(&["run", "--remind-before", "1h, 10m", "--webhooks", endpoints.path()]);
    let processes = [start(), start()];
    processes[0].wait_for_log("running").await;
    insert(&world, "soon", "20 min", "603 s").await;
    let (_, event) = heard(&foreign, 1).await.remove(0);
    assert_message(&document(), "OrderExpiring", "payload", &event);
    let data = &event["data"];
    assert_eq!(
        (&data["remind_before_s"], &data["amount_minor"]),
        (&json!(600), &json!(1999))
    );
    assert_eq!(data["items"], json!([{ "sku": "tea", "quantity": 1 }]));
    let time = |value: &Value| value.as_str().unwrap().parse::<order::Deadline>().unwrap();
    let deadline = time(&data["payment_deadline"]);
    assert!(
        time(&event["time"]).instant() >= deadline.instant() - Duration::from_mins(10),
        "{event}"
    );
    assert_eq!(event["id"], format!("payment-reminder:soon:{deadline}:600"));
    eventually("the webhook has arrived", async || !receiver.received().is_empty()).await;
    assert_eq!(receiver.received()[0].event(), event);
    // This order appears behind the search, as one does that is found late.
    insert(&world, "behind", "25 min", "5 min").await;
    assert_eq!(heard(&foreign, 1).await[0].1["subject"], "behind");
    for process in processes {
        process.stop().await;
    }
    assert_eq!(
        (reminded(&world).await.len(), foreign.message_count("listener").await),
        (0, 0)
    );
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_pending_orders_get_one_that_had_their_deadline_at_its_time() {
    let world = World::new().await;
    let roles = DatabaseRoles::create(&world).await;
    let reminders = Reminders::new(roles.client("worker", Purpose::Settle));
    for (id, age, due_in) in [
        ("due", "21 min", "9 min"),
        ("early", "1 min", "29 min"),
        ("first", "1 day", "59 min"),
        ("missed-both", "1 day", "9 min"),
        ("overdue", "31 min", "-1 min"),
        ("paid", "21 min", "9 min"),
        ("pulled", "1 min", "29 min"),
        ("short", "0 min", "9 min"),
    ] {
        insert(&world, id, age, due_in).await;
    }
    world
        .execute("insert into order_book (is_elsewhere) values (false)")
        .await;
    world
        .execute("update orders set status = 'paid', paid_at = now() where id = 'paid'")
        .await;
    world.execute("update orders set payment_deadline = now() + '9 min', created_at = now() - interval '21 min' where id = 'pulled'").await;
    for _ in 0..2 {
        step(&reminders).await;
        assert_eq!(reminded(&world).await, ["due 600", "first 3600", "missed-both 600"]);
    }
    // An extension moves the reminder.
    world
        .execute("update orders set payment_deadline = clock_timestamp() + '602 s' where id = 'due'")
        .await;
    // The log row of the extension must be older than the reminder's time, however long the update has taken.
    world
        .execute("update order_log set at = at - interval '1 min' where order_id = 'due'")
        .await;
    eventually("the extended order is reminded again", async || {
        step(&reminders).await;
        reminded(&world)
            .await
            .iter()
            .filter(|reminder| *reminder == "due 600")
            .count()
            == 2
    })
    .await;
    world
        .execute("insert into reminders values (now() - interval '11 min', 'old', 600, null)")
        .await;
    let kept = world.query_i64("select count(*) from reminders").await - 1;
    reminders.delete_old().await.unwrap();
    assert_eq!(world.query_i64("select count(*) from reminders").await, kept);
    roles.drop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_claim_that_has_expired_or_whose_order_has_changed_publishes_nothing() {
    let world = World::new().await;
    let reminders = Reminders::new(world.client(1, Purpose::Settle));
    for id in ["extended", "paid", "twice"] {
        insert(&world, id, "21 min", "9 min").await;
    }
    reminders.find_by_time(&mut ReminderSearch::new(600)).await.unwrap();
    let claims = [
        reminders.claim(9, Duration::ZERO).await.unwrap(),
        reminders.claim(9, Duration::ZERO).await.unwrap(),
    ];
    world
        .execute("update orders set status = 'paid', paid_at = now() where id = 'paid'")
        .await;
    world
        .execute("update orders set payment_deadline = now() + '1 day' where id = 'extended'")
        .await;
    for due in claims {
        assert_eq!(due.len(), 3);
        reminders
            .record(&due.iter().map(|due| (due, ReminderAction::Send)).collect::<Vec<_>>())
            .await
            .unwrap();
    }
    assert_eq!(reminded(&world).await, ["twice 600"]);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_may_have_other_times_or_none() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let api = Server::start(&world, &[]).await;
    let new = |id: &str, times: Value| json!({ "id": id, "items": [{ "sku": "tea", "quantity": 1 }], "amount_minor": 1, "currency": "CNY", "remind_before_s": times });
    for (id, times) in [
        ("null", json!(null)),
        ("number", json!(1200)),
        ("list", json!([60, 900])),
    ] {
        assert_eq!(api.post("/orders", new(id, times)).await.0, StatusCode::CREATED);
    }
    for wrong in [
        json!(0),
        json!("10m"),
        json!([1, 2, 3, 4, 5, 6, 7, 8, 9]),
        json!(u64::MAX),
    ] {
        let (status, problem) = api.post("/orders", new("wrong", wrong)).await;
        assert!(
            status.is_client_error() && problem.to_string().contains("remind_before_s"),
            "{problem}"
        );
    }
    api.process.stop().await;
    for (id, times) in [("none", "none"), ("command", "1m,11m")] {
        assert!(
            world
                .run_cli(&["order", "create", id, "--item", "tea=1", "--remind-before", times])
                .await
                .status
                .success()
        );
    }
    let reminders = Reminders::new(world.client(1, Purpose::Settle));
    step(&reminders).await;
    assert_eq!(reminded(&world).await, [""; 0]);
    // 21 minutes pass.
    world.execute("update orders set created_at = created_at - interval '21 min', payment_deadline = payment_deadline - interval '21 min'").await;
    world.execute("update order_log set at = at - interval '21 min'").await;
    step(&reminders).await;
    assert_eq!(reminded(&world).await, ["command 660", "list 900", "number 1200"]);
    world
        .execute("update order_options set remind_before = '{9 min 30 s}' where order_id = 'none'")
        .await;
    step(&reminders).await;
    assert_eq!(
        reminded(&world).await,
        ["command 660", "list 900", "none 570", "number 1200"]
    );
    for wrong in ["{-1 min}", "{1 min, null}", "{11 years}"] {
        let update = sqlx::query("update order_options set remind_before = $1::interval[]").bind(wrong);
        assert!(
            update
                .execute(&world.pool)
                .await
                .unwrap_err()
                .to_string()
                .contains("at_most_8_times")
        );
    }
    world.execute("delete from orders where id = 'null'").await;
    assert_eq!(
        world
            .query_i64("select count(*) from order_options where order_id = 'null'")
            .await,
        0
    );
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_customer_who_has_paid_or_is_paying_gets_none() {
    let (world, simulator) = (World::new().await, simulator().await);
    for id in ["not-paid", "not-scanned", "paid-there", "paying", "unanswered"] {
        insert(&world, id, "21 min", "9 min").await;
        world
            .execute(&format!("select overdue_begin_payment('{id}', 'wechat')"))
            .await;
        if id != "not-scanned" {
            simulator.ledger().open(id, 1999, "CNY");
        }
    }
    insert(&world, "无", "21 min", "9 min").await;
    world.execute("select overdue_begin_payment('无', 'wechat')").await;
    assert!(simulator.ledger().pay("paid-there") && simulator.ledger().pay("unanswered"));
    for call in 1..10 {
        simulator.ledger().plan("paying", Call::Query(call), Mishap::UserPaying);
    }
    for id in ["not-paid", "unanswered"] {
        simulator.ledger().plan(id, Call::Query(1), Mishap::Html(502));
    }
    let mut command = fast_gateway_command(&world, &simulator, "worker");
    command.env("OVERDUE_REMIND_BEFORE", "10m");
    let process = world.start_command(command);
    has_done(&world, 6).await;
    process.stop().await;
    assert_eq!(reminded(&world).await, ["not-paid 600", "not-scanned 600", "无 600"]);
    assert_eq!(
        world
            .query_i64("select count(*) from order_trail where subject = '无' and step = 'asked'")
            .await,
        0
    );
    assert!(
        simulator.ledger().trades().values().all(|trade| trade.calls[1] == 0),
        "no trade is closed"
    );
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_behind_views_get_theirs_without_a_scan() {
    let world = world_over(r#"varchar(40) collate "und-x-icu""#).await;
    world
        .execute(
            "create index on shop.orders (state, (pay_until at time zone 'UTC'), (no::text));
             insert into shop.orders (no, cents, created_at, pay_until)
                 select n, 1999, null, now() at time zone 'UTC' + '9 min' from generate_series(1, 1500) n;
             alter table shop.orders alter pay_until drop not null;
             insert into shop.orders (no, cents, created_at, pay_until)
                 values ('own', 1999, null, now() at time zone 'UTC' + '50 s'), ('cart', 1999, null, null);
             insert into order_options (order_id, remind_before) values ('own', '{1 min}'), ('cart', '{1 min}')",
        )
        .await;
    let client = world.client(1, Purpose::Settle);
    let reminders = Reminders::new(client.clone());
    let (rows, entries) = tests::read_by(&client, "orders", step(&reminders)).await;
    assert!(
        rows + entries < 15_000,
        "{rows} rows and {entries} entries of 21,502 orders"
    );
    assert_eq!(reminded(&world).await.len(), 1501);
    // No trigger reports these deadlines.
    world
        .execute("update shop.orders set pay_until = now() at time zone 'UTC' + '61 s' where no in ('own', 'cart')")
        .await;
    eventually("the extended order is reminded again", async || {
        step(&reminders).await;
        reminded(&world).await.len() == 1503
    })
    .await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_of_a_shops_service_get_theirs_unless_overdue_only_watches() {
    let (world, shop) = (World::new().await, ShopService::default());
    let server = shop.listen().await;
    for id in ["paid", "unpaid"] {
        shop.add_order(id, 650);
    }
    let start = |mode| {
        let command = world.command(&["run", "--only", "sweep", "--remind-before", "10m", mode]);
        world.start_command(with_service(command, &server))
    };
    let process = start("--watch=false");
    eventually("the orders are known", async || {
        world.query_i64("select count(*) from orders").await == 2
    })
    .await;
    process.stop().await;
    // A minute passes, in which one customer pays.
    let deadline = time::OffsetDateTime::now_utc().truncate_to_second() + Duration::from_secs(590);
    shop.change("paid", |order| {
        (order.status, order.payment_deadline) = ("paid".to_owned(), deadline)
    });
    shop.change("unpaid", |order| order.payment_deadline = deadline);
    let pass = format!(
        "update orders set payment_deadline = '{}', created_at = now() - interval '1 min'",
        order::Deadline::at(deadline)
    );
    world.execute(&format!("{pass}; delete from order_log")).await;
    let process = start("--watch");
    eventually("the watch has listed the orders", async || {
        world.query_i64("select count(*) from watched_orders").await > 0
    })
    .await;
    process.stop().await;
    assert_eq!(world.query_i64("select count(*) from reminders").await, 0);
    let process = start("--watch=false");
    has_done(&world, 2).await;
    process.stop().await;
    assert_eq!(reminded(&world).await, ["unpaid 600"]);
    assert_eq!(written(&world, "order.expiring").await[0]["items"], json!(null));
    world.close().await;
}

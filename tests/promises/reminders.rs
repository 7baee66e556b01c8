//! An unpaid order gets one `order.expiring` event for each configured reminder time before its deadline.

use std::time::Duration;

use database::Purpose;
use gateway_sim::{Call, InjectedFault};
use reqwest::StatusCode;
use serde_json::{Value, json};
use tests::{
    DatabaseRoles, EndpointFile, Receiver, ShopService, World, endpoint, eventually, fast_gateway_command, simulator,
};
use worker::reminders::table::{ReminderAction, ReminderSearch, Reminders};

use crate::api::Server;
use crate::event_items::outbox_events;
use crate::events::{assert_message, asyncapi_document, subscribe_to_events, take_events};
use crate::own_tables::world_with_shop_tables;
use crate::remote_orders::with_service;

/// Inserts an order for one `tea`. `age` and `due_in` are PostgreSQL intervals.
async fn insert_order(world: &World, id: &str, age: &str, due_in: &str) {
    world
        .execute(&format!(
            "insert into inventory values ('tea', 100, 1)
                 on conflict (sku_id) do update set reserved = inventory.reserved + 1;
             insert into orders (id, amount_minor, currency, created_at, payment_deadline)
                 values ('{id}', 1999, 'CNY', now() - interval '{age}', now() + interval '{due_in}');
             insert into order_items values ('{id}', 'tea', 1)"
        ))
        .await;
}

/// Returns the reminders in the outbox, each as `<order ID> <seconds before the deadline>`.
async fn sent_reminders(world: &World) -> Vec<String> {
    let name = |data: &Value| format!("{} {}", data["order_id"].as_str().unwrap(), data["remind_before_s"]);
    outbox_events(world, "order.expiring").await.iter().map(name).collect()
}

/// Waits until exactly `count` reminders exist, and all of them are done.
async fn wait_for_done_reminders(world: &World, count: i64) {
    let done = format!("select (count(*) = {count} and count(next_attempt_at) = 0)::int::bigint from reminders");
    eventually(&format!("{count} reminders are done"), async || {
        world.query_i64(&done).await == 1
    })
    .await;
}

/// Runs one round of a process with `--remind-before 10m,1h`, without querying gateways.
async fn run_round(reminders: &Reminders) {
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
async fn a_reminder_arrives_once_by_amqp_and_webhook_and_not_early() {
    let world = World::new().await;
    let receiver = Receiver::start().await;
    let endpoints = EndpointFile::create(&world, &[endpoint("shop", &receiver.url(), "")]);
    let output = world
        .run_cli(&["topology", "declare", "--webhooks", endpoints.path()])
        .await;
    assert!(output.status.success());
    let amqp = world.amqp_client().await;
    subscribe_to_events(&amqp).await;

    let start = || world.start(&["run", "--remind-before", "1h, 10m", "--webhooks", endpoints.path()]);
    let processes = [start(), start()];
    processes[0].wait_for_log("running").await;

    insert_order(&world, "soon", "20 min", "603 s").await;
    let (_, event) = take_events(&amqp, 1).await.remove(0);
    assert_message(&asyncapi_document(), "OrderExpiring", "payload", &event);

    let data = &event["data"];
    assert_eq!(data["remind_before_s"], 600);
    assert_eq!(data["amount_minor"], 1999);
    assert_eq!(data["items"], json!([{ "sku": "tea", "quantity": 1 }]));

    let parse_time = |value: &Value| value.as_str().unwrap().parse::<order::Deadline>().unwrap();
    let deadline = parse_time(&data["payment_deadline"]);
    assert!(
        parse_time(&event["time"]).instant() >= deadline.instant() - Duration::from_mins(10),
        "{event}"
    );
    assert_eq!(event["id"], format!("payment-reminder:soon:{deadline}:600"));

    eventually("the webhook has arrived", async || !receiver.received().is_empty()).await;
    assert_eq!(receiver.received()[0].event(), event);

    // An order also gets its reminder if it appears after the search has passed its reminder time.
    insert_order(&world, "behind", "25 min", "5 min").await;
    assert_eq!(take_events(&amqp, 1).await[0].1["subject"], "behind");

    for process in processes {
        process.stop().await;
    }
    assert_eq!(sent_reminders(&world).await.len(), 0);
    assert_eq!(amqp.message_count("listener").await, 0);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_pending_orders_whose_deadline_was_set_before_the_reminder_time_are_reminded() {
    let world = World::without_broker().await;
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
        insert_order(&world, id, age, due_in).await;
    }
    world
        .execute("insert into order_book (is_elsewhere) values (false)")
        .await;
    world
        .execute("update orders set status = 'paid', paid_at = now() where id = 'paid'")
        .await;
    let bring_deadline_forward = "
        update orders set payment_deadline = now() + '9 min', created_at = now() - interval '21 min'
        where id = 'pulled'";
    world.execute(bring_deadline_forward).await;

    // The second round adds no duplicates.
    for _ in 0..2 {
        run_round(&reminders).await;
        assert_eq!(
            sent_reminders(&world).await,
            ["due 600", "first 3600", "missed-both 600"]
        );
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
        run_round(&reminders).await;
        let sent = sent_reminders(&world).await;
        sent.iter().filter(|reminder| *reminder == "due 600").count() == 2
    })
    .await;

    // The cleanup deletes only old reminders.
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
async fn a_claimed_reminder_is_not_sent_twice_or_after_its_order_has_changed() {
    let world = World::without_broker().await;
    let reminders = Reminders::new(world.client(1, Purpose::Settle));
    for id in ["extended", "paid", "twice"] {
        insert_order(&world, id, "21 min", "9 min").await;
    }

    reminders.find_by_time(&mut ReminderSearch::new(600)).await.unwrap();

    // A lease of zero expires immediately, so both claims return all three reminders.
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
    assert_eq!(sent_reminders(&world).await, ["twice 600"]);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_can_override_or_disable_the_reminder_times() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let api = Server::start(&world, &[]).await;
    let new_order = |id: &str, times: Value| {
        json!({
            "id": id,
            "items": [{ "sku": "tea", "quantity": 1 }],
            "amount_minor": 1,
            "currency": "CNY",
            "remind_before_s": times,
        })
    };

    // Set the times over HTTP.
    for (id, times) in [
        ("null", json!(null)),
        ("number", json!(1200)),
        ("list", json!([60, 900])),
    ] {
        assert_eq!(api.post("/orders", new_order(id, times)).await.0, StatusCode::CREATED);
    }

    for invalid in [
        json!(0),
        json!("10m"),
        json!([1, 2, 3, 4, 5, 6, 7, 8, 9]),
        json!(u64::MAX),
    ] {
        let (status, problem) = api.post("/orders", new_order("wrong", invalid)).await;
        assert!(status.is_client_error(), "{problem}");
        assert!(problem.to_string().contains("remind_before_s"), "{problem}");
    }
    api.process.stop().await;

    // Set the times on the command line.
    for (id, times) in [("none", "none"), ("command", "1m,11m")] {
        let arguments = ["order", "create", id, "--item", "tea=1", "--remind-before", times];
        assert!(world.run_cli(&arguments).await.status.success());
    }

    let reminders = Reminders::new(world.client(1, Purpose::Settle));
    run_round(&reminders).await;
    assert_eq!(sent_reminders(&world).await, [""; 0]);

    // 21 minutes pass.
    let backdate = "update orders set created_at = created_at - interval '21 min',
                                      payment_deadline = payment_deadline - interval '21 min'";
    world.execute(backdate).await;
    world.execute("update order_log set at = at - interval '21 min'").await;
    run_round(&reminders).await;
    assert_eq!(sent_reminders(&world).await, ["command 660", "list 900", "number 1200"]);

    // Set the times with SQL.
    world
        .execute("update order_options set remind_before = '{9 min 30 s}' where order_id = 'none'")
        .await;
    run_round(&reminders).await;
    assert_eq!(
        sent_reminders(&world).await,
        ["command 660", "list 900", "none 570", "number 1200"]
    );

    for invalid in ["{-1 min}", "{1 min, null}", "{11 years}"] {
        let update = sqlx::query("update order_options set remind_before = $1::interval[]").bind(invalid);
        let error = update.execute(&world.pool).await.unwrap_err();
        assert!(error.to_string().contains("at_most_8_times"));
    }

    // The options are deleted with their order.
    world.execute("delete from orders where id = 'null'").await;
    let options = "select count(*) from order_options where order_id = 'null'";
    assert_eq!(world.query_i64(options).await, 0);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_customer_who_has_paid_or_is_paying_is_not_reminded() {
    let world = World::new().await;
    let simulator = simulator().await;
    for id in ["not-paid", "not-scanned", "paid-there", "paying", "unanswered"] {
        insert_order(&world, id, "21 min", "9 min").await;
        world
            .execute(&format!("select overdue_begin_payment('{id}', 'wechat')"))
            .await;
        if id != "not-scanned" {
            simulator.ledger().open(id, 1999, "CNY");
        }
    }

    // This ID is not a valid trade number, so the gateway is never queried for it.
    insert_order(&world, "无", "21 min", "9 min").await;
    world.execute("select overdue_begin_payment('无', 'wechat')").await;

    assert!(simulator.ledger().pay("paid-there"));
    assert!(simulator.ledger().pay("unanswered"));
    for call in 1..10 {
        simulator
            .ledger()
            .plan("paying", Call::Query(call), InjectedFault::UserPaying);
    }
    for id in ["not-paid", "unanswered"] {
        simulator.ledger().plan(id, Call::Query(1), InjectedFault::Html(502));
    }

    let mut command = fast_gateway_command(&world, &simulator, "worker");
    command.env("OVERDUE_REMIND_BEFORE", "10m");
    let process = world.start_command(command);
    wait_for_done_reminders(&world, 6).await;
    process.stop().await;

    assert_eq!(
        sent_reminders(&world).await,
        ["not-paid 600", "not-scanned 600", "无 600"]
    );
    let gateway_queries = "select count(*) from order_trail where subject = '无' and step = 'asked'";
    assert_eq!(world.query_i64(gateway_queries).await, 0);
    assert!(
        simulator.ledger().trades().values().all(|trade| trade.calls[1] == 0),
        "no trade is closed"
    );
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_behind_views_are_reminded_without_a_table_scan() {
    let world = world_with_shop_tables(r#"varchar(40) collate "und-x-icu""#).await;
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
    let reads = tests::read_by(&client, "orders", run_round(&reminders)).await;
    assert!(reads.total() < 15_000, "{reads:?} of 21,502 orders");
    assert_eq!(sent_reminders(&world).await.len(), 1501);

    // No trigger reports these deadlines.
    world
        .execute("update shop.orders set pay_until = now() at time zone 'UTC' + '61 s' where no in ('own', 'cart')")
        .await;
    eventually("the extended order is reminded again", async || {
        run_round(&reminders).await;
        sent_reminders(&world).await.len() == 1503
    })
    .await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn remote_orders_are_reminded_except_in_watch_mode() {
    let world = World::new().await;
    let shop = ShopService::default();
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
        order.status = "paid".to_owned();
        order.payment_deadline = deadline;
    });
    shop.change("unpaid", |order| order.payment_deadline = deadline);
    let backdate = format!(
        "update orders set payment_deadline = '{}', created_at = now() - interval '1 min'",
        order::Deadline::at(deadline)
    );
    world.execute(&format!("{backdate}; delete from order_log")).await;

    let process = start("--watch");
    eventually("the watch has listed the orders", async || {
        world.query_i64("select count(*) from watched_orders").await > 0
    })
    .await;
    process.stop().await;
    assert_eq!(world.query_i64("select count(*) from reminders").await, 0);

    let process = start("--watch=false");
    wait_for_done_reminders(&world, 2).await;
    process.stop().await;
    assert_eq!(sent_reminders(&world).await, ["unpaid 600"]);
    assert_eq!(outbox_events(&world, "order.expiring").await[0]["items"], json!(null));
    world.close().await;
}

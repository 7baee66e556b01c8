//! Orders change while they close, statements fail, and processes die in between.

use order::{Money, Receipt};
use shop_file::ShopFile;
use store::{Actor, ItemReply, PageRequest, Payment, PaymentOutcome, StoreError};
use tests::{World, eventually, repository};

use crate::shop::{Shop, add_orders, id, load, reply_of};

fn by() -> Actor {
    Actor::on_timeout("test")
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_that_changes_after_it_was_loaded_stays_as_it_is() {
    let world = World::new().await;
    let shop = Shop::open(&world, "mall").await;
    let store = shop.store(&world);
    let requests = load(&*store, &["101", "104"]).await;
    shop.execute("update oms_order set status = 1, payment_time = now() where id = 101")
        .await;
    let reply = store.settle(&requests, &by(), None).await.unwrap();
    assert_eq!(*reply_of(&reply, "101"), ItemReply::Changed);
    assert!(matches!(reply_of(&reply, "104"), ItemReply::Done(_)));
    // The amount counts, too, since the gateway was asked about it.
    shop.execute("update oms_order set status = 0 where id = 104").await;
    let requests = load(&*store, &["104"]).await;
    shop.execute("update oms_order set pay_amount = 1 where id = 104").await;
    let reply = store.settle(&requests, &by(), None).await.unwrap();
    assert_eq!(*reply_of(&reply, "104"), ItemReply::Changed);
    assert_eq!(
        shop.texts("select status from oms_order where id in (101, 104) order by id")
            .await,
        ["1", "0"]
    );
    // Staff have changed the lines: the present ones count.
    let requests = load(&*store, &["104"]).await;
    shop.execute(
        "update oms_order_item set product_quantity = 2 where order_id = 104; update pms_sku_stock set lock_stock = 9",
    )
    .await;
    store.settle(&requests, &by(), None).await.unwrap();
    assert_eq!(
        shop.texts("select lock_stock from pms_sku_stock where id = 201").await,
        ["7"]
    );
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_statement_that_fails_for_one_order_fails_it_alone() {
    let world = World::new().await;
    let shop = Shop::open(&world, "mall").await;
    // They are more than a transaction takes.
    add_orders(&shop, 40).await;
    shop.execute(
        "update oms_order_item set product_sku_id = 999 where order_id = 1007;
         -- A trigger has a mistake that concerns a single order.
         create trigger noted after update on oms_order for each row
             if new.id = 1008 then insert into ums_member (no_such_column) values (1); end if",
    )
    .await;
    let store = shop.store(&world);
    let ids: Vec<String> = (1001..=1040).map(|number| number.to_string()).collect();
    let requests = load(&*store, &ids.iter().map(String::as_str).collect::<Vec<_>>()).await;
    let reply = store.settle(&requests, &by(), None).await.unwrap();
    assert_eq!(
        reply
            .items
            .values()
            .filter(|item| matches!(item, ItemReply::Done(_)))
            .count(),
        38
    );
    let ItemReply::Refused(why) = reply_of(&reply, "1007") else {
        panic!("{reply:?}")
    };
    assert!(
        why.contains("mall.toml, line 32") && why.contains("matched no row") && why.contains("999"),
        "{why}"
    );
    let ItemReply::Refused(why) = reply_of(&reply, "1008") else {
        panic!("{reply:?}")
    };
    assert!(why.contains("no_such_column"), "{why}");
    assert_eq!(
        shop.texts("select lock_stock from pms_sku_stock where id = 202").await,
        ["2"]
    );
    assert_eq!(
        shop.texts("select status from oms_order where id in (1007, 1008)")
            .await,
        ["0", "0"]
    );
    // Alone, the order may or may not be at fault, which others show.
    let requests = load(&*store, &["1007"]).await;
    assert!(matches!(
        store.settle(&requests, &by(), None).await,
        Err(StoreError::Refused(_))
    ));
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_that_fail_before_a_problem_of_all_ends_close_after_it() {
    let world = World::new().await;
    let shop = Shop::open(&world, "mall").await;
    add_orders(&shop, 4).await;
    shop.create_moments().await;
    shop.execute(
        "create trigger frozen before update on pms_sku_stock for each row
             if moment() < 3 then signal sqlstate '45000' set message_text = 'frozen'; end if",
    )
    .await;
    let store = shop.store(&world);
    let requests = load(&*store, &["1001", "1002", "1003", "1004"]).await;
    let reply = store.settle(&requests, &by(), None).await.unwrap();
    assert!(
        reply.items.values().all(|item| matches!(item, ItemReply::Done(_))),
        "{reply:?}"
    );
    assert_eq!(
        shop.texts("select lock_stock from pms_sku_stock where id = 202").await,
        ["0"]
    );
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_with_a_common_trade_close_together_or_not_at_all() {
    let world = World::new().await;
    let shop = Shop::open(&world, "mall4j").await;
    let store = shop.store(&world);
    // An empty number is none, so these orders have nothing in common.
    shop.execute("update tz_order_settlement set pay_no = '' where pay_no = 'P900'")
        .await;
    let requests = load(&*store, &["801", "802"]).await;
    assert_ne!(requests[0].revision, requests[1].revision);
    shop.execute("update tz_order_settlement set pay_no = 'P900' where pay_no = ''")
        .await;
    // The other order has time left, so both wait.
    shop.execute("update tz_order set create_time = utc_timestamp() + interval 8 hour where order_id = 802")
        .await;
    let requests = load(&*store, &["801", "802"]).await;
    assert_eq!(requests[0].deadline, requests[1].deadline);
    let left = requests[0].deadline.instant() - time::OffsetDateTime::now_utc();
    assert!(left > time::Duration::minutes(25), "{left}");

    shop.execute("update tz_order set create_time = '2026-01-05 10:00:00' where order_id = 802")
        .await;
    let requests = load(&*store, &["801"]).await;
    shop.execute("update tz_order set status = 2, is_payed = 1 where order_id = 802")
        .await;
    let reply = store.settle(&requests, &by(), None).await.unwrap();
    assert_eq!(*reply_of(&reply, "801"), ItemReply::Changed);
    let loaded = store.load(&[id("801")], None).await.unwrap();
    assert!(matches!(reply_of(&loaded, "801"), ItemReply::Locked(why) if why.contains("order 802, which is paid")));

    // The shop loses that payment, which Overdue has seen.
    shop.execute("update tz_order set status = 1, is_payed = 0 where order_id = 802")
        .await;
    let loaded = store.load(&[id("801")], None).await.unwrap();
    assert!(matches!(reply_of(&loaded, "801"), ItemReply::Locked(why) if why.contains("802, which needs an operator")));

    // Without a payment, one message closes both, and both are on record.
    world.execute("delete from orders where id = '802'").await;
    let requests = load(&*store, &["801"]).await;
    let reply = store.settle(&requests, &by(), None).await.unwrap();
    assert!(
        matches!(reply_of(&reply, "801"), ItemReply::Done(_)) && reply.items.len() == 1,
        "{reply:?}"
    );
    assert_eq!(
        shop.texts("select status from tz_order where order_id in (801, 802)")
            .await,
        ["6", "6"]
    );
    assert_eq!(
        world
            .number("select count(*) from orders where id in ('801', '802') and status = 'closed'")
            .await,
        2
    );
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_close_counts_as_ours_although_it_was_not_recorded_at_once() {
    let world = World::new().await;
    let shop = Shop::open(&world, "mall").await;
    let store = shop.store(&world);
    let requests = load(&*store, &["101"]).await;
    // Overdue's own row is locked while the shop closes the order, so that the record fails.
    let held = world.lock(&id("101")).await;
    let reply = store.settle(&requests, &by(), None).await.unwrap();
    assert_eq!(*reply_of(&reply, "101"), ItemReply::Changed);
    // Another process tries as well, and finds the order closed.
    let other = shop.store(&world);
    let reply = other.settle(&requests, &by(), None).await.unwrap();
    assert_eq!(*reply_of(&reply, "101"), ItemReply::Changed);
    drop(held);
    // An order that a customer cancels is not ours, although an attempt has failed.
    let requests = load(&*store, &["104"]).await;
    shop.execute("update oms_order_item set product_sku_id = 999 where order_id = 104")
        .await;
    assert!(store.settle(&requests, &by(), None).await.is_err());
    shop.execute("update oms_order set status = 4 where id = 104").await;
    // As long as the attempt may still run, its own process decides.
    let ids = [id("101"), id("104")];
    let loaded = other.load(&ids, None).await.unwrap();
    assert!(matches!(reply_of(&loaded, "101"), ItemReply::Later(_)), "{loaded:?}");
    assert_eq!(world.status(&id("101")).await, "pending");
    world
        .execute("update shop_closes set begun_at = begun_at - interval '1 minute'")
        .await;
    other.load(&ids, None).await.unwrap();
    assert_eq!(
        (world.status(&id("101")).await, world.status(&id("104")).await),
        ("closed".into(), "cancelled".into())
    );
    assert_eq!(
        world
            .number("select count(*) from shop_closes where recorded_at is null")
            .await,
        0
    );
    let events = "select count(*) from outbox, json_array_elements(data) e where e->>'event' = 'order.closed'";
    assert_eq!(world.number(events).await, 1);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cancelled_order_stays_cancelled_if_a_process_has_seen_it_open_a_moment_ago() {
    let world = World::new().await;
    let shop = Shop::open(&world, "mall").await;
    let store = shop.store(&world);
    load(&*store, &["101"]).await;
    shop.execute("update oms_order set status = 4 where id = 101").await;
    shop.create_moments().await;
    load(&*store, &["101"]).await;
    assert_eq!(world.status(&id("101")).await, "cancelled");
    // The first time that this store loads the order, it finds it as it was before.
    let text = std::fs::read_to_string(shop.file()).unwrap();
    let text = text.replace("status = 0 and", "(status = 0 or moment() = 1) and");
    let late = shop.store_by(&world, ShopFile::parse("shop.toml", &text).unwrap());
    late.load(&[id("101")], None).await.unwrap();
    assert_eq!(shop.texts("select moment()").await, ["3"], "it was loaded twice");
    assert_eq!(world.status(&id("101")).await, "cancelled");
    // What an attempt leaves behind is deleted with the next sweep.
    world
        .execute("insert into shop_closes values ('101', gen_random_uuid(), now(), now() - interval '1 minute')")
        .await;
    let page = PageRequest {
        grace: std::time::Duration::ZERO,
        after: None,
        orders_max: 1,
    };
    store.overdue(&page).await.unwrap();
    assert_eq!(world.number("select count(*) from shop_closes").await, 0);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_of_which_overdue_has_heard_closes_without_a_further_message() {
    let world = World::new().await;
    let shop = Shop::open(&world, "mall").await;
    shop.allow_backdating();
    let process = shop.run(
        &world,
        &[("OVERDUE_SWEEP_EVERY", "100ms"), ("OVERDUE_SWEEP_GRACE", "0s")],
    );
    process.says("running").await;
    // Orders that have been due for longer would be found in another way, too.
    shop.execute("update oms_order set create_time = utc_timestamp() + interval 6 hour where id = 101")
        .await;
    shop.store(&world).load(&[id("101")], None).await.unwrap();
    world.becomes(&id("101"), "closed").await;
    assert_eq!(
        shop.texts("select status from oms_order where id in (101, 104) order by id")
            .await,
        ["4", "0"]
    );
    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_payment_that_other_tables_show_wins_although_the_order_is_locked() {
    let world = World::new().await;
    let shop = Shop::open(&world, "mall").await;
    // Order 101 waits when it is loaded and compared, but not when it is to be closed.
    shop.create_moments().await;
    let text = std::fs::read_to_string(shop.file()).unwrap();
    let text = text.replace(
        "delete_status = 0\"",
        "delete_status = 0 and (id <> 101 or moment() < 3)\"",
    );
    let store = shop.store_by(&world, ShopFile::parse("shop.toml", &text).unwrap());
    let requests = load(&*store, &["101", "104"]).await;
    let reply = store.settle(&requests, &by(), None).await.unwrap();
    assert_eq!(*reply_of(&reply, "101"), ItemReply::Changed);
    assert!(matches!(reply_of(&reply, "104"), ItemReply::Done(_)), "{reply:?}");
    assert_eq!(
        shop.texts("select status from oms_order where id in (101, 104) order by id")
            .await,
        ["0", "4"]
    );
    assert_eq!(
        shop.texts("select lock_stock from pms_sku_stock order by id").await,
        ["3", "1"]
    );
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn lines_that_change_while_the_close_waits_for_their_order_count_whatever_the_binary_log_is() {
    let world = World::new().await;
    // With a log of statements, the server allows only REPEATABLE READ.
    let options = ["--log-bin", "--server-id=1", "--binlog-format=STATEMENT"];
    let shop = Shop::open_with(&world, "yudao", &options).await;
    let store = shop.store(&world);
    let requests = load(&*store, &["1002"]).await;
    let mut staff = shop.connect("yudao").await;
    let edit = "begin; select id from trade_order where id = 1002 for update;
                update trade_order_item set `count` = `count` + 3 where order_id = 1002;
                update product_sku set stock = stock - 3 where id = 13; update product_spu set stock = stock - 3 where id = 2";
    sqlx::raw_sql(edit).execute(&mut staff).await.unwrap();
    // A close waits for a second, and is then tried again.
    let closing = eventually("the order closes", async || {
        let reply = store.settle(&requests, &by(), None).await;
        reply.is_ok_and(|reply| matches!(reply_of(&reply, "1002"), ItemReply::Done(_)))
    });
    let editing = async {
        shop.until_a_transaction_waits().await;
        sqlx::raw_sql("commit").execute(&mut staff).await.unwrap();
    };
    tokio::join!(closing, editing);
    assert_eq!(shop.texts("select stock from product_sku where id = 13").await, ["5"]);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn lines_that_change_while_many_orders_close_count() {
    let world = World::new().await;
    let shop = Shop::open(&world, "mall").await;
    // While the first transaction runs, staff change a line of the last order, but not the order itself.
    add_orders(&shop, 40).await;
    shop.create_moments().await;
    shop.execute(
        "update pms_sku_stock set lock_stock = 44 where id = 202;
         create trigger edit before update on pms_sku_stock for each row
             if new.id = 202 and moment() = 1 then
                 update oms_order_item set product_quantity = 5 where order_id = 1040;
             end if",
    )
    .await;
    let store = shop.store(&world);
    let ids: Vec<String> = (1001..=1040).map(|number| number.to_string()).collect();
    let requests = load(&*store, &ids.iter().map(String::as_str).collect::<Vec<_>>()).await;
    let reply = store.settle(&requests, &by(), None).await.unwrap();
    assert!(
        reply.items.values().all(|item| matches!(item, ItemReply::Done(_))),
        "{reply:?}"
    );
    assert_eq!(
        shop.texts("select lock_stock from pms_sku_stock where id = 202").await,
        ["0"]
    );
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn texts_of_the_shop_are_written_as_they_are() {
    const TEXTS: [&str; 5] = [
        "it's",
        r"C:\'; drop table notes; -- ",
        "茶 🍵\n\"?\" :number",
        "",
        "' or ''='",
    ];
    let world = World::new().await;
    let shop = Shop::open(&world, "mall").await;
    shop.execute(
        "create table notes (order_id bigint, note varchar(100) collate utf8mb4_bin, amount decimal(10, 2), at datetime)
             charset utf8mb4;
         alter table oms_order convert to character set utf8mb4; update oms_order set status = 4",
    )
    .await;
    let mut connection = shop.connect("mall").await;
    for (id, text) in (2001_i64..).zip(TEXTS) {
        let order = "insert into oms_order (id, member_id, create_time, pay_amount, status, order_sn)
                     values (?, 1, '2026-01-05 10:00:00', 1.50, 0, ?)";
        sqlx::query(order)
            .bind(id)
            .bind(text)
            .execute(&mut connection)
            .await
            .unwrap();
    }
    let step = r#"[[close.step]]
rows = "select id as order_id, order_sn as number, -pay_amount as amount, create_time as at from oms_order where id in (:orders)"
must_change = ["insert into notes values (:order_id, :number, 1-:amount, :at) -- a comment"]

# Reserved stock."#;
    shop.edit(&[("# Reserved stock.", step)]);
    let store = shop.store(&world);
    let requests = load(&*store, &["2001", "2002", "2003", "2004", "2005"]).await;
    let reply = store.settle(&requests, &by(), None).await.unwrap();
    assert!(
        reply.items.values().all(|item| matches!(item, ItemReply::Done(_))),
        "{reply:?}"
    );
    assert_eq!(shop.texts("select note from notes order by order_id").await, TEXTS);
    assert_eq!(
        shop.texts("select distinct concat(amount, ' ', at) from notes").await,
        ["2.50 2026-01-05 10:00:00"]
    );
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_id_means_one_order_whatever_the_server_makes_of_it() {
    let world = World::new().await;
    let shop = Shop::open(&world, "mall").await;
    let ids = ["101abc", "0101", "101.0", "1e2", "101"].map(id);
    let loaded = shop.store(&world).load(&ids, None).await.unwrap();
    for id in &ids[..4] {
        assert_eq!(loaded.items[id], ItemReply::Unknown, "{id}");
    }
    assert!(matches!(loaded.items[&ids[4]], ItemReply::Done(_)));
    // Texts, which a collation compares without their case.
    shop.execute(
        "create table shop_order (id varchar(40) primary key, status int, created int, sku int) default charset utf8mb4;
         insert into shop_order values ('A1', 0, 1767607200, 201), ('订单-''2', 0, 1767607200, 201)",
    )
    .await;
    let text = r#"
        [orders]
        table = "shop_order"
        id = "id"
        waiting = "status = 0"
        paid = "status = 1"
        created = "created"
        minutes = "(select normal_order_overtime from oms_order_setting where id = 1)"
        amount_minor = "19.99e0 * 100"
        currency = "CNY"
        [close]
        set = "status = 2"
        [[close.step]]
        must_change = ["update pms_sku_stock s join shop_order o on o.sku = s.id set s.lock_stock = s.lock_stock - 1 where o.id = :order_id"]
    "#;
    let store = shop.store_by(&world, ShopFile::parse("shop.toml", text).unwrap());
    let loaded = store.load(&["a1", "A1", "订单-'2"].map(id), None).await.unwrap();
    assert_eq!(*reply_of(&loaded, "a1"), ItemReply::Unknown);
    let requests = load(&*store, &["A1", "订单-'2"]).await;
    assert_eq!(requests[0].deadline.to_string(), "2026-01-05T12:00:00Z");
    let reply = store.settle(&requests, &by(), None).await.unwrap();
    assert!(
        reply.items.values().all(|item| matches!(item, ItemReply::Done(_))),
        "{reply:?}"
    );
    assert_eq!(shop.texts("select status from shop_order").await, ["2", "2"]);
    assert_eq!(
        shop.texts("select lock_stock from pms_sku_stock where id = 201").await,
        ["2"]
    );
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_wait_for_a_shop_that_is_down() {
    let world = World::new().await;
    let mut shop = Shop::open(&world, "mall").await;
    let process = shop.run(&world, &[]);
    process.says("running").await;
    shop.server.kill().await;
    assert!(
        world
            .overdue(&["publish", "--after", "0s", "101"])
            .await
            .status
            .success()
    );
    process.says("cannot connect to").await;
    shop.server.run(&world).await;
    let closed = "select count(*) from orders where id = '101' and status = 'closed'";
    eventually("the order closes", async || world.number(closed).await == 1).await;
    assert_eq!(shop.texts("select status from oms_order where id = 101").await, ["4"]);
    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn money_goes_back_only_if_overdue_has_closed_the_order() {
    let world = World::new().await;
    let shop = Shop::open(&world, "mall").await;
    let store = shop.store(&world);
    store.settle(&load(&*store, &["101"]).await, &by(), None).await.unwrap();
    // The shop has a status that the file does not know.
    shop.execute("update oms_order set status = 9 where id = 104").await;
    let payment = |text: &str| Payment {
        id: id(text),
        gateway: "alipay".to_owned(),
        trade_no: text.to_owned(),
        receipt: Receipt {
            transaction_id: format!("paid-{text}"),
            paid_at: None,
            amount: Money {
                minor: 3000,
                currency: "CNY".to_owned(),
            },
            combined: false,
        },
        refund_no: format!("refund-{text}"),
    };
    let payments = ["101", "102", "103", "104"].map(payment);
    load(&*store, &["102", "103", "104"]).await;
    let reply = store.pay(&payments, &by(), None).await.unwrap();
    assert_eq!(*reply_of(&reply, "101"), ItemReply::Done(PaymentOutcome::Late));
    assert!(
        matches!(reply_of(&reply, "102"), ItemReply::Locked(why) if why.contains("not recorded")),
        "{reply:?}"
    );
    assert_eq!(*reply_of(&reply, "103"), ItemReply::Done(PaymentOutcome::Paid));
    assert_eq!(*reply_of(&reply, "104"), ItemReply::Done(PaymentOutcome::Disputed));
    assert_eq!(
        world.number("select count(*) from refunds where kind = 'refund'").await,
        1
    );
    assert_eq!(world.status(&id("103")).await, "paid");
    // The customer has paid twice, and the gateway reports no times.
    let again = Payment {
        trade_no: "second".to_owned(),
        ..payment("103")
    };
    let again = Payment {
        receipt: Receipt {
            transaction_id: "second".to_owned(),
            ..again.receipt.clone()
        },
        ..again
    };
    let reply = store.pay(std::slice::from_ref(&again), &by(), None).await.unwrap();
    assert_eq!(*reply_of(&reply, "103"), ItemReply::Done(PaymentOutcome::Disputed));
    let reply = store.pay(&[payment("103")], &by(), None).await.unwrap();
    assert_eq!(
        *reply_of(&reply, "103"),
        ItemReply::Done(PaymentOutcome::AlreadyRecorded)
    );
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn all_processes_use_the_same_table() {
    let world = World::new().await;
    let shop = Shop::open(&world, "mall").await;
    let process = shop.run(&world, &[]);
    process.says("running").await;
    let mut command = world.command(&["run", "--only", "sweep"]);
    let other = repository("examples/shops/litemall.toml");
    let refused = command.env("OVERDUE_SHOP_FILE", other).output().await.unwrap();
    let text = String::from_utf8_lossy(&refused.stderr).into_owned();
    assert!(
        refused.status.code() == Some(2) && text.contains("mall.oms_order"),
        "{text}"
    );
    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_database_that_is_away_is_named_wherever_operators_look() {
    let world = World::new().await;
    let mut shop = Shop::open(&world, "mall").await;
    let process = shop.run(&world, &[("OVERDUE_LISTEN", "127.0.0.1:0")]);
    let base = process.http_base().await;
    let ready = async || {
        reqwest::get(format!("{base}/readyz"))
            .await
            .unwrap()
            .text()
            .await
            .unwrap()
    };
    eventually("the process is ready", async || ready().await == "ready\n").await;
    shop.server.kill().await;
    eventually("its health names the database", async || {
        ready().await.contains("shop's database")
    })
    .await;
    let recorded = "select count(*) from order_book where shop_problem like '%cannot connect%'";
    eventually("consoles show it", async || world.number(recorded).await == 1).await;
    shop.server.run(&world).await;
    eventually("the process is ready again", async || ready().await == "ready\n").await;
    let works = "select count(*) from order_book where shop_away_since is null";
    eventually("consoles do not show it any more", async || {
        world.number(works).await == 1
    })
    .await;
    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_wait_while_a_table_lacks_a_column() {
    let world = World::new().await;
    let shop = Shop::open(&world, "mall").await;
    let store = shop.store(&world);
    let requests = load(&*store, &["101", "104"]).await;
    shop.execute("alter table pms_sku_stock rename column lock_stock to held")
        .await;
    let failed = store.settle(&requests, &by(), None).await;
    assert!(
        matches!(&failed, Err(StoreError::Misconfigured(why)) if why.contains("lock_stock")),
        "{failed:?}"
    );
    let mut doctor = world.command(&["doctor"]);
    doctor
        .env("OVERDUE_SHOP_FILE", shop.file())
        .env("OVERDUE_SHOP_DATABASE_URL", shop.url());
    let text = String::from_utf8(doctor.output().await.unwrap().stdout).unwrap();
    assert!(
        text.contains("mall.toml, line 32") && text.contains("lock_stock"),
        "{text}"
    );
    shop.execute("alter table pms_sku_stock rename column held to lock_stock")
        .await;
    let reply = store.settle(&requests, &by(), None).await.unwrap();
    assert!(
        reply.items.values().all(|item| matches!(item, ItemReply::Done(_))),
        "{reply:?}"
    );
    world.close().await;
}

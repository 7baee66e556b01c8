//! End-to-end tests with an `overdue` process that shares its database with the shop.

use gateway_sim::State;
use tests::{WatchReport, World, simulator, wechat_environment};

use crate::shop::{Shop, run};

/// Opens a shop whose customers have about a second to pay.
async fn shop_with_short_timeout() -> Shop {
    let shop = Shop::empty(World::new().await).await;
    shop.edit_file("minutes = 30", "minutes = 0.02");
    shop
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unpaid_trade_is_closed_and_a_missed_payment_is_recorded() {
    let shop = shop_with_short_timeout().await;
    let simulator = simulator().await;
    shop.edit_file(
        "[close]",
        r#"trades = '''select id as order_id, 'wechat' as gateway, 'trade-' || id as trade_no
                       from "Order" where id in (:orders)'''
           [payment]
           set = '''"orderStatus" = 'PAID', "paidAt" = :paid_at,
                    details = jsonb_build_object('id', :transaction_id)'''
           [close]"#,
    );
    simulator.ledger().open("trade-1", 1999, "CNY");
    simulator.ledger().open("trade-2", 1999, "CNY");
    assert!(simulator.ledger().pay("trade-2"));
    let process = shop.start(wechat_environment(&simulator)).await;

    shop.place(1).await;
    shop.place(2).await;

    shop.wait_for_state("EXPIRED PAID, stock 98").await;
    assert_eq!(simulator.ledger().trade("trade-1").unwrap().state, State::Closed);
    let recorded = shop
        .query_strings(r#"select details ->> 'id' from "Order" where "paidAt" is not null"#)
        .await
        .pop();
    assert_eq!(recorded, simulator.ledger().trade("trade-2").unwrap().transaction_id);

    process.stop().await;
    shop.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_watch_changes_nothing_until_overdue_goes_live() {
    let shop = shop_with_short_timeout().await;
    let output = shop.command(&["watch", "start"]).output().await.unwrap();
    assert!(output.status.success(), "{output:?}");
    let process = shop.start(Vec::new()).await;

    shop.place(1).await;
    shop.wait_for_row("watched_orders where decision = 'close'").await;

    let report = WatchReport::of(shop.command(&["watch"])).await;
    assert!(report.has("would_close", &["1"]), "{report:#?}");
    assert_eq!(shop.state().await, "UNPAID, stock 98");

    let switch = shop.command(&["go-live", "--force"]).output().await.unwrap();
    assert!(switch.status.success(), "{switch:?}");
    shop.wait_for_state("EXPIRED, stock 100").await;

    process.stop().await;
    shop.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_waiting_order_gets_its_reminder() {
    let shop = Shop::empty(World::new().await).await;
    let amqp = shop.world.amqp_client().await;
    amqp.subscribe("listener", "order.expiring").await;
    // The timeout is 30 minutes, so the reminder is due two seconds after the order.
    let process = shop.start(vec![("OVERDUE_REMIND_BEFORE", "1798s".to_owned())]).await;

    shop.place(1).await;

    amqp.wait_for_message_count("listener", 1).await;

    process.stop().await;
    shop.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn closes_wait_for_a_migration_and_doctor_reports_a_dropped_column() {
    let shop = shop_with_short_timeout().await;
    let process = shop.start(Vec::new()).await;
    let mut migration = shop.begin("alter table order_log alter note type varchar(200)").await;

    shop.place(1).await;
    process.wait_for_log("lock timeout").await;
    run(
        &mut migration,
        r#"alter table "Order" alter total type numeric(20, 2); commit"#,
    )
    .await;
    shop.wait_for_state("EXPIRED, stock 100").await;

    shop.execute("alter table order_log drop note").await;
    let doctor = String::from_utf8(shop.command(&["doctor"]).output().await.unwrap().stdout).unwrap();
    assert!(doctor.contains("line 21"), "{doctor}");
    assert!(doctor.contains("note"), "{doctor}");

    process.stop().await;
    shop.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_doctor_reports_a_file_that_was_edited_after_the_start() {
    let shop = Shop::empty(World::new().await).await;
    let process = shop.start(Vec::new()).await;
    shop.wait_for_row("processes").await;
    let doctor = async || {
        let output = shop.command(&["doctor", "--json"]).output().await.unwrap();
        String::from_utf8(output.stdout).unwrap()
    };

    shop.append_to_file("# A comment changes nothing.");
    let report = doctor().await;
    assert!(report.contains("have loaded this shop file"), "{report}");

    shop.edit_file("minutes = 30", "minutes = 60");
    let report = doctor().await;
    assert!(report.contains("differs from the version loaded by"), "{report}");

    process.stop().await;
    shop.finish().await;
}

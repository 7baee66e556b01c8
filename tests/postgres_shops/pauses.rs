//! A pause keeps the orders of a shop file and their trades open, whatever happens to the processes.

use gateway_sim::{Simulator, State};
use tests::{World, eventually, simulator, wechat_environment};

use crate::shop::Shop;

/// Opens a shop whose customers have 1.2 seconds to pay, with a trade for each of the orders 1 to 3.
async fn shop_with_trades() -> (Shop, Simulator) {
    let shop = Shop::empty(World::new().await).await;
    shop.edit_file("minutes = 30", "minutes = 0.02");
    shop.edit_file(
        "[close]",
        r#"trades = '''select id as order_id, 'wechat' as gateway, 'trade-' || id as trade_no
                       from "Order" where id in (:orders)'''
           [payment]
           set = '''"orderStatus" = 'PAID' '''
           [close]"#,
    );

    let simulator = simulator().await;
    for number in ["trade-1", "trade-2", "trade-3"] {
        simulator.ledger().open(number, 1999, "CNY");
    }
    (shop, simulator)
}

async fn run(shop: &Shop, command: &str) {
    let output = shop.command(&[command]).output().await.unwrap();
    assert!(output.status.success(), "{output:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn pause_and_resume_survive_the_kill_of_two_processes_and_of_the_command() {
    let (shop, simulator) = shop_with_trades().await;
    let world = &shop.world;
    let start = async || shop.start(wechat_environment(&simulator)).await;
    let processes = [start().await, start().await];

    // The payment of order 2 is recorded during the pause.
    run(&shop, "pause").await;
    assert!(simulator.ledger().pay("trade-2"));
    shop.place(1).await;
    shop.place(2).await;
    shop.wait_for_row("payments where order_id = '1' and seen_at is not null")
        .await;
    shop.wait_for_row("orders where id = '2' and status = 'paid'").await;
    for process in processes {
        process.kill().await;
    }

    // A `resume` that dies halfway changes nothing.
    let gate = world.block_at("insert on deadline_changes").await;
    let resuming = world.start_command(shop.command(&["resume"]));
    eventually("the deadlines are being moved", async || {
        world.lock_waiter_count().await > 0
    })
    .await;
    resuming.kill().await;
    gate.open().await;

    let processes = [start().await, start().await];
    let queries = || simulator.ledger().trade("trade-1").unwrap().calls[0];
    let before = queries();
    world.amqp_client().await.publish_due(b"1").await;
    eventually("the new processes have handled the order", async || queries() > before).await;
    for process in processes {
        process.kill().await;
    }
    assert_eq!(simulator.ledger().trade("trade-1").unwrap().state, State::NotPaid);

    // No process sees order 3 before the pause has ended.
    shop.place(3).await;
    run(&shop, "resume").await;
    world.expire_leases().await;
    let process = start().await;
    shop.wait_for_state("EXPIRED PAID EXPIRED, stock 98").await;

    let with_full_time = "select count(*) from orders, pauses
                          where id <> '2' and payment_deadline >= ended_at + interval '1.199 s'";
    assert_eq!(world.query_i64(with_full_time).await, 2);

    process.stop().await;
    shop.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_trade_stays_open_if_the_pause_begins_after_its_order_was_loaded() {
    let (shop, simulator) = shop_with_trades().await;
    // A worker writes this table just before it contacts the gateway.
    let pause_late = "
        create function pause() returns trigger language plpgsql as 'begin perform overdue_pause(); return new; end';
        create trigger pause before insert on trade_closes for each row execute function pause()";
    shop.world.execute(pause_late).await;
    let process = shop.start(wechat_environment(&simulator)).await;

    shop.place(1).await;
    shop.wait_for_row("order_trail where detail like 'close trade-1:%'")
        .await;

    assert_eq!(simulator.ledger().trade("trade-1").unwrap().state, State::NotPaid);
    assert_eq!(shop.state().await, "UNPAID, stock 98");

    process.stop().await;
    shop.finish().await;
}

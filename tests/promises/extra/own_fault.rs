//! One thing's fault is one thing's fault: a row, a lock, a trigger, a set-up.

use tests::{Stock, World, eventually, wait_for_zero};

use crate::own_fault::{make_bad, session, trigger};

#[tokio::test(flavor = "multi_thread")]
async fn an_order_for_which_a_trigger_raises_whatever_code_is_parked_alone() {
    for code in ["SH001", "21000", "P0002", "42501", "42P01", "XX000", "54000", "0A000"] {
        let world = World::new().await;
        world.add_stock("tea", 500).await;
        world.execute(&trigger(code)).await;
        let mut good = Vec::new();
        let first_bad = world.overdue_order("tea").await;
        for _ in 0..40 {
            good.push(world.overdue_order("tea").await);
        }
        let second_bad = world.overdue_order("tea").await;
        for bad in [&first_bad, &second_bad] {
            make_bad(&world, bad).await;
        }
        let foreign = world.amqp_client().await;
        for order in [&first_bad].into_iter().chain(&good).chain([&second_bad]) {
            foreign.publish_due(order.id.as_str().as_bytes()).await;
        }
        let worker = world.start_worker();
        for order in &good {
            world.wait_for_status(&order.id, "closed").await;
        }
        for parked in foreign.take_parked(2).await {
            assert_eq!(parked.reason(), "refused_by_database", "{code}");
            let detail = parked.header("x-overdue-detail").unwrap();
            assert!(
                detail.contains("no goods for this one") && detail.contains(code),
                "{code}: {detail}"
            );
        }
        assert_eq!(
            world.stock_levels("tea").await,
            Stock::available(498).reserved(2),
            "{code}"
        );
        assert_eq!(
            worker.counters().server_waits,
            0,
            "{code}: nothing was taken for an outage"
        );
        worker.stop().await;
        world.close().await;
    }
}

/// Codes that mean an outage when the server raises them, and nothing of the kind when a trigger does.
#[tokio::test(flavor = "multi_thread")]
async fn an_order_whose_trigger_pretends_an_outage_delays_no_other() {
    for code in ["40001", "53000", "58000", "57000"] {
        let world = World::new().await;
        world.add_stock("tea", 500).await;
        world.execute(&trigger(code)).await;
        let bad = world.overdue_order("tea").await;
        make_bad(&world, &bad).await;
        let mut good = Vec::new();
        for _ in 0..40 {
            good.push(world.overdue_order("tea").await);
        }
        let foreign = world.amqp_client().await;
        for order in [&bad].into_iter().chain(&good) {
            foreign.publish_due(order.id.as_str().as_bytes()).await;
        }
        let worker = world.start_worker();
        for order in &good {
            world.wait_for_status(&order.id, "closed").await;
        }
        assert_eq!(world.status(&bad.id).await, "pending");
        eventually("the bad one is looked at again", async || {
            worker.counters().reloaded_later > 0
        })
        .await;
        worker.stop().await;
        world.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn where_every_order_fails_alike_nothing_is_parked_and_all_close_when_it_is_mended() {
    let broken = [
        // Wrong whatever the order.
        (
            "alter table order_log rename to gone",
            "alter table gone rename to order_log",
        ),
        (
            "alter table orders rename column closed_at to shut",
            "alter table orders rename column shut to closed_at",
        ),
        // Wrong with each row.
        (
            "create function never() returns trigger language plpgsql as $$ begin raise exception 'not today'; end $$;
             create trigger never before update of status on orders for each row execute function never()",
            "drop trigger never on orders",
        ),
        (
            "create function never() returns trigger language plpgsql as $$ begin return null; end $$;
             create trigger never before update of status on orders for each row execute function never()",
            "drop trigger never on orders",
        ),
    ];
    for (breaks, mends) in broken {
        let world = World::new().await;
        world.add_stock("tea", 500).await;
        let foreign = world.amqp_client().await;
        let mut orders = Vec::new();
        for _ in 0..60 {
            orders.push(world.overdue_order("tea").await);
        }
        let process = world.start(&["run", "--only", "worker", "--listen", "127.0.0.1:0"]);
        let base = process.http_base().await;
        process.wait_for_log("consuming").await;
        world.execute(breaks).await;
        for order in &orders {
            foreign.publish_due(order.id.as_str().as_bytes()).await;
        }
        let ready = async || {
            let answer = reqwest::get(format!("{base}/readyz")).await.unwrap();
            (answer.status().as_u16(), answer.text().await.unwrap())
        };
        eventually("it is not ready, and says why", async || {
            let (status, text) = ready().await;
            status == 503
                && ["order_log", "closed_at", "not today", "changed nothing"]
                    .iter()
                    .any(|word| text.contains(word))
        })
        .await;
        let parked = async || world.query_i64("select count(*) from parked").await;
        assert_eq!(parked().await, 0);
        world.execute(mends).await;
        let pending = async || {
            world
                .query_i64("select count(*) from orders where status <> 'closed'")
                .await as u64
        };
        wait_for_zero("all orders are closed", pending).await;
        eventually("it is ready again", async || ready().await.0 == 200).await;
        assert_eq!(parked().await, 0);
        process.terminate().await;
        world.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_whose_stock_is_free_do_not_wait_for_those_whose_stock_is_locked() {
    let world = World::new().await;
    world.add_stock("tea", 500).await;
    world.add_stock("salt", 500).await;
    let foreign = world.amqp_client().await;
    let (mut free, mut held) = (Vec::new(), Vec::new());
    for _ in 0..30 {
        free.push(world.overdue_order("tea").await);
        held.push(world.overdue_order("salt").await);
    }
    let mut session = session(&world, "select from inventory where sku_id = 'salt' for update").await;
    let worker = world.start_worker();
    for (one, other) in free.iter().zip(&held) {
        foreign.publish_due(other.id.as_str().as_bytes()).await;
        foreign.publish_due(one.id.as_str().as_bytes()).await;
    }
    for order in &free {
        world.wait_for_status(&order.id, "closed").await;
    }
    for order in &held {
        assert_eq!(world.status(&order.id).await, "pending", "{}", order.id);
    }
    sqlx::raw_sql("rollback").execute(&mut session).await.unwrap();
    for order in &held {
        world.wait_for_status(&order.id, "closed").await;
    }
    assert_eq!(
        (world.stock_levels("tea").await, world.stock_levels("salt").await),
        (Stock::available(500), Stock::available(500))
    );
    drop(session);
    worker.stop().await;
    world.close().await;
}

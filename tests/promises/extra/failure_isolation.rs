//! Failure isolation: a failing order does not affect others, and a failure of all orders parks none of them.

use tests::{Stock, World, eventually, wait_for_zero};

use crate::failure_isolation::{failing_trigger_sql, mark_as_bad, session_with_locks};

#[tokio::test(flavor = "multi_thread")]
async fn only_orders_that_a_trigger_rejects_are_parked_for_any_error_code() {
    for code in ["SH001", "21000", "P0002", "42501", "42P01", "XX000", "54000", "0A000"] {
        let world = World::new().await;
        world.add_stock("tea", 500).await;
        world.execute(&failing_trigger_sql(code)).await;

        let mut good = Vec::new();
        let first_bad = world.overdue_order("tea").await;
        for _ in 0..40 {
            good.push(world.overdue_order("tea").await);
        }
        let second_bad = world.overdue_order("tea").await;
        for bad in [&first_bad, &second_bad] {
            mark_as_bad(&world, bad).await;
        }

        let amqp = world.amqp_client().await;
        for order in [&first_bad].into_iter().chain(&good).chain([&second_bad]) {
            amqp.publish_due(order.id.as_str().as_bytes()).await;
        }
        let worker = world.start_worker();

        for order in &good {
            world.wait_for_status(&order.id, "closed").await;
        }
        for parked in amqp.take_parked(2).await {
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
            "{code}: the error must not count as an outage"
        );

        worker.stop().await;
        world.close().await;
    }
}

/// These SQLSTATEs indicate an outage if the server raises them, but here a trigger raises them for one order.
#[tokio::test(flavor = "multi_thread")]
async fn an_outage_error_code_for_one_order_does_not_delay_others() {
    for code in ["40001", "53000", "58000", "57000"] {
        let world = World::new().await;
        world.add_stock("tea", 500).await;
        world.execute(&failing_trigger_sql(code)).await;

        let bad = world.overdue_order("tea").await;
        mark_as_bad(&world, &bad).await;
        let mut good = Vec::new();
        for _ in 0..40 {
            good.push(world.overdue_order("tea").await);
        }

        let amqp = world.amqp_client().await;
        for order in [&bad].into_iter().chain(&good) {
            amqp.publish_due(order.id.as_str().as_bytes()).await;
        }
        let worker = world.start_worker();

        for order in &good {
            world.wait_for_status(&order.id, "closed").await;
        }
        assert_eq!(world.status(&bad.id).await, "pending");
        eventually("the failing order is deferred", async || {
            worker.counters().reloaded_later > 0
        })
        .await;

        worker.stop().await;
        world.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failure_of_all_orders_parks_none_and_they_close_after_the_fix() {
    let cases = [
        // The statement itself fails.
        (
            "alter table order_log rename to gone",
            "alter table gone rename to order_log",
        ),
        (
            "alter table orders rename column closed_at to shut",
            "alter table orders rename column shut to closed_at",
        ),
        // A trigger rejects or discards the change of every row.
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

    for (break_database, fix_database) in cases {
        let world = World::new().await;
        world.add_stock("tea", 500).await;
        let amqp = world.amqp_client().await;
        let mut orders = Vec::new();
        for _ in 0..60 {
            orders.push(world.overdue_order("tea").await);
        }

        let process = world.start(&["run", "--only", "worker", "--listen", "127.0.0.1:0"]);
        let base = process.http_base().await;
        for queue in ["overdue.v1.due.payment", "overdue.v1.due.payment.0"] {
            amqp.wait_for_consumer(queue).await;
        }

        world.execute(break_database).await;
        for order in &orders {
            amqp.publish_due(order.id.as_str().as_bytes()).await;
        }

        let readyz = async || {
            let response = tests::http::get(format!("{base}/readyz")).await.unwrap();
            (response.status().as_u16(), response.text().await.unwrap())
        };
        let causes = ["order_log", "closed_at", "not today", "changed nothing"];
        eventually("/readyz reports the cause", async || {
            let (status, body) = readyz().await;
            status == 503 && causes.iter().any(|cause| body.contains(cause))
        })
        .await;
        let count_parked = async || world.query_i64("select count(*) from parked").await;
        assert_eq!(count_parked().await, 0);

        world.execute(fix_database).await;
        let count_pending = async || {
            world
                .query_i64("select count(*) from orders where status <> 'closed'")
                .await as u64
        };
        wait_for_zero("all orders are closed", count_pending).await;
        eventually("the process is ready again", async || readyz().await.0 == 200).await;
        assert_eq!(count_parked().await, 0);

        process.terminate().await;
        world.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn locked_stock_delays_only_the_orders_that_need_it() {
    let world = World::new().await;
    world.add_stock("tea", 500).await;
    world.add_stock("salt", 500).await;
    let amqp = world.amqp_client().await;

    let mut free = Vec::new();
    let mut blocked = Vec::new();
    for _ in 0..30 {
        free.push(world.overdue_order("tea").await);
        blocked.push(world.overdue_order("salt").await);
    }

    let mut session = session_with_locks(&world, "select from inventory where sku_id = 'salt' for update").await;
    let worker = world.start_worker();
    for (free_order, blocked_order) in free.iter().zip(&blocked) {
        amqp.publish_due(blocked_order.id.as_str().as_bytes()).await;
        amqp.publish_due(free_order.id.as_str().as_bytes()).await;
    }

    for order in &free {
        world.wait_for_status(&order.id, "closed").await;
    }
    for order in &blocked {
        assert_eq!(world.status(&order.id).await, "pending", "{}", order.id);
    }

    sqlx::raw_sql("rollback").execute(&mut session).await.unwrap();
    for order in &blocked {
        world.wait_for_status(&order.id, "closed").await;
    }
    assert_eq!(world.stock_levels("tea").await, Stock::available(500));
    assert_eq!(world.stock_levels("salt").await, Stock::available(500));

    drop(session);
    worker.stop().await;
    world.close().await;
}

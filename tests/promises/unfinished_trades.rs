//! Trades that were started but not paid: trades that never reached the gateway, unconfirmed closes, expired QR codes,
//! reopened orders, and unreachable gateways.

use std::time::Duration;

use gateway_sim::Call::Query;
use gateway_sim::{InjectedFault, State};
use order::OrderId;
use shop::NewOrder;
use tests::{World, alipay_environment, eventually, fast_gateway_command, fast_gateway_settings, gateways, simulator};
use worker::{GatewaySettings, NotificationOutcome, PipelineSettings};

use crate::alipay::create_alipay_order as order_at_alipay;
use crate::external_changes::payment_state;
use crate::helpers::{count_rows, wait_for_rows};
use crate::money::{start_with_simulator, wait_for_trade_state, world_with_simulator};

/// A customer tries twice. The first call never reaches the gateway, but the shop marks both trades as created.
#[tokio::test(flavor = "multi_thread")]
async fn an_order_closes_although_the_shop_confirmed_a_nonexistent_trade() {
    let (world, simulator) = world_with_simulator().await;
    let order = world.order_at_gateway(&simulator, &[]).await;
    let first_attempt = format!(
        "insert into payments (order_id, gateway, trade_no, prepay) values ('{}', 'wechat', 'never-was', 'attempted')",
        order.id
    );
    world.execute(&first_attempt).await;
    world
        .execute("update payments set prepay = 'created' where gateway = 'wechat'")
        .await;

    let process = start_with_simulator(&world, &simulator, "relay,worker", &[]).await;
    world.wait_for_status(&order.id, "closed").await;
    process.stop().await;

    assert_eq!(count_rows(&world, "parked").await, 0);

    world.assert_audit_clean().await;
    world.close().await;
}

/// The gateway closes a trade and fails before it confirms that. Then support extends the order.
#[tokio::test(flavor = "multi_thread")]
async fn an_unconfirmed_close_is_recorded_after_the_order_is_extended() {
    let (world, simulator) = world_with_simulator().await;
    let unconfirmed: Vec<_> = (2..200)
        .map(|call| (Query(call), InjectedFault::Error(500, "SYSTEM_ERROR".to_owned())))
        .collect();
    let order = world.order_at_gateway(&simulator, &unconfirmed).await;

    let process = start_with_simulator(&world, &simulator, "relay,worker", &[]).await;
    wait_for_trade_state(&simulator, order.id.as_str(), State::Closed).await;
    process.stop().await;

    world
        .execute("update orders set payment_deadline = now() + interval '1 hour'")
        .await;
    assert_eq!(payment_state(&world, order.id.as_str()).await, "open");

    // For comparison, a second extended order has a trade that is really open.
    let open = world.order_at_gateway(&simulator, &[]).await;
    world
        .execute("update orders set created_at = now() - interval '1 hour'")
        .await;
    world
        .execute("update orders set payment_deadline = now() + interval '2 hours'")
        .await;
    world.execute("update payments set ask_at = now()").await;

    // The gateway recovers, and the sweep queries both trades.
    simulator.ledger().clear_plan(order.id.as_str());
    let process = start_with_simulator(&world, &simulator, "sweep", &[]).await;
    eventually("the close is recorded", async || {
        payment_state(&world, order.id.as_str()).await == "closed"
    })
    .await;
    let queried = format!("payments where trade_no = '{}' and seen_at is not null", open.id);
    wait_for_rows(&world, &queried, 1).await;
    process.stop().await;

    assert_eq!(payment_state(&world, open.id.as_str()).await, "open");
    assert_eq!(
        simulator.ledger().trade(open.id.as_str()).unwrap().state,
        State::NotPaid
    );
    assert_eq!(world.status(&order.id).await, "pending");
    assert_eq!(world.status(&open.id).await, "pending");
    world.close().await;
}

/// The gateway sends a notification when the customer opens its checkout page. That must not cause an early query.
#[tokio::test(flavor = "multi_thread")]
async fn without_early_queries_a_trade_is_not_queried_before_an_unchanged_deadline() {
    let (world, simulator) = world_with_simulator().await;
    world
        .execute("insert into order_policy (queries_early) values (false)")
        .await;
    let order = order_at_alipay(&world, &simulator, &[]).await;

    // Move the deadline into the future without leaving a record of an extension.
    world
        .execute("update orders set payment_deadline = now() + interval '2 hours', created_at = now()")
        .await;
    world
        .execute("delete from order_log where from_status = 'pending'")
        .await;

    let (headers, body) = simulator.alipay_notification(order.id.as_str());
    let gateways = gateways(&simulator, fast_gateway_settings());
    world
        .notifications(&gateways)
        .handle("alipay", &headers, &body)
        .await
        .unwrap();

    world.execute("update payments set ask_at = now()").await;
    let process = start_with_simulator(&world, &simulator, "sweep", &[]).await;
    let rescheduled = "payments where ask_at > now() + interval '1 hour'";
    wait_for_rows(&world, rescheduled, 1).await;
    process.stop().await;

    assert_eq!(simulator.statistics().calls, 0);
    world.close().await;
}

/// A "not found" from the old deadline is out of date, because the customer may have started paying since.
#[tokio::test(flavor = "multi_thread")]
async fn an_extended_order_closes_only_after_two_new_not_found_responses() {
    let (world, simulator) = world_with_simulator().await;
    let order = world.order_without_trade("wechat").await;
    world.execute("update payments set prepay = 'attempted'").await;
    world
        .execute("update payments set not_found_at = now() - interval '1 hour'")
        .await;

    let settings = GatewaySettings {
        look_again_after: Duration::from_hours(1),
        ..fast_gateway_settings()
    };
    let worker = world.start_worker_with_gateways(gateways(&simulator, settings), PipelineSettings::default());
    let amqp = world.amqp_client().await;
    amqp.publish_due(order.id.as_str().as_bytes()).await;
    world.wait_for_status(&order.id, "closed").await;
    worker.stop().await;

    assert_eq!(simulator.statistics().calls, 2);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_expired_alipay_qr_code_is_recorded_as_closed() {
    let (world, simulator) = world_with_simulator().await;
    let order = order_at_alipay(&world, &simulator, &[]).await;
    assert_eq!(simulator.ledger().close(order.id.as_str()), Some(State::NotPaid));

    let (headers, body) = simulator.alipay_notification(order.id.as_str());
    let gateways = gateways(&simulator, fast_gateway_settings());
    let outcome = world
        .notifications(&gateways)
        .handle("alipay", &headers, &body)
        .await
        .unwrap();

    assert_eq!(outcome, NotificationOutcome::Nothing);
    assert_eq!(payment_state(&world, order.id.as_str()).await, "closed");
    world.close().await;
}

/// Support reopens an abandoned cart. Its payment was never started, or never reached the gateway.
#[tokio::test(flavor = "multi_thread")]
async fn an_order_without_a_trade_can_be_reopened_and_paid() {
    let (world, simulator) = world_with_simulator().await;
    let never_started = world.order_without_trade("wechat").await;
    let attempted = world.order_without_trade("wechat").await;
    let had_trade = world.order_at_gateway(&simulator, &[]).await;
    world
        .execute(&format!(
            "update payments set prepay = 'attempted' where order_id = '{}'",
            attempted.id
        ))
        .await;

    let process = start_with_simulator(&world, &simulator, "relay,worker", &[]).await;
    for order in [&never_started, &attempted, &had_trade] {
        world.wait_for_status(&order.id, "closed").await;
    }

    let reopen = async |id: &OrderId| {
        let arguments = [
            "order",
            "reopen",
            id.as_str(),
            "--payment-timeout",
            "1h",
            "--reason",
            "a call",
        ];
        world.run_cli(&arguments).await.status.success()
    };
    assert!(!reopen(&had_trade.id).await, "its trade is closed at the gateway");

    for order in [&never_started, &attempted] {
        // Reopening resets the age and expiry of the order's payment.
        world
            .execute("update payments set created_at = now() - interval '1 day', payable_until = now()")
            .await;
        assert!(reopen(&order.id).await);
        let restarted =
            "select count(*) from payments where created_at > now() - interval '1 hour' and payable_until is null";
        assert_eq!(world.query_i64(restarted).await, 1);

        simulator.ledger().open(order.id.as_str(), 1999, "CNY");
        assert!(simulator.ledger().pay(order.id.as_str()));
        world
            .execute(&format!(
                "update orders set payment_deadline = now() where id = '{}'",
                order.id
            ))
            .await;
        world.wait_for_status(&order.id, "paid").await;
    }

    process.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

/// The worker runs without Alipay's settings, and WeChat Pay rejects every query.
#[tokio::test(flavor = "multi_thread")]
async fn doctor_reports_gateways_that_block_overdue_orders() {
    let world = World::new().await;
    let simulator = simulator().await;
    world.add_stock("tea", 10).await;

    let failing_queries: Vec<_> = (1..200)
        .map(|call| (Query(call), InjectedFault::Error(403, "ACCOUNT_ERROR".to_owned())))
        .collect();
    let new = world.new_order(&[("tea", 1)], Duration::from_hours(1));
    let waiting = NewOrder {
        gateway: Some("alipay".to_owned()),
        id: OrderId::new("waits").unwrap(),
        ..new
    };
    world.create_overdue(&waiting).await;
    for _ in 0..2 {
        world.order_at_gateway(&simulator, &failing_queries).await;
    }

    let registered = gateways(&simulator, fast_gateway_settings());
    let client = world.client(1, database::Purpose::Shop);
    let conflicts = store::money::gateways::register_gateways(&client, &registered.entries(), None).await;
    assert_eq!(conflicts.unwrap(), []);

    let mut command = fast_gateway_command(&world, &simulator, "relay,worker,sweep");
    for (name, _) in alipay_environment(&simulator) {
        command.env_remove(name);
    }
    let process = world.start_command(command);
    process.wait_for_log("running").await;

    for finding in [
        "alipay: 1 order past its deadline waits for it, but no worker has its settings",
        "ACCOUNT_ERROR",
    ] {
        eventually(&format!("the doctor reports {finding}"), async || {
            let output = world.run_cli(&["doctor"]).await;
            String::from_utf8_lossy(&output.stdout).contains(finding) && !output.status.success()
        })
        .await;
    }

    process.stop().await;
    world.close().await;
}

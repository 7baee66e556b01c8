//! Trades that were begun and not paid: numbers that the gateway never got, closes that it did not confirm, codes that
//! expire, orders that are opened again, and gateways that no worker reaches.

use std::time::Duration;

use gateway_sim::Call::Query;
use gateway_sim::{Mishap, State};
use order::OrderId;
use shop::NewOrder;
use tests::{World, alipay_environment, eventually, fast_gateway_command, fast_gateway_settings, gateways, simulator};
use worker::{GatewaySettings, NotificationOutcome, PipelineSettings};

use crate::alipay::order as order_at_alipay;
use crate::beside_overdue::payment_state;
use crate::money::{scene, start, trade_becomes};

/// A customer tries twice, the first call never reaches the gateway, and the shop marks both trades as created at once.
#[tokio::test(flavor = "multi_thread")]
async fn an_order_closes_although_the_shop_has_confirmed_a_trade_that_never_was() {
    let (world, simulator) = scene().await;
    let order = world.order_at_gateway(&simulator, &[]).await;
    let insert = "insert into payments (order_id, gateway, trade_no, prepay) values";
    world
        .execute(&format!(
            "{insert} ('{}', 'wechat', 'never-was', 'attempted')",
            order.id
        ))
        .await;
    world
        .execute("update payments set prepay = 'created' where gateway = 'wechat'")
        .await;
    let process = start(&world, &simulator, "relay,worker", &[]).await;
    world.wait_for_status(&order.id, "closed").await;
    process.stop().await;
    assert_eq!(world.query_i64("select count(*) from parked").await, 0);
    world.assert_audit_clean().await;
    world.close().await;
}

/// The gateway closes a trade and fails before it confirms that. Then support extends the order.
#[tokio::test(flavor = "multi_thread")]
async fn the_shop_sees_a_closed_trade_although_the_gateway_confirms_it_only_after_the_extension() {
    let (world, simulator) = scene().await;
    let unconfirmed: Vec<_> = (2..200)
        .map(|call| (Query(call), Mishap::Error(500, "SYSTEM_ERROR".to_owned())))
        .collect();
    let order = world.order_at_gateway(&simulator, &unconfirmed).await;
    let process = start(&world, &simulator, "relay,worker", &[]).await;
    trade_becomes(&simulator, order.id.as_str(), State::Closed).await;
    process.stop().await;
    world
        .execute("update orders set payment_deadline = now() + interval '1 hour'")
        .await;
    assert_eq!(payment_state(&world, order.id.as_str()).await, "open");
    // The trade that is still open stays so.
    let open = world.order_at_gateway(&simulator, &[]).await;
    world
        .execute("update orders set created_at = now() - interval '1 hour'")
        .await;
    world
        .execute("update orders set payment_deadline = now() + interval '2 hours'")
        .await;
    world.execute("update payments set ask_at = now()").await;
    simulator.ledger().forget_plan(order.id.as_str());
    let process = start(&world, &simulator, "sweep", &[]).await;
    eventually("it is recorded", async || {
        payment_state(&world, order.id.as_str()).await == "closed"
    })
    .await;
    let seen = format!(
        "select count(*) from payments where trade_no = '{}' and seen_at is not null",
        open.id
    );
    eventually("the other is seen", async || world.query_i64(&seen).await == 1).await;
    process.stop().await;
    assert_eq!(payment_state(&world, open.id.as_str()).await, "open");
    assert_eq!(
        simulator.ledger().trade(open.id.as_str()).unwrap().state,
        State::NotPaid
    );
    assert_eq!(
        (world.status(&order.id).await, world.status(&open.id).await),
        ("pending".into(), "pending".into())
    );
    world.close().await;
}

/// The customer has opened the cashier, which the gateway reports. That is no reason to query it before the deadline.
#[tokio::test(flavor = "multi_thread")]
async fn a_trade_is_not_queried_before_the_deadline_unless_that_was_moved() {
    let (world, simulator) = scene().await;
    let order = order_at_alipay(&world, &simulator, &[]).await;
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
        .take("alipay", &headers, &body)
        .await
        .unwrap();
    world.execute("update payments set ask_at = now()").await;
    let process = start(&world, &simulator, "sweep", &[]).await;
    let put_off = "select count(*) from payments where ask_at > now() + interval '1 hour'";
    eventually("the sweep has seen it", async || world.query_i64(put_off).await == 1).await;
    process.stop().await;
    assert_eq!(simulator.statistics().calls, 0);
    world.close().await;
}

/// "No such trade" at the old deadline says nothing about the time since: the customer may be on the way.
#[tokio::test(flavor = "multi_thread")]
async fn an_extended_order_closes_only_after_two_new_answers() {
    let (world, simulator) = scene().await;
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
    world
        .amqp_client()
        .await
        .publish_due(order.id.as_str().as_bytes())
        .await;
    world.wait_for_status(&order.id, "closed").await;
    worker.stop().await;
    assert_eq!(simulator.statistics().calls, 2);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_code_that_has_expired_at_alipay_is_closed_for_the_shop_too() {
    let (world, simulator) = scene().await;
    let order = order_at_alipay(&world, &simulator, &[]).await;
    assert_eq!(simulator.ledger().close(order.id.as_str()), Some(State::NotPaid));
    let (headers, body) = simulator.alipay_notification(order.id.as_str());
    let gateways = gateways(&simulator, fast_gateway_settings());
    let taken = world
        .notifications(&gateways)
        .take("alipay", &headers, &body)
        .await
        .unwrap();
    assert_eq!(
        (taken, payment_state(&world, order.id.as_str()).await),
        (NotificationOutcome::Nothing, "closed".into())
    );
    world.close().await;
}

/// Support opens an abandoned cart again. Nobody had begun to pay it, or the gateway never got the trade.
#[tokio::test(flavor = "multi_thread")]
async fn an_order_whose_trade_never_was_can_be_opened_again_and_paid() {
    let (world, simulator) = scene().await;
    let (never_begun, begun) = (
        world.order_without_trade("wechat").await,
        world.order_without_trade("wechat").await,
    );
    let had_trade = world.order_at_gateway(&simulator, &[]).await;
    world
        .execute(&format!(
            "update payments set prepay = 'attempted' where order_id = '{}'",
            begun.id
        ))
        .await;
    let process = start(&world, &simulator, "relay,worker", &[]).await;
    for order in [&never_begun, &begun, &had_trade] {
        world.wait_for_status(&order.id, "closed").await;
    }
    let reopen = async |id: &OrderId| {
        let reopen = [
            "order",
            "reopen",
            id.as_str(),
            "--payment-timeout",
            "1h",
            "--reason",
            "a call",
        ];
        world.run_cli(&reopen).await.status.success()
    };
    assert!(!reopen(&had_trade.id).await, "its trade is closed at the gateway");
    for order in [&never_begun, &begun] {
        world
            .execute("update payments set created_at = now() - interval '1 day', payable_until = now()")
            .await;
        assert!(reopen(&order.id).await);
        let anew =
            "select count(*) from payments where created_at > now() - interval '1 hour' and payable_until is null";
        assert_eq!(world.query_i64(anew).await, 1);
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

/// The worker was restarted without the settings of a gateway, or the gateway refuses every query.
#[tokio::test(flavor = "multi_thread")]
async fn the_doctor_names_a_gateway_for_which_orders_wait_in_silence() {
    let (world, simulator) = (World::new().await, simulator().await);
    world.add_stock("tea", 10).await;
    let refused: Vec<_> = (1..200)
        .map(|call| (Query(call), Mishap::Error(403, "ACCOUNT_ERROR".to_owned())))
        .collect();
    let new = world.new_order(&[("tea", 1)], Duration::from_hours(1));
    let waiting = NewOrder {
        gateway: Some("alipay".to_owned()),
        id: OrderId::new("waits").unwrap(),
        ..new
    };
    world.create_overdue(&waiting).await;
    for _ in 0..2 {
        world.order_at_gateway(&simulator, &refused).await;
    }
    let registered = gateways(&simulator, fast_gateway_settings());
    let client = world.client(1, database::Purpose::Shop);
    assert_eq!(
        store::register_gateways(&client, &registered.entries(), None)
            .await
            .unwrap(),
        []
    );
    let mut command = fast_gateway_command(&world, &simulator, "relay,worker,sweep");
    for (name, _) in alipay_environment(&simulator) {
        command.env_remove(name);
    }
    let process = world.start_command(command);
    process.wait_for_log("running").await;
    for finding in [
        "alipay: 1 orders past their deadline wait for it, but no worker has its settings",
        "ACCOUNT_ERROR",
    ] {
        eventually(&format!("the doctor says {finding}"), async || {
            let said = world.run_cli(&["doctor"]).await;
            String::from_utf8_lossy(&said.stdout).contains(finding) && !said.status.success()
        })
        .await;
    }
    process.stop().await;
    world.close().await;
}

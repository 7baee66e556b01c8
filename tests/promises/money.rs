//! Every payment pays an order, is refunded, or is recorded for an operator. This file has the fixtures for such
//! tests, and the child modules have the scenarios.

mod held_refunds;
mod several_payments;
mod unapplied_payments;
mod validation;

use std::time::Duration;

use gateway_sim::{SERVICE_KEY, Simulator, State};
use http::HeaderMap;
use order::OrderId;
use serde_json::{Value, json};
use shop::{NewOrder, Order};
use store::StoreError;
use tests::{Process, World, eventually, fast_gateway_command, fast_gateway_settings, gateways, simulator};
use worker::{Gateways, NotificationError, NotificationOutcome};

use crate::helpers::count_rows;

/// Creates a world with 1,000 units of tea, and a gateway simulator.
pub(crate) async fn world_with_simulator() -> (World, Simulator) {
    let world = World::new().await;
    let simulator = simulator().await;
    world.add_stock("tea", 1_000).await;
    (world, simulator)
}

/// Starts `overdue run` with the comma-separated `roles`, connected to the simulator.
pub(crate) async fn start_with_simulator(world: &World, simulator: &Simulator, roles: &str, flags: &[&str]) -> Process {
    let mut command = fast_gateway_command(world, simulator, roles);
    command.args(flags);

    let process = world.start_command(command);
    process.wait_for_log("running").await;
    process
}

/// Creates an order that is due in an hour and has an open trade at WeChat Pay.
async fn create_payable_order(world: &World, simulator: &Simulator) -> Order {
    let new = world.new_order(&[("tea", 1)], Duration::from_hours(1));
    let id = OrderId::new(&format!("trade-{}", new.id)).unwrap();
    let order = world
        .create(&NewOrder {
            id,
            gateway: Some("wechat".to_owned()),
            ..new
        })
        .await
        .unwrap();

    simulator.ledger().open(order.id.as_str(), 1999, "CNY");
    let mut connection = world.connection().await;
    shop::begin_prepay(&mut connection, &order.id, "wechat", None)
        .await
        .unwrap();
    shop::prepay_created(&mut connection, &order.id, "wechat", None)
        .await
        .unwrap();
    order
}

pub(crate) fn gateway_trade_state(simulator: &Simulator, trade_no: &str) -> State {
    simulator.ledger().trade(trade_no).expect("the trade").state
}

pub(crate) async fn wait_for_trade_state(simulator: &Simulator, trade_no: &str, expected: State) {
    eventually(&format!("trade {trade_no} is {expected:?}"), async || {
        gateway_trade_state(simulator, trade_no) == expected
    })
    .await;
}

/// Counts the order's refunds that are in `state`.
pub(crate) async fn count_refunds_in_state(world: &World, id: &OrderId, state: &str) -> i64 {
    count_rows(world, &format!("refunds where order_id = '{id}' and state = '{state}'")).await
}

/// Waits until exactly one of the order's refunds is in `state`.
pub(crate) async fn wait_for_one_refund(world: &World, id: &OrderId, state: &str) {
    eventually(&format!("a refund of {id} is {state}"), async || {
        count_refunds_in_state(world, id, state).await == 1
    })
    .await;
}

/// Returns the headers and body of the payment service's signed notification about `trade`.
pub(crate) fn signed_trade_notification(trade: Value) -> (HeaderMap, Vec<u8>) {
    let body = json!({ "event": "trade", "data": trade }).to_string().into_bytes();
    let timestamp = time::OffsetDateTime::now_utc().unix_timestamp().to_string();
    let nonce = uuid::Uuid::now_v7().simple().to_string();
    let signature = signed_http::hmac_signature(SERVICE_KEY.1.as_bytes(), "NOTIFICATION", &timestamp, &nonce, &body);

    let mut headers = HeaderMap::new();
    for (name, value) in [
        ("overdue-timestamp", timestamp),
        ("overdue-nonce", nonce),
        ("overdue-signature", signature),
    ] {
        headers.insert(name, value.parse().unwrap());
    }

    (headers, body)
}

/// Delivers a signed notification about `trade`. Like a real gateway, it retries while the store is busy.
pub(crate) async fn deliver_trade_notification(
    world: &World,
    gateways: &Gateways,
    trade: Value,
) -> NotificationOutcome {
    let (headers, body) = signed_trade_notification(trade);
    let notifications = world.notifications(gateways);

    loop {
        match notifications.handle("http", &headers, &body).await {
            Err(NotificationError::Store(StoreError::Busy(_))) => {}
            outcome => return outcome.unwrap(),
        }
    }
}

/// Delivers WeChat Pay's notification about the order's trade.
async fn notify_from_wechat(world: &World, simulator: &Simulator, id: &OrderId) -> NotificationOutcome {
    let (headers, body) = simulator.notification(id.as_str());
    let notifications = world.notifications(&gateways(simulator, fast_gateway_settings()));
    notifications.handle("wechat", &headers, &body).await.unwrap()
}

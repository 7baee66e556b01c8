//! Optional calls give way to all others.

use futures_util::{FutureExt as _, future};

use super::*;
use crate::fakes::FakeGateway;
use crate::gateway::gateways::Gateways;

fn client(calls_per_second: u32) -> GatewayClient {
    let settings = GatewaySettings {
        calls_in_flight_max: 4,
        calls_per_second_max: NonZeroU32::new(calls_per_second),
        ..GatewaySettings::default()
    };
    let others = Gateways::none();
    GatewayClient::new(
        "wechat",
        Arc::new(FakeGateway::paid()),
        &settings,
        others.metrics(),
        others.step_log(),
    )
}

/// Starts a call that gets no response, and lasts until the result is dropped.
fn start_call(client: &GatewayClient) -> impl Future {
    let mut call = Box::pin(client.call::<()>(CallKind::Query, "1", future::pending()));
    assert!((&mut call).now_or_never().is_none());
    call
}

#[tokio::test]
async fn half_of_the_permits_are_never_spare() {
    let client = client(0);
    let _first = start_call(&client);
    assert!(client.has_spare_capacity());

    let second = start_call(&client);
    let wait = tokio::time::timeout(3 * SPARE_POLL, client.wait_for_spare_capacity());
    assert!(wait.await.is_err());

    drop(second);
    client.wait_for_spare_capacity().await;
}

#[tokio::test]
async fn nothing_is_spare_while_a_call_waits_for_the_rate_limit() {
    let client = client(1);
    drop(start_call(&client));

    let waiting = start_call(&client);
    assert!(!client.has_spare_capacity());

    drop(waiting);
    assert!(client.has_spare_capacity());
}

#[test]
fn nothing_is_spare_while_closes_wait_for_their_turn() {
    let client = client(0);
    let _running = [(); 4].map(|()| client.backlog.enter());
    assert!(client.has_spare_capacity());

    let _waiting = client.backlog.enter();
    assert!(!client.has_spare_capacity());
}

#[tokio::test]
async fn optional_calls_get_half_of_the_rate() {
    let client = client(1);
    let before = Instant::now();

    client.wait_for_spare_capacity().await;

    assert!(*client.next_spare_call.lock().await >= before + Duration::from_secs(2));
}

#[tokio::test]
async fn a_late_order_of_the_sweep_starts_only_while_no_call_waits() {
    let client = client(1);
    drop(start_call(&client));

    let waiting = start_call(&client);
    assert!(client.wait_for_turn(Urgency::Swept).now_or_never().is_none());

    drop(waiting);
    assert!(client.wait_for_turn(Urgency::Swept).now_or_never().is_some());
}

#[tokio::test]
async fn late_orders_take_no_turn_from_a_punctual_one() {
    for urgency in [Urgency::Queued, Urgency::Swept] {
        let client = client(1);
        let _others = [(); 2].map(|()| client.backlog.enter());
        let _running = client.wait_for_turn(urgency).await;

        assert!(client.wait_for_turn(urgency).now_or_never().is_none());
        assert!(client.wait_for_turn(Urgency::Normal).now_or_never().is_some());
    }
}

use std::num::NonZeroU32;
use std::sync::Arc;

use order::{OrderFacts, OrderStatus, PaymentFacts, TradeState};

use super::*;
use crate::fakes::{FakeGateway, FakeStore, context, id, now, overdue, payment_facts};
use crate::gateway::gateway_settings::GatewaySettings;
use crate::resolve::order_source::OrderSource;
use crate::resolve::shared_store::SharedStore;
use crate::resolve::unknown_orders::UnknownOrders;

/// Two gateways that take one call at a time, so that two trades put one behind. At ten calls per second, 30 orders of
/// each may bypass the queue.
struct Fixture {
    store: Arc<FakeStore>,
    bypass: GatewayBypass,
}

impl Fixture {
    fn new() -> Self {
        let settings = GatewaySettings {
            calls_in_flight_max: 1,
            calls_per_second_max: NonZeroU32::new(10),
            ..GatewaySettings::default()
        };
        let client = |name: &str| {
            (
                name.to_owned(),
                Arc::new(FakeGateway::in_state(TradeState::Closed)) as _,
            )
        };
        let gateways = Gateways::new(["wechat", "alipay"].map(client).into(), settings);

        let store = FakeStore::with(&[]);
        let shared = SharedStore::new(Arc::clone(&store) as _);
        let resolver = |source| Resolver::new(&shared, &gateways, source, UnknownOrders::default());
        let bypass = GatewayBypass::new(
            resolver(OrderSource::PaymentQueue),
            resolver(OrderSource::GatewayQueue),
            gateways.clone(),
        );

        Self { store, bypass }
    }

    /// Handles a batch of orders that are numbered from 0. Each is given by the gateways of its trades.
    async fn handle(&self, orders: &[&[&str]]) -> BatchOutcome<TimeoutId> {
        let trade_at = |name: &&str| PaymentFacts {
            gateway: (*name).to_owned(),
            ..payment_facts()
        };

        let mut due = BTreeMap::new();
        for (number, gateways) in orders.iter().enumerate() {
            let id = id(&number.to_string());
            let payments = gateways.iter().map(trade_at).collect();
            self.store
                .state()
                .orders
                .insert(id.clone(), OrderFacts { payments, ..overdue() });
            due.insert(id.into(), Attempts::default());
        }

        self.bypass.handle(&due, &context()).await.unwrap()
    }
}

#[tokio::test]
async fn an_order_bypasses_the_backlog_of_another_gateway_and_keeps_a_message() {
    let fixture = Fixture::new();

    let batch = fixture.handle(&[&["alipay"], &["wechat"], &["wechat"]]).await;
    let tasks = std::mem::take(&mut *fixture.bypass.tasks.lock());
    tasks.join_all().await;

    assert_eq!(fixture.store.status("0"), OrderStatus::Closed);
    assert_eq!(fixture.store.status("1"), OrderStatus::Pending);
    assert_eq!(batch.outcomes.len(), 2, "only the other orders are handed over");

    let [message] = batch.rechecks.as_slice() else {
        panic!("{batch:?}")
    };
    assert_eq!(message.id, id("0"));
    assert!(message.when.not_before >= now() + BYPASS_MESSAGE_DELAY);
}

#[tokio::test]
async fn other_orders_take_the_queue() {
    let cases: [(&str, &[&[&str]]); 3] = [
        ("no gateway is behind", &[&["alipay"], &["wechat"]]),
        (
            "the order also needs the gateway that is behind",
            &[&["alipay", "wechat"], &["wechat"]],
        ),
        (
            "its gateway is not configured here",
            &[&["stripe"], &["wechat"], &["wechat"]],
        ),
    ];

    for (case, orders) in cases {
        let fixture = Fixture::new();
        let batch = fixture.handle(orders).await;

        assert_eq!(batch.outcomes.len(), orders.len(), "{case}");
        assert!(fixture.bypass.tasks.lock().is_empty(), "{case}");
    }
}

#[tokio::test]
async fn only_a_limited_number_of_orders_per_gateway_bypasses_the_queue() {
    let mut orders = vec![["wechat"].as_slice(); 50];
    orders.extend([["alipay"].as_slice(); 50]);

    let batch = Fixture::new().handle(&orders).await;

    assert_eq!(batch.rechecks.len(), 2 * 30);
    assert_eq!(batch.outcomes.len(), 2 * 20);
}

#[tokio::test]
async fn a_punctual_order_bypasses_late_ones_at_its_own_gateway() {
    let fixture = Fixture::new();
    let client = fixture.bypass.gateways.client("wechat").unwrap();
    let _late = (client.backlog.enter(), client.late_backlog.enter());

    fixture.handle(&[&["wechat"]]).await;
    let tasks = std::mem::take(&mut *fixture.bypass.tasks.lock());
    tasks.join_all().await;

    assert_eq!(fixture.store.status("0"), OrderStatus::Closed);
}

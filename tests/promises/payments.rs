//! Before an order with a trade closes, a worker queries the trade, closes it at the gateway, and confirms the close
//! with a second query. A paid order never closes.
//!
//! Tests force each interleaving with a plan: `(Query(1), InjectedFault::PayBefore)` makes the customer pay just before
//! the trade's first query.

mod backlog;
mod responses;

use std::time::Duration;

use gateway_sim::Call::{Close, Query};
use gateway_sim::{Call, InjectedFault, Simulator, State};
use order::{CloseRules, OrderId};
use shop::Order;
use tests::{
    AmqpClient, Roles, Stock, World, eventually, fast_gateway_settings, gateways, patient_gateway_settings, simulator,
};
use worker::{GatewaySettings, Gateways, PipelineSettings};

use crate::helpers::{count_rows, wait_for_lock_waiters, wait_for_rows};

/// The calls of a normal close: a query, the close, and a confirming query.
const CALLS_OF_A_CLOSE: CallCounts = CallCounts {
    queries: 2,
    closes: 1,
    refunds: 0,
    refund_queries: 0,
};

/// The calls that the gateway has received for one trade.
#[derive(Debug, PartialEq)]
struct CallCounts {
    queries: u32,
    closes: u32,
    refunds: u32,
    refund_queries: u32,
}

/// A running worker with a simulated gateway and 100,000 units of tea.
pub(crate) struct PaymentFixture {
    pub(crate) world: World,
    pub(crate) simulator: Simulator,
    pub(crate) amqp: AmqpClient,
    pub(crate) worker: Roles,
}

impl PaymentFixture {
    pub(crate) async fn start() -> Self {
        Self::with_settings(fast_gateway_settings()).await
    }

    pub(crate) async fn with_settings(settings: GatewaySettings) -> Self {
        let start =
            async |world: &World, gateways| world.start_worker_with_gateways(gateways, PipelineSettings::default());
        Self::with_worker(settings, start).await
    }

    /// Starts a worker that waits for locked orders.
    async fn for_race() -> Self {
        Self::with_worker(fast_gateway_settings(), World::start_patient_worker).await
    }

    async fn with_worker(settings: GatewaySettings, start: impl AsyncFnOnce(&World, Gateways) -> Roles) -> Self {
        let world = World::new().await;
        let simulator = simulator().await;
        world.add_stock("tea", 100_000).await;
        let amqp = world.amqp_client().await;
        let worker = start(&world, gateways(&simulator, settings)).await;
        Self {
            world,
            simulator,
            amqp,
            worker,
        }
    }

    /// Creates an overdue order with an open trade that follows `plan`.
    pub(crate) async fn create_order(&self, plan: &[(Call, InjectedFault)]) -> Order {
        self.world.order_at_gateway(&self.simulator, plan).await
    }

    pub(crate) async fn publish_due(&self, order: &Order) {
        self.amqp.publish_due(order.id.as_str().as_bytes()).await;
    }

    fn trade_state(&self, id: &OrderId) -> State {
        self.simulator.ledger().trade(id.as_str()).expect("the trade").state
    }

    fn calls(&self, id: &OrderId) -> CallCounts {
        let trade = self.simulator.ledger().trade(id.as_str()).expect("the trade");
        let [queries, closes, refunds, refund_queries] = trade.calls;

        CallCounts {
            queries,
            closes,
            refunds,
            refund_queries,
        }
    }

    /// Asserts that each order's status matches its trade and that the audit is clean, then cleans up.
    pub(crate) async fn close(self) {
        self.worker.stop().await;

        for (trade_no, trade) in self.simulator.ledger().trades() {
            let status = self.world.status(&OrderId::new(&trade_no).unwrap()).await;
            let agree = match trade.state {
                State::Paid => status == "paid",
                State::Closed | State::Refunded => status == "closed" || status == "cancelled",
                State::NotPaid => status == "pending",
            };
            assert!(
                agree,
                "{trade_no} is {status} here and {:?} at the gateway",
                trade.state
            );
        }

        self.world.assert_audit_clean().await;
        self.world.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_payment_at_any_step_of_a_close_is_found_or_rejected_by_the_gateway() {
    let fixture = PaymentFixture::start().await;

    // When the customer pays, the plan that forces it, and the expected status.
    let cases = [
        ("never", vec![], "closed"),
        ("before the query", vec![(Query(1), InjectedFault::PayBefore)], "paid"),
        (
            "between query and close",
            vec![(Query(1), InjectedFault::PayAfter)],
            "paid",
        ),
        (
            "between close and confirm, at a gateway that did not close",
            vec![
                (Close(1), InjectedFault::PretendToClose),
                (Query(2), InjectedFault::PayBefore),
            ],
            "paid",
        ),
        (
            "between close and confirm: too late",
            vec![(Close(1), InjectedFault::PayAfter)],
            "closed",
        ),
        (
            "after the confirm: too late",
            vec![(Query(2), InjectedFault::PayAfter)],
            "closed",
        ),
        (
            "never, and the gateway only pretended to close",
            vec![(Close(1), InjectedFault::PretendToClose)],
            "closed",
        ),
        (
            "never, and the confirm is a stale read",
            vec![(Query(2), InjectedFault::StaleRead)],
            "closed",
        ),
        (
            "before the query, which is a stale read",
            vec![
                (Query(1), InjectedFault::PayBefore),
                (Query(1), InjectedFault::StaleRead),
            ],
            "paid",
        ),
    ];

    let mut orders = Vec::new();
    for (_, plan, _) in &cases {
        orders.push(fixture.create_order(plan).await);
    }
    for order in &orders {
        fixture.publish_due(order).await;
    }

    for ((when, _, status), order) in cases.iter().zip(&orders) {
        eventually(&format!("paid {when}: {status}"), async || {
            fixture.world.status(&order.id).await == *status
        })
        .await;
    }

    let paid_count = cases.iter().filter(|(.., status)| *status == "paid").count() as i64;
    assert_eq!(
        fixture.world.stock_levels("tea").await,
        Stock::available(100_000 - paid_count)
    );
    let with_payment = "orders where status = 'paid' and transaction_id is not null and paid_at is not null";
    assert_eq!(count_rows(&fixture.world, with_payment).await, paid_count);
    let logged = "order_log where to_status = 'paid' and reason = 'paid at the gateway' and actor = 'worker'";
    assert_eq!(count_rows(&fixture.world, logged).await, paid_count);
    assert_eq!(fixture.simulator.ledger().refunds().len(), 0);
    fixture.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_closes_only_after_a_query_a_close_and_a_confirm() {
    let fixture = PaymentFixture::start().await;
    let order = fixture.create_order(&[]).await;

    fixture.publish_due(&order).await;
    fixture.world.wait_for_status(&order.id, "closed").await;
    assert_eq!(fixture.trade_state(&order.id), State::Closed);
    assert_eq!(fixture.calls(&order.id), CALLS_OF_A_CLOSE);
    wait_for_rows(&fixture.world, "payments where state = 'closed'", 1).await;

    // A duplicate message causes no further calls.
    fixture.publish_due(&order).await;
    eventually("the duplicate is handled", async || {
        fixture.worker.counters().unchanged == 1
    })
    .await;
    assert_eq!(fixture.trade_state(&order.id), State::Closed);
    assert_eq!(fixture.calls(&order.id), CALLS_OF_A_CLOSE);
    fixture.close().await;
}

/// The order was loaded as one without a payment; the customer goes to the gateway before it is closed.
#[tokio::test(flavor = "multi_thread")]
async fn a_payment_started_between_load_and_close_is_queried() {
    let fixture = PaymentFixture::for_race().await;
    let order = fixture.world.overdue_order("tea").await;

    let mut transaction = fixture.world.lock_order(&order.id).await;
    fixture.publish_due(&order).await;
    wait_for_lock_waiters(&fixture.world, 1).await;

    // The order's ID is too short to be a WeChat Pay trade number.
    let payment = "insert into payments (order_id, gateway, trade_no) values ($1, 'wechat', 'trade-of-late')";
    sqlx::query(payment)
        .bind(order.id.as_str())
        .execute(&mut *transaction)
        .await
        .unwrap();
    fixture.simulator.ledger().open("trade-of-late", 1999, "CNY");
    assert!(fixture.simulator.ledger().pay("trade-of-late"));
    transaction.commit().await.unwrap();

    fixture.world.wait_for_status(&order.id, "paid").await;

    fixture.worker.stop().await;
    fixture.world.assert_audit_clean().await;
    fixture.world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_trade_is_not_closed_while_the_customer_is_paying() {
    let fixture = PaymentFixture::start().await;
    let order = fixture
        .create_order(&[
            (Query(1), InjectedFault::UserPaying),
            (Query(2), InjectedFault::UserPaying),
        ])
        .await;
    let paying = fixture
        .create_order(&[
            (Query(1), InjectedFault::UserPaying),
            (Query(2), InjectedFault::PayBefore),
        ])
        .await;

    fixture.publish_due(&order).await;
    fixture.publish_due(&paying).await;
    fixture.world.wait_for_status(&order.id, "closed").await;
    fixture.world.wait_for_status(&paying.id, "paid").await;

    // Two queries find the customer paying, and a normal close follows.
    assert_eq!(fixture.calls(&order.id).queries, 4);
    assert_eq!(fixture.calls(&order.id).closes, 1);

    // The second query finds the payment.
    assert_eq!(fixture.calls(&paying.id).queries, 2);
    assert_eq!(fixture.calls(&paying.id).closes, 0);
    fixture.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_trade_that_is_too_young_is_closed_later() {
    let rules = CloseRules {
        min_close_age: Duration::from_secs(2),
        ..fast_gateway_settings().rules
    };
    let later_max = Duration::from_hours(1);
    let fixture = PaymentFixture::with_settings(GatewaySettings {
        rules,
        attempts_max: 1,
        later_max,
        ..fast_gateway_settings()
    })
    .await;

    let order = fixture.create_order(&[]).await;
    fixture.publish_due(&order).await;

    // Waiting does not use up the only attempt.
    fixture.world.wait_for_status(&order.id, "closed").await;
    let old_enough = "select count(*) from orders o join payments p on p.order_id = o.id
         where o.status = 'closed' and o.closed_at >= p.created_at + interval '2 seconds'";
    assert_eq!(fixture.world.query_i64(old_enough).await, 1);
    fixture.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_that_was_cancelled_is_closed_at_the_gateway_too() {
    let fixture = PaymentFixture::start().await;
    let unpaid = fixture.create_order(&[]).await;
    let paid = fixture.create_order(&[(Query(1), InjectedFault::PayBefore)]).await;

    for order in [&unpaid, &paid] {
        fixture.world.cancel(&order.id).await.unwrap();
        fixture.publish_due(order).await;
    }

    eventually("the trade is closed", async || {
        fixture.trade_state(&unpaid.id) == State::Closed
    })
    .await;
    eventually("the payment is refunded", async || {
        fixture.trade_state(&paid.id) == State::Refunded
    })
    .await;
    wait_for_rows(&fixture.world, "payments where state = 'closed'", 1).await;

    // A duplicate message does not close the trade again.
    fixture.publish_due(&unpaid).await;
    eventually("the duplicate is handled", async || {
        fixture.worker.counters().unchanged >= 2
    })
    .await;
    assert_eq!(fixture.calls(&unpaid.id), CALLS_OF_A_CLOSE);
    fixture.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_extension_during_a_gateway_query_keeps_the_order_pending() {
    let fixture = PaymentFixture::with_settings(patient_gateway_settings()).await;
    let order = fixture.create_order(&[(Query(1), InjectedFault::Held)]).await;

    fixture.publish_due(&order).await;
    eventually("the query has started", async || fixture.calls(&order.id).queries == 1).await;
    fixture.world.set_deadline(&order.id, 3600.0).await;
    fixture.simulator.ledger().clear_plan(order.id.as_str());

    eventually("the order is rescheduled", async || {
        fixture.worker.counters().waiting == 1
    })
    .await;
    assert_eq!(fixture.world.status(&order.id).await, "pending");

    fixture.worker.stop().await;
    fixture.world.close().await;
}

/// While one trade is being queried, the shop extends the order and starts another trade, which is paid.
#[tokio::test(flavor = "multi_thread")]
async fn a_response_about_one_trade_does_not_apply_to_its_replacement() {
    let fixture = PaymentFixture::with_settings(patient_gateway_settings()).await;
    let order = fixture.create_order(&[(Query(2), InjectedFault::Held)]).await;

    fixture.publish_due(&order).await;
    eventually("the first trade is being confirmed", async || {
        fixture.calls(&order.id).queries == 2
    })
    .await;

    fixture.simulator.ledger().open("trade-two", 1999, "CNY");
    assert!(fixture.simulator.ledger().pay("trade-two"));
    fixture
        .world
        .execute("update payments set trade_no = 'trade-two'")
        .await;

    // The new deadline has also passed by the time the response arrives.
    fixture.world.set_deadline(&order.id, -0.5).await;
    fixture.simulator.ledger().clear_plan(order.id.as_str());
    fixture.world.wait_for_status(&order.id, "paid").await;
    assert_eq!(
        fixture.trade_state(&order.id),
        State::Closed,
        "the first trade is closed"
    );

    fixture.worker.stop().await;
    fixture.world.assert_audit_clean().await;
    fixture.world.close().await;
}

/// The gateway has confirmed the close, but the shop records a cash payment before the order is closed.
#[tokio::test(flavor = "multi_thread")]
async fn a_payment_between_confirm_and_settle_wins() {
    let fixture = PaymentFixture::for_race().await;
    let order = fixture.create_order(&[]).await;

    let mut payment = fixture.world.lock_order(&order.id).await;
    fixture.publish_due(&order).await;
    wait_for_lock_waiters(&fixture.world, 1).await;
    assert_eq!(fixture.trade_state(&order.id), State::Closed);
    assert_eq!(fixture.calls(&order.id), CALLS_OF_A_CLOSE);

    let pay = "update orders set status = 'paid', paid_at = clock_timestamp(), transaction_id = 'cash' where id = $1";
    sqlx::query(pay)
        .bind(order.id.as_str())
        .execute(&mut *payment)
        .await
        .unwrap();
    let sold = "update inventory set reserved = reserved - 1 where sku_id = 'tea'";
    sqlx::query(sold).execute(&mut *payment).await.unwrap();
    payment.commit().await.unwrap();

    eventually("the worker has skipped the order", async || {
        fixture.worker.counters().unchanged == 1
    })
    .await;
    assert_eq!(fixture.world.status(&order.id).await, "paid");
    assert_eq!(fixture.world.stock_levels("tea").await, Stock::available(99_999));

    fixture.worker.stop().await;
    fixture.world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_signed_http_payment_service_is_queried_like_a_gateway() {
    let fixture = PaymentFixture::start().await;
    let world = &fixture.world;
    let unpaid = world.order_at("http", &fixture.simulator, &[]).await;
    let paid = world
        .order_at("http", &fixture.simulator, &[(Query(1), InjectedFault::PayBefore)])
        .await;
    let paid_before_close = world
        .order_at("http", &fixture.simulator, &[(Close(1), InjectedFault::PayBefore)])
        .await;
    let request_lost = world
        .order_at("http", &fixture.simulator, &[(Query(1), InjectedFault::LoseRequest)])
        .await;
    let without_trade = world.order_without_trade("http").await;

    for order in [&unpaid, &paid, &paid_before_close, &request_lost, &without_trade] {
        fixture.publish_due(order).await;
    }

    for (order, status) in [
        (&unpaid, "closed"),
        (&paid, "paid"),
        (&paid_before_close, "paid"),
        (&request_lost, "closed"),
        (&without_trade, "closed"),
    ] {
        world.wait_for_status(&order.id, status).await;
    }
    fixture.close().await;
}

//! Orders with a payment at a gateway: asked before they close, closed there first, and never closed when paid.
//! Every interleaving is forced: the simulator lets the customer pay, or breaks, at the call that is named.

use std::time::Duration;

use futures_util::future::join_all;
use gateway_sim::Call::{Close, Query};
use gateway_sim::{Call, Mishap, Simulator, State};
use order::{CloseRules, OrderId};
use shop::Order;
use tests::{AmqpClient, Roles, Stock, World, eventually, fast_gateway_settings, gateways, simulator};
use worker::{GatewaySettings, Gateways, PipelineSettings};

/// What goes wrong with which call.
type Plan = Vec<(Call, Mishap)>;

/// Everything that a test of payments needs.
pub(crate) struct Scene {
    pub(crate) world: World,
    pub(crate) simulator: Simulator,
    pub(crate) foreign: AmqpClient,
    pub(crate) worker: Roles,
}

impl Scene {
    pub(crate) async fn open() -> Self {
        Self::asking(fast_gateway_settings()).await
    }

    pub(crate) async fn asking(settings: GatewaySettings) -> Self {
        let (world, simulator) = (World::new().await, simulator().await);
        world.add_stock("tea", 100_000).await;
        let foreign = world.amqp_client().await;
        let worker = world.start_worker_with_gateways(gateways(&simulator, settings), PipelineSettings::default());
        Self {
            world,
            simulator,
            foreign,
            worker,
        }
    }

    pub(crate) async fn order(&self, plan: &[(Call, Mishap)]) -> Order {
        self.world.order_at_gateway(&self.simulator, plan).await
    }

    pub(crate) async fn due(&self, order: &Order) {
        self.foreign.publish_due(order.id.as_str().as_bytes()).await;
    }

    pub(crate) fn ledger(&self, id: &OrderId) -> (State, [u32; 4]) {
        let trade = self.simulator.ledger().trade(id.as_str()).expect("the trade");
        (trade.state, trade.calls)
    }

    /// Stands at the end of every test: what the gateway holds and what the shop holds agree, and the books are
    /// clean.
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
async fn a_payment_at_any_boundary_is_found_or_refused_by_the_gateway() {
    let scene = Scene::open().await;
    let cases: Vec<(&str, Plan, &str)> = vec![
        ("never", vec![], "closed"),
        ("before the query", vec![(Query(1), Mishap::PayBefore)], "paid"),
        ("between query and close", vec![(Query(1), Mishap::PayAfter)], "paid"),
        (
            "between close and confirm, at a gateway that did not close",
            vec![(Close(1), Mishap::PretendToClose), (Query(2), Mishap::PayBefore)],
            "paid",
        ),
        (
            "between close and confirm: too late",
            vec![(Close(1), Mishap::PayAfter)],
            "closed",
        ),
        (
            "after the confirm: too late",
            vec![(Query(2), Mishap::PayAfter)],
            "closed",
        ),
        (
            "never, and the gateway only pretended to close",
            vec![(Close(1), Mishap::PretendToClose)],
            "closed",
        ),
        (
            "never, and the confirm is a stale read",
            vec![(Query(2), Mishap::StaleRead)],
            "closed",
        ),
        (
            "before the query, which is a stale read",
            vec![(Query(1), Mishap::PayBefore), (Query(1), Mishap::StaleRead)],
            "paid",
        ),
    ];
    let mut orders = Vec::new();
    for (_, plan, _) in &cases {
        orders.push(scene.order(plan).await);
    }
    for order in &orders {
        scene.due(order).await;
    }
    for ((when, _, status), order) in cases.iter().zip(&orders) {
        eventually(&format!("paid {when}: {status}"), async || {
            scene.world.status(&order.id).await == *status
        })
        .await;
    }
    let paid = cases.iter().filter(|(.., status)| *status == "paid").count();
    assert_eq!(
        scene.world.stock_levels("tea").await,
        Stock::available(100_000 - i64::try_from(paid).unwrap()),
        "sold what was paid"
    );
    let with_payment =
        "select count(*) from orders where status = 'paid' and transaction_id is not null and paid_at is not null";
    assert_eq!(scene.world.query_i64(with_payment).await, i64::try_from(paid).unwrap());
    let logged = "select count(*) from order_log where to_status = 'paid' and reason = 'paid at the gateway' and actor = 'worker'";
    assert_eq!(scene.world.query_i64(logged).await, i64::try_from(paid).unwrap());
    assert_eq!(scene.simulator.ledger().refunds().len(), 0);
    scene.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_closes_only_after_a_query_a_close_and_a_confirm() {
    let scene = Scene::open().await;
    let order = scene.order(&[]).await;
    scene.due(&order).await;
    scene.world.wait_for_status(&order.id, "closed").await;
    assert_eq!(scene.ledger(&order.id), (State::Closed, [2, 1, 0, 0]));
    // The gateway's word is written down after the close.
    let known = "select count(*) from payments where state = 'closed'";
    eventually("the trade is known to be closed", async || {
        scene.world.query_i64(known).await == 1
    })
    .await;
    // A duplicate finds it closed and asks nobody.
    scene.due(&order).await;
    eventually("the duplicate is handled", async || {
        scene.worker.counters().unchanged == 1
    })
    .await;
    assert_eq!(scene.ledger(&order.id), (State::Closed, [2, 1, 0, 0]));
    scene.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn answers_that_cannot_be_trusted_never_close_an_order() {
    let scene = Scene::open().await;
    let order = scene.order(&[]).await;
    for lie in [
        Mishap::Unsigned,
        Mishap::BadSignature,
        Mishap::Probe,
        Mishap::Stale,
        Mishap::UnknownKey,
    ] {
        // The gateway has closed the trade, as far as anybody can say, and nobody can prove it.
        scene.simulator.outage(Some(lie.clone()));
        let asked = scene.worker.counters().gateway_errors;
        scene.due(&order).await;
        eventually("it was asked and believed nothing", async || {
            scene.worker.counters().gateway_errors > asked
        })
        .await;
        assert_eq!(scene.world.status(&order.id).await, "pending", "{lie:?}");
    }
    scene.simulator.outage(None);
    scene.world.wait_for_status(&order.id, "closed").await;
    scene.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_answer_counts_once() {
    let scene = Scene::open().await;
    // The answer to this one's last query is kept; it says CLOSED, of another trade.
    let first = scene.order(&[]).await;
    scene.due(&first).await;
    scene.world.wait_for_status(&first.id, "closed").await;
    let order = scene
        .order(&[(Query(1), Mishap::Replay), (Query(2), Mishap::PayBefore)])
        .await;
    scene.due(&order).await;
    scene.world.wait_for_status(&order.id, "paid").await;
    // An answer about the very trade, from before the payment, replayed.
    let order = scene
        .order(&[(Query(2), Mishap::Replay), (Query(3), Mishap::PayBefore)])
        .await;
    scene
        .simulator
        .ledger()
        .plan(order.id.as_str(), Close(1), Mishap::PretendToClose);
    scene.due(&order).await;
    scene.world.wait_for_status(&order.id, "paid").await;
    assert!(scene.worker.counters().gateway_errors >= 2);
    scene.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_such_trade_is_believed_by_what_the_shop_knows() {
    let scene = Scene::open().await;
    let world = &scene.world;
    // The gateway was never called: one answer will do.
    let never = world.order_without_trade("wechat").await;
    // It was called, and nobody knows the outcome: two answers, apart.
    let attempted = world.order_without_trade("wechat").await;
    world
        .execute(&format!(
            "update payments set prepay = 'attempted' where order_id = '{}'",
            attempted.id
        ))
        .await;
    // It was called, and the trade shows only at the second look.
    let shy = scene.order(&[(Query(1), Mishap::NotExist)]).await;
    world
        .execute(&format!(
            "update payments set prepay = 'attempted' where order_id = '{}'",
            shy.id
        ))
        .await;
    // The same, and it was paid meanwhile.
    let paid = scene
        .order(&[(Query(1), Mishap::NotExist), (Query(2), Mishap::PayBefore)])
        .await;
    world
        .execute(&format!(
            "update payments set prepay = 'attempted' where order_id = '{}'",
            paid.id
        ))
        .await;
    // The gateway had confirmed it, and now denies it.
    let denied = world.order_without_trade("wechat").await;
    let mut connection = world.connection().await;
    shop::prepay_created(&mut connection, &denied.id, "wechat", None)
        .await
        .unwrap();
    drop(connection);

    for order in [&never, &attempted, &shy, &paid, &denied] {
        scene.due(order).await;
    }
    world.wait_for_status(&never.id, "closed").await;
    world.wait_for_status(&attempted.id, "closed").await;
    world.wait_for_status(&shy.id, "closed").await;
    world.wait_for_status(&paid.id, "paid").await;
    assert_eq!(scene.ledger(&shy.id).0, State::Closed);
    // It was due a second after its deadline, and asked about twice.
    let apart = format!(
        "select count(*) from orders where id = '{}' and closed_at - payment_deadline >= interval '1500 ms'",
        attempted.id
    );
    assert_eq!(world.query_i64(&apart).await, 1, "the two answers were apart");
    assert!(scene.worker.counters().retried >= 1);
    let parked = scene.foreign.take_parked(1).await.remove(0);
    assert_eq!(parked.reason(), "trade_missing");
    assert_eq!(world.status(&denied.id).await, "pending");
    scene.close().await;
}

/// Errors are not signed. One that says "no such trade" is not believed once the gateway has said otherwise.
#[tokio::test(flavor = "multi_thread")]
async fn a_trade_that_was_seen_cannot_be_denied() {
    let scene = Scene::open().await;
    let trouble = || Mishap::Error(500, "SYSTEM_ERROR".to_owned());
    let mut plan = vec![(Close(1), trouble()), (Close(2), trouble())];
    plan.extend((3..20).map(|call| (Query(call), Mishap::NotExist)));
    let order = scene.order(&plan).await;
    scene.world.execute("update payments set prepay = 'none'").await;
    scene.due(&order).await;
    assert_eq!(scene.foreign.take_parked(1).await[0].reason(), "trade_missing");
    assert_eq!(scene.world.status(&order.id).await, "pending");
    scene.close().await;
}

/// The order was loaded as one without a payment; the customer goes to the gateway before it is closed.
#[tokio::test(flavor = "multi_thread")]
async fn a_payment_that_begins_between_load_and_close_is_asked_for() {
    let scene = Scene::open().await;
    let order = scene.world.overdue_order("tea").await;
    let mut beginning = scene.world.lock_order(&order.id).await;
    scene.due(&order).await;
    eventually("closing waits for the shop", async || {
        scene.world.lock_waiter_count().await == 1
    })
    .await;
    // WeChat Pay would not know so short a number.
    let payment = "insert into payments (order_id, gateway, trade_no) values ($1, 'wechat', 'trade-of-late')";
    sqlx::query(payment)
        .bind(order.id.as_str())
        .execute(&mut *beginning)
        .await
        .unwrap();
    scene.simulator.ledger().open("trade-of-late", 1999, "CNY");
    assert!(scene.simulator.ledger().pay("trade-of-late"));
    beginning.commit().await.unwrap();
    scene.world.wait_for_status(&order.id, "paid").await;
    scene.worker.stop().await;
    scene.world.assert_audit_clean().await;
    scene.world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_customer_who_is_just_paying_is_left_alone() {
    let scene = Scene::open().await;
    let order = scene
        .order(&[(Query(1), Mishap::UserPaying), (Query(2), Mishap::UserPaying)])
        .await;
    let paying = scene
        .order(&[(Query(1), Mishap::UserPaying), (Query(2), Mishap::PayBefore)])
        .await;
    scene.due(&order).await;
    scene.due(&paying).await;
    scene.world.wait_for_status(&order.id, "closed").await;
    scene.world.wait_for_status(&paying.id, "paid").await;
    assert_eq!(
        scene.ledger(&order.id).1[..2],
        [4, 1],
        "asked twice in vain, then query, close, confirm"
    );
    assert_eq!(scene.ledger(&paying.id).1[..2], [2, 0], "nobody tried to close it");
    scene.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_trade_that_is_too_young_is_closed_later() {
    let rules = CloseRules {
        min_close_age: Duration::from_secs(2),
        ..fast_gateway_settings().rules
    };
    let later_max = Duration::from_secs(3600);
    let scene = Scene::asking(GatewaySettings {
        rules,
        attempts_max: 1,
        later_max,
        ..fast_gateway_settings()
    })
    .await;
    let order = scene.order(&[]).await;
    scene.due(&order).await;
    // It costs no attempt, of which there is only one.
    scene.world.wait_for_status(&order.id, "closed").await;
    let old_enough = "select count(*) from orders o join payments p on p.order_id = o.id
         where o.status = 'closed' and o.closed_at >= p.created_at + interval '2 seconds'";
    assert_eq!(scene.world.query_i64(old_enough).await, 1);
    scene.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_that_was_cancelled_is_closed_at_the_gateway_too() {
    let scene = Scene::open().await;
    let (unpaid, paid) = (
        scene.order(&[]).await,
        scene.order(&[(Query(1), Mishap::PayBefore)]).await,
    );
    for order in [&unpaid, &paid] {
        scene.world.cancel(&order.id).await.unwrap();
        scene.due(order).await;
    }
    eventually("the trade is closed", async || {
        scene.ledger(&unpaid.id).0 == State::Closed
    })
    .await;
    eventually("the payment is back", async || {
        scene.ledger(&paid.id).0 == State::Refunded
    })
    .await;
    let noted = "select count(*) from payments where state = 'closed'";
    eventually("that is on record", async || scene.world.query_i64(noted).await == 1).await;
    // And once only.
    let calls = scene.simulator.statistics().calls;
    scene.due(&unpaid).await;
    eventually("the duplicate is handled", async || {
        scene.worker.counters().unchanged >= 2
    })
    .await;
    assert_eq!(scene.ledger(&unpaid.id).1, [2, 1, 0, 0]);
    assert!(scene.simulator.statistics().calls >= calls);
    scene.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_extension_while_the_gateway_is_asked_holds() {
    let scene = Scene::open().await;
    let order = scene.order(&[(Query(1), Mishap::Slow(1_000))]).await;
    scene.due(&order).await;
    eventually("the gateway is being asked", async || scene.ledger(&order.id).1[0] == 1).await;
    scene.world.set_deadline(&order.id, 3600.0).await;
    eventually("the order was sent on", async || scene.worker.counters().waiting == 1).await;
    assert_eq!(scene.world.status(&order.id).await, "pending");
    scene.worker.stop().await;
    scene.world.close().await;
}

/// While the gateway is asked for one trade, the shop extends the order and begins another, which is paid.
#[tokio::test(flavor = "multi_thread")]
async fn what_was_heard_of_one_trade_says_nothing_of_the_next() {
    let scene = Scene::open().await;
    let order = scene.order(&[(Query(2), Mishap::Slow(1_500))]).await;
    scene.due(&order).await;
    eventually("the first trade is being confirmed", async || {
        scene.ledger(&order.id).1[0] == 2
    })
    .await;
    scene.simulator.ledger().open("trade-two", 1999, "CNY");
    assert!(scene.simulator.ledger().pay("trade-two"));
    scene.world.execute("update payments set trade_no = 'trade-two'").await;
    // The extension is over, too, when the answer comes.
    scene.world.set_deadline(&order.id, -0.5).await;
    scene.world.wait_for_status(&order.id, "paid").await;
    assert_eq!(scene.ledger(&order.id).0, State::Closed, "the first trade is closed");
    scene.worker.stop().await;
    scene.world.assert_audit_clean().await;
    scene.world.close().await;
}

/// The gateway has said that nobody can pay any more; the shop's own payment comes in before that is written down.
#[tokio::test(flavor = "multi_thread")]
async fn a_payment_between_confirm_and_settle_wins() {
    let scene = Scene::open().await;
    let order = scene.order(&[]).await;
    let mut payment = scene.world.lock_order(&order.id).await;
    scene.due(&order).await;
    eventually("closing waits for the shop", async || {
        scene.world.lock_waiter_count().await == 1
    })
    .await;
    assert_eq!(
        scene.ledger(&order.id),
        (State::Closed, [2, 1, 0, 0]),
        "the gateway has confirmed"
    );
    let pay = "update orders set status = 'paid', paid_at = clock_timestamp(), transaction_id = 'cash' where id = $1";
    sqlx::query(pay)
        .bind(order.id.as_str())
        .execute(&mut *payment)
        .await
        .unwrap();
    let sold = "update inventory set reserved = reserved - 1 where sku_id = 'tea'";
    sqlx::query(sold).execute(&mut *payment).await.unwrap();
    payment.commit().await.unwrap();
    eventually("the worker has seen it", async || {
        scene.worker.counters().unchanged == 1
    })
    .await;
    assert_eq!(scene.world.status(&order.id).await, "paid");
    assert_eq!(scene.world.stock_levels("tea").await, Stock::available(99_999));
    scene.worker.stop().await;
    scene.world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_gateway_that_is_down_for_a_while_costs_no_attempts() {
    // With three attempts an order would be parked long before the gateway is back.
    let scene = Scene::asking(GatewaySettings {
        attempts_max: 3,
        tries: 1,
        ..fast_gateway_settings()
    })
    .await;
    scene.simulator.outage(Some(Mishap::LoseRequest));
    let orders = join_all((0..60).map(async |_| scene.order(&[]).await)).await;
    // One message, because an order that arrives alone can use its attempts before enough failures show the outage.
    let entries: Vec<_> = orders
        .iter()
        .map(|order| serde_json::json!({ "id": order.id.as_str() }))
        .collect();
    scene
        .foreign
        .publish_due(serde_json::json!({ "v": 1, "orders": entries }).to_string().as_bytes())
        .await;
    eventually("every order was held several times", async || {
        scene.worker.counters().gateway_deferred >= 400
    })
    .await;
    let held = scene.worker.counters();
    assert_eq!((held.parked, held.closed, held.paid), (0, 0, 0));
    assert!(
        held.gateway_calls < 200,
        "{} calls although it is down",
        held.gateway_calls
    );
    scene.simulator.outage(None);
    for order in &orders {
        scene.world.wait_for_status(&order.id, "closed").await;
    }
    scene.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_of_a_gateway_that_nobody_has_set_up_are_held() {
    let (world, simulator) = (World::new().await, simulator().await);
    world.add_stock("tea", 10).await;
    let order = world.order_at_gateway(&simulator, &[]).await;
    let foreign = world.amqp_client().await;
    let asking = Gateways::new(
        [].into(),
        GatewaySettings {
            attempts_max: 1,
            ..fast_gateway_settings()
        },
    );
    let without = world.start_worker_with_gateways(asking, PipelineSettings::default());
    foreign.publish_due(order.id.as_str().as_bytes()).await;
    eventually("it is held again and again", async || {
        without.counters().gateway_deferred >= 2
    })
    .await;
    assert_eq!(
        (world.status(&order.id).await.as_str(), without.counters().parked),
        ("pending", 0)
    );
    without.stop().await;
    let with = world.start_worker_with_gateways(
        gateways(&simulator, fast_gateway_settings()),
        PipelineSettings::default(),
    );
    world.wait_for_status(&order.id, "closed").await;
    with.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_payment_service_behind_the_signed_contract_is_asked_in_the_same_way() {
    let scene = Scene::open().await;
    let world = &scene.world;
    let unpaid = world.order_at("http", &scene.simulator, &[]).await;
    let paid = world
        .order_at("http", &scene.simulator, &[(Query(1), Mishap::PayBefore)])
        .await;
    let caught = world
        .order_at("http", &scene.simulator, &[(Close(1), Mishap::PayBefore)])
        .await;
    let broken = world
        .order_at("http", &scene.simulator, &[(Query(1), Mishap::LoseRequest)])
        .await;
    let never = world.order_without_trade("http").await;
    for order in [&unpaid, &paid, &caught, &broken, &never] {
        scene.due(order).await;
    }
    for (order, status) in [
        (&unpaid, "closed"),
        (&paid, "paid"),
        (&caught, "paid"),
        (&broken, "closed"),
        (&never, "closed"),
    ] {
        world.wait_for_status(&order.id, status).await;
    }
    scene.close().await;
}

//! Money around the close: several payments of an order, payments of orders that have ended, and words of gateways that tell too
//! little. Whatever comes in pays an order, goes back, or is on record for a person.

use std::time::Duration;

use database::Purpose;
use gateway_sim::Call::Query;
use gateway_sim::{Mishap, SERVICE_KEY, Simulator, State};
use http::HeaderMap;
use order::{Money, OrderId, Receipt};
use serde_json::{Value, json};
use shop::{NewOrder, Order, OrderError};
use store::{Actor, GatewayConflict, GatewayEntry, ItemReply, Payment, PaymentOutcome, StoreError};
use tests::{
    Process, Stock, World, eventually, fast_gateway_command, fast_gateway_settings, gateways, gateways_of, simulator,
};
use worker::{GatewaySettings, Gateways, NotificationError, NotificationOutcome, PipelineSettings};

/// A world, a simulator of gateways, and stock.
pub(crate) async fn scene() -> (World, Simulator) {
    let (world, simulator) = (World::new().await, simulator().await);
    world.add_stock("tea", 1_000).await;
    (world, simulator)
}

/// The program with these roles.
pub(crate) async fn start(world: &World, simulator: &Simulator, only: &str, more: &[&str]) -> Process {
    let mut command = fast_gateway_command(world, simulator, only);
    command.args(more);
    let process = world.start_command(command);
    process.wait_for_log("running").await;
    process
}

/// An order that has an hour left to be paid, at a trade that the gateway has confirmed.
async fn payable(world: &World, simulator: &Simulator) -> Order {
    let new = world.new_order(&[("tea", 1)], Duration::from_secs(3600));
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

async fn due_at_once(world: &World, order: &Order) {
    world
        .execute(&format!(
            "update orders set payment_deadline = now() where id = '{}'",
            order.id
        ))
        .await;
}

pub(crate) fn state(simulator: &Simulator, trade_no: &str) -> State {
    simulator.ledger().trade(trade_no).expect("the trade").state
}

pub(crate) async fn trade_becomes(simulator: &Simulator, trade_no: &str, wanted: State) {
    eventually(&format!("trade {trade_no} is {wanted:?}"), async || {
        state(simulator, trade_no) == wanted
    })
    .await;
}

/// How many refunds of this order there are in this state.
pub(crate) async fn refunds(world: &World, id: &OrderId, state: &str) -> i64 {
    world
        .query_i64(&format!(
            "select count(*) from refunds where order_id = '{id}' and state = '{state}'"
        ))
        .await
}

pub(crate) async fn refund_becomes(world: &World, id: &OrderId, state: &str) {
    eventually(&format!("a refund of {id} is {state}"), async || {
        refunds(world, id, state).await == 1
    })
    .await;
}

/// A notification of the payment service that says this, as it signs it.
pub(crate) fn told(trade: Value) -> (HeaderMap, Vec<u8>) {
    let body = json!({ "event": "trade", "data": trade }).to_string().into_bytes();
    let timestamp = time::OffsetDateTime::now_utc().unix_timestamp().to_string();
    let nonce = uuid::Uuid::now_v7().simple().to_string();
    let signature = signed::hmac_signature(SERVICE_KEY.1.as_bytes(), "NOTIFICATION", &timestamp, &nonce, &body);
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

/// Sends it, and again while it cannot be taken, as gateways do.
pub(crate) async fn take(world: &World, gateways: &Gateways, trade: Value) -> NotificationOutcome {
    let (headers, body) = told(trade);
    let notifications = world.notifications(gateways);
    loop {
        match notifications.take("http", &headers, &body).await {
            Err(NotificationError::Store(StoreError::Busy(_))) => {}
            taken => return taken.unwrap(),
        }
    }
}

async fn refused_code(world: &World, statement: &str) -> String {
    let error = sqlx::query(sqlx::AssertSqlSafe(statement))
        .execute(&world.pool)
        .await
        .unwrap_err();
    error
        .as_database_error()
        .and_then(|error| error.code())
        .unwrap_or_default()
        .into_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_trade_that_was_replaced_by_another_is_asked_about_still() {
    let (world, simulator) = scene().await;
    let (paid, unpaid, notified) = (
        payable(&world, &simulator).await,
        payable(&world, &simulator).await,
        payable(&world, &simulator).await,
    );
    for order in [&paid, &unpaid, &notified] {
        // The customer comes back, and the shop begins anew in the same row.
        let second = format!("{}-2", order.id);
        world
            .execute(&format!(
                "update payments set trade_no = '{second}' where order_id = '{}'",
                order.id
            ))
            .await;
        simulator.ledger().open(&second, 1999, "CNY");
    }
    // The old trade is open in the customer's app.
    assert!(simulator.ledger().pay(paid.id.as_str()));
    assert!(simulator.ledger().pay(notified.id.as_str()));
    let (headers, body) = simulator.notification(notified.id.as_str());
    let taken = world
        .notifications(&gateways(&simulator, fast_gateway_settings()))
        .take("wechat", &headers, &body)
        .await
        .unwrap();
    assert_eq!(
        taken,
        NotificationOutcome::Credited(notified.id.clone(), PaymentOutcome::Paid),
        "money finds its order"
    );
    for order in [&paid, &unpaid] {
        due_at_once(&world, order).await;
    }
    let process = start(&world, &simulator, "relay,worker", &[]).await;
    world.wait_for_status(&paid.id, "paid").await;
    world.wait_for_status(&unpaid.id, "closed").await;
    for order in [&paid, &notified] {
        assert_eq!(state(&simulator, order.id.as_str()), State::Paid);
        trade_becomes(&simulator, &format!("{}-2", order.id), State::Closed).await;
    }
    for trade in [unpaid.id.to_string(), format!("{}-2", unpaid.id)] {
        assert_eq!(state(&simulator, &trade), State::Closed);
    }
    let open = "select count(*) from payments where state = 'open'";
    eventually("nothing is left open", async || world.query_i64(open).await == 0).await;
    process.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_with_several_payments_keeps_one_and_gives_the_others_back() {
    let (world, simulator) = scene().await;
    let other = tests::simulator().await;
    let pending = payable(&world, &simulator).await;
    let late = payable(&world, &simulator).await;
    let mut connection = world.connection().await;
    for order in [&pending, &late] {
        let id = order.id.as_str();
        // A second attempt elsewhere, under the same number, and a third one.
        shop::begin_prepay(&mut connection, &order.id, "http", None)
            .await
            .unwrap();
        shop::begin_prepay(&mut connection, &order.id, "wechat", Some(&format!("{id}-3")))
            .await
            .unwrap();
        other.ledger().open(id, 1999, "CNY");
        simulator.ledger().open(&format!("{id}-3"), 1999, "CNY");
        assert!(simulator.ledger().pay(id) && other.ledger().pay(id));
    }
    drop(connection);
    world.cancel(&late.id).await.unwrap();
    world.execute("update orders set payment_deadline = now()").await;
    let gateways = gateways_of(&simulator, &other, fast_gateway_settings());
    let (relay, worker) = (
        world.start_relay(),
        world.start_worker_with_gateways(gateways, PipelineSettings::default()),
    );
    world.wait_for_status(&pending.id, "paid").await;
    eventually("one of two is back", async || {
        refunds(&world, &pending.id, "succeeded").await == 1
    })
    .await;
    eventually("both are back", async || {
        refunds(&world, &late.id, "succeeded").await == 2
    })
    .await;
    for order in [&pending, &late] {
        trade_becomes(&simulator, &format!("{}-3", order.id), State::Closed).await;
    }
    let back = |order: &Order| {
        [&simulator, &other]
            .iter()
            .filter(|gateway| state(gateway, order.id.as_str()) == State::Refunded)
            .count()
    };
    assert_eq!((back(&pending), back(&late)), (1, 2));
    assert_eq!(world.stock_levels("tea").await, Stock::available(999));
    // Events are no payments of orders that were closed or cancelled alone.
    relay.stop().await;
    worker.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

/// A refund would also return the money of the other orders that the transaction pays.
#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_of_several_orders_is_not_refunded_as_the_second_payment_of_one() {
    let (world, _) = scene().await;
    let order = world.create_order("tea", Duration::from_secs(3600)).await;
    let pay = async |trade_no: &str, combined| {
        let amount = Money {
            minor: 1999,
            currency: "CNY".to_owned(),
        };
        let payment = Payment {
            id: order.id.clone(),
            gateway: "http".to_owned(),
            trade_no: trade_no.to_owned(),
            receipt: Receipt {
                transaction_id: format!("t-{trade_no}"),
                paid_at: None,
                amount,
                combined,
            },
            refund_no: format!("overdue-{trade_no}"),
        };
        let mut paid = world
            .store()
            .pay(&[payment], &Actor::on_timeout("worker"), None)
            .await
            .unwrap();
        paid.items.remove(&order.id)
    };
    assert_eq!(pay("first", false).await, Some(ItemReply::Done(PaymentOutcome::Paid)));
    assert_eq!(
        pay("combined", true).await,
        Some(ItemReply::Done(PaymentOutcome::Disputed))
    );
    assert_eq!(
        pay("alone", false).await,
        Some(ItemReply::Done(PaymentOutcome::Duplicate))
    );
    assert_eq!(refunds(&world, &order.id, "needs_person").await, 1);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_payment_of_a_cancelled_order_whose_message_is_lost_goes_back() {
    let (world, simulator) = scene().await;
    let (paid, unpaid) = (payable(&world, &simulator).await, payable(&world, &simulator).await);
    for order in [&paid, &unpaid] {
        world.cancel(&order.id).await.unwrap();
    }
    // Every message is lost, and the time of the deadline comes.
    world
        .execute("delete from outbox; update orders set payment_deadline = now(); update payments set ask_at = now()")
        .await;
    assert!(simulator.ledger().pay(paid.id.as_str()));
    let process = start(&world, &simulator, "worker,sweep", &[]).await;
    refund_becomes(&world, &paid.id, "succeeded").await;
    trade_becomes(&simulator, unpaid.id.as_str(), State::Closed).await;
    process.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

/// Until when the one before could appear says nothing of it.
#[tokio::test(flavor = "multi_thread")]
async fn a_payment_begun_anew_may_appear_as_late_as_any_other() {
    let (world, _) = scene().await;
    let order = world.create_order("tea", Duration::from_secs(3600)).await;
    let begin = format!("select overdue_begin_payment('{}', 'wechat', 'again-1')", order.id);
    world.execute(&begin).await;
    world
        .execute("update payments set state = 'closed', not_found_at = now(), payable_until = now()")
        .await;
    world.execute(&begin).await;
    let anew = "select count(*) from payments where state = 'open' and not_found_at is null and payable_until is null";
    assert_eq!(world.query_i64(anew).await, 1);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_payment_begins_for_an_order_that_has_ended_whoever_writes_it() {
    let (world, simulator) = scene().await;
    let (closed, cancelled, paid) = (
        world.overdue_order("tea").await,
        payable(&world, &simulator).await,
        payable(&world, &simulator).await,
    );
    let never = world.order_without_trade("wechat").await;
    world
        .execute(&format!(
            "update payments set state = 'closed' where order_id = '{}'",
            never.id
        ))
        .await;
    world
        .execute(&format!(
            "update orders set status = 'closed', closed_at = now() where id in ('{}', '{}')",
            closed.id, never.id
        ))
        .await;
    world.cancel(&cancelled.id).await.unwrap();
    world.pay(&paid.id, None).await.unwrap();
    let before = world.query_i64("select count(*) from payments").await;
    for order in [&closed, &cancelled, &paid] {
        let begin = format!(
            "insert into payments (order_id, gateway, trade_no) values ('{}', 'wechat', 'another-1')",
            order.id
        );
        assert_eq!(refused_code(&world, &begin).await, "OV001", "{begin}");
        let call = format!("select overdue_begin_payment('{}', 'wechat', 'another-1')", order.id);
        assert_eq!(refused_code(&world, &call).await, "OV001", "{call}");
        let mut connection = world.connection().await;
        let begun = shop::begin_prepay(&mut connection, &order.id, "wechat", Some("another-1")).await;
        assert!(matches!(begun, Err(OrderError::NotPending { .. })), "{begun:?}");
    }
    for change in [
        "prepay = 'attempted'",
        "prepay = 'attempted', state = 'open'",
        "trade_no = 'another-2', prepay = 'attempted'",
    ] {
        let update = format!("update payments set {change} where order_id = '{}'", never.id);
        assert_eq!(refused_code(&world, &update).await, "OV001", "{update}");
    }
    assert_eq!(
        world.query_i64("select count(*) from payments").await,
        before,
        "nothing was written"
    );
    // One that is pending and past its deadline is refused by the function.
    let overdue = world.overdue_order("tea").await;
    let call = format!("select overdue_begin_payment('{}', 'wechat')", overdue.id);
    assert_eq!(refused_code(&world, &call).await, "OV001");
    // What the gateway has done all the same is written down and looked at: some make a trade only when the customer comes.
    simulator.ledger().open("lazy-trade", 1999, "CNY");
    assert!(simulator.ledger().pay("lazy-trade"));
    world
        .execute(&format!(
            "insert into payments (order_id, gateway, trade_no, prepay) values ('{}', 'wechat', 'lazy-trade', 'created')",
            closed.id
        ))
        .await;
    let process = start(&world, &simulator, "worker,sweep", &[]).await;
    refund_becomes(&world, &closed.id, "succeeded").await;
    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_trade_that_appears_long_after_it_was_missed_twice_is_found() {
    let (world, simulator) = scene().await;
    let order = world.order_without_trade("wechat").await;
    world.cancel(&order.id).await.unwrap();
    let process = start(&world, &simulator, "relay,worker,sweep", &[]).await;
    // By messages: a query each, the second after the time for another look.
    eventually("it was missed twice", async || simulator.statistics().calls >= 2).await;
    let still_open = format!(
        "select count(*) from payments where order_id = '{}' and state = 'open'",
        order.id
    );
    assert_eq!(world.query_i64(&still_open).await, 1, "it may appear still");
    simulator.ledger().open(order.id.as_str(), 1999, "CNY");
    assert!(simulator.ledger().pay(order.id.as_str()));
    let in_a_minute = "select count(*) from payments where ask_at <= now() + interval '1 minute'";
    assert_eq!(world.query_i64(in_a_minute).await, 1, "the sweep is going to look");
    world.execute("update payments set ask_at = now()").await;
    refund_becomes(&world, &order.id, "succeeded").await;
    // One that can no longer appear is done with.
    let over = world.order_without_trade("wechat").await;
    world
        .execute(&format!(
            "update payments set payable_until = now() where order_id = '{}'",
            over.id
        ))
        .await;
    world.wait_for_status(&over.id, "closed").await;
    let gone = format!(
        "select count(*) from payments where order_id = '{}' and state = 'closed'",
        over.id
    );
    let look = async || {
        world
            .execute("update payments set ask_at = now() where state = 'open'")
            .await;
        world.query_i64(&gone).await == 1
    };
    eventually("it is given up", look).await;
    process.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_open_trade_of_an_order_that_is_paid_otherwise_is_closed_and_its_money_is_on_record() {
    let (world, simulator) = scene().await;
    let (unpaid, twice, unnumbered) = (
        payable(&world, &simulator).await,
        payable(&world, &simulator).await,
        payable(&world, &simulator).await,
    );
    let same = payable(&world, &simulator).await;
    assert!(simulator.ledger().pay(same.id.as_str()));
    for (order, transaction) in [
        (&unpaid, Some("cash-1")),
        (&twice, Some("cash-2")),
        (&unnumbered, None),
        (&same, None),
    ] {
        world.pay(&order.id, transaction).await.unwrap();
    }
    // The customers of these pay a second time, in the app.
    for order in [&twice, &unnumbered] {
        assert!(simulator.ledger().pay(order.id.as_str()));
        let later = time::OffsetDateTime::now_utc() + Duration::from_mins(10);
        simulator.ledger().set_paid_at(order.id.as_str(), Some(later));
    }
    let (headers, body) = simulator.notification(twice.id.as_str());
    let taken = world
        .notifications(&gateways(&simulator, fast_gateway_settings()))
        .take("wechat", &headers, &body)
        .await
        .unwrap();
    assert_eq!(
        taken,
        NotificationOutcome::Credited(twice.id.clone(), PaymentOutcome::Disputed)
    );
    let process = start(&world, &simulator, "relay,worker", &[]).await;
    trade_becomes(&simulator, unpaid.id.as_str(), State::Closed).await;
    for order in [&twice, &unnumbered] {
        refund_becomes(&world, &order.id, "needs_person").await;
    }
    // A payment that was made before the shop marked the order as paid is the one that the shop meant.
    let known = format!(
        "select count(*) from payments where order_id = '{}' and state = 'paid'",
        same.id
    );
    eventually("it is on record", async || world.query_i64(&known).await == 1).await;
    assert_eq!(refunds(&world, &same.id, "needs_person").await, 0);
    assert_eq!(
        simulator.ledger().refunds().len(),
        0,
        "what goes back is for a person to say"
    );
    process.stop().await;
    let audit = world.audit_report().await;
    let broken: Vec<&str> = audit
        .checks
        .iter()
        .filter(|check| check.violations > 0)
        .map(|check| check.name)
        .collect();
    assert_eq!(broken, ["refunds_arrive"], "the audit names them");
    world.close().await;
}

/// While closing waits for the order's lock, the shop moves its payment to another gateway, where it is paid.
#[tokio::test(flavor = "multi_thread")]
async fn the_word_of_one_gateway_does_not_close_what_is_paid_at_another() {
    let (world, simulator) = scene().await;
    let other = tests::simulator().await;
    let order = world.order_at_gateway(&simulator, &[]).await;
    let mut moving = world.lock_order(&order.id).await;
    let worker = world.start_worker_with_gateways(
        gateways_of(&simulator, &other, fast_gateway_settings()),
        PipelineSettings::default(),
    );
    world
        .amqp_client()
        .await
        .publish_due(order.id.as_str().as_bytes())
        .await;
    eventually("closing waits for the shop", async || {
        world.lock_waiter_count().await == 1
    })
    .await;
    assert_eq!(
        state(&simulator, order.id.as_str()),
        State::Closed,
        "the first gateway has confirmed"
    );
    other.ledger().open(order.id.as_str(), 1999, "CNY");
    assert!(other.ledger().pay(order.id.as_str()));
    sqlx::query("update payments set gateway = 'http', prepay = 'created'")
        .execute(&mut *moving)
        .await
        .unwrap();
    moving.commit().await.unwrap();
    world.wait_for_status(&order.id, "paid").await;
    worker.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refund_that_no_gateway_takes_for_long_reaches_a_person_though_its_circuit_is_open() {
    let (world, simulator) = scene().await;
    let order = world.order_at_gateway(&simulator, &[]).await;
    world.cancel(&order.id).await.unwrap();
    assert!(simulator.ledger().pay(order.id.as_str()));
    let settings = GatewaySettings {
        refund_age_max: Duration::from_secs(2),
        ..fast_gateway_settings()
    };
    let gateways = gateways(&simulator, settings);
    let (headers, body) = simulator.notification(order.id.as_str());
    world
        .notifications(&gateways)
        .take("wechat", &headers, &body)
        .await
        .unwrap();
    simulator.outage(Some(Mishap::Error(401, "SIGN_ERROR".to_owned())));
    let worker = world.start_worker_with_gateways(gateways, PipelineSettings::default());
    refund_becomes(&world, &order.id, "needs_person").await;
    eventually("the gateway is left alone", async || {
        worker.counters().gateway_circuits_open == 1
    })
    .await;
    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn settings_of_two_processes_are_compared() {
    let world = World::new().await;
    let client = world.client(1, Purpose::Shop);
    let entry = |account: &str| GatewayEntry {
        name: "wechat".to_owned(),
        accounts: vec![account.to_owned()],
        trade_numbers: None,
        currencies: None,
    };
    let register = async |account, default| {
        store::register_gateways(&client, &[entry(account)], default)
            .await
            .unwrap()
    };
    assert_eq!(register("a", None).await, []);
    assert_eq!(register("a", Some("wechat")).await, []);
    let other_account = |conflict: &GatewayConflict| matches!(conflict, GatewayConflict::Account { .. });
    assert!(register("b", None).await.iter().all(other_account));
    assert_eq!(register("b", None).await.len(), 1);
    let default = |conflict: &GatewayConflict| matches!(conflict, GatewayConflict::Default { .. });
    assert!(register("a", Some("none")).await.iter().any(default));
    assert_eq!(register("a", None).await, [], "to say nothing is to agree");
    // A merchant's account changes: the default stays, so that no order is closed unasked in between.
    assert!(store::forget_gateway(&client, "wechat").await.unwrap());
    assert_eq!(register("b", Some("wechat")).await, []);
    assert_eq!(register("a", None).await.len(), 1);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mismatch_that_is_found_by_asking_is_on_record_too() {
    let (world, simulator) = scene().await;
    let always: Vec<_> = (1..=9).map(|call| (Query(call), Mishap::WrongAmount)).collect();
    let with_pay = [&always[..], &[(Query(1), Mishap::PayBefore)]].concat();
    let (cancelled, pending) = (
        world.order_at_gateway(&simulator, &with_pay).await,
        world.order_at_gateway(&simulator, &with_pay).await,
    );
    world.cancel(&cancelled.id).await.unwrap();
    let worker = world.start_worker_with_gateways(
        gateways(&simulator, fast_gateway_settings()),
        PipelineSettings::default(),
    );
    let foreign = world.amqp_client().await;
    for order in [&cancelled, &pending] {
        foreign.publish_due(order.id.as_str().as_bytes()).await;
        refund_becomes(&world, &order.id, "needs_person").await;
    }
    assert_eq!(
        foreign.take_parked(1).await[0].reason(),
        "payment_mismatch",
        "only the one that is pending holds a message up"
    );
    let with_words = "select count(*) from refunds where convert_from(said, 'UTF8') like '%out_trade_no%'";
    assert_eq!(world.query_i64(with_words).await, 2);
    assert_eq!(world.status(&pending.id).await, "pending");
    worker.stop().await;
    let audit = world.audit_report().await;
    let found = audit
        .checks
        .iter()
        .find(|check| check.name == "refunds_arrive")
        .unwrap();
    assert_eq!(found.violations, 2);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn what_a_gateway_cannot_take_is_refused_when_it_is_written() {
    let (world, simulator) = scene().await;
    let client = world.client(1, Purpose::Shop);
    let entries = gateways(&simulator, fast_gateway_settings()).entries();
    assert_eq!(
        store::register_gateways(&client, &entries, Some("wechat"))
            .await
            .unwrap(),
        []
    );
    let new = |id: &str, amount_minor| NewOrder {
        id: OrderId::new(id).unwrap(),
        gateway: Some("wechat".to_owned()),
        amount_minor,
        ..world.new_order(&[("tea", 1)], Duration::from_secs(3600))
    };
    let short = world.create(&new("short", 1999)).await;
    assert!(
        matches!(&short, Err(OrderError::BadTradeNo(why)) if why.contains("6 to 32 characters")),
        "{short:?}"
    );
    assert!(matches!(
        world.create(&new("long-enough", 0)).await,
        Err(OrderError::NothingToPay)
    ));
    let at_default = |id| NewOrder {
        gateway: None,
        ..new(id, 1999)
    };
    let refused = world.create(&at_default("o-1")).await.unwrap_err();
    assert!(
        refused.to_string().contains("does not accept its ID as a trade number"),
        "{refused}"
    );
    let (good, free) = (
        world.create(&at_default("order-1")).await.unwrap(),
        world.create(&at_default("order-2")).await.unwrap(),
    );
    let insert = |id: &OrderId, trade_no: &str| {
        format!(
            "insert into payments (order_id, gateway, trade_no, prepay) values ('{id}', 'wechat', {trade_no}, 'none')"
        )
    };
    for trade_no in ["'short'", "'a.b.c.d'", "'123456789012345678901234567890123'"] {
        assert_eq!(
            refused_code(&world, &insert(&good.id, trade_no)).await,
            "OV003",
            "{trade_no}"
        );
    }
    world
        .execute(&format!("update orders set amount_minor = 0 where id = '{}'", free.id))
        .await;
    assert_eq!(refused_code(&world, &insert(&free.id, "'good-number'")).await, "OV002");
    world.execute(&insert(&good.id, "'good-number'")).await;
    // What was written past all that is named before its deadline.
    let audit = world.audit_report().await;
    let found = audit.checks.iter().find(|check| check.name == "payable").unwrap();
    assert_eq!(
        (found.violations, found.examples.as_slice()),
        (1, [free.id.to_string()].as_slice())
    );
    world.close().await;
}

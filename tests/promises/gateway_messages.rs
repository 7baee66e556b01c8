//! How orders are settled when a gateway sends something unusual: unsigned errors, combined payments, notifications
//! that arrive too early, and payments for free or deleted orders. `clients` tests the gateway clients in isolation.

mod clients;

use std::time::Duration;

use database::Purpose;
use gateway_sim::Call::{Close, Query};
use gateway_sim::{APPID, InjectedFault, MCHID, MINI_PROGRAM_APPID, Simulator, State};
use http::HeaderMap;
use order::OrderId;
use shop::{NewOrder, OrderError};
use store::StoreError;
use store::orders::PaymentOutcome;
use tests::{Roles, World, eventually, fast_gateway_settings, gateways, simulator, wechat_environment};
use worker::{Gateways, NotificationError, NotificationOutcome, PipelineSettings};

use crate::closing::publish_due;
use crate::money::{
    count_refunds_in_state, gateway_trade_state, start_with_simulator, wait_for_one_refund, wait_for_trade_state,
    world_with_simulator,
};
use crate::repairs::run_runbook_section;

/// Starts a worker that uses the simulator's gateways.
pub(crate) fn start_gateway_worker(world: &World, simulator: &Simulator) -> Roles {
    let gateways = gateways(simulator, fast_gateway_settings());
    world.start_worker_with_gateways(gateways, PipelineSettings::default())
}

/// Registers the simulator's gateways, with `name` as the default.
pub(crate) async fn register_default_gateway(world: &World, simulator: &Simulator, name: &str) {
    let client = world.client(1, Purpose::Shop);
    let entries = gateways(simulator, fast_gateway_settings()).entries();

    let conflicts = store::money::gateways::register_gateways(&client, &entries, Some(name))
        .await
        .unwrap();
    assert_eq!(conflicts, []);
}

/// Passes a notification from the gateway `name` to Overdue, which must accept it.
pub(crate) async fn deliver_notification(
    world: &World,
    gateways: &Gateways,
    name: &str,
    (headers, body): (HeaderMap, Vec<u8>),
) -> NotificationOutcome {
    world
        .notifications(gateways)
        .handle(name, &headers, &body)
        .await
        .unwrap()
}

/// Returns the gateway's transaction ID for a paid trade.
pub(crate) fn transaction_id(simulator: &Simulator, trade_no: &str) -> String {
    let trade = simulator.ledger().trade(trade_no).unwrap();
    trade.transaction_id.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn unsigned_not_found_responses_do_not_close_a_paid_order() {
    let (world, simulator) = world_with_simulator().await;
    let order = world.order_without_trade("wechat").await;
    simulator.ledger().open(order.id.as_str(), 1999, "CNY");
    for number in 1..=6 {
        for fault in [InjectedFault::NotExist, InjectedFault::Unsigned] {
            simulator.ledger().plan(order.id.as_str(), Query(number), fault);
        }
    }
    assert!(simulator.ledger().pay(order.id.as_str()));

    let worker = start_gateway_worker(&world, &simulator);
    publish_due(&world, &order.id).await;
    world.wait_for_status(&order.id, "paid").await;

    worker.stop().await;
    world.close().await;
}

/// Creates an order whose trade is part of a combined payment. Returns the order ID and the trade number.
async fn create_combined_order(world: &World, simulator: &Simulator, combined: &str) -> (OrderId, String) {
    let id = world.create_order("tea", Duration::from_hours(1)).await.id;
    let id_suffix = &id.as_str()[id.as_str().len().saturating_sub(20)..];
    let trade_no = format!("combined:{combined}:sub-{id_suffix}");

    let mut connection = world.connection().await;
    shop::begin_prepay(&mut connection, &id, "wechat", Some(&trade_no))
        .await
        .unwrap();
    simulator.ledger().open(&trade_no, 1999, "CNY");
    shop::prepay_created(&mut connection, &id, "wechat", Some(&trade_no))
        .await
        .unwrap();

    (id, trade_no)
}

#[tokio::test(flavor = "multi_thread")]
async fn combined_payments_are_queried_closed_and_credited_to_each_order() {
    let (world, simulator) = world_with_simulator().await;
    let (paid, paid_trade) = create_combined_order(&world, &simulator, "P-0001").await;
    let (paid_sibling, _) = create_combined_order(&world, &simulator, "P-0001").await;
    let (unpaid, unpaid_trade) = create_combined_order(&world, &simulator, "P-0002").await;
    let (notified, notified_trade) = create_combined_order(&world, &simulator, "P-0003").await;
    let (notified_sibling, _) = create_combined_order(&world, &simulator, "P-0003").await;
    assert!(simulator.ledger().pay(&paid_trade));
    assert!(simulator.ledger().pay(&notified_trade));

    let gateways = gateways(&simulator, fast_gateway_settings());
    let notification = simulator.notification(&notified_trade);
    let outcome = deliver_notification(&world, &gateways, "wechat", notification).await;
    assert!(
        matches!(outcome, NotificationOutcome::Credited(_, PaymentOutcome::Paid)),
        "{outcome:?}"
    );
    for order in [&notified, &notified_sibling] {
        assert_eq!(world.status(order).await, "paid", "one notification for both");
    }

    // The other two payments are queried at the deadline.
    world
        .execute("update orders set payment_deadline = now() where status = 'pending'")
        .await;
    let worker = world.start_worker_with_gateways(gateways, PipelineSettings::default());
    let amqp = world.amqp_client().await;
    for order in [&paid, &paid_sibling, &unpaid] {
        amqp.publish_due(order.as_str().as_bytes()).await;
    }

    world.wait_for_status(&paid, "paid").await;
    world.wait_for_status(&paid_sibling, "paid").await;
    world.wait_for_status(&unpaid, "closed").await;
    assert_eq!(gateway_trade_state(&simulator, &unpaid_trade), State::Closed);

    worker.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

/// The registered account keeps its single application, so that processes configured with only that one still start.
#[tokio::test(flavor = "multi_thread")]
async fn adding_an_application_keeps_the_registered_account() {
    let world = World::new().await;
    let simulator = simulator().await;
    let client = world.client(1, Purpose::Shop);
    world
        .execute(&format!(
            "insert into gateways (name, account) values ('wechat', 'merchant {MCHID}, application {APPID}')"
        ))
        .await;

    let account = "select count(*) from gateways where account like '%, application wxd678efh567hg6787'";
    for (appid, is_accepted) in [
        (format!("{MINI_PROGRAM_APPID},{APPID}"), true),
        (APPID.to_owned(), true),
        (MINI_PROGRAM_APPID.to_owned(), false),
    ] {
        let mut command = world.command(&["run", "--only", "worker"]);
        command
            .envs(wechat_environment(&simulator))
            .env("OVERDUE_WECHAT_APPID", &appid);
        if is_accepted {
            let mut process = world.start_command(command);
            process.wait_for_log("running").await;
            process.terminate().await;
            assert!(process.wait_for_exit().await.success(), "{appid}");
        } else {
            let output = command.output().await.unwrap();
            assert_eq!(output.status.code(), Some(2), "{output:?}");
        }

        assert_eq!(
            world.query_i64(account).await,
            1,
            "the registered account is unchanged: {appid}"
        );
    }

    assert_eq!(
        store::money::gateways::registered_gateways(&client)
            .await
            .unwrap()
            .len(),
        1
    );

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_currency_unsupported_by_the_gateway_is_rejected_at_order_creation() {
    let (world, simulator) = world_with_simulator().await;
    register_default_gateway(&world, &simulator, "alipay").await;
    let new_order = |gateway: Option<&str>, currency: &str| {
        let id = OrderId::new(&uuid::Uuid::now_v7().simple().to_string()).unwrap();
        NewOrder {
            id,
            gateway: gateway.map(str::to_owned),
            currency: currency.to_owned(),
            ..world.new_order(&[("tea", 1)], Duration::from_hours(1))
        }
    };

    let result = world.create(&new_order(Some("alipay"), "USD")).await;
    assert!(
        matches!(&result, Err(OrderError::BadCurrency(message)) if message.contains("USD")),
        "{result:?}"
    );

    let error = world.create(&new_order(None, "USD")).await.unwrap_err().to_string();
    assert!(error.contains("does not accept USD"), "{error}");

    for (gateway, currency) in [
        (Some("alipay"), "CNY"),
        (None, "CNY"),
        (Some("http"), "USD"),
        (Some("none"), "EUR"),
    ] {
        world.create(&new_order(gateway, currency)).await.unwrap();
    }

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_notification_before_the_order_commits_fails_so_that_the_gateway_retries() {
    let (world, simulator) = world_with_simulator().await;
    let gateways = gateways(&simulator, fast_gateway_settings());
    let notifications = world.notifications(&gateways);
    let id = "order-842317";
    simulator.ledger().open(id, 1999, "CNY");
    assert!(simulator.ledger().pay(id));

    let notify = async || {
        let (headers, body) = simulator.notification(id);
        loop {
            match notifications.handle("wechat", &headers, &body).await {
                Err(NotificationError::Store(StoreError::Busy(_))) => {}
                outcome => return outcome,
            }
        }
    };

    // The shop has inserted the order, but has not committed yet.
    let mut shop = world.pool.begin().await.unwrap();
    let insert = format!(
        "insert into orders (id, amount_minor, currency, payment_deadline)
         values ('{id}', 1999, 'CNY', now() + interval '1 hour');
         insert into payments (order_id, gateway) values ('{id}', 'wechat')"
    );
    sqlx::raw_sql(sqlx::AssertSqlSafe(insert))
        .execute(&mut *shop)
        .await
        .unwrap();

    let early = notify().await;
    assert!(matches!(early, Err(NotificationError::NotSeenYet(_))), "{early:?}");
    assert_eq!(
        world.query_i64("select count(*) from refunds").await,
        0,
        "nothing needs review"
    );

    shop.commit().await.unwrap();
    let outcome = notify().await.unwrap();
    assert_eq!(
        outcome,
        NotificationOutcome::Credited(OrderId::new(id).unwrap(), PaymentOutcome::Paid)
    );

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_payment_whose_order_never_appears_needs_an_operator() {
    let (world, simulator) = world_with_simulator().await;
    let notifications = world.notifications(&gateways(&simulator, fast_gateway_settings()));
    simulator.ledger().open("order-unknown", 1999, "CNY");
    assert!(simulator.ledger().pay("order-unknown"));
    let long_ago = time::OffsetDateTime::now_utc() - Duration::from_mins(11);
    simulator.ledger().set_paid_at("order-unknown", Some(long_ago));

    let (headers, body) = simulator.notification("order-unknown");
    assert_eq!(
        notifications.handle("wechat", &headers, &body).await.unwrap(),
        NotificationOutcome::UnknownOrder
    );
    let under_review = "select count(*) from refunds where state = 'needs_person'";
    assert_eq!(world.query_i64(under_review).await, 1);

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn customers_see_a_generic_refund_reason_in_chinese_by_default() {
    let (world, simulator) = world_with_simulator().await;
    let order = world
        .order_at_gateway(&simulator, &[(Close(1), InjectedFault::PayBefore)])
        .await;
    world.cancel(&order.id).await.unwrap();

    let worker = start_gateway_worker(&world, &simulator);
    publish_due(&world, &order.id).await;
    wait_for_one_refund(&world, &order.id, "succeeded").await;

    let refund = simulator.ledger().refunds().into_values().next().unwrap();
    assert_eq!(refund.reason, "订单退款");

    worker.stop().await;
    world.close().await;
}

/// The customer pays in three browser tabs, and the shop marks the order as paid without a transaction ID.
#[tokio::test(flavor = "multi_thread")]
async fn payments_made_after_an_order_was_marked_as_paid_are_refunded() {
    let (world, simulator) = world_with_simulator().await;
    let order = world.create_order("tea", Duration::from_hours(1)).await;
    let mut connection = world.connection().await;
    for (gateway, trade_no) in [("wechat", "tab-one"), ("alipay", "tab_two"), ("wechat", "tab-three")] {
        shop::begin_prepay(&mut connection, &order.id, gateway, Some(trade_no))
            .await
            .unwrap();
        simulator.ledger().open(trade_no, 1999, "CNY");
        assert!(simulator.ledger().pay(trade_no));
    }
    drop(connection);

    world.pay(&order.id, None).await.unwrap();
    for trade_no in ["tab-one", "tab_two"] {
        simulator
            .ledger()
            .set_paid_at(trade_no, Some(time::OffsetDateTime::now_utc() + Duration::from_mins(1)));
    }

    let process = start_with_simulator(&world, &simulator, "relay,worker", &[]).await;
    eventually("two of the three payments are refunded", async || {
        count_refunds_in_state(&world, &order.id, "succeeded").await == 2
    })
    .await;
    process.stop().await;
    world.assert_audit_clean().await;

    // If one of the refunds is missing, the audit reports that the order kept two payments.
    world
        .execute("update refunds set transaction_id = 'another' where ctid = (select min(ctid) from refunds)")
        .await;
    let audit = world.audit_report().await;
    let found = audit
        .checks
        .iter()
        .find(|check| check.name == "one_payment_kept")
        .unwrap();
    assert_eq!(found.violations, 1);
    assert_eq!(found.examples.as_slice(), [order.id.to_string()].as_slice());

    // The runbook lists the payment that has lost its refund, also if the order names the later one.
    let unrefunded = "from payments p where not exists (select from refunds where transaction_id = p.transaction_id)";
    let last = format!("select transaction_id {unrefunded} order by paid_at desc limit 1");
    world
        .execute(&format!("update orders set transaction_id = ({last})"))
        .await;
    for _ in 0..2 {
        run_runbook_section(&world, "An order keeps two payments", order.id.as_str()).await;
    }

    let kept = format!("select count(*) {unrefunded} and transaction_id in (select transaction_id from orders)");
    assert_eq!(world.query_i64(&kept).await, 1);
    assert_eq!(count_refunds_in_state(&world, &order.id, "needs_person").await, 1);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_that_became_free_has_its_trade_closed_or_its_payment_reviewed() {
    let (world, simulator) = world_with_simulator().await;
    let paid = world.order_at_gateway(&simulator, &[]).await;
    let unpaid = world.order_at_gateway(&simulator, &[]).await;
    world.execute("update orders set amount_minor = 0").await;
    assert!(simulator.ledger().pay(paid.id.as_str()));

    let worker = start_gateway_worker(&world, &simulator);
    let amqp = world.amqp_client().await;
    for order in [&paid, &unpaid] {
        amqp.publish_due(order.id.as_str().as_bytes()).await;
    }

    wait_for_one_refund(&world, &paid.id, "needs_person").await;
    wait_for_trade_state(&simulator, unpaid.id.as_str(), State::Closed).await;
    let mut reasons: Vec<String> = amqp
        .take_parked(2)
        .await
        .iter()
        .map(|parked| parked.reason().to_owned())
        .collect();
    reasons.sort();
    assert_eq!(reasons, ["nothing_to_pay", "payment_mismatch"]);
    assert_eq!(world.status(&unpaid.id).await, "pending", "its customer owes nothing");

    // As the runbook advises, the order can be marked as paid even after its deadline.
    world.pay(&unpaid.id, None).await.unwrap();

    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_order_has_its_trade_closed_or_its_payment_reviewed() {
    let (world, simulator) = world_with_simulator().await;
    register_default_gateway(&world, &simulator, "wechat").await;
    let paid = world.order_at_gateway(&simulator, &[]).await;
    let unpaid = world.order_at_gateway(&simulator, &[]).await;

    // This order is paid at the default gateway, without a row in `payments`.
    let unrecorded = world.order_without_trade("wechat").await;
    simulator.ledger().open(unrecorded.id.as_str(), 1999, "CNY");
    world
        .execute(&format!("delete from payments where order_id = '{}'", unrecorded.id))
        .await;
    for order in [&paid, &unrecorded] {
        assert!(simulator.ledger().pay(order.id.as_str()));
    }

    // `paid` also has an earlier attempt that used no gateway.
    world
        .execute(&format!(
            "insert into payments (order_id, gateway, state) values ('{}', 'none', 'closed')",
            paid.id
        ))
        .await;

    world.execute("delete from order_items; delete from orders").await;
    // Backdate the trades to skip the grace period for orders that are not committed yet.
    world
        .execute("update payments set created_at = created_at - interval '1 minute'")
        .await;

    let process = start_with_simulator(&world, &simulator, "worker,sweep", &[]).await;
    for order in [&paid, &unrecorded] {
        wait_for_one_refund(&world, &order.id, "needs_person").await;
    }
    wait_for_trade_state(&simulator, unpaid.id.as_str(), State::Closed).await;
    eventually("no payment is left open", async || {
        let open_trades = "select count(*) from payments where state = 'open'";
        world.query_i64(open_trades).await == 0
    })
    .await;

    process.stop().await;
    world.close().await;
}

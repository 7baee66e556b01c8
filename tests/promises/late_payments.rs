//! A late payment revives its order if the order accepts late payments and its stock is available. Otherwise the
//! payment is refunded, which is the outcome `Late`.

use std::time::Duration;

use PaymentOutcome::{AlreadyRecorded, Duplicate, Late, Revived};
use database::Purpose;
use order::{LatePayments, Money, Operator, OrderId, Receipt};
use reqwest::StatusCode;
use serde_json::json;
use shop::OrderOptions;
use store::orders::{Actor, ItemReply, Orders, Payment, PaymentOutcome};
use tests::{DatabaseRoles, ShopService, Stock, World, eventually, fast_gateway_command, simulator};
use time::OffsetDateTime;

use crate::api::Server;
use crate::event_items::outbox_events;
use crate::helpers::{EXIT_USAGE, count_rows, run_ok, wait_for_rows};
use crate::own_tables::{insert_shop_order, world_with_shop_tables};
use crate::remote_orders::{id, load_close_requests};

async fn accept_late_payments(world: &World) {
    run_ok(world, &["late-payments", "accept"]).await;
}

async fn close(world: &World, id: &OrderId) {
    world
        .direct_close()
        .close_due(std::slice::from_ref(id), &Actor::on_timeout("worker"), None)
        .await
        .unwrap();
    assert_eq!(world.status(id).await, "closed");
}

async fn create_closed_order(world: &World, items: &[(&str, i64)]) -> OrderId {
    let order = world
        .create_overdue(&world.new_order(items, Duration::from_hours(1)))
        .await;
    close(world, &order.id).await;
    order.id
}

/// Returns a payment made `in_minutes` from now. Different times give different trades.
pub(crate) fn payment(id: &OrderId, in_minutes: i64) -> Payment {
    let name = format!("trade-{id}-{in_minutes}");
    let paid_at = Some(OffsetDateTime::now_utc() + time::Duration::minutes(in_minutes));
    let amount = Money {
        minor: 1999,
        currency: "CNY".to_owned(),
    };
    let receipt = Receipt {
        transaction_id: name.clone(),
        paid_at,
        amount,
        combined: false,
    };

    Payment {
        id: id.clone(),
        gateway: "wechat".to_owned(),
        refund_no: format!("overdue-{name}"),
        payer: None,
        is_accepted: false,
        trade_no: name,
        receipt,
    }
}

/// Records payments in one batch, and retries those whose rows are locked.
pub(crate) async fn record_payments(store: &dyn Orders, payments: &[Payment]) -> Vec<PaymentOutcome> {
    let mut outcomes = vec![None; payments.len()];
    eventually("the payments are recorded", async || {
        let remaining: Vec<Payment> = payments
            .iter()
            .zip(&outcomes)
            .filter(|(_, outcome)| outcome.is_none())
            .map(|(payment, _)| payment.clone())
            .collect();

        let reply = match store.pay(&remaining, &Actor::on_timeout("worker"), None).await {
            Err(store::StoreError::Slow(_)) => return false,
            reply => reply.unwrap(),
        };

        for (payment, outcome) in payments.iter().zip(&mut outcomes) {
            if let Some(ItemReply::Done(done)) = reply.items.get(&payment.id) {
                *outcome = Some(*done);
            }
        }
        outcomes.iter().all(Option::is_some)
    })
    .await;

    outcomes.into_iter().flatten().collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_late_payment_revives_the_order_and_the_second_is_refunded() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let refunded = create_closed_order(&world, &[("tea", 1)]).await;
    let revived = create_closed_order(&world, &[("tea", 2)]).await;
    let roles = DatabaseRoles::create(&world).await;
    let store =
        store::orders::PostgresStore::with_time_limit(roles.client("worker", Purpose::Settle), world.statement_timeout);

    // Late payments are refunded by default, and changing the rule does not undo a refund that has started.
    assert_eq!(record_payments(&store, &[payment(&refunded, 0)]).await, [Late]);
    accept_late_payments(&world).await;
    assert_eq!(
        record_payments(&store, &[payment(&refunded, 0)]).await,
        [AlreadyRecorded]
    );

    // The other order gets a payment, the same payment again, and a second one.
    assert_eq!(record_payments(&store, &[payment(&revived, 0)]).await, [Revived]);
    assert_eq!(
        record_payments(&store, &[payment(&revived, 0)]).await,
        [AlreadyRecorded]
    );
    assert_eq!(record_payments(&store, &[payment(&revived, 1)]).await, [Duplicate]);
    assert_eq!(world.status(&refunded).await, "closed");
    assert_eq!(world.status(&revived).await, "paid");

    store::orders::stock_repairs::settle_reopened_stock(&world.client(1, Purpose::Settle))
        .await
        .unwrap();
    assert_eq!(world.stock_levels("tea").await, Stock::available(3));

    let [paid] = &outbox_events(&world, "order.paid").await[..] else {
        panic!("expected exactly one order.paid event")
    };
    assert_eq!(paid["revived"], json!(true));
    assert_eq!(paid["items"], json!([{ "sku": "tea", "quantity": 2 }]));
    assert_eq!(outbox_events(&world, "payment.late").await.len(), 2);
    world.assert_audit_clean().await;

    // The audit detects a revived order that has no payment.
    world
        .execute("delete from payments where transaction_id = (select max(transaction_id) from orders)")
        .await;
    let audit = world.audit_report().await;
    assert!(
        audit
            .checks
            .iter()
            .any(|check| check.name == "revived_by_payment" && check.violations == 1),
        "{audit:#?}"
    );

    roles.drop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn revived_orders_get_all_their_stock_or_none_in_order_of_payment() {
    let world = World::without_broker().await;
    world.add_stock("tea", 4).await;
    world.add_stock("cup", 1).await;
    accept_late_payments(&world).await;

    let with_cup = create_closed_order(&world, &[("tea", 1), ("cup", 1)]).await;
    let second = create_closed_order(&world, &[("tea", 2)]).await;
    let first = create_closed_order(&world, &[("tea", 2)]).await;
    let small = create_closed_order(&world, &[("tea", 1)]).await;

    // This order leaves three units of tea and no cup.
    let pending = world
        .create_order_with_items(&[("tea", 1), ("cup", 1)], Duration::from_hours(1))
        .await
        .id;

    let payments = [
        payment(&with_cup, 0),
        payment(&second, 2),
        payment(&first, 1),
        payment(&small, 3),
        payment(&pending, 0),
    ];
    let outcomes = record_payments(&*world.store(), &payments).await;

    assert_eq!(outcomes, [Late, Late, Revived, Revived, PaymentOutcome::Paid]);
    assert_eq!(world.stock_levels("tea").await, Stock::available(0));
    assert_eq!(world.stock_levels("cup").await, Stock::available(0));

    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_concurrent_checkout_keeps_the_last_item() {
    let world = World::without_broker().await;
    world.add_stock("tea", 1).await;
    accept_late_payments(&world).await;
    let id = create_closed_order(&world, &[("tea", 1)]).await;

    let mut checkout = world.pool.begin().await.unwrap();
    let new = world.new_order(&[("tea", 1)], Duration::from_hours(1));
    shop::create_in(&mut checkout, &new).await.unwrap();

    let commit = async {
        eventually("the payment waits for the stock", async || {
            world.lock_waiter_count().await > 0
        })
        .await;
        checkout.commit().await.unwrap();
    };
    let store = world.patient_store().await;
    let paying = async { store.pay(&[payment(&id, 0)], &Actor::on_timeout("worker"), None).await };
    let (reply, ()) = tokio::join!(paying, commit);

    assert_eq!(reply.unwrap().items[&id], ItemReply::Done(Late));
    assert_eq!(world.stock_levels("tea").await, Stock::available(0).reserved(1));
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_timed_out_orders_are_revived_and_only_within_the_grace_period() {
    let world = World::without_broker().await;
    world.add_stock("tea", 10).await;
    accept_late_payments(&world).await;

    let hour = Duration::from_hours(1);
    let cancelled = world.create_order("tea", hour).await.id;
    let by_operator = world.create_order("tea", hour).await.id;
    let by_sql = world.create_order("tea", hour).await.id;
    let saved_again = world.overdue_order("tea").await.id;
    world.cancel(&cancelled).await.unwrap();

    // An operator requests the close, and a worker performs it.
    let operator = Operator {
        kind: "support".to_owned(),
        name: "alice".to_owned(),
    };
    shop::make_due(&mut *world.connection().await, &by_operator, "fraud", Some(&operator))
        .await
        .unwrap();
    close(&world, &by_operator).await;

    // The shop closes one order itself. It cancels another and then overwrites it with a stale, pending row.
    world
        .execute(&format!(
            "update orders set status = 'closed', closed_at = now() where id = '{by_sql}';
             update orders set status = 'cancelled' where id = '{saved_again}';
             update inventory set available = available + 2, reserved = reserved - 2"
        ))
        .await;
    world
        .execute(&format!(
            "update orders set status = 'pending' where id = '{saved_again}'"
        ))
        .await;
    close(&world, &saved_again).await;
    world.execute("delete from unreserved_orders").await;

    // These three time out normally. The grace period is an hour.
    let too_late = create_closed_order(&world, &[("tea", 1)]).await;
    let in_time = create_closed_order(&world, &[("tea", 1)]).await;
    let opted_out = create_closed_order(&world, &[("tea", 1)]).await;
    let options = OrderOptions {
        late_payments: Some(LatePayments::Refund),
        ..OrderOptions::default()
    };
    shop::set_options(&mut *world.connection().await, &opted_out, &options)
        .await
        .unwrap();

    let payments = [
        payment(&cancelled, 0),
        payment(&by_operator, 0),
        payment(&by_sql, 0),
        payment(&saved_again, 0),
        payment(&opted_out, 0),
        payment(&too_late, 61),
        payment(&in_time, 50),
    ];
    let outcomes = record_payments(&*world.store(), &payments).await;

    assert_eq!(outcomes, [Late, Late, Late, Late, Late, Late, Revived]);
    assert_eq!(world.stock_levels("tea").await, Stock::available(9));
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_payment_found_by_a_query_revives_an_order_that_opted_in() {
    let world = World::new().await;
    let simulator = simulator().await;
    world.add_stock("tea", 10).await;

    let api = Server::start(&world, &[]).await;
    let new_order = |id: &str, late_payments: &str| {
        json!({
            "id": id,
            "items": [{ "sku": "tea", "quantity": 1 }],
            "amount_minor": 1999,
            "currency": "CNY",
            "late_payments": late_payments,
        })
    };
    let (status, _) = api.post("/orders", new_order("wrong-1", "keep")).await;
    assert_eq!(status, StatusCode::UNPROCESSABLE_ENTITY);
    let (status, _) = api.post("/orders", new_order("accepts-1", "accept")).await;
    assert_eq!(status, StatusCode::CREATED);
    api.process.stop().await;

    world
        .execute("select overdue_begin_payment('accepts-1', 'wechat')")
        .await;
    world.set_deadline(&id("accepts-1"), -1.0).await;
    let process = world.start_command(fast_gateway_command(&world, &simulator, "worker,sweep"));
    world.wait_for_status(&id("accepts-1"), "closed").await;

    simulator.ledger().open("accepts-1", 1999, "CNY");
    assert!(simulator.ledger().pay("accepts-1"));
    world.wait_for_status(&id("accepts-1"), "paid").await;
    process.stop().await;

    assert_eq!(world.stock_levels("tea").await, Stock::available(9));
    assert_eq!(simulator.ledger().refunds().len(), 0);

    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_behind_views_are_revived() {
    let world = world_with_shop_tables("bigint").await;
    let more_columns = "select sku as sku_id, available, reserved, 1 as batch, 2 as taken from shop.stock";
    world
        .execute(&format!("create or replace view inventory as {more_columns}"))
        .await;
    accept_late_payments(&world).await;

    let id = insert_shop_order(&world, "1", -1).await;
    let closed_again = insert_shop_order(&world, "2", -1).await;
    close(&world, &id).await;
    close(&world, &closed_again).await;

    // The shop has reopened this one and closed it itself, which leaves no row in the log.
    world
        .execute("update shop.orders set closed_at = closed_at + interval '1 minute' where no = 2")
        .await;

    assert_eq!(
        record_payments(&*world.store(), &[payment(&id, 0), payment(&closed_again, 0)]).await,
        [Revived, Late]
    );
    let revived = "shop.orders where no = 1 and state = 'paid' and closed_at is null";
    assert_eq!(count_rows(&world, revived).await, 1);
    assert_eq!(world.query_i64("select available::bigint from shop.stock").await, 89);
    assert_eq!(world.query_i64("select reserved::bigint from shop.stock").await, 0);

    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shops_service_revives_its_order_if_the_rule_allows_it() {
    let world = World::without_broker().await;
    let shop = ShopService::default();
    let store = crate::remote_orders::new_remote_store(&world, &shop);
    store::orders::order_location::register_order_location(
        &world.client(1, Purpose::Shop),
        store::orders::order_location::OrderLocation::ShopService,
    )
    .await
    .unwrap();

    for name in ["default", "revived", "too-late"] {
        shop.add_order(name, -1);
        store
            .close(
                &load_close_requests(&*store, &[name]).await,
                &Actor::on_timeout("worker"),
                None,
            )
            .await
            .unwrap();
    }

    assert_eq!(record_payments(&*store, &[payment(&id("default"), 0)]).await, [Late]);

    accept_late_payments(&world).await;
    let outcomes = record_payments(&*store, &[payment(&id("revived"), 0), payment(&id("too-late"), 61)]).await;
    assert_eq!(outcomes, [Revived, Late]);
    assert_eq!(
        record_payments(&*store, &[payment(&id("revived"), 1)]).await,
        [Duplicate]
    );

    assert_eq!(shop.status("default"), "closed");
    assert_eq!(shop.status("revived"), "paid");
    assert_eq!(shop.status("too-late"), "closed");
    assert_eq!(shop.stock(), Stock::available(2));

    let [paid] = &outbox_events(&world, "order.paid").await[..] else {
        panic!("expected exactly one order.paid event")
    };
    assert_eq!(paid["revived"], json!(true));
    assert_eq!(paid["items"], json!(null));

    world.assert_audit_clean().await;
    world.close().await;
}

/// The shop closed the order before the revival, but Overdue records that close while it records the payment.
#[tokio::test(flavor = "multi_thread")]
async fn a_close_that_is_recorded_late_does_not_refund_the_payment_that_the_shop_keeps() {
    let world = World::without_broker().await;
    let shop = ShopService::default();
    let store = crate::remote_orders::new_remote_store(&world, &shop);
    let payments = [payment(&id("raced"), 0)];
    store::orders::order_location::register_order_location(
        &world.client(1, Purpose::Shop),
        store::orders::order_location::OrderLocation::ShopService,
    )
    .await
    .unwrap();
    accept_late_payments(&world).await;

    shop.add_order("raced", -1);
    store
        .close(
            &load_close_requests(&*store, &["raced"]).await,
            &Actor::on_timeout("worker"),
            None,
        )
        .await
        .unwrap();

    // The trigger records the close whenever a transaction commits with the order still pending.
    world
        .execute(
            "create function record_close() returns trigger language plpgsql as $$ begin
                 update orders set status = 'closed', closed_at = now() where status = 'pending';
                 return null;
             end $$;
             create constraint trigger record_close after update on orders deferrable initially deferred
                 for each row execute function record_close()",
        )
        .await;

    assert_eq!(record_payments(&*store, &payments).await, [Revived]);
    assert_eq!(shop.status("raced"), "paid");
    assert_eq!(count_rows(&world, "refunds").await, 0);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn all_processes_agree_on_the_rule() {
    let world = World::new().await;
    let start = |settings: &[&str]| world.start(&[&["run", "--only", "sweep"], settings].concat());
    let stored_rule = async || String::from_utf8(world.run_cli(&["late-payments"]).await.stdout).unwrap();

    let first = start(&["--late-payments", "Accept"]);
    wait_for_rows(&world, "processes", 1).await;

    // A process with a different rule exits.
    for mut conflicting in [
        start(&[]),
        start(&["--late-payments", "accept", "--late-payments-within", "2h"]),
    ] {
        assert_eq!(conflicting.wait_for_exit().await.code(), Some(EXIT_USAGE));
        conflicting
            .wait_for_log("runs with OVERDUE_LATE_PAYMENTS=accept OVERDUE_LATE_PAYMENTS_WITHIN=1h")
            .await;
    }

    // An operator changes the rule while the process runs.
    run_ok(&world, &["late-payments", "--within", "2h"]).await;
    first.wait_for_log("an operator has changed the rule").await;
    let second = start(&["--late-payments", "accept", "--late-payments-within", "120m"]);
    second.wait_for_log("running").await;
    first.stop().await;
    second.stop().await;
    assert_eq!(
        stored_rule().await,
        "OVERDUE_LATE_PAYMENTS=accept OVERDUE_LATE_PAYMENTS_WITHIN=2h\n"
    );

    // A process that starts alone sets the rule.
    let mut alone = start(&[]);
    alone.wait_for_log("running").await;
    assert_eq!(
        stored_rule().await,
        "OVERDUE_LATE_PAYMENTS=refund OVERDUE_LATE_PAYMENTS_WITHIN=1h\n"
    );

    // It exits if a process that started at the same moment has stored a different rule.
    world.execute("update order_policy set late_payments = 'accept'").await;
    assert_eq!(alone.wait_for_exit().await.code(), Some(EXIT_USAGE));
    world.close().await;
}

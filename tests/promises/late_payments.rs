//! A late payment revives its order if the order accepts that and its stock is there. Otherwise it is refunded.

use std::time::Duration;

use database::Purpose;
use order::{LatePayments, Money, Operator, OrderId, Receipt};
use reqwest::StatusCode;
use serde_json::json;
use shop::OrderOptions;
use store::{Actor, ItemReply, OrderStore, Payment, PaymentOutcome};
use tests::{ShopService, Stock, World, eventually, fast_gateway_command, simulator};
use time::OffsetDateTime;

use crate::api::Server;
use crate::event_items::written;
use crate::own_tables::{order, world_over};
use crate::remote_orders::{id, load};
use crate::rights::DatabaseRoles;

use PaymentOutcome::{AlreadyRecorded, Duplicate, Late, Revived};

async fn accept(world: &World) {
    assert!(world.run_cli(&["late-payments", "accept"]).await.status.success());
}

async fn close(world: &World, id: &OrderId) {
    world
        .store()
        .close_due(std::slice::from_ref(id), &Actor::on_timeout("worker"), None)
        .await
        .unwrap();
    assert_eq!(world.status(id).await, "closed");
}

async fn closed_order(world: &World, items: &[(&str, i64)]) -> OrderId {
    let order = world
        .create_overdue(&world.new_order(items, Duration::from_hours(1)))
        .await;
    close(world, &order.id).await;
    order.id
}

/// Returns a payment of the order that is made so many minutes from now, with a trade of its own.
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
        trade_no: name,
        receipt,
    }
}

/// Records payments in one batch, and repeats those whose rows others hold.
pub(crate) async fn pay(store: &dyn OrderStore, payments: &[Payment]) -> Vec<PaymentOutcome> {
    let mut outcomes = vec![None; payments.len()];
    eventually("the payments are recorded", async || {
        let open = payments.iter().zip(&outcomes).filter(|(_, outcome)| outcome.is_none());
        let open: Vec<Payment> = open.map(|(payment, _)| payment.clone()).collect();
        let reply = match store.pay(&open, &Actor::on_timeout("worker"), None).await {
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
async fn one_payment_revives_the_order_and_another_goes_back() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let (refunded, id) = (
        closed_order(&world, &[("tea", 1)]).await,
        closed_order(&world, &[("tea", 2)]).await,
    );
    let roles = DatabaseRoles::create(&world).await;
    let store = store::PostgresStore::with_time_limit(roles.client("worker", Purpose::Settle), world.statement_timeout);
    assert_eq!(pay(&store, &[payment(&refunded, 0)]).await, [Late], "by default");
    accept(&world).await;
    assert_eq!(
        pay(&store, &[payment(&refunded, 0)]).await,
        [AlreadyRecorded],
        "its refund has begun"
    );
    for (minutes, outcome) in [(0, Revived), (0, AlreadyRecorded), (1, Duplicate)] {
        assert_eq!(pay(&store, &[payment(&id, minutes)]).await, [outcome]);
    }
    assert_eq!(
        (world.status(&refunded).await.as_str(), world.status(&id).await.as_str()),
        ("closed", "paid")
    );
    store::settle_reopened_stock(&world.client(1, Purpose::Settle))
        .await
        .unwrap();
    assert_eq!(world.stock_levels("tea").await, Stock::available(3));
    let [paid] = &written(&world, "order.paid").await[..] else {
        panic!("not one event")
    };
    assert_eq!(
        (&paid["revived"], &paid["items"]),
        (&json!(true), &json!([{ "sku": "tea", "quantity": 2 }]))
    );
    assert_eq!(written(&world, "payment.late").await.len(), 2);
    world.assert_audit_clean().await;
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
async fn orders_of_a_batch_get_the_stock_in_turn_and_none_gets_a_part() {
    let world = World::new().await;
    world.add_stock("tea", 4).await;
    world.add_stock("cup", 1).await;
    accept(&world).await;
    let with_cup = closed_order(&world, &[("tea", 1), ("cup", 1)]).await;
    let [second, first, small] = [
        closed_order(&world, &[("tea", 2)]).await,
        closed_order(&world, &[("tea", 2)]).await,
        closed_order(&world, &[("tea", 1)]).await,
    ];
    let pending = world
        .create_order_with_items(&[("tea", 1), ("cup", 1)], Duration::from_hours(1))
        .await
        .id;
    let payments = [(&with_cup, 0), (&second, 2), (&first, 1), (&small, 3), (&pending, 0)];
    let outcomes = pay(&*world.store(), &payments.map(|(id, minutes)| payment(id, minutes))).await;
    assert_eq!(outcomes, [Late, Late, Revived, Revived, PaymentOutcome::Paid]);
    assert_eq!(
        (world.stock_levels("tea").await, world.stock_levels("cup").await),
        (Stock::available(0), Stock::available(0))
    );
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_customer_who_takes_the_last_piece_meanwhile_keeps_it() {
    let world = World::new().await;
    world.add_stock("tea", 1).await;
    accept(&world).await;
    let id = closed_order(&world, &[("tea", 1)]).await;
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
    let paying = async {
        // A store that has found the stock locked for long does not wait for it again.
        loop {
            let reply = world
                .store()
                .pay(&[payment(&id, 0)], &Actor::on_timeout("worker"), None)
                .await;
            match reply.map(|mut reply| reply.items.remove(&id)) {
                Ok(Some(ItemReply::Done(outcome))) => break outcome,
                Ok(_) | Err(store::StoreError::Slow(_)) => {}
                Err(error) => panic!("{error}"),
            }
        }
    };
    assert_eq!(tokio::join!(paying, commit).0, Late);
    assert_eq!(world.stock_levels("tea").await, Stock::available(0).reserved(1));
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_timeout_is_undone_and_only_within_the_grace() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    accept(&world).await;
    let hour = Duration::from_hours(1);
    let [cancelled, by_operator, by_sql, saved_again] = [
        world.create_order("tea", hour).await.id,
        world.create_order("tea", hour).await.id,
        world.create_order("tea", hour).await.id,
        world.overdue_order("tea").await.id,
    ];
    world.cancel(&cancelled).await.unwrap();
    // A worker makes the close that the operator has requested.
    let operator = Operator {
        kind: "support".to_owned(),
        name: "alice".to_owned(),
    };
    shop::make_due(&mut *world.connection().await, &by_operator, "fraud", Some(&operator))
        .await
        .unwrap();
    close(&world, &by_operator).await;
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
    let [too_late, in_time, opted_out] = [
        closed_order(&world, &[("tea", 1)]).await,
        closed_order(&world, &[("tea", 1)]).await,
        closed_order(&world, &[("tea", 1)]).await,
    ];
    let options = OrderOptions {
        late_payments: Some(LatePayments::Refund),
        ..OrderOptions::default()
    };
    shop::set_options(&mut *world.connection().await, &opted_out, &options)
        .await
        .unwrap();
    let payments = [
        (&cancelled, 0),
        (&by_operator, 0),
        (&by_sql, 0),
        (&saved_again, 0),
        (&opted_out, 0),
        (&too_late, 61),
        (&in_time, 50),
    ];
    let outcomes = pay(&*world.store(), &payments.map(|(id, minutes)| payment(id, minutes))).await;
    assert_eq!(outcomes, [Late, Late, Late, Late, Late, Late, Revived]);
    assert_eq!(world.stock_levels("tea").await, Stock::available(9));
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_that_accepts_is_revived_by_a_payment_that_a_lookup_finds() {
    let (world, simulator) = (World::new().await, simulator().await);
    world.add_stock("tea", 10).await;
    let api = Server::start(&world, &[]).await;
    let new = |id: &str, late: &str| json!({ "id": id, "items": [{ "sku": "tea", "quantity": 1 }], "amount_minor": 1999, "currency": "CNY", "late_payments": late });
    assert_eq!(
        api.post("/orders", new("wrong-1", "keep")).await.0,
        StatusCode::UNPROCESSABLE_ENTITY
    );
    assert_eq!(
        api.post("/orders", new("accepts-1", "accept")).await.0,
        StatusCode::CREATED
    );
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
    assert_eq!(
        (world.stock_levels("tea").await, simulator.ledger().refunds().len()),
        (Stock::available(9), 0)
    );
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_behind_views_are_revived() {
    let world = world_over("bigint").await;
    let more_columns = "select sku as sku_id, available, reserved, 1 as batch, 2 as taken from shop.stock";
    world
        .execute(&format!("create or replace view inventory as {more_columns}"))
        .await;
    accept(&world).await;
    let (id, closed_again) = (order(&world, "1", -1).await, order(&world, "2", -1).await);
    close(&world, &id).await;
    close(&world, &closed_again).await;
    // The shop has reopened this one and closed it itself, which leaves no row in the log.
    world
        .execute("update shop.orders set closed_at = closed_at + interval '1 minute' where no = 2")
        .await;
    assert_eq!(
        pay(&*world.store(), &[payment(&id, 0), payment(&closed_again, 0)]).await,
        [Revived, Late]
    );
    assert_eq!(
        world
            .query_i64("select count(*) from shop.orders where no = 1 and state = 'paid' and closed_at is null")
            .await,
        1
    );
    assert_eq!(
        world
            .query_i64("select available * 100::bigint + reserved from shop.stock")
            .await,
        8900
    );
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shops_service_revives_its_order_if_the_rule_allows_it() {
    let (world, shop) = (World::new().await, ShopService::default());
    let store = crate::remote_orders::store(&world, &shop);
    store::register_order_location(&world.client(1, Purpose::Shop), store::OrderLocation::ShopService)
        .await
        .unwrap();
    for name in ["default", "revived", "too-late"] {
        shop.add_order(name, -1);
        store
            .settle(&load(&*store, &[name]).await, &Actor::on_timeout("worker"), None)
            .await
            .unwrap();
    }
    assert_eq!(pay(&*store, &[payment(&id("default"), 0)]).await, [Late]);
    accept(&world).await;
    let outcomes = pay(&*store, &[payment(&id("revived"), 0), payment(&id("too-late"), 61)]).await;
    assert_eq!(outcomes, [Revived, Late]);
    assert_eq!(pay(&*store, &[payment(&id("revived"), 1)]).await, [Duplicate]);
    assert_eq!(
        ["default", "revived", "too-late"].map(|name| shop.status(name)),
        ["closed", "paid", "closed"]
    );
    assert_eq!(shop.stock(), Stock::available(2));
    let [paid] = &written(&world, "order.paid").await[..] else {
        panic!("not one event")
    };
    assert_eq!((&paid["revived"], &paid["items"]), (&json!(true), &json!(null)));
    world.assert_audit_clean().await;
    world.close().await;
}

/// The close was made at the shop before the revival, and is recorded at the worst moment.
#[tokio::test(flavor = "multi_thread")]
async fn a_close_that_is_recorded_late_does_not_refund_the_payment_that_the_shop_keeps() {
    let (world, shop) = (World::new().await, ShopService::default());
    let (store, payments) = (crate::remote_orders::store(&world, &shop), [payment(&id("raced"), 0)]);
    store::register_order_location(&world.client(1, Purpose::Shop), store::OrderLocation::ShopService)
        .await
        .unwrap();
    accept(&world).await;
    shop.add_order("raced", -1);
    store
        .settle(&load(&*store, &["raced"]).await, &Actor::on_timeout("worker"), None)
        .await
        .unwrap();
    // At the commit of any transaction that leaves the row pending, the close comes in between.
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
    assert_eq!(pay(&*store, &payments).await, [Revived]);
    assert_eq!(
        (
            shop.status("raced").as_str(),
            world.query_i64("select count(*) from refunds").await
        ),
        ("paid", 0)
    );
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn all_processes_agree_on_the_rule() {
    let world = World::new().await;
    let start = |settings: &[&str]| world.start(&[&["run", "--only", "sweep"], settings].concat());
    let rule = async || String::from_utf8(world.run_cli(&["late-payments"]).await.stdout).unwrap();
    let first = start(&["--late-payments", "Accept"]);
    eventually("the process has a heartbeat", async || {
        world.query_i64("select count(*) from processes").await == 1
    })
    .await;
    for mut other in [
        start(&[]),
        start(&["--late-payments", "accept", "--late-payments-within", "2h"]),
    ] {
        assert_eq!(other.wait_for_exit().await.code(), Some(2));
        other
            .wait_for_log("runs with OVERDUE_LATE_PAYMENTS=accept OVERDUE_LATE_PAYMENTS_WITHIN=1h")
            .await;
    }
    // An operator changes the rule while the process runs.
    assert!(
        world
            .run_cli(&["late-payments", "--within", "2h"])
            .await
            .status
            .success()
    );
    first.wait_for_log("an operator has changed the rule").await;
    let second = start(&["--late-payments", "accept", "--late-payments-within", "120m"]);
    second.wait_for_log("running").await;
    first.stop().await;
    second.stop().await;
    assert_eq!(
        rule().await,
        "OVERDUE_LATE_PAYMENTS=accept OVERDUE_LATE_PAYMENTS_WITHIN=2h\n"
    );
    let mut alone = start(&[]);
    alone.wait_for_log("running").await;
    assert_eq!(
        rule().await,
        "OVERDUE_LATE_PAYMENTS=refund OVERDUE_LATE_PAYMENTS_WITHIN=1h\n"
    );
    // A process that started at the same moment has registered its own.
    world.execute("update order_policy set late_payments = 'accept'").await;
    assert_eq!(alone.wait_for_exit().await.code(), Some(2));
    world.close().await;
}

//! The rules for starting a payment and for registering a gateway.

use std::time::Duration;

use database::Purpose;
use gateway_sim::Simulator;
use order::OrderId;
use shop::{NewOrder, Order, OrderError};
use store::money::gateways::{GatewayConflict, GatewayEntry};
use tests::{World, fast_gateway_settings, gateways};

use super::{create_payable_order, start_with_simulator, wait_for_one_refund, world_with_simulator};
use crate::helpers::count_rows;

// SQLSTATE codes from `docs/reference/contract.md`.
const ORDER_ENDED: &str = "OV001";
const ZERO_AMOUNT: &str = "OV002";
const INVALID_TRADE_NO: &str = "OV003";

/// Runs a statement that must fail, and returns its SQLSTATE.
async fn error_code_of(world: &World, statement: &str) -> String {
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
async fn restarting_a_payment_resets_its_expiry() {
    let (world, _) = world_with_simulator().await;
    let order = world.create_order("tea", Duration::from_hours(1)).await;
    let start_payment = format!("select overdue_begin_payment('{}', 'wechat', 'again-1')", order.id);
    world.execute(&start_payment).await;
    world
        .execute("update payments set state = 'closed', not_found_at = now(), payable_until = now()")
        .await;

    world.execute(&start_payment).await;
    let restarted =
        "select count(*) from payments where state = 'open' and not_found_at is null and payable_until is null";
    assert_eq!(world.query_i64(restarted).await, 1);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_payment_can_start_for_an_order_that_has_ended() {
    let (world, simulator) = world_with_simulator().await;
    let closed = world.overdue_order("tea").await;
    let cancelled = create_payable_order(&world, &simulator).await;
    let paid = create_payable_order(&world, &simulator).await;

    let without_trade = world.order_without_trade("wechat").await;
    world
        .execute(&format!(
            "update payments set state = 'closed' where order_id = '{}'",
            without_trade.id
        ))
        .await;
    world
        .execute(&format!(
            "update orders set status = 'closed', closed_at = now() where id in ('{}', '{}')",
            closed.id, without_trade.id
        ))
        .await;
    world.cancel(&cancelled.id).await.unwrap();
    world.pay(&paid.id, None).await.unwrap();

    let payment_count = count_rows(&world, "payments").await;

    // A new payment is rejected in plain SQL, by the SQL function and by the Rust API.
    for order in [&closed, &cancelled, &paid] {
        let insert = format!(
            "insert into payments (order_id, gateway, trade_no) values ('{}', 'wechat', 'another-1')",
            order.id
        );
        assert_eq!(error_code_of(&world, &insert).await, ORDER_ENDED, "{insert}");

        let call = format!("select overdue_begin_payment('{}', 'wechat', 'another-1')", order.id);
        assert_eq!(error_code_of(&world, &call).await, ORDER_ENDED, "{call}");

        let mut connection = world.connection().await;
        let result = shop::begin_prepay(&mut connection, &order.id, "wechat", Some("another-1")).await;
        assert!(matches!(result, Err(OrderError::NotPending { .. })), "{result:?}");
    }

    // An existing payment row cannot be reused either.
    for change in [
        "prepay = 'attempted'",
        "prepay = 'attempted', state = 'open'",
        "trade_no = 'another-2', prepay = 'attempted'",
    ] {
        let update = format!("update payments set {change} where order_id = '{}'", without_trade.id);
        assert_eq!(error_code_of(&world, &update).await, ORDER_ENDED, "{update}");
    }
    assert_eq!(
        count_rows(&world, "payments").await,
        payment_count,
        "nothing was written"
    );

    assert_overdue_order_is_rejected(&world).await;
    assert_existing_trade_is_refunded(&world, &simulator, &closed).await;
    world.close().await;
}

/// The SQL function also rejects a pending order that is past its deadline.
async fn assert_overdue_order_is_rejected(world: &World) {
    let overdue = world.overdue_order("tea").await;
    let call = format!("select overdue_begin_payment('{}', 'wechat')", overdue.id);
    assert_eq!(error_code_of(world, &call).await, ORDER_ENDED);
}

/// A trade that the gateway has already created is accepted, queried and refunded. Some gateways create a trade
/// only when the customer pays.
async fn assert_existing_trade_is_refunded(world: &World, simulator: &Simulator, closed: &Order) {
    simulator.ledger().open("lazy-trade", 1999, "CNY");
    assert!(simulator.ledger().pay("lazy-trade"));
    world
        .execute(&format!(
            "insert into payments (order_id, gateway, trade_no, prepay)
             values ('{}', 'wechat', 'lazy-trade', 'created')",
            closed.id
        ))
        .await;

    let process = start_with_simulator(world, simulator, "worker,sweep", &[]).await;
    wait_for_one_refund(world, &closed.id, "succeeded").await;
    process.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn conflicting_gateway_settings_of_two_processes_are_detected() {
    let world = World::without_broker().await;
    let client = world.client(1, Purpose::Shop);
    let entry = |account: &str| GatewayEntry {
        merchants: Vec::new(),
        name: "wechat".to_owned(),
        accounts: vec![account.to_owned()],
        trade_numbers: None,
        currencies: None,
    };
    let register = async |account, default| {
        store::money::gateways::register_gateways(&client, &[entry(account)], default)
            .await
            .unwrap()
    };

    assert_eq!(register("a", None).await, []);
    assert_eq!(register("a", Some("wechat")).await, []);

    let conflicts = register("b", None).await;
    assert!(matches!(conflicts[..], [GatewayConflict::Account { .. }]));
    assert_eq!(register("b", None).await.len(), 1, "the conflict persists");

    let conflicts = register("a", Some("none")).await;
    assert!(
        conflicts
            .iter()
            .any(|conflict| matches!(conflict, GatewayConflict::Default { .. }))
    );
    assert_eq!(register("a", None).await, [], "an unset default is no conflict");

    // The merchant changes accounts. The default gateway stays, so that no order closes without a query meanwhile.
    assert!(store::money::gateways::forget_gateway(&client, "wechat").await.unwrap());
    assert_eq!(register("b", Some("wechat")).await, []);
    assert_eq!(register("a", None).await.len(), 1);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_and_payments_that_the_gateway_would_reject_cannot_be_created() {
    let (world, simulator) = world_with_simulator().await;
    let client = world.client(1, Purpose::Shop);
    let entries = gateways(&simulator, fast_gateway_settings()).entries();
    let conflicts = store::money::gateways::register_gateways(&client, &entries, Some("wechat")).await;
    assert_eq!(conflicts.unwrap(), []);

    // Orders that name their gateway.
    let new = |id: &str, amount_minor| NewOrder {
        id: OrderId::new(id).unwrap(),
        gateway: Some("wechat".to_owned()),
        amount_minor,
        ..world.new_order(&[("tea", 1)], Duration::from_hours(1))
    };
    let short = world.create(&new("short", 1999)).await;
    assert!(
        matches!(&short, Err(OrderError::BadTradeNo(reason)) if reason.contains("6 to 32 characters")),
        "{short:?}"
    );
    assert!(matches!(
        world.create(&new("long-enough", 0)).await,
        Err(OrderError::NothingToPay)
    ));

    // Orders that use the default gateway.
    let at_default_gateway = |id| NewOrder {
        gateway: None,
        ..new(id, 1999)
    };
    let error = world.create(&at_default_gateway("o-1")).await.unwrap_err();
    assert!(
        error.to_string().contains("does not accept its ID as a trade number"),
        "{error}"
    );
    let valid = world.create(&at_default_gateway("order-1")).await.unwrap();
    let free = world.create(&at_default_gateway("order-2")).await.unwrap();

    // Payments that the shop inserts with SQL.
    let insert = |id: &OrderId, trade_no: &str| {
        format!(
            "insert into payments (order_id, gateway, trade_no, prepay) values ('{id}', 'wechat', {trade_no}, 'none')"
        )
    };
    for trade_no in ["'short'", "'a.b.c.d'", "'123456789012345678901234567890123'"] {
        assert_eq!(
            error_code_of(&world, &insert(&valid.id, trade_no)).await,
            INVALID_TRADE_NO,
            "{trade_no}"
        );
    }

    world
        .execute(&format!("update orders set amount_minor = 0 where id = '{}'", free.id))
        .await;
    assert_eq!(
        error_code_of(&world, &insert(&free.id, "'good-number'")).await,
        ZERO_AMOUNT
    );
    world.execute(&insert(&valid.id, "'good-number'")).await;

    // The audit reports an order that bypassed these checks before its deadline.
    let audit = world.audit_report().await;
    let check = audit.checks.iter().find(|check| check.name == "payable").unwrap();
    assert_eq!(check.violations, 1);
    assert_eq!(check.examples, [free.id.to_string()]);
    world.close().await;
}

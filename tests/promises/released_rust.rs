//! Source compatibility with released versions of `overdue-shop` and `overdue-order`, as a shop's service uses them.
//!
//! If this file stops compiling, restore the name or signature that it uses, and add the new one next to it.

use std::time::Duration;

use order::{Deadline, Heard, MoneyTold, OrderId, OrderStatus};
use shop::{Item, LogRow, NewOrder, Order, OrderError, OrderView, PaymentDecision, PaymentView, TimelineEntry};
use tests::World;
use time::OffsetDateTime;

use crate::remote_orders::id;

const HOUR: Duration = Duration::from_hours(1);

fn new_order(name: &str) -> NewOrder {
    let items = vec![Item {
        sku: "tea".to_owned(),
        quantity: 1,
    }];

    NewOrder {
        id: id(name),
        amount_minor: 1999,
        currency: "CNY".to_owned(),
        items,
        gateway: None,
        payment_timeout: HOUR,
    }
}

#[tokio::test]
async fn orders_are_created_and_changed_by_the_released_functions() {
    let world = World::without_broker().await;
    let a = id("a");
    let b = id("b");
    let c = id("c");
    let mut connection = world.connection().await;
    assert_eq!(shop::add_stock(&mut connection, "tea", 3).await.unwrap().available, 3);

    // Functions that take a connection.
    let Order { deadline, .. } = shop::create(&mut connection, &new_order("a")).await.unwrap();
    let later = |hours| Deadline::at(deadline.instant() + hours * HOUR);
    let extended = shop::extend(&mut connection, &a, later(1), "asked", None).await;
    assert_eq!(extended.unwrap(), later(1));

    shop::make_due(&mut connection, &a, "fraud", None).await.unwrap();
    shop::cancel(&mut connection, &a).await.unwrap();
    let reopened: Result<Order, _> = shop::reopen(&mut connection, &a, HOUR, "mistake", None).await;
    assert!(
        matches!(
            reopened,
            Err(OrderError::NotClosed {
                status: OrderStatus::Cancelled,
                ..
            })
        ),
        "{reopened:?}"
    );
    assert!(matches!(
        shop::pay(&mut connection, &a, Some("t-a")).await,
        Err(OrderError::NotPending { .. })
    ));

    // Functions that run in the caller's transaction.
    let mut transaction = world.pool.begin().await.unwrap();
    for name in ["b", "c"] {
        shop::create_in(&mut transaction, &new_order(name)).await.unwrap();
    }
    let extended = shop::extend_in(&mut transaction, &b, later(2), "asked", None).await;
    assert_eq!(extended.unwrap(), later(2));
    shop::pay_in(&mut transaction, &b, None).await.unwrap();
    shop::make_due_in(&mut transaction, &c, "fraud", None).await.unwrap();
    transaction.commit().await.unwrap();
    assert_eq!(shop::overdue_orders(&mut connection, 10).await.unwrap()[0].id, "c");

    // Operator decisions, which fail because no payment is waiting for one.
    let decision = PaymentDecision {
        payment: None,
        reason: "checked".to_owned(),
        operator: None,
    };
    for result in [
        shop::accept_payment(&mut connection, &c, &decision).await,
        shop::accept_payment_in(&mut connection, &c, &decision).await,
        shop::return_payment(&mut connection, &c, &decision).await,
        shop::return_payment_in(&mut connection, &c, &decision).await,
    ] {
        assert!(matches!(result, Err(OrderError::NoWaitingPayment(_))), "{result:?}");
    }

    shop::cancel_in(&mut connection, &c).await.unwrap();

    // Summaries.
    let counts = shop::counts(&mut connection, "").await.unwrap();
    assert_eq!(counts.paid, 1);
    assert_eq!(counts.cancelled, 2);
    assert_eq!(shop::summary(&mut connection, "").await.unwrap().counts, counts);
    assert_eq!(shop::timer_summary(&mut connection, "").await.unwrap().armed, 0);
    assert_eq!(
        shop::stock(&mut connection, "tea").await.unwrap(),
        shop::Stock {
            available: 2,
            reserved: 0
        }
    );

    drop(connection);
    world.close().await;
}

#[tokio::test]
async fn an_order_is_read_by_the_released_fields() {
    let world = World::without_broker().await;
    let order = id("a");
    let mut connection = world.connection().await;
    shop::add_stock(&mut connection, "tea", 1).await.unwrap();
    let created = shop::create(&mut connection, &new_order("a")).await.unwrap();

    shop::expect_payment(&mut connection, &order, "wechat").await.unwrap();
    shop::begin_prepay(&mut connection, &order, "wechat", None)
        .await
        .unwrap();
    shop::prepay_created(&mut connection, &order, "wechat", None)
        .await
        .unwrap();

    let OrderView {
        id,
        payment_deadline,
        has_deadline,
        payments,
        log,
        ..
    } = shop::show(&mut connection, &order).await.unwrap();

    // The annotations pin the released field types.
    let id: OrderId = id;
    let payment_deadline: OffsetDateTime = payment_deadline;
    assert_eq!(id, shop::stored_id(&mut connection, &order).await.unwrap());
    assert_eq!(payment_deadline, created.deadline.instant());
    assert!(has_deadline);

    let PaymentView {
        prepay,
        begun_at,
        paid_at,
        ask_at,
        ..
    } = &payments[0];
    assert_eq!(prepay, "created", "{payments:?}");
    assert!(paid_at.is_none(), "{payments:?}");
    assert!(ask_at > begun_at, "{payments:?}");

    let LogRow {
        at,
        from_status,
        to_status,
        ..
    } = &log[0];
    assert_eq!(from_status.as_deref(), None);
    assert_eq!(to_status, "pending");

    let timeline: Vec<TimelineEntry> = shop::timeline(&mut connection, &order).await.unwrap();
    assert_eq!(timeline[0].at, *at);
    assert_eq!(timeline[0].what, "created");
    assert_eq!(
        shop::orders_like(&mut connection, "a", 10).await.unwrap()[0].payment_deadline,
        payment_deadline
    );

    drop(connection);
    world.close().await;
}

#[test]
fn renamed_types_are_accepted_under_their_released_names() {
    let money = MoneyTold {
        transaction_id: None,
        amount: None,
        paid_at: None,
        said: Vec::new(),
    };
    let _: order::ReportedPayment = money;

    let reports: [Heard<'_>; 0] = [];
    assert_eq!(
        order::decide(None, &reports, OffsetDateTime::now_utc()),
        order::Decision::Unknown
    );
}

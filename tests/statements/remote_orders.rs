//! `upsert_orders.sql`: the rows that follow a shop's reports about its orders and their payments.

use database::Purpose;
use order::{Deadline, Money, OrderStatus, Prepay};
use store::{RemoteOrder, RemoteOrderTable, RemotePayment};
use tests::World;
use time::OffsetDateTime;

use crate::rows::{HOUR, arrange, id, orders, texts};

/// Returns the report of a pending order that agrees with its row.
async fn report(world: &World, order: &str, payments: &[RemotePayment]) -> RemoteOrder {
    let deadline = sqlx::query_scalar("select payment_deadline from orders where id = $1").bind(order);
    RemoteOrder {
        id: id(order),
        status: OrderStatus::Pending,
        deadline: Deadline::at(deadline.fetch_one(&world.pool).await.unwrap()),
        amount: Money {
            minor: 1999,
            currency: "CNY".into(),
        },
        created_at: None,
        payments: payments.to_vec(),
    }
}

/// Returns a payment that has the order's ID as its trade number.
fn at(gateway: &str) -> RemotePayment {
    RemotePayment {
        gateway: gateway.into(),
        trade_no: None,
        prepay: Prepay::Attempted,
        begun_at: None,
    }
}

fn begun_hours_ago(hours: u32) -> RemotePayment {
    RemotePayment {
        begun_at: Some(OffsetDateTime::now_utc() - hours * HOUR),
        ..at("wechat")
    }
}

fn extended(order: RemoteOrder) -> RemoteOrder {
    RemoteOrder {
        deadline: Deadline::at(order.deadline.instant() + HOUR),
        ..order
    }
}

async fn upsert(world: &World, reports: &[RemoteOrder]) {
    RemoteOrderTable::new(world.client(1, Purpose::Settle))
        .upsert(reports)
        .await
        .unwrap();
}

#[tokio::test]
async fn a_row_is_written_only_if_its_amount_currency_or_deadline_has_changed() {
    let world = World::without_broker().await;
    orders(&world, "same amount currency deadline", "pending", "1 hour").await;
    let version = texts(&world, "select distinct xmin::text from orders").await.remove(0);
    let reports = [
        report(&world, "same", &[]).await,
        RemoteOrder {
            amount: Money {
                minor: 5,
                currency: "CNY".into(),
            },
            ..report(&world, "amount", &[]).await
        },
        RemoteOrder {
            amount: Money {
                minor: 1999,
                currency: "USD".into(),
            },
            ..report(&world, "currency", &[]).await
        },
        extended(report(&world, "deadline", &[]).await),
    ];
    upsert(&world, &reports).await;
    let written = format!("select id from orders where xmin::text <> '{version}'");
    assert_eq!(texts(&world, &written).await, ["amount", "currency", "deadline"]);
    world.close().await;
}

#[tokio::test]
async fn a_payment_at_the_default_gateway_gets_a_row_only_if_it_cannot_be_assumed() {
    let world = World::without_broker().await;
    orders(&world, "plain begun ended not.accepted", "pending", "1 hour").await;
    arrange(
        &world,
        "insert into gateways (name, trade_nos, is_default, default_since)
         values ('wechat', '^[a-z]+$', true, now()), ('alipay', null, false, null);
         insert into payments (order_id, gateway, trade_no) values ('begun', 'alipay', 'begun'), ('ended', 'alipay', 'ended')",
    )
    .await;
    let reports = [
        report(&world, "plain", &[]).await,
        report(&world, "begun", &[]).await,
        RemoteOrder {
            status: OrderStatus::Cancelled,
            ..report(&world, "ended", &[]).await
        },
        report(&world, "not.accepted", &[]).await,
    ];
    upsert(&world, &reports).await;
    let added = "select order_id || ' ' || gateway from payments where gateway <> 'alipay'";
    assert_eq!(texts(&world, added).await, ["begun wechat", "not.accepted none"]);
    world.close().await;
}

#[tokio::test]
async fn an_open_payment_at_an_unknown_gateway_is_closed_when_the_shop_stops_reporting_it() {
    let world = World::without_broker().await;
    orders(
        &world,
        "dropped corrected repeated paid no-gateway known",
        "pending",
        "1 hour",
    )
    .await;
    arrange(
        &world,
        "insert into gateways (name) values ('wechat');
         insert into payments (order_id, gateway, trade_no)
         select id, case id when 'no-gateway' then 'none' when 'known' then 'wechat' else 'wehcat' end, id from orders;
         update payments set state = 'paid', transaction_id = 't-1' where order_id = 'paid'",
    )
    .await;
    let mut reports = vec![
        report(&world, "corrected", &[at("wechat")]).await,
        report(&world, "repeated", &[at("wehcat")]).await,
    ];
    for order in ["dropped", "paid", "no-gateway", "known"] {
        reports.push(report(&world, order, &[]).await);
    }
    upsert(&world, &reports).await;
    assert_eq!(
        texts(&world, "select order_id from payments where state = 'closed'").await,
        ["corrected", "dropped"]
    );
    world.close().await;
}

#[tokio::test]
async fn a_replaced_account_is_queried_for_payments_that_may_have_begun_at_it() {
    let world = World::without_broker().await;
    orders(&world, "before since unknown not-begun", "pending", "1 hour").await;
    let gateways =
        "insert into gateways (name, replaced_at) values ('wechat', null), ('wechat@1', now() - interval '2 hours')";
    arrange(&world, gateways).await;
    let reports = [
        report(&world, "before", &[begun_hours_ago(3)]).await,
        report(&world, "since", &[begun_hours_ago(1)]).await,
        report(&world, "unknown", &[at("wechat")]).await,
        report(
            &world,
            "not-begun",
            &[RemotePayment {
                prepay: Prepay::None,
                ..begun_hours_ago(3)
            }],
        )
        .await,
    ];
    upsert(&world, &reports).await;
    assert_eq!(
        texts(&world, "select order_id from payments where gateway = 'wechat@1'").await,
        ["before", "unknown"]
    );
    world.close().await;
}

#[tokio::test]
async fn a_payment_is_written_only_if_it_is_new_or_may_have_begun_again() {
    let world = World::without_broker().await;
    orders(
        &world,
        "same other-gateway other-trade begun-again extended no-gateway",
        "pending",
        "1 hour",
    )
    .await;
    arrange(
        &world,
        "insert into payments (order_id, gateway, trade_no, state, created_at)
         select id, case id when 'no-gateway' then 'none' else 'wechat' end, id, 'closed', now() - interval '2 hours' from orders",
    )
    .await;
    let version = texts(&world, "select distinct xmin::text from payments")
        .await
        .remove(0);
    let reports = [
        report(&world, "same", &[begun_hours_ago(3)]).await,
        report(&world, "other-gateway", &[at("alipay")]).await,
        report(
            &world,
            "other-trade",
            &[RemotePayment {
                trade_no: Some("second".into()),
                ..at("wechat")
            }],
        )
        .await,
        report(&world, "begun-again", &[begun_hours_ago(1)]).await,
        extended(report(&world, "extended", &[at("wechat")]).await),
        extended(report(&world, "no-gateway", &[at("none")]).await),
    ];
    upsert(&world, &reports).await;
    let written =
        format!("select concat_ws(' ', gateway, trade_no, state) from payments where xmin::text <> '{version}'");
    let expected = [
        "alipay other-gateway open",
        "wechat begun-again open",
        "wechat extended open",
        "wechat second open",
    ];
    assert_eq!(texts(&world, &written).await, expected);
    world.close().await;
}

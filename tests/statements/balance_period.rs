//! `balance.sql`: the sums are those of the period that the audit names.

use tests::World;
use time::macros::datetime;

use crate::rows::{arrange, insert_orders};

/// Returns a world with payments of 1, 2 and 4 fen. Only the first has no outcome.
async fn world_with_payments() -> World {
    let world = World::without_broker().await;
    let rows = "
        insert into received_payments (order_id, trade_no, transaction_id, gateway, account, currency,
                                       amount_minor, paid_at, outcome)
        select id, id, id, 'wechat', 'wechat', 'CNY', amount, at::timestamptz, outcome from (values
            ('lost', 1, '2024-03-01 00:00:00.7Z', null),
            ('before', 2, '2024-03-01 00:00:01.7Z', 'left_to_shop'),
            ('within', 4, '2024-03-01 00:00:02Z', 'left_to_shop')) cases (id, amount, at, outcome)";
    arrange(&world, rows).await;
    world
}

#[tokio::test]
async fn without_pruning_the_period_starts_with_the_first_start_or_an_earlier_payment() {
    let world = world_with_payments().await;

    for (first_start, since) in [
        ("2024-02-01Z", datetime!(2024-02-01 0:00 UTC)),
        ("2024-04-01Z", datetime!(2024-03-01 0:00 UTC)),
    ] {
        let register = format!(
            "delete from order_book;
             insert into order_book (is_elsewhere, registered_at) values (false, '{first_start}')"
        );
        arrange(&world, &register).await;

        let audit = world.audit_report().await;
        assert_eq!(audit.balance_period.since, since);
        assert_eq!(audit.balances[0].received_minor, 7);
    }
    world.close().await;
}

#[tokio::test]
async fn payments_before_the_cutoff_are_not_summed_but_still_need_an_outcome() {
    let world = world_with_payments().await;
    arrange(
        &world,
        "insert into order_policy (pruned_before) values ('2024-03-01 00:00:01.5Z')",
    )
    .await;

    let audit = world.audit_report().await;
    assert_eq!(audit.balance_period.since, datetime!(2024-03-01 0:00:02 UTC));
    assert_eq!(audit.balance_period.older_payments, 2);

    let balance = &audit.balances[0];
    assert_eq!((balance.payments, balance.received_minor), (1, 4));
    assert_eq!((balance.left_to_shop_minor, balance.remainder_minor), (4, 0));

    // The audit fails even if the gateway has no payment in the period.
    arrange(&world, "update order_policy set pruned_before = '2024-04-01Z'").await;
    let audit = world.audit_report().await;
    assert_eq!(audit.balances[0].examples, ["lost"]);
    assert!(!audit.clean);
    world.close().await;
}

#[tokio::test]
async fn a_payment_without_a_gateway_is_in_no_balance() {
    let world = World::without_broker().await;
    insert_orders(&world, "cash online", "paid", "-1 hour").await;
    let rows = "
        insert into payments (order_id, gateway, trade_no, state, transaction_id)
        values ('cash', 'none', 'cash', 'paid', 't-1'), ('online', 'wechat', 'online', 'paid', 't-2')";
    arrange(&world, rows).await;

    let audit = world.audit_report().await;

    let gateways: Vec<&str> = audit.balances.iter().map(|balance| balance.gateway.as_str()).collect();
    assert_eq!(gateways, ["wechat"]);
    world.close().await;
}

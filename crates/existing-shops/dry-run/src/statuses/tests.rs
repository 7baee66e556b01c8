use std::collections::HashMap;

use connector::{SampledOrder, StatusColumn};
use order::OrderId;
use shop_types::ShopStatus::{self, Closed, Paid, Pending, Unclassified};
use shop_types::Trade;
use store::orders::remote::KnownOrder;
use time::{Duration, OffsetDateTime};

use super::*;

/// Number of orders, their class, their value of `status`, and the gateway of their trade or "".
type Rows = (usize, ShopStatus, &'static str, &'static str);

/// Returns a sample whose newest rows come first, a minute apart. The close sets the status 4.
fn sample(rows: &[Rows]) -> Sample {
    let column = StatusColumn {
        name: "status".to_owned(),
        is_status: true,
        is_set_by_close: true,
        closed_value: Some("4".to_owned()),
    };

    let mut orders = Vec::new();
    for (_, status, value, gateway) in rows.iter().flat_map(|row| vec![*row; row.0]) {
        let number = orders.len().to_string();
        let trade = Trade {
            gateway: gateway.to_owned(),
            trade_no: number.clone(),
        };
        orders.push(SampledOrder {
            id: OrderId::new(&number).unwrap(),
            created_at: Some(OffsetDateTime::UNIX_EPOCH - Duration::minutes(number.parse().unwrap())),
            status,
            overlap: None,
            may_be_closed: value == "4",
            values: vec![value.to_owned()],
            trades: if gateway.is_empty() { Vec::new() } else { vec![trade] },
            is_free: false,
        });
    }

    Sample {
        columns: vec![column],
        orders,
    }
}

fn verdict(sample: &Sample) -> &'static str {
    let profile = Profile {
        defines_cancelled: true,
        unqueried_gateways: vec!["wallet".to_owned()],
        ..Profile::default()
    };
    let evidence = examine_sample(sample, &profile);

    match (evidence.failed.len(), evidence.not_verified.len()) {
        (0, 0) => "passed",
        (0, _) => "not verified",
        _ => "failed",
    }
}

fn all_known(sample: &Sample) -> HashMap<OrderId, KnownOrder> {
    sample
        .orders
        .iter()
        .map(|order| (order.id.clone(), KnownOrder::default()))
        .collect()
}

#[test]
fn trades_that_appear_only_with_the_payment_fail_from_twenty_unpaid_orders() {
    let paid = (10, Paid, "1", "stripe");
    let other_gateway = (30, Closed, "4", "wechat");

    for (rows, expected) in [
        (vec![paid, (1, Pending, "0", ""), (19, Closed, "4", "")], "failed"),
        (vec![paid, (19, Closed, "4", "")], "not verified"),
        (vec![paid, (30, Unclassified, "cod", "")], "not verified"),
        (
            vec![paid, (30, Closed, "4", ""), (1, Unclassified, "refunded", "stripe")],
            "failed",
        ),
        (vec![paid, (30, Closed, "4", ""), (1, Pending, "0", "stripe")], "passed"),
        (vec![(10, Paid, "1", "wallet"), (30, Closed, "4", "")], "passed"),
        (vec![paid, (2, Paid, "1", "wechat"), other_gateway], "failed"),
        (vec![paid, (200, Paid, "1", "wechat"), other_gateway], "not verified"),
    ] {
        assert_eq!(verdict(&sample(&rows)), expected, "{rows:?}");
    }
}

#[test]
fn a_status_that_contradicts_its_class_is_reported() {
    for (class, value, expected) in [
        (Pending, "wc-cancelled", "failed"),
        (Pending, "CanceledByUser", "failed"),
        (Pending, "已取消", "failed"),
        (Pending, "4", "failed"),
        (Pending, "shipped", "failed"),
        (Pending, "5", "not verified"),
        (Pending, "NOT_PAID", "not verified"),
        (Closed, "on_hold", "failed"),
        (Closed, "delivered", "failed"),
        (Closed, "expired", "passed"),
        (Closed, "unpaid_closed", "passed"),
        (Paid, "cancelled", "passed"),
        (Paid, "new", "not verified"),
        (Unclassified, "shipped", "not verified"),
        (Unclassified, "cancelled", "not verified"),
        (Unclassified, "draft", "passed"),
    ] {
        let rows = [(1, Pending, "0", ""), (1, Paid, "1", ""), (1, class, value, "")];
        assert_eq!(verdict(&sample(&rows)), expected, "{class:?} {value}");
    }
}

#[test]
fn the_amount_zero_fails_only_in_a_whole_class() {
    for (free, expected) in [
        (0..5, "failed"),
        (0..4, "not verified"),
        (5..10, "failed"),
        (5..9, "passed"),
        (10..15, "passed"),
    ] {
        let mut sample = sample(&[(5, Pending, "0", ""), (5, Paid, "1", ""), (5, Closed, "4", "")]);
        for order in &mut sample.orders[free.clone()] {
            order.is_free = true;
        }
        assert_eq!(verdict(&sample), expected, "{free:?}");
    }
}

#[test]
fn a_run_of_stray_orders_is_a_fault_unless_their_usual_share_explains_it() {
    let mostly_cash = [(1, Paid, "1", ""), (4, Unclassified, "cod", "")].repeat(20);
    let rarely_cash = [(9, Closed, "4", ""), (1, Unclassified, "cod", "")].repeat(10);

    for (run, earlier, is_fault) in [
        ((10, Unclassified, "renamed", ""), &Vec::new(), true),
        ((9, Unclassified, "renamed", ""), &rarely_cash, false),
        ((10, Unclassified, "renamed", ""), &mostly_cash, true),
        ((10, Closed, "renamed", ""), &rarely_cash, true),
        ((30, Closed, "4", ""), &rarely_cash, false),
        ((10, Unclassified, "cod", ""), &rarely_cash, true),
        ((30, Unclassified, "cod", ""), &mostly_cash, false),
        ((90, Unclassified, "cod", ""), &mostly_cash, true),
    ] {
        let sample = sample(&[&[run], &earlier[..]].concat());
        let expected = is_fault.then(|| StrayOrders {
            count: run.0,
            statuses: format!("status {}", run.2),
        });
        assert_eq!(StrayOrders::of(&sample, &all_known(&sample)), expected, "{run:?}");
    }
}

#[test]
fn drafts_and_orders_from_before_the_first_start_are_no_run() {
    let sample = sample(&[(20, Unclassified, "draft", ""), (1, Pending, "0", "")]);
    assert_eq!(StrayOrders::of(&sample, &HashMap::new()), None);

    let mut known = all_known(&sample);
    known.get_mut(&sample.orders[20].id).unwrap().waited_at = sample.orders[2].created_at;
    assert_eq!(StrayOrders::of(&sample, &known), None);
}

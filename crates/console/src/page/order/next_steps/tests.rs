//! Tests of the prediction of next steps.

use std::time::Duration;

use order::Lanes;
use shop::{OrderView, PaymentView};
use time::OffsetDateTime;

use super::{OrderRecords, RunningRoles, next_steps};
use crate::text::EN;

const RUNNING: RunningRoles = RunningRoles {
    relay: Some(true),
    worker: Some(true),
};

fn at(s: u64) -> OffsetDateTime {
    OffsetDateTime::UNIX_EPOCH + Duration::from_secs(1_700_000_000 + s)
}

fn order(status: &str, due_in_s: u64) -> OrderRecords {
    let order = OrderView {
        id: order::OrderId::new("A-1").unwrap(),
        status: status.to_owned(),
        amount_minor: 1,
        currency: "CNY".to_owned(),
        payment_deadline: at(due_in_s),
        has_deadline: true,
        overdue: false,
        created_at: at(0),
        paid_at: None,
        closed_at: None,
        transaction_id: None,
        payments: Vec::new(),
        items: Vec::new(),
        log: Vec::new(),
    };
    OrderRecords {
        order: Some(order),
        ..OrderRecords::default()
    }
}

/// Returns the steps with their times in seconds after `at(0)`.
fn steps(records: &OrderRecords, roles: RunningRoles, now: OffsetDateTime) -> Vec<(Option<i64>, String)> {
    let steps = next_steps(records, roles, &Lanes::standard(&[]), now, &EN).into_iter();
    steps
        .map(|step| (step.at.map(|at| at.unix_timestamp() - 1_700_000_000), step.text))
        .collect()
}

#[test]
fn a_pending_order_passes_its_lanes_and_is_then_due() {
    let order = order("pending", 1_800);
    let steps_at_start = steps(&order, RUNNING, at(1));
    let last: Vec<&str> = steps_at_start
        .iter()
        .rev()
        .take(3)
        .map(|(_, text)| text.as_str())
        .collect();
    assert_eq!(last, [EN.next_sweep, EN.next_due, EN.next_lane]);
    let times: Vec<i64> = steps_at_start.iter().filter_map(|(at, _)| *at).collect();
    assert!(
        times.is_sorted() && times.iter().all(|at| *at > 1),
        "{steps_at_start:?}"
    );
    let received = steps_at_start
        .iter()
        .find(|(_, text)| text == EN.next_lane)
        .unwrap()
        .0
        .unwrap();
    assert!(
        (1_780..1_800).contains(&received),
        "a worker receives it some seconds early: {received}"
    );
    assert_eq!(steps(&order, RUNNING, at(1_799)).len(), 2, "the worker holds it");
}

#[test]
fn steps_that_wait_for_a_process_come_first() {
    let in_outbox = OrderRecords {
        in_outbox: (1, 2),
        ..order("pending", 10)
    };
    let waiting = steps(
        &in_outbox,
        RunningRoles {
            relay: Some(false),
            ..RUNNING
        },
        at(1),
    );
    assert!(
        waiting[0].1 == EN.next_outbox && waiting[1].1.contains("2 events") && waiting[2].1 == EN.next_no_relay,
        "{waiting:?}"
    );
    let overdue = steps(
        &order("pending", 10),
        RunningRoles {
            worker: Some(false),
            ..RUNNING
        },
        at(20),
    );
    assert!(
        overdue[0].1.contains(EN.next_past_worker) && overdue[1].1 == EN.next_no_worker,
        "{overdue:?}"
    );
}

#[test]
fn a_closed_order_has_no_next_steps() {
    assert_eq!(
        steps(&order("closed", 10), RUNNING, at(20)),
        [(None, EN.next_nothing.to_owned())]
    );
}

#[test]
fn an_open_trade_is_queried_at_the_deadline_and_after_the_end_of_its_order() {
    for (status, expected_at, expected) in [
        ("pending", 10, "before the order closes"),
        ("paid", 70, "queried again"),
    ] {
        let mut records = order(status, 10);
        let payment = |state: &str| PaymentView {
            gateway: "wechat".to_owned(),
            trade_no: state.to_owned(),
            prepay: "created".to_owned(),
            state: state.to_owned(),
            transaction_id: None,
            refund: None,
            begun_at: at(0),
            paid_at: None,
            ask_at: at(70),
        };
        records.order.as_mut().unwrap().payments = vec![payment("closed"), payment("open")];
        let mut steps = steps(&records, RUNNING, at(9));
        steps.retain(|(_, text)| text.starts_with("Payment "));
        assert!(
            matches!(&steps[..], [(Some(at), text)] if *at == expected_at && text.contains(expected)),
            "{steps:?}"
        );
    }
}

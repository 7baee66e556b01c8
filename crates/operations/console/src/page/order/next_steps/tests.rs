//! Tests of the prediction of next steps.

use std::time::Duration;

use helpdesk::{Language, Locale};
use order::Lanes;
use shop::{OrderView, PaymentView};
use time::OffsetDateTime;

use super::{NextStep, OrderRecords, RunningRoles, next_steps};
use crate::text::order::Texts;

const EN: Texts = Texts::of(Language::English);

const RUNNING: RunningRoles = RunningRoles {
    relay: Some(true),
    worker: Some(true),
};

fn at(seconds: u64) -> OffsetDateTime {
    OffsetDateTime::UNIX_EPOCH + Duration::from_secs(1_700_000_000 + seconds)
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
        awaits_deadline: status == "pending",
        ..OrderRecords::default()
    }
}

fn predict(records: &OrderRecords, roles: RunningRoles, now: OffsetDateTime) -> Vec<NextStep> {
    next_steps(
        records,
        roles,
        &Lanes::standard(&[]),
        &Locale::of_machine(Language::English, now),
    )
}

#[test]
fn a_pending_order_passes_its_lanes_and_is_then_due() {
    let steps = predict(&order("pending", 1_800), RUNNING, at(1));

    let labels: Vec<&str> = steps.iter().map(|step| step.text.as_str()).collect();
    assert!(
        labels.ends_with(&[EN.next_lane(), EN.next_due(), EN.next_sweep()]),
        "{steps:?}"
    );

    let times: Vec<OffsetDateTime> = steps.iter().filter_map(|step| step.at).collect();
    assert!(times.is_sorted(), "{steps:?}");
    assert!(times.iter().all(|time| *time >= at(2)), "{steps:?}");

    let received = steps.iter().find(|step| step.text == EN.next_lane()).unwrap();
    assert!(
        (at(1_780)..at(1_800)).contains(&received.at.unwrap()),
        "a worker receives it some seconds early: {received:?}"
    );
}

#[test]
fn a_buffered_order_has_only_its_deadline_and_the_sweep_left() {
    let steps = predict(&order("pending", 1_800), RUNNING, at(1_799));

    assert_eq!(steps.len(), 2);
}

#[test]
fn steps_that_wait_for_a_relay_come_first() {
    let records = OrderRecords {
        outbox_timeouts: 1,
        outbox_events: 2,
        ..order("pending", 10)
    };
    let roles = RunningRoles {
        relay: Some(false),
        ..RUNNING
    };

    let steps = predict(&records, roles, at(1));

    assert_eq!(steps[0].text, EN.next_outbox());
    assert!(steps[1].text.contains(": 2"), "{steps:?}");
    assert_eq!(steps[2].text, EN.next_no_relay());
}

#[test]
fn no_close_is_predicted_for_an_order_that_does_not_await_its_deadline() {
    let records = OrderRecords {
        awaits_deadline: false,
        ..order("pending", 10)
    };

    assert_eq!(predict(&records, RUNNING, at(1)), []);
    assert_eq!(predict(&order("closed", 10), RUNNING, at(20)), []);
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

        let mut steps = predict(&records, RUNNING, at(9));
        steps.retain(|step| step.text.starts_with("Payment "));

        assert_eq!(steps.len(), 1, "{steps:?}");
        assert_eq!(steps[0].at, Some(at(expected_at)));
        assert!(steps[0].text.contains(expected), "{steps:?}");
    }
}

use database::ServerTime;

use super::*;
use crate::fakes::{id, now};

const WINDOW: Duration = Duration::from_millis(10);

fn message(body: &str) -> TimeoutMessage {
    TimeoutMessage::for_test("30m.payment", body.as_bytes())
}

fn batch_outcome(outcomes: impl IntoIterator<Item = (String, OrderOutcome)>) -> BatchOutcome<TimeoutId> {
    let mut settled = BatchOutcome::new(0, ServerTime::from(now()));
    settled.outcomes = outcomes
        .into_iter()
        .map(|(name, outcome)| (id(&name).into(), outcome))
        .collect();
    settled
}

fn deadline(in_ms: u64) -> Deadline {
    Deadline::at(now() + Duration::from_millis(in_ms))
}

fn attempts(made: u32) -> Attempts {
    Attempts {
        made,
        history: Vec::new(),
    }
}

#[test]
fn waiting_orders_with_close_deadlines_share_a_message() {
    let waits = [("a", 1_000), ("b", 1_008), ("c", 1_020), ("d", 60_000)];
    let outcomes = waits.map(|(name, in_ms)| (name.to_owned(), OrderOutcome::Waiting(deadline(in_ms))));
    let settled = batch_outcome(outcomes);

    let follow_ups = follow_ups(&[], &settled, Vec::new(), WINDOW, now());

    let groups: Vec<Vec<&str>> = follow_ups
        .iter()
        .map(|follow_up| match follow_up {
            FollowUp::Wait(orders) => orders.iter().map(|(id, _)| id.as_str()).collect(),
            _ => panic!("unexpected follow-up"),
        })
        .collect();
    assert_eq!(groups, [vec!["a", "b"], vec!["c"], vec!["d"]]);
}

#[test]
fn orders_are_handed_over_in_small_messages() {
    let handed_over = OrderOutcome::HandedOver {
        deadline: deadline(0),
        gateways: vec!["wechat".to_owned()],
    };
    let settled = batch_outcome((0..200).map(|number| (format!("o-{number}"), handed_over.clone())));

    let sizes: Vec<usize> = follow_ups(&[], &settled, Vec::new(), WINDOW, now())
        .iter()
        .map(|follow_up| match follow_up {
            FollowUp::HandOver(orders) => orders.len(),
            _ => panic!("unexpected follow-up"),
        })
        .collect();

    assert_eq!(sizes, [64, 64, 64, 8]);
}

#[test]
fn rechecks_share_a_message_only_if_their_attempts_and_back_off_match() {
    let at = |s| now() + Duration::from_secs(s);
    let recheck = |name: &str, made, not_before, back_off_s| Recheck {
        id: id(name),
        deadline: deadline(0),
        attempts: attempts(made),
        when: RetryTime {
            not_before,
            back_off: Duration::from_secs(back_off_s),
        },
    };

    let mut settled = batch_outcome([]);
    settled.rechecks = vec![
        recheck("a", 1, at(0), 2),
        recheck("b", 1, at(1), 2),
        recheck("c", 2, at(0), 2),
        recheck("d", 1, at(0), 0),
        recheck("e", 1, at(30), 2),
    ];

    let follow_ups = follow_ups(&[], &settled, Vec::new(), WINDOW, now());

    let mut groups: Vec<(Vec<&str>, u32, OffsetDateTime)> = Vec::new();
    for follow_up in &follow_ups {
        let FollowUp::Recheck { orders, attempts, when } = follow_up else {
            panic!("unexpected follow-up")
        };
        groups.push((
            orders.iter().map(|(id, _)| id.as_str()).collect(),
            attempts.made,
            when.not_before,
        ));
    }
    groups.sort();

    // The orders, attempts and earliest time of each message.
    let expected = [
        (vec!["a", "b"], 1, at(1)),
        (vec!["c"], 2, at(0)),
        (vec!["d"], 1, at(0)),
        (vec!["e"], 1, at(30)),
    ];
    assert_eq!(
        groups, expected,
        "orders of a message share its attempts and the latest time"
    );
}

#[test]
fn unsettled_orders_of_a_message_stay_together() {
    let reload = |made, in_s| OrderOutcome::ReloadLater {
        attempts: attempts(made),
        when: RetryTime::at(now() + Duration::from_secs(in_s)),
    };
    let settled = batch_outcome([
        ("a".to_owned(), reload(3, 5)),
        ("b".to_owned(), reload(3, 9)),
        ("c".to_owned(), OrderOutcome::Closed),
    ]);
    let body = r#"{"v":1,"orders":[{"id":"a"},{"id":"b"},{"id":"c"},{"id":"a"}]}"#;
    let messages = [message(body), message("c")];

    let follow_ups = follow_ups(
        &messages.iter().collect::<Vec<_>>(),
        &settled,
        Vec::new(),
        WINDOW,
        now(),
    );

    let [
        FollowUp::ReloadLater {
            orders, attempts, when, ..
        },
    ] = follow_ups.as_slice()
    else {
        panic!("{} follow-ups instead of one", follow_ups.len())
    };
    assert_eq!(
        orders,
        &[id("a").into(), id("b").into()],
        "each order once, without the closed one"
    );
    assert_eq!(attempts.made, 3);
    assert_eq!(*when, RetryTime::at(now() + Duration::from_secs(9)));
}

#[test]
fn an_order_inherits_neither_attempts_nor_a_needless_wait() {
    let later = RetryTime::at(now() + Duration::from_secs(15));
    let outcomes = [("a", 0, RetryTime::AT_ONCE), ("b", 0, later), ("c", 1, later)].map(|(name, made, when)| {
        let attempts = attempts(made);
        (name.to_owned(), OrderOutcome::ReloadLater { attempts, when })
    });
    let settled = batch_outcome(outcomes);
    let message = message(r#"{"v":1,"orders":[{"id":"a"},{"id":"b"},{"id":"c"}]}"#);

    assert_eq!(follow_ups(&[&message], &settled, Vec::new(), WINDOW, now()).len(), 3);
}

#[test]
fn parts_that_cannot_be_handled_are_parked_by_reason() {
    let parked = |reason: ParkReason| OrderOutcome::Parked {
        reason,
        detail: "why".to_owned(),
    };
    let settled = batch_outcome([
        ("a".to_owned(), parked(ParkReason::RefusedByDatabase)),
        ("b".to_owned(), OrderOutcome::Closed),
    ]);
    let mixed = r#"{"v":1,"orders":[{"id":"a"},{"id":"b"},{"id":"no\tid"},{"id":"a"}]}"#;
    let messages = [
        message(mixed),
        message("{"),
        message("b"),
        message("[[842317], {}]"),
        message(r#"["a", "a"]"#),
    ];

    let follow_ups = follow_ups(
        &messages.iter().collect::<Vec<_>>(),
        &settled,
        Vec::new(),
        WINDOW,
        now(),
    );

    let parts: Vec<(String, ParkReason)> = follow_ups
        .iter()
        .map(|follow_up| {
            let FollowUp::Park { part, reason, .. } = follow_up else {
                panic!("unexpected follow-up")
            };
            let part = match part {
                ParkedPart::Whole => "whole".to_owned(),
                ParkedPart::Entries(all) => all.iter().map(|json| json.get()).collect::<Vec<_>>().join(" "),
                ParkedPart::Orders(all) => all.iter().map(|id| id.as_str()).collect::<Vec<_>>().join(" "),
            };
            (part, *reason)
        })
        .collect();

    let expected = [
        (r#"{"id":"no\tid"}"#.to_owned(), ParkReason::IllegalOrderId),
        ("a".to_owned(), ParkReason::RefusedByDatabase),
        ("whole".to_owned(), ParkReason::NotJson),
        ("whole".to_owned(), ParkReason::MalformedEntry),
        ("whole".to_owned(), ParkReason::RefusedByDatabase),
    ];
    assert_eq!(parts, expected);
}

//! Plans for orders that the order store could not load.

use super::*;

#[test]
fn an_unknown_order_is_loaded_again_and_then_parked() {
    for (made, back_off_s) in [(0, 1), (3, 8)] {
        let plan = plan(OrderSource::PaymentQueue, &ItemReply::Unknown, made, None);
        let OrderOutcome::ReloadLater { attempts, when } = only_outcome(&plan) else {
            panic!("{plan:?}")
        };
        assert_eq!(attempts.made, made + 1);
        assert_eq!(
            when,
            &RetryTime {
                not_before: now(),
                back_off: Duration::from_secs(back_off_s)
            }
        );
    }

    assert_eq!(
        park_reason(&plan(OrderSource::PaymentQueue, &ItemReply::Unknown, 4, None)),
        ParkReason::UnknownOrder
    );
}

#[test]
fn an_unknown_order_that_was_paid_is_parked_immediately() {
    let paid = response(&overdue_at_gateway(), Verdict::Paid(receipt()));
    let plan = plan(OrderSource::GatewayQueue, &ItemReply::Unknown, 0, Some(paid));
    let OrderOutcome::Parked { detail, .. } = only_outcome(&plan) else {
        panic!("{plan:?}")
    };
    assert!(detail.contains("4200"), "the detail names the transaction: {detail}");
}

#[test]
fn a_locked_order_is_loaded_again_and_eventually_parked() {
    let locked = plan(
        OrderSource::PaymentQueue,
        &ItemReply::Locked("in use".to_owned()),
        1,
        None,
    );
    let OrderOutcome::ReloadLater { attempts, when } = only_outcome(&locked) else {
        panic!("{locked:?}")
    };
    assert_eq!(attempts.made, 2);
    assert_eq!(
        *when,
        RetryTime {
            not_before: now(),
            back_off: Duration::from_secs(2)
        }
    );

    let locked = plan(
        OrderSource::PaymentQueue,
        &ItemReply::Locked("in use".to_owned()),
        31,
        None,
    );
    assert_eq!(park_reason(&locked), ParkReason::StaysLocked);
}

#[test]
fn a_deferred_order_is_loaded_again_without_using_an_attempt() {
    let later = plan(OrderSource::PaymentQueue, &ItemReply::Later(MINUTE), 1, None);
    let OrderOutcome::ReloadLater { attempts, when } = only_outcome(&later) else {
        panic!("{later:?}")
    };
    assert_eq!(attempts.made, 1);
    assert_eq!(*when, RetryTime::at(now() + MINUTE));
}

#[test]
fn a_changed_order_is_loaded_again_in_the_same_batch() {
    assert_eq!(
        plan(OrderSource::PaymentQueue, &ItemReply::Changed, 0, None).reload,
        [id("1")]
    );
}

#[test]
fn an_unreadable_order_is_parked() {
    let unreadable = plan(
        OrderSource::PaymentQueue,
        &ItemReply::Rejected("no deadline".to_owned()),
        0,
        None,
    );
    assert_eq!(park_reason(&unreadable), ParkReason::UnreadableOrder);
}

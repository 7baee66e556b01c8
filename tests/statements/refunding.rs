//! The steps of a refund: its claim, the records for its verification, its progress, and retries.

use database::Purpose;
use store::money::{OperatorReason, RefundProgress, RefundStep, Refunds, Retry};
use support::rejection::Rejection;
use tests::World;

use crate::rows::{HOUR, arrange, assert_rows, insert_orders};

/// Inserts a refund of a late payment for each of these orders. Its number and transaction are named after the order.
async fn insert_refunds(world: &World, ids: &str) -> Refunds {
    let insert = format!(
        "insert into refunds (refund_no, order_id, gateway, trade_no, transaction_id,
                              amount_minor, currency, reason, next_attempt_at)
         select id, id, 'wechat', id, id, 1999, 'CNY', 'the order was closed before the payment arrived',
             now() - interval '1 minute'
         from unnest(string_to_array('{ids}', ' ')) id"
    );
    arrange(world, &insert).await;
    Refunds::new(world.client(1, Purpose::Settle))
}

/// Returns the sorted numbers of the claimed refunds.
async fn claim(refunds: &Refunds) -> Vec<String> {
    let claimed = refunds.claim(&["wechat".to_owned()], 100, HOUR).await.unwrap();

    let mut numbers: Vec<String> = claimed.into_iter().map(|refund| refund.refund_no).collect();
    numbers.sort();
    numbers
}

#[tokio::test]
async fn due_refund_is_claimed_once_and_only_for_configured_gateways() {
    let world = World::without_broker().await;
    let refunds = insert_refunds(&world, "due later other-gateway").await;
    let differences = "
        update refunds set next_attempt_at = now() + interval '1 hour' where refund_no = 'later';
        update refunds set gateway = 'alipay' where refund_no = 'other-gateway'";
    arrange(&world, differences).await;

    assert_eq!(claim(&refunds).await, ["due"]);
    assert!(claim(&refunds).await.is_empty());
    world.close().await;
}

/// Inserts a waiting refund, an entry, and refunds that need an operator for the reasons that their numbers name.
async fn insert_stopped_refunds(world: &World) -> Refunds {
    let ids =
        "waiting entry failed failed-then-held blocked held named reversed old-failed old-blocked old-reversed copy";
    let refunds = insert_refunds(world, ids).await;
    insert_orders(world, "named", "paid", "0").await;

    let held = RefundProgress::Held(OperatorReason::PaidAfterClose, "x".into());
    for (number, progress) in [
        ("failed", RefundProgress::Failed("x".into())),
        ("failed-then-held", RefundProgress::Failed("x".into())),
        ("copy", RefundProgress::Failed("x".into())),
        ("blocked", RefundProgress::Blocked("x".into())),
        ("reversed", RefundProgress::Reversed),
        ("held", held.clone()),
        ("named", held),
    ] {
        assert!(refunds.record(number, &progress).await.unwrap());
    }

    let rows = "
        update orders set transaction_id = id;
        update refunds set state = 'needs_person' where refund_no like 'old-%';
        update refunds set problem = 'the gateway cannot complete it' where refund_no = 'old-blocked';
        update refunds set obstacle = 'refund_reversed' where refund_no = 'old-reversed';
        update refunds set state = 'needs_person', kind = 'unmatched' where refund_no = 'entry';
        update refunds set gateway = 'alipay', failure = null where refund_no = 'copy';
        select overdue_stop_refunds('{alipay}', 'x');
        select overdue_revise_entry('failed-then-held', 'paid_after_close', null)";
    arrange(world, rows).await;
    refunds
}

#[tokio::test]
async fn retrying_all_skips_holds_and_final_failures() {
    let world = World::without_broker().await;
    let refunds = insert_stopped_refunds(&world).await;

    let result = refunds.retry_all().await.unwrap();

    assert_eq!((result.retried, result.skipped.len()), (3, 8));
    assert_eq!(claim(&refunds).await, ["failed", "old-failed", "waiting"]);
    world.close().await;
}

#[tokio::test]
async fn retrying_one_refund_overrides_only_the_hold_that_stopped_it() {
    let world = World::without_broker().await;
    let refunds = insert_stopped_refunds(&world).await;

    for (number, expected) in [
        ("held", Some(Retry::Overriding(OperatorReason::PaidAfterClose))),
        ("named", Some(Retry::Verified)),
        ("failed", Some(Retry::Verified)),
        ("failed-then-held", Some(Retry::Verified)),
        ("old-reversed", Some(Retry::Verified)),
        ("waiting", None),
        ("entry", None),
    ] {
        let outdated = Some(time::OffsetDateTime::UNIX_EPOCH);
        assert_eq!(refunds.retry_as_of(number, outdated).await.unwrap(), None, "{number}");
        assert_eq!(refunds.retry(number).await.unwrap(), expected, "{number}");
    }

    assert_rows(
        &world,
        "select refund_no from refunds where overridden_hold is not null",
        &["held"],
    )
    .await;
    world.close().await;
}

#[tokio::test]
async fn refund_that_needs_an_operator_can_only_succeed_and_success_is_final() {
    let world = World::without_broker().await;
    let refunds = insert_refunds(&world, "refund").await;

    let retry = RefundProgress::Again {
        step: RefundStep::Query,
        attempts: 1,
        problem: None,
        rejection: None,
        wait: HOUR,
    };
    let needs_operator = RefundProgress::Failed("gone".to_owned());
    let succeeded = RefundProgress::Succeeded(None);
    let try_record = async |progress: &RefundProgress| refunds.record("refund", progress).await.unwrap();

    assert!(try_record(&retry).await);

    assert!(try_record(&needs_operator).await);
    assert!(!try_record(&retry).await);

    assert!(try_record(&succeeded).await);
    assert!(!try_record(&succeeded).await);
    assert!(!try_record(&retry).await);

    assert_rows(&world, "select event from outbox", &["payment.refunded"]).await;
    world.close().await;
}

#[tokio::test]
async fn a_refund_has_the_rejection_of_its_last_attempt() {
    let world = World::without_broker().await;
    let refunds = insert_refunds(&world, "refund").await;

    for rejection in Rejection::ALL.map(Some).into_iter().chain([None]) {
        let retry = RefundProgress::Again {
            step: RefundStep::Request,
            attempts: 1,
            problem: None,
            rejection,
            wait: HOUR,
        };
        refunds.record("refund", &retry).await.unwrap();

        assert_eq!(refunds.get("refund").await.unwrap().unwrap().rejection(), rejection);
    }
    world.close().await;
}

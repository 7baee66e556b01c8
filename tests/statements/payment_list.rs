//! `payment_list.sql` and `traced_payments.sql`: the payments that an export lists.

use std::time::Duration;

use database::Purpose;
use store::StoreError;
use store::money::{CurrentOutcome, PaymentFilter};
use tests::World;
use time::macros::datetime;

use crate::rows::arrange;

/// Returns the order of each listed payment, with `!` if it has a refund number.
async fn list(world: &World, filter: &PaymentFilter) -> Vec<String> {
    let mut listed = Vec::new();
    store::money::list_payments(&world.client(1, Purpose::Shop), filter, Duration::ZERO, |payment| {
        listed.push(payment.order_id + if payment.refund_no.is_some() { "!" } else { "" });
        Ok::<_, StoreError>(())
    })
    .await
    .unwrap();
    listed
}

#[tokio::test]
async fn payments_are_selected_by_time_and_outcome_and_name_only_a_refund_that_was_made() {
    let world = World::without_broker().await;
    let rows = "
        insert into refunds (order_id, created_at, resolution, refund_no, trade_no, transaction_id,
                             kind, cause, gateway, amount_minor, currency, reason, state, succeeded_at)
        select id, at::timestamptz, resolution, id, id, id, 'refund', 'late', 'wechat', 1999, 'CNY', 'x', 'succeeded', now()
        from (values ('refunded', '2024-03-01Z', null), ('resolved', '2024-03-02Z', 'resolved')) cases (id, at, resolution)";
    arrange(&world, rows).await;

    let second_day = Some(datetime!(2024-03-02 0:00 UTC));
    for (since, until, outcomes, expected) in [
        (None, None, vec![], &["refunded!", "resolved"][..]),
        (second_day, None, vec![], &["resolved"]),
        (None, second_day, vec![], &["refunded!"]),
        (None, None, vec![CurrentOutcome::LeftToShop], &["resolved"]),
    ] {
        assert_eq!(list(&world, &PaymentFilter { outcomes, since, until }).await, expected);
    }
    world.close().await;
}

//! The statements that schedule refunds and reviews change nothing while the database's clock is wrong.

use tests::World;

use crate::rows::{arrange, execute_file, query_strings};

#[tokio::test]
async fn refunds_and_reviews_are_scheduled_only_if_the_clocks_agree() {
    let world = World::without_broker().await;
    let rows = "
        insert into refunds (refund_no, order_id, trade_no, state, succeeded_at, recheck_at, created_at,
                             kind, cause, gateway, transaction_id, amount_minor, currency, reason)
        select state, state, state, state, case state when 'succeeded' then now() end, now(), now() - interval '1 hour',
               'refund', 'late', 'wechat', state, 1999, 'CNY', 'x'
        from unnest(array['requested', 'succeeded', 'needs_person']) state;
        insert into group_reviews (order_id) values ('a')";
    arrange(&world, rows).await;
    let all_rows = "select r::text from refunds r union all select g::text from group_reviews g";

    for (file, arguments) in [
        ("refunds/claim_refunds.sql", "'{wechat}', 10, 60, TIMES"),
        ("follow_ups/claim_confirmations.sql", "'wechat', 10, 60, TIMES"),
        ("follow_ups/claim_rechecks.sql", "10, TIMES"),
        ("group/claim_reviews.sql", "'{wechat}', 10, 10, TIMES"),
        (
            "refunds/record_refund.sql",
            "'requested', 'processing', 1, null, 60, null, TIMES, null, null, null",
        ),
    ] {
        for (times, is_changed) in [
            ("'{2000-01-01Z, 2000-01-02Z}'", false),
            ("'{-infinity, infinity}'", true),
        ] {
            let before = query_strings(&world, all_rows).await;

            execute_file(&world, &format!("money/{file}"), &arguments.replace("TIMES", times)).await;

            assert_eq!(
                query_strings(&world, all_rows).await != before,
                is_changed,
                "{file} {times}"
            );
        }
    }
    world.close().await;
}

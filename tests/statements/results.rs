//! `results.sql` and `tidy.sql`: the totals on the console's start page.

use console::queries::Results;
use database::Purpose;
use store::monitoring::{AmountTotals, Processes};
use store::orders::Actor;
use tests::World;
use time::{Duration, OffsetDateTime};

use crate::rows::{arrange, assert_rows, id, insert_orders};

async fn results(world: &World, days: i64) -> Results {
    let start = OffsetDateTime::now_utc() - Duration::days(days);
    console::queries::results_since(&world.client(1, Purpose::Shop), start)
        .await
        .unwrap()
}

async fn close(world: &World, ids: &str) {
    let ids: Vec<_> = ids.split(' ').map(id).collect();
    world
        .direct_close()
        .close_due(&ids, &Actor::on_timeout("worker"), None)
        .await
        .unwrap();
}

fn totals(count: u64, amounts: &[(&str, i64)]) -> AmountTotals {
    let amounts_minor = amounts
        .iter()
        .map(|&(currency, minor)| (currency.to_owned(), minor))
        .collect();
    AmountTotals { count, amounts_minor }
}

#[tokio::test]
async fn each_close_counts_once_also_after_its_order_is_deleted_and_the_totals_are_merged() {
    let world = World::without_broker().await;
    insert_orders(&world, "a b yen no-amount", "pending", "-1 minute").await;
    insert_orders(&world, "early", "pending", "1 hour").await;
    let amounts = "
        alter table orders alter amount_minor drop not null;
        update orders set amount_minor = case when id <> 'no-amount' then 100 end,
                          currency = case id when 'yen' then 'JPY' else 'CNY' end";
    arrange(&world, amounts).await;

    close(&world, "a early").await;
    arrange(&world, "update orders set status = 'pending', closed_at = null").await;
    close(&world, "a b yen no-amount").await;

    let expected = totals(4, &[("CNY", 200), ("JPY", 100)]);
    assert_eq!(results(&world, 1).await.closed.totals, expected);

    let later = "
        delete from orders;
        update close_totals set minute = minute - interval '1 hour';
        insert into close_totals values (now() - interval '32 days', 'EUR', 0, 1, 1)";
    arrange(&world, later).await;
    Processes::new(world.client(1, Purpose::Shop)).tidy().await.unwrap();

    assert_eq!(results(&world, 40).await.closed.totals, expected);
    let unmerged = "select minute from close_totals where backend_pid <> 0 or extract(minute from minute) % 15 <> 0";
    assert_rows(&world, unmerged, &[]).await;
    world.close().await;
}

#[tokio::test]
async fn only_completed_refunds_by_overdue_count() {
    let world = World::without_broker().await;
    let rows = "
        insert into refunds (refund_no, kind, state, resolution, succeeded_at, order_id, trade_no, transaction_id,
                             gateway, amount_minor, currency, reason)
        select *, number, number, number, 'wechat', 1999, 'CNY', 'late' from (values
            ('refunded', 'refund', 'succeeded', null, now()),
            ('old', 'refund', 'succeeded', null, now() - interval '2 days'),
            ('under-way', 'refund', 'processing', null, null),
            ('by-hand', 'refund', 'succeeded', 'resolved', now()),
            ('kept', 'unmatched', 'succeeded', 'accepted', now())
        ) cases (number, kind, state, resolution, succeeded_at);
        insert into recovery_totals values (now(), 'EUR', 2, 7), (now() - interval '2 days', 'EUR', 1, 1)";
    arrange(&world, rows).await;

    let day = results(&world, 1).await;

    assert_eq!(day.refunded.totals, totals(1, &[("CNY", 1999)]));
    assert_eq!(day.recovered.totals, totals(2, &[("EUR", 7)]));
    world.close().await;
}

#[tokio::test]
async fn a_period_is_incomplete_if_an_older_program_has_worked_in_it() {
    let world = World::without_broker().await;
    let rows = "
        insert into process_minutes (minute, process, late, paid, has_close_totals)
        select date_trunc('minute', now()) - age::interval, gen_random_uuid(), '{1}', 1, is_new
        from (values ('2 days', false), ('2 days', true), ('1 hour', true)) cases (age, is_new)";
    arrange(&world, rows).await;
    assert!(results(&world, 3).await.closed.incomplete_before.is_some());

    store::monitoring::record_minute(&world.client(1, Purpose::Shop))
        .await
        .unwrap();
    arrange(&world, "delete from process_minutes").await;

    let longer = results(&world, 3).await;
    assert!(longer.closed.incomplete_before.is_some() && longer.recovered.incomplete_before.is_some());
    assert_eq!(results(&world, 1).await, Results::default());
    world.close().await;
}

#[tokio::test]
async fn an_order_whose_currency_is_no_code_closes_and_counts_without_an_amount() {
    let world = World::without_broker().await;
    insert_orders(&world, "a", "pending", "-1 minute").await;
    let as_in_a_view = "alter table orders drop constraint orders_currency_check; update orders set currency = 'yuan'";
    arrange(&world, as_in_a_view).await;

    close(&world, "a").await;

    assert_eq!(results(&world, 1).await.closed.totals, totals(1, &[]));
    world.close().await;
}

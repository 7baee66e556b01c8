//! The charts on the system page, and the totals per minute that they show.

use std::time::Duration;

use database::Purpose;
use store::monitoring::{Lateness, Processes};
use tests::{World, eventually};

use super::stage::{TestConsole, between, park_messages};

// The table below the charts has the columns closed, paid, p50, p99, max, parked and outbox.
const CLOSED: usize = 0;
const PAID: usize = 1;
const P99: usize = 3;
const PARKED: usize = 5;
const OUTBOX: usize = 6;

/// Returns the rows of the table below the charts, newest first, without their times.
fn chart_rows(page: &str) -> Vec<Vec<String>> {
    let table = between(page, "class=\"values\"", "</table>");
    table.split("<th scope=\"row\">").skip(1).map(cells).collect()
}

fn cells(row: &str) -> Vec<String> {
    row.split("<td>")
        .skip(1)
        .map(|cell| cell.split('<').next().unwrap().to_owned())
        .collect()
}

fn column_sum(rows: &[Vec<String>], column: usize) -> u32 {
    rows.iter().filter_map(|row| row[column].parse::<u32>().ok()).sum()
}

#[tokio::test(flavor = "multi_thread")]
async fn charts_show_closes_payments_and_backlogs_of_all_processes() {
    let world = World::new().await;
    world.add_stock("tea", 50).await;
    park_messages(&world, 2, "x").await;
    for _ in 0..7 {
        world.overdue_order("tea").await;
    }
    for _ in 0..3 {
        let order = world.create_order("tea", Duration::from_secs(3600)).await;
        world.pay(&order.id, None).await.unwrap();
    }
    let parked_rows = "6"; // Two messages for each of three reasons.
    let outbox_rows = world.query_i64("select count(*) from outbox").await.to_string();

    let console = TestConsole::start_console_only(&world).await;
    eventually("the backlogs are shown, although only a console runs", async || {
        chart_rows(&console.page("/console/system").await)
            .iter()
            .any(|row| row[PARKED] == parked_rows && row[OUTBOX] == outbox_rows)
    })
    .await;

    let processes = ["relay", "worker", "worker"].map(|role| world.start(&["run", "--only", role]));
    eventually("the closes and payments are shown", async || {
        let rows = chart_rows(&console.page("/console/system").await);
        let covers_an_hour = rows.len() == 61;
        let shows_lateness = rows.iter().any(|row| row[P99] != "–");
        column_sum(&rows, CLOSED) == 7 && column_sum(&rows, PAID) == 3 && covers_an_hour && shows_lateness
    })
    .await;

    console.wait_for_text("/console", "class=\"figure\">7<").await;
    assert!(!console.page("/console").await.contains("older version"));

    for process in processes {
        process.kill().await;
    }

    console.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn day_and_month_charts_aggregate_minutes_which_are_kept_for_31_days() {
    let world = World::without_topology(&[]).await;

    // Twenty minutes from a full hour on. In the first ten, 100 orders close per minute, counted in the histogram
    // `late`: 98 in the bucket up to 10 ms, and two in the bucket up to 1 s. Minute `n` has `n` payments.
    // Three more minutes have 3,600 payments each: 30 days ago, 32 days ago, and tomorrow.
    let insert = "
        insert into minute_totals (minute, late, late_max_ms, paid, parked_messages, outbox_rows)
        select date_trunc('hour', now(), 'UTC') - interval '3 hours' + n * interval '1 minute',
               case when n < 10 then '{98, 0, 0, 0, 0, 0, 2}' else '{}' end::bigint[],
               case when n < 10 then 900 + n else 0 end,
               n, n, 100001
        from generate_series(0, 19) n;

        insert into minute_totals (minute, paid)
        select now() - days * interval '1 day', 3600 from unnest('{30, 32, -1}'::int[]) days;

        insert into recovery_totals (minute, currency, payments, amount_minor)
        select minute, currency, 2, 150 from minute_totals, unnest('{CNY, JPY}'::text[]) currency";
    world.execute(insert).await;
    let console = TestConsole::start_console_only(&world).await;

    // The day has a row per ten minutes.
    let day = chart_rows(&console.page("/console/system?period=day").await);
    assert_eq!(day.len(), 145);
    let start = day.iter().position(|row| row[PARKED] == "19").unwrap();
    let second_ten_minutes = &day[start];
    let first_ten_minutes = &day[start + 1];
    let without_data = &day[start + 2];
    assert_eq!(
        second_ten_minutes,
        &["0", "14.5", "–", "–", "–", "19", "100,000 or more"]
    );
    assert_eq!(
        first_ten_minutes,
        &["100", "4.5", "10 ms", "909 ms", "909 ms", "9", "100,000 or more"]
    );
    assert_eq!(without_data.concat(), "–".repeat(7));

    // The month has a row per six hours, in which 3,600 payments average 10 per minute.
    let month = chart_rows(&console.page("/console/system?period=month").await);
    assert_eq!(month.iter().filter(|row| row[PAID] == "10").count(), 1, "{month:?}");

    // Recovered payments are summed up per currency over the 21 minutes of the month.
    let page = console.page("/console/system?period=month").await;
    assert!(page.contains("84 (31.50 CNY + 3,150 JPY)"), "{page}");
    console.stop().await;

    // The cleanup deletes the minute that is 32 days old.
    Processes::new(world.client(1, Purpose::Shop)).tidy().await.unwrap();
    let old_minutes = "select count(*) from minute_totals where paid = 3600 and minute < now()";
    assert_eq!(world.query_i64(old_minutes).await, 1);
    assert_eq!(
        world
            .query_i64("select count(distinct minute) from recovery_totals")
            .await,
        22
    );

    world.close().await;
}

/// Inserts the counts of two processes for each minute in a comma-separated list. Their lateness histograms are
/// `[7, 1]` and `[8, 1]`, with maximums of 7 and 8 ms, and each has 5 payments.
/// From 20 minutes ago backwards, `paid` is null, as older versions write it.
fn insert_process_minutes_sql(minutes_ago: &str) -> String {
    format!(
        "insert into process_minutes (minute, process, late, late_max_ms, paid)
         select date_trunc('minute', now()) - m * interval '1 minute', gen_random_uuid(), array[n, 1], n,
                case when m < 20 then 5 end
         from unnest('{{{minutes_ago}}}'::int[]) m, generate_series(7, 8) n"
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn each_minute_counts_once_before_and_after_aggregation() {
    let world = World::without_broker().await;
    let client = world.client(1, Purpose::Shop);
    let paid_per_minute = async || {
        let mut totals = store::monitoring::totals(&client, Duration::from_mins(1), 60)
            .await
            .unwrap();
        totals.retain(|minute| minute.lateness.count() > 0);
        let lateness = Lateness {
            counts: vec![15, 2],
            max: Duration::from_millis(8),
        };
        assert!(totals.iter().all(|minute| minute.lateness == lateness), "{totals:?}");
        totals.iter().map(|minute| minute.paid).collect::<Vec<_>>()
    };

    // No minute is aggregated yet.
    world.execute(&insert_process_minutes_sql("30, 11, 10")).await;
    assert_eq!(paid_per_minute().await, [None, Some(10), Some(10)]);

    // An aggregation ten minutes ago covered minute 30, but not yet 11 and 10. Three more minutes have followed.
    let aggregated = "
        insert into minute_totals (minute, late, late_max_ms, outbox_rows)
        select minute, case when minute < now() - interval '20 minutes' then '{15, 2}' else '{}' end::bigint[],
               8 as late_max_ms, 5 as outbox_rows
        from process_minutes group by minute";
    let recent = insert_process_minutes_sql("2, 1, 0");
    world.execute(&format!("{aggregated}; {recent}")).await;
    let expected = [None, Some(10), Some(10), Some(10), Some(10), Some(10)];
    assert_eq!(paid_per_minute().await, expected);

    // Aggregating, even twice, does not change the totals.
    for _ in 0..2 {
        assert!(store::monitoring::record_minute(&client).await.unwrap() <= Duration::from_mins(1));
        assert_eq!(paid_per_minute().await, expected);
    }

    // Only the last two minutes still depend on the rows per process.
    let delete_aggregated = "
        delete from process_minutes where minute < (select max(minute) - interval '1 minute' from process_minutes)";
    world.execute(delete_aggregated).await;
    assert_eq!(paid_per_minute().await, expected);
    let backlogs = "select count(*) from minute_totals where outbox_rows = 5";
    assert_eq!(world.query_i64(backlogs).await, 3, "backlogs stay");

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn counting_backlogs_times_out_on_a_locked_table() {
    let world = World::without_broker().await;
    let mut locked = world.pool.begin().await.unwrap();
    sqlx::raw_sql("lock table parked in access exclusive mode")
        .execute(&mut *locked)
        .await
        .unwrap();

    let error = store::monitoring::record_minute(&world.client(1, Purpose::Shop))
        .await
        .unwrap_err()
        .to_string();
    assert!(error.contains("lock timeout"), "{error}");

    locked.rollback().await.unwrap();
    world.close().await;
}

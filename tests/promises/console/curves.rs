//! The curves on the first page, and the totals per minute behind them.

use std::time::Duration;

use database::Purpose;
use store::{Lateness, Processes};
use tests::{World, eventually};

use super::stage::{Stage, park};

/// Returns the rows of the table of values, the newest first, each without its time.
fn values(page: &str) -> Vec<Vec<String>> {
    let table = page
        .split_once("class=\"values\"")
        .unwrap_or_else(|| panic!("{page}"))
        .1
        .split("</table>")
        .next();
    let cells = |row: &str| {
        row.split("<td>")
            .skip(1)
            .map(|cell| cell.split('<').next().unwrap().to_owned())
            .collect()
    };
    table.unwrap().split("<th scope=\"row\">").skip(1).map(cells).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn closes_payments_and_backlogs_of_all_processes_are_in_the_curves() {
    let world = World::new().await;
    world.add_stock("tea", 50).await;
    park(&world, 2, "x").await;
    for _ in 0..7 {
        world.overdue_order("tea").await;
    }
    for _ in 0..3 {
        world
            .pay(&world.create_order("tea", Duration::from_secs(3600)).await.id, None)
            .await
            .unwrap();
    }
    let waiting = world.query_i64("select count(*) from outbox").await.to_string();
    let stage = Stage::with(&world, &["run", "--only", "console"], &[]).await;
    eventually("the backlogs are shown, although only a console runs", async || {
        values(&stage.page("/console").await)
            .iter()
            .any(|row| row[5] == "6" && row[6] == waiting)
    })
    .await;
    let others = ["relay", "worker", "worker"].map(|role| world.start(&["run", "--only", role]));
    eventually("the closes and payments are shown", async || {
        let rows = values(&stage.page("/console").await);
        let sum = |column: usize| {
            rows.iter()
                .filter_map(|row| row[column].parse::<u32>().ok())
                .sum::<u32>()
        };
        (sum(0), sum(1), rows.len()) == (7, 3, 61) && rows.iter().any(|row| row[3] != "–")
    })
    .await;
    for process in others {
        process.kill().await;
    }
    stage.end().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_day_and_a_month_sum_up_their_minutes_which_are_kept_for_31_days() {
    let world = World::without_topology(&[]).await;
    // Twenty minutes from a full hour on: in the first ten, 100 orders per minute close, two of them late.
    let insert = "insert into minute_totals
         select date_trunc('hour', now(), 'UTC') - interval '3 hours' + n * interval '1 minute',
                case when n < 10 then '{98, 0, 0, 0, 0, 0, 2}' else '{}' end::bigint[], case when n < 10 then 900 + n else 0 end, n, n, 100001
         from generate_series(0, 19) n;
         insert into minute_totals (minute, paid) select now() - days * interval '1 day', 3600 from unnest('{30, 32, -1}'::int[]) days";
    world.execute(insert).await;
    let stage = Stage::with(&world, &["run", "--only", "console"], &[]).await;
    let day = values(&stage.page("/console?period=day").await);
    let stopped = day
        .iter()
        .position(|row| row[5] == "19")
        .expect("the second ten minutes");
    assert_eq!(day[stopped], ["0", "14.5", "–", "–", "–", "19", "100,000 or more"]);
    assert_eq!(
        day[stopped + 1],
        ["100", "4.5", "10 ms", "909 ms", "909 ms", "9", "100,000 or more"]
    );
    assert_eq!((day.len(), day[stopped + 2].concat()), (145, "–".repeat(7)));
    let month = values(&stage.page("/console?period=month").await);
    assert_eq!(month.iter().filter(|row| row[1] == "10").count(), 1, "{month:?}");
    stage.end().await;
    Processes::new(world.client(1, Purpose::Shop)).tidy().await.unwrap();
    assert_eq!(
        world
            .query_i64("select count(*) from minute_totals where paid = 3600 and minute < now()")
            .await,
        1
    );
    world.close().await;
}

/// The rows without paid orders are as a process of an earlier version writes them.
#[tokio::test(flavor = "multi_thread")]
async fn the_work_of_a_minute_counts_once_before_and_after_it_is_summed_up() {
    let world = World::without_broker().await;
    let client = world.client(1, Purpose::Shop);
    let work = |minutes_ago: &str| {
        format!(
            "insert into process_minutes (minute, process, late, late_max_ms, paid)
             select date_trunc('minute', now()) - m * interval '1 minute', gen_random_uuid(), array[n, 1], n, case when m < 20 then 5 end
             from unnest('{{{minutes_ago}}}'::int[]) m, generate_series(7, 8) n"
        )
    };
    let shown = async || {
        let mut totals = store::totals(&client, Duration::from_mins(1), 60).await.unwrap();
        totals.retain(|minute| minute.lateness.count() > 0);
        let late = Lateness {
            counts: vec![15, 2],
            max: Duration::from_millis(8),
        };
        assert!(totals.iter().all(|minute| minute.lateness == late), "{totals:?}");
        totals.iter().map(|minute| minute.paid).collect::<Vec<_>>()
    };
    // A process last ran ten minutes ago, when the minutes 11 and 10 were not summed up yet.
    world.execute(&work("30, 11, 10")).await;
    assert_eq!(shown().await, [None, Some(10), Some(10)]);
    let earlier = "insert into minute_totals (minute, late, late_max_ms, outbox_rows)
                   select minute, case when minute < now() - interval '20 minutes' then '{15, 2}' else '{}' end::bigint[], 8, 5
                   from process_minutes group by minute";
    world.execute(&format!("{earlier}; {}", work("2, 1, 0"))).await;
    let all = [None, Some(10), Some(10), Some(10), Some(10), Some(10)];
    assert_eq!(shown().await, all);
    for _ in 0..2 {
        assert!(store::record_minute(&client).await.unwrap() <= Duration::from_mins(1));
        assert_eq!(shown().await, all);
    }
    world.execute("delete from process_minutes where minute < (select max(minute) - interval '1 minute' from process_minutes)").await;
    assert_eq!(shown().await, all);
    assert_eq!(
        world
            .query_i64("select count(*) from minute_totals where outbox_rows = 5")
            .await,
        3,
        "backlogs stay"
    );
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_locked_table_does_not_hold_up_the_process_that_counts_it() {
    let world = World::without_broker().await;
    let mut locked = world.pool.begin().await.unwrap();
    sqlx::raw_sql("lock table parked in access exclusive mode")
        .execute(&mut *locked)
        .await
        .unwrap();
    let refusal = store::record_minute(&world.client(1, Purpose::Shop))
        .await
        .unwrap_err()
        .to_string();
    assert!(refusal.contains("lock timeout"), "{refusal}");
    locked.rollback().await.unwrap();
    world.close().await;
}

//! The curves on the first page, and the totals per minute behind them.

use std::time::Duration;

use database::Purpose;
use store::{Count, Processes};
use tests::{World, eventually};

use super::stage::{Stage, park};

/// Returns the rows of the table of values, the newest first, each without its time.
fn values(page: &str) -> Vec<Vec<String>> {
    let table = page.split_once("class=\"values\"").unwrap_or_else(|| panic!("{page}")).1.split("</table>").next();
    let cells = |row: &str| row.split("<td>").skip(1).map(|cell| cell.split('<').next().unwrap().to_owned()).collect();
    table.unwrap().split("<th scope=\"row\">").skip(1).map(cells).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn closes_payments_and_backlogs_of_all_processes_are_in_the_curves() {
    let world = World::new().await;
    world.stock("tea", 50).await;
    park(&world, 2, "x").await;
    for _ in 0..7 {
        world.overdue_order("tea").await;
    }
    for _ in 0..3 {
        world.pay(&world.order("tea", Duration::from_secs(3600)).await.id, None).await.unwrap();
    }
    let waiting = world.number("select count(*) from outbox").await.to_string();
    let stage = Stage::with(&world, &["run", "--only", "console"], &[]).await;
    eventually("the backlogs are shown, although only a console runs", async || {
        values(&stage.page("/console").await).iter().any(|row| row[5] == "6" && row[6] == waiting)
    })
    .await;
    let others = ["relay", "worker", "worker"].map(|role| world.start(&["run", "--only", role]));
    eventually("the closes and payments are shown", async || {
        let rows = values(&stage.page("/console").await);
        let sum = |column: usize| rows.iter().filter_map(|row| row[column].parse::<u32>().ok()).sum::<u32>();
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
    let world = World::bare(&[]).await;
    // Twenty minutes from a full hour on: in the first ten, 100 orders per minute close, two of them late.
    let insert = "insert into minute_totals
         select date_trunc('hour', now(), 'UTC') - interval '3 hours' + n * interval '1 minute',
                case when n < 10 then '{98, 0, 0, 0, 0, 0, 2}' else '{}' end::bigint[], case when n < 10 then 900 + n else 0 end, n, n, 100001
         from generate_series(0, 19) n;
         insert into minute_totals (minute, paid) select now() - days * interval '1 day', 3600 from unnest('{30, 32, -1}'::int[]) days";
    world.execute(insert).await;
    let stage = Stage::with(&world, &["run", "--only", "console"], &[]).await;
    let day = values(&stage.page("/console?period=day").await);
    let stopped = day.iter().position(|row| row[5] == "19").expect("the second ten minutes");
    assert_eq!(day[stopped], ["0", "14.5", "–", "–", "–", "19", "100,000 or more"]);
    assert_eq!(day[stopped + 1], ["100", "4.5", "10 ms", "909 ms", "909 ms", "9", "100,000 or more"]);
    assert_eq!((day.len(), day[stopped + 2].concat()), (145, "–".repeat(7)));
    let month = values(&stage.page("/console?period=month").await);
    assert_eq!(month.iter().filter(|row| row[1] == "10").count(), 1, "{month:?}");
    stage.end().await;
    Processes::new(world.client(1, Purpose::Shop)).tidy().await.unwrap();
    assert_eq!(world.number("select count(*) from minute_totals where paid = 3600 and minute < now()").await, 1);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn backlogs_are_counted_once_a_minute_and_no_locked_table_stops_heartbeats() {
    let world = World::bare(&[]).await;
    let client = world.client(1, Purpose::Shop);
    // The current minute and the next ones are counted already.
    let counted = "insert into minute_totals (minute, parked_messages, outbox_rows)
                   select date_trunc('minute', now()) + n * interval '1 minute', 5, 5 from generate_series(0, 9) n";
    world.execute(counted).await;
    assert!(store::count_backlogs(&client).await.unwrap() <= Duration::from_mins(1));
    let minutes = store::totals(&client, Duration::from_mins(1), 0).await.unwrap();
    assert_eq!((minutes.len(), minutes[0].outbox_rows), (1, Some(Count { number: 5, is_more: false })));
    let mut locked = world.pool.begin().await.unwrap();
    sqlx::raw_sql("lock table parked in access exclusive mode").execute(&mut *locked).await.unwrap();
    let refusal = store::count_backlogs(&client).await.unwrap_err().to_string();
    assert!(refusal.contains("lock timeout"), "{refusal}");
    locked.rollback().await.unwrap();
    world.close().await;
}

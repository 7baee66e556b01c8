//! The cost of a console page does not grow with the size of the tables.

use std::time::{Duration, Instant};

use database::{Client, Purpose};
use store::monitoring::{OperatorActions, Processes};
use store::orders::{PaymentRecords as _, PostgresStore};
use store::parked::ParkedTable;
use store::stopped_endpoints::StoppedEndpoints;
use tests::{World, read_by};

use crate::console::order_list::assert_pages_read_little;
use crate::console::stage::TestConsole;

const LARGE_TABLES: [&str; 8] = [
    "orders",
    "parked",
    "processes",
    "minute_totals",
    "order_trail",
    "operator_actions",
    "refunds",
    "payments",
];

pub(super) async fn insert_large_data_set(world: &World) {
    let is_full_size = tests::is_full_run("OVERDUE_TEST_CONSOLE");
    let orders = if is_full_size { 1_000_000 } else { 60_000 };
    let other_rows = if is_full_size { 100_000 } else { 30_000 };

    let insert = format!(
        "insert into orders (id, amount_minor, currency, payment_deadline, status, closed_at)
         select 'o-' || n, 1, 'CNY', now() + (n % 7200) * interval '1 second' + interval '10 minutes',
                case when n % 2 = 0 then 'pending' else 'closed' end, case when n % 2 = 1 then now() end
         from generate_series(1, {orders}) n;

         insert into parked (reason, detail, orders, routing_key, headers, body, fingerprint, first_at, last_at)
         select (array['unknown_order', 'not_json', 'delivery_limit', 'not_closed', 'payment_unknown'])[1 + n % 5],
                'an example', array['o-' || n], '30m.payment',
                jsonb_build_object('x-first-death-queue', 'overdue.v1.delay.30m', 'x-first-death-reason', 'expired',
                                   'traceparent', '00-' || md5(n::text) || '-0123456789abcdef-01'),
                convert_to('o-' || n, 'utf8'), decode(md5(n::text), 'hex'), now(), now()
         from generate_series(1, {other_rows}) n;

         insert into processes (id, host, pid, version, roles, started_at, seen_at, circuits)
         select gen_random_uuid(), 'host-' || n, n, '0.1.0', '{{relay,worker}}',
                now() - interval '1 day', now() + interval '1 hour',
                '[{{\"of\":\"gateway\",\"name\":\"wechat\",\"call\":\"query\"}},
                  {{\"of\":\"endpoint\",\"name\":\"shop\",\"call\":\"\"}}]'
         from generate_series(1, 20) n;

         insert into minute_totals (minute, late, late_max_ms, paid, parked_messages, outbox_rows)
         select date_trunc('minute', now()) - m * interval '1 minute',
                array[100 + m % 37, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0], 20, m % 91, 3, m % 7
         from generate_series(1, 31 * 24 * 60) m;

         insert into order_trail (subject, step, actor, detail, at)
         select 'o-' || n, 'came', 'worker', 'from its queue',
                now() - (n % 9) * interval '1 day' - n * interval '1 microsecond'
         from generate_series(1, {orders}) n;

         insert into operator_actions (operator, role, action, subject, state)
         select 'alice', 'act', 'order.look', 'o-' || n, 'done' from generate_series(1, {other_rows}) n;

         insert into refunds (refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency,
                              reason, state, succeeded_at)
         select 'overdue-' || n, 'o-' || n, 'wechat', 'o-' || n, 't-' || n, 1, 'CNY', 'late', 'succeeded', now()
         from generate_series(1, {other_rows}) n;

         insert into payments (order_id, gateway, trade_no)
         select 'o-' || 2 * n, 'wechat', 'o-' || 2 * n from generate_series(1, {other_rows}) n;

         -- Their early queries would become due during the test.
         update payments set ask_at = now() + interval '1 day', early_at = null"
    );
    world.execute(&insert).await;

    for table in LARGE_TABLES {
        world.execute(&format!("vacuum analyze {table}")).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_page_scans_a_whole_table_or_index() {
    let world = World::new().await;
    insert_large_data_set(&world).await;
    let client = world.client(1, Purpose::Shop);

    let scanned_before = scanned_rows_by_table(&client).await;
    load_all_pages(&world).await;
    assert_eq!(scanned_rows_by_table(&client).await, scanned_before);

    assert_pages_read_little(&world, "orders").await;
    assert_counts_stop_at_their_limits(&client).await;

    let sweep_client = world.client(1, Purpose::Settle);
    assert_open_payments_are_found_by_index(&sweep_client).await;
    assert_trail_cleanup_reads_only_old_steps(&world, &sweep_client).await;

    print_snapshot_latency(&world).await;

    world.close().await;
}

/// Returns the number of rows that sequential scans have read so far.
async fn scanned_rows_by_table(client: &Client) -> Vec<(&'static str, i64)> {
    let mut counts = Vec::new();
    for table in ["orders", "parked", "order_trail", "operator_actions", "refunds"] {
        let scanned_rows = tests::reads(client, table).await.scanned_rows;
        counts.push((table, scanned_rows));
    }
    counts
}

/// Loads each page ten times, and prints its latency. The page of payments is left out: like its command, it traces all
/// stored payments.
async fn load_all_pages(world: &World) {
    let console = TestConsole::start_console_only(world).await;
    let overview = console.page("/console/system").await;
    assert!(overview.contains("10,000 or more"), "a capped count is marked");

    let pages = [
        "/console",
        "/console/system",
        "/console/system?period=day",
        "/console/system?period=month",
        "/console/orders",
        "/console/orders?show=closed&sort=earliest",
        "/console/orders?show=cancelled",
        "/console/orders?show=due-1h",
        "/console/orders?show=parked",
        "/console/orders?id=o-",
        "/console/orders/o-12",
        "/console/parked",
        "/console/parked/list",
        "/console/parked/list?reason=not_json",
        "/console/parked/list?order=o-12",
        "/console/parked/7",
        "/console/parked/confirm?action=drop&reason=not_json&until=99999999",
        "/console/attention",
        "/console/recent-refunds",
        "/console/reconciliation",
        "/console/gateways",
        "/console/processes",
        "/console/timers",
        "/console/actions",
    ];
    for path in pages {
        let Latency { median_ms, max_ms } = measure(10, async || console.page(path).await).await;
        println!("{path:<70} {median_ms:>8.1} ms median {max_ms:>8.1} ms worst");
    }

    console.stop().await;
}

async fn assert_counts_stop_at_their_limits(client: &Client) {
    // Five reasons, each counted up to 1,000.
    let parked = ParkedTable::new(client.clone());
    let reads = read_by(client, "parked", parked.groups_up_to(1_000)).await;
    assert_eq!(reads.scanned_rows, 0);
    assert!((5_000..6_000).contains(&reads.index_entries), "{reads:?}");

    // Three counts, each up to 10,000.
    let reads = read_by(client, "orders", console::queries::overview(client)).await;
    assert_eq!(reads.scanned_rows, 0);
    assert!((10_001..30_100).contains(&reads.index_entries), "{reads:?}");
}

/// The sweep finds payments by the time of their next gateway query, and none of these is due.
async fn assert_open_payments_are_found_by_index(client: &Client) {
    let store = PostgresStore::new(client.clone());
    let reads = read_by(client, "payments", store.claim_open_payments(100)).await;

    assert_eq!(reads.scanned_rows, 0);
    assert!(reads.index_entries < 100, "{reads:?}");
}

async fn assert_trail_cleanup_reads_only_old_steps(world: &World, client: &Client) {
    let old_steps = "select count(*) from order_trail where at < now() - interval '7 days'";
    assert!(world.query_i64(old_steps).await > 10_000, "more than one batch");

    let mut may_be_more = true;
    while may_be_more {
        let delete_batch = async { may_be_more = store::monitoring::delete_old_steps(client).await.unwrap() };
        let reads = read_by(client, "order_trail", delete_batch).await;

        assert_eq!(reads.scanned_rows, 0);
        // A batch reads its 10,000 entries twice, and those of the previous batch once.
        assert!(reads.index_entries <= 30_100, "{reads:?}");
    }

    assert_eq!(world.query_i64(old_steps).await, 0);
}

/// Prints the latency of the queries for the snapshot that all pages share, including round trips.
async fn print_snapshot_latency(world: &World) {
    const RUNS: usize = 20;
    let client = world.client(1, Purpose::Shop);
    let process_table = Processes::new(client.clone());
    let parked = ParkedTable::new(client.clone());
    let minute = Duration::from_mins(1);

    let overview = measure(RUNS, async || console::queries::overview(&client).await.unwrap()).await;
    let processes = measure(RUNS, async || process_table.all().await.unwrap()).await;
    let minutes = measure(RUNS, async || {
        store::monitoring::totals(&client, minute, 60).await.unwrap()
    })
    .await;
    let groups = measure(RUNS, async || parked.groups_up_to(1_000).await.unwrap()).await;
    let others = measure(RUNS, async || {
        store::money::gateways::registered_gateways(&client).await.unwrap();
        StoppedEndpoints::new(client.clone()).all().await.unwrap();
        OperatorActions::new(client.clone()).under_way(50).await.unwrap();
    })
    .await;

    let mut total_ms = 0.0;
    for (name, latency) in [
        ("overview", overview),
        ("processes", processes),
        ("minutes", minutes),
        ("groups", groups),
        ("others", others),
    ] {
        println!("snapshot: {name:<12} {:>6.2} ms", latency.median_ms);
        total_ms += latency.median_ms;
    }
    println!("snapshot: all          {total_ms:>6.2} ms, every two seconds while a page is open");
}

struct Latency {
    median_ms: f64,
    max_ms: f64,
}

async fn measure<T>(runs: usize, operation: impl AsyncFn() -> T) -> Latency {
    let mut times_ms = Vec::new();
    for _ in 0..runs {
        let started_at = Instant::now();
        operation().await;
        times_ms.push(started_at.elapsed().as_secs_f64() * 1_000.0);
    }

    times_ms.sort_by(f64::total_cmp);
    Latency {
        median_ms: times_ms[runs / 2],
        max_ms: times_ms[runs - 1],
    }
}

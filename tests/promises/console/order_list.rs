//! The order list: filters, sorting and pagination, for orders in Overdue's table, behind a view, or in a service.

use console::queries::ListRequest;
use database::Purpose;
use order::OrderStatus;
use store::orders::PageCursor;
use store::orders::order_list::OrderFilter;
use tests::{Fault, SHOP_KEY, ShopService, World, read, read_by};

use super::stage::TestConsole;

const PAGE_SIZE: usize = 50;

/// Returns the order IDs in the section of a page that has this heading.
pub(super) fn order_ids(page: &str, section: &str) -> Vec<String> {
    let Some((_, section)) = page.split_once(&format!("<h2 id=\"{section}\">")) else {
        return Vec::new();
    };

    let rows = section
        .split("</section>")
        .next()
        .unwrap()
        .split("<th scope=\"row\"><a ")
        .skip(1);
    rows.map(|row| row.split(['>', '<']).nth(1).unwrap().to_owned())
        .collect()
}

/// Returns the path of the next page.
pub(super) fn next_page(page: &str) -> Option<String> {
    let href = page.split_once("rel=\"next\" href=\"")?.1.split('"').next()?;
    Some(format!("/console/{}", href.replace("&#38;", "&")))
}

/// Returns the IDs of all pages of a list.
async fn ids_of_all_pages(console: &TestConsole, query: &str) -> Vec<String> {
    let mut all = Vec::new();
    let mut path = Some(format!("/console/orders?{query}"));

    while let Some(current) = path {
        let page = console.page(&current).await;
        assert!(!page.contains("Cannot load") && all.len() < 5_000, "{current}: {page}");

        path = next_page(&page);
        let listed = order_ids(&page, "list");
        assert!(
            path.is_none() || listed.len() == PAGE_SIZE,
            "only the last page is short: {current}"
        );
        assert!(
            all.is_empty() || !listed.is_empty(),
            "no link leads to an empty page: {current}"
        );
        all.extend(listed);
    }

    all
}

/// Compares both directions of each filter with a plain query.
async fn assert_filters_match_queries(world: &World, console: &TestConsole, filters: &[(&str, &str)]) {
    for (filter, condition) in filters {
        for (sort, direction) in [("latest", "desc"), ("earliest", "asc")] {
            let query = format!(
                "select id::text from orders where {condition}
                 order by payment_deadline is null, payment_deadline >= '9000-01-01Z',
                          payment_deadline {direction}, orders.id {direction}"
            );
            let expected: Vec<String> = sqlx::query_scalar(sqlx::AssertSqlSafe(query))
                .fetch_all(&world.pool)
                .await
                .unwrap();

            assert_eq!(
                ids_of_all_pages(console, &format!("show={filter}&sort={sort}")).await,
                expected,
                "{filter}, {sort}"
            );
        }
    }
}

/// Inserts orders of all statuses. Many share a deadline; the pending ones are due in 20, 30, 600 or 6,000 minutes.
async fn insert_orders(world: &World, count: u32) {
    let insert = format!(
        "insert into orders (id, status, amount_minor, currency, payment_deadline, paid_at, closed_at)
         select 'order_' || n, status, n, 'CNY',
                case when n % 50 < 4 then '9000-01-01Z'
                     when status = 'pending'
                         then now() + (array[20, 30, 600, 6000])[1 + n / 4 % 4] * interval '1 minute'
                                    + n % 3 * interval '1 us'
                     else now() - n / 7 * interval '1 second' end,
                case status when 'paid' then now() end, case status when 'closed' then now() end
         from generate_series(1, {count}) n,
              lateral (select (array['pending', 'closed', 'paid',
                                     case when n < 40 then 'cancelled' else 'closed' end])[1 + n % 4] as status) s"
    );
    world.execute(&insert).await;
}

/// Each filter of the list, with the equivalent SQL condition.
const FILTERS: [(&str, &str); 8] = [
    ("all", "true"),
    ("pending", "status = 'pending'"),
    ("closed", "status = 'closed'"),
    ("paid", "status = 'paid'"),
    ("cancelled", "status::text = 'cancelled'"),
    ("overdue", "status = 'pending' and payment_deadline < now()"),
    (
        "due-1h",
        "status = 'pending' and payment_deadline between now() and now() + interval '1 hour'",
    ),
    (
        "due-1d",
        "status = 'pending' and payment_deadline between now() and now() + interval '1 day'",
    ),
];

#[tokio::test(flavor = "multi_thread")]
async fn each_filter_lists_its_orders_once_with_the_overdue_ones_on_top() {
    // With the default tables, then with partitioned ones.
    for tables in [String::new(), read("docs/partitioned-tables.sql")] {
        let world = World::without_topology(&[]).await;
        world.execute(&tables).await;
        insert_orders(&world, 400).await;
        let console = TestConsole::start_console_only(&world).await;

        let first = console.page("/console/orders").await;
        assert!(!first.contains("Pending past their deadline"), "{first}");
        assert_eq!(order_ids(&first, "list").len(), PAGE_SIZE, "{first}");

        let make_overdue = "update orders set payment_deadline = now() - amount_minor * interval '1 minute'
                            where status = 'pending' and amount_minor <= 240";
        world.execute(make_overdue).await;
        assert_filters_match_queries(&world, &console, &FILTERS).await;

        // The ten most overdue orders are shown above the list, whatever its filter.
        let on_top = order_ids(&console.page("/console/orders?show=paid").await, "overdue");
        assert_eq!(on_top.len(), 10);
        assert_eq!(on_top[0].as_str(), "order_240");

        let invalid_cursor_page = console.page("/console/orders?after=yesterday-ish&after_id=1").await;
        assert!(invalid_cursor_page.contains("Cannot load"), "{invalid_cursor_page}");
        assert!(invalid_cursor_page.contains("First page"), "{invalid_cursor_page}");

        console.stop().await;
        world.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_page_continues_after_its_last_order_when_new_ones_arrive() {
    let world = World::without_topology(&[]).await;
    insert_orders(&world, 200).await;
    let console = TestConsole::start_console_only(&world).await;
    let before = ids_of_all_pages(&console, "show=all").await;
    let second_page_path = next_page(&console.page("/console/orders").await).unwrap();

    // Add an order to the first page, and delete the one that the cursor points to.
    let change = format!(
        "insert into orders (id, amount_minor, currency, payment_deadline)
         values ('newest', 1, 'CNY', now() + interval '1 year');
         delete from orders where id = '{}'",
        before[PAGE_SIZE - 1]
    );
    world.execute(&change).await;

    let second_page = console.page(&second_page_path).await;
    assert_eq!(order_ids(&second_page, "list"), before[PAGE_SIZE..2 * PAGE_SIZE]);

    console.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn parked_orders_are_listed_once_even_if_unknown() {
    let world = World::without_topology(&[]).await;
    insert_orders(&world, 200).await;

    // Orders 1 to 71 are parked (70 twice), as are 60 unknown orders and a timer. The message of order 99 is dropped.
    world
        .execute(
            "select overdue_arm('receipt', '1', now() + interval '1 day', '{}');
             insert into parked (reason, orders, routing_key, body, fingerprint, first_at, last_at, state, changed_at)
             select reason, orders, 'now.payment', '', gen_random_uuid()::text::bytea, now(), now(),
                    state, case state when 'dropped' then now() end
             from (values ('not_closed', array(select 'order_' || n from generate_series(1, 70) n), 'held'),
                          ('delivery_limit', '{order_70, order_71, receipt:1}', 'held'),
                          ('unknown_order', array(select 'unknown_' || n from generate_series(10, 69) n), 'held'),
                          ('not_closed', '{order_99}', 'dropped')) messages (reason, orders, state)",
        )
        .await;
    let console = TestConsole::start_console_only(&world).await;

    // Only 64 of the orders have a real deadline. The others come last in both directions, sorted by ID.
    let mut dated = ids_of_all_pages(&console, "show=all").await;
    dated.retain(|id| id["order_".len()..].parse::<u32>().unwrap() <= 71);
    let mut undated = dated.split_off(64);
    undated.extend((10..70).map(|n| format!("unknown_{n}")));
    undated.sort();

    let latest_first: Vec<_> = dated.iter().chain(undated.iter().rev()).cloned().collect();
    assert_eq!(ids_of_all_pages(&console, "show=parked").await, latest_first);

    let earliest_first: Vec<_> = dated.into_iter().rev().chain(undated).collect();
    assert_eq!(
        ids_of_all_pages(&console, "show=parked&sort=earliest").await,
        earliest_first
    );

    console.stop().await;
    world.close().await;
}

/// Replaces `orders` by a view over a table with numeric IDs, deadlines of every kind, and an enum that has statuses of
/// the shop's own and lacks `cancelled`.
async fn replace_orders_with_view(world: &World, count: u32) {
    let create = format!(
        "drop table orders cascade;
         create type state as enum ('cart', 'closed', 'pending', 'paid', 'shipped');
         create table sales (id bigint primary key, state state not null, pay_until timestamp);

         insert into sales
         select n, (enum_range(null::state))[1 + n % 5],
                case n % 6 when 0 then null
                           when 1 then (array['infinity', '-infinity', '1970-01-01', '9999-12-31',
                                              '0044-03-15 BC'])[1 + n / 30 % 5]::timestamp
                           else now() at time zone 'UTC' + (n / 9 * 2 - 41) * interval '17 minutes' end
         from generate_series(1, {count}) n;

         create view orders as
         select id::text as id, state as status, 1 as amount_minor, 'CNY'::text as currency,
                pay_until at time zone 'UTC' as payment_deadline, now() as created_at,
                null::timestamptz as paid_at, null::timestamptz as closed_at, null::text as transaction_id
         from sales;

         create index on sales ((id::text));
         create index on sales ((pay_until at time zone 'UTC'), (id::text)) where state = 'pending';
         analyze sales"
    );
    world.execute(&create).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_behind_a_view_are_listed_whatever_their_status_and_deadline() {
    let world = World::without_topology(&[]).await;
    replace_orders_with_view(&world, 420).await;
    world
        .execute(&format!(
            "alter database \"{}\" set timezone = 'America/Los_Angeles'",
            world.vhost
        ))
        .await;
    let console = TestConsole::start_console_only(&world).await;

    assert_filters_match_queries(&world, &console, &FILTERS).await;

    console.stop().await;
    world.close().await;
}

/// Asserts that no page of any filter reads more than a few hundred rows of the table, also deep in the list.
pub(super) async fn assert_pages_read_little(world: &World, table: &str) {
    let middle = "
        select to_json(payment_deadline at time zone 'UTC') #>> '{}', id::text from orders where status = 'closed'
        order by payment_deadline offset (select count(*) / 2 from orders where status = 'closed') limit 1";
    let (deadline, id) = sqlx::query_as(middle).fetch_one(&world.pool).await.unwrap();

    // The first page, a page in the middle, and a page among the orders without a deadline.
    let positions = [
        None,
        Some(PageCursor { deadline, id }),
        Some(PageCursor {
            deadline: String::new(),
            id: "5".into(),
        }),
    ];
    let statuses = [OrderStatus::Pending, OrderStatus::Closed, OrderStatus::Cancelled].map(OrderFilter::Status);
    let client = world.client(1, Purpose::Shop);

    for filter in statuses.into_iter().chain([OrderFilter::All]) {
        for (after, is_latest_first) in positions.iter().flat_map(|after| [(after, true), (after, false)]) {
            let request = ListRequest {
                filter,
                is_latest_first,
                after: after.clone(),
                orders_max: 50,
            };
            let list = async {
                assert!(
                    !console::queries::list_orders(&client, &request)
                        .await
                        .unwrap()
                        .lacks_index
                )
            };
            let reads = read_by(&client, table, list).await;
            assert!(reads.total() < 1_000, "{request:?} has read {reads:?}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn large_shop_table_is_not_scanned_and_the_page_suggests_the_missing_index() {
    let world = World::without_topology(&[]).await;
    replace_orders_with_view(&world, 200_000).await;
    let console = TestConsole::start_console_only(&world).await;

    // Without an index on ended orders, only the pending ones are listed.
    let page = console.page("/console/orders").await;
    assert_eq!(
        order_ids(&page, "list"),
        order_ids(&console.page("/console/orders?show=pending&sort=latest").await, "list")
    );

    // Run the statement that the page suggests between backticks.
    let (_, advice) = page.split_once("Ended orders are not listed").expect(&page);
    let create = advice.split('`').nth(1).unwrap().replace("&#39;", "'");
    world.execute(&create).await;
    world.execute("analyze sales").await;

    let page = console.page("/console/orders?show=closed").await;
    assert!(
        !page.contains("not listed") && order_ids(&page, "list").len() == PAGE_SIZE,
        "after `{create}`: {page}"
    );
    console.stop().await;
    assert_pages_read_little(&world, "sales").await;

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn pending_orders_of_a_shops_service_are_listed_by_that_service() {
    let world = World::without_topology(&[]).await;
    let shop = ShopService::default();
    let server = shop.listen().await;
    let all: Vec<String> = (0..130).map(|n| format!("A-{n}")).collect();
    // Twelve are overdue, 60 are due within an hour, and the others later.
    for (n, id) in (0..).zip(&all) {
        let due_in_s = match n {
            0..12 => -600,
            12..72 => 1_800,
            _ => 7_200,
        };
        shop.add_order(id, due_in_s + n);
    }
    shop.page_max(7);

    let insert_closed = "insert into orders (id, status, amount_minor, currency, payment_deadline, closed_at)
                         values ('A-closed', 'closed', 1, 'CNY', now(), now())";
    world.execute(insert_closed).await;

    let url = server.url_of("/shop");
    let environment = [
        ("OVERDUE_SHOP_URL", url.as_str()),
        ("OVERDUE_SHOP_KEY_ID", SHOP_KEY.0),
        ("OVERDUE_SHOP_SECRET", SHOP_KEY.1),
    ];
    let console = TestConsole::start_with(&world, &["run", "--only", "console"], &environment).await;

    let first = console.page("/console/orders").await;
    assert_eq!(order_ids(&first, "overdue"), all[..10]);
    assert_eq!(order_ids(&first, "list"), ["A-closed"]);
    assert!(first.contains("19.99 CNY"), "{first}");
    assert!(first.contains("Orders that Overdue has loaded"), "{first}");

    assert_eq!(ids_of_all_pages(&console, "show=pending").await, all);
    assert_eq!(ids_of_all_pages(&console, "show=due-1h").await, all[12..72]);

    let calls = shop.calls("/orders/overdue");
    let page = console.page("/console/orders?show=overdue&after_id=A-1").await;
    assert!(page.contains("no valid deadline"));
    assert_eq!(
        shop.calls("/orders/overdue"),
        calls,
        "an invalid cursor does not reach the service"
    );

    shop.inject_fault("/orders/load", Fault::Status(503), usize::MAX);
    assert_eq!(
        ids_of_all_pages(&console, "show=overdue").await,
        all[..12],
        "orders are listed without their amounts"
    );
    assert_eq!(
        world.query_i64("select count(*) from orders").await,
        1,
        "a list stores nothing"
    );

    // If the service cannot list orders, those in Overdue's database are still shown.
    shop.inject_fault("/orders/overdue", Fault::Status(503), usize::MAX);
    let page = console.page("/console/orders").await;
    assert!(page.contains("Cannot load"), "{page}");
    assert!(order_ids(&page, "list") == ["A-closed"], "{page}");

    console.stop().await;
    world.close().await;
}

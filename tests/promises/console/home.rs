//! The start page, and the frame and the time zone of every page.

use console::PAGES;
use tests::{World, eventually};

use super::stage::{OPERATOR, TestConsole, between, redirect_path};

#[tokio::test(flavor = "multi_thread")]
async fn start_page_shows_open_items_results_and_the_last_reconciled_day() {
    let world = World::without_topology(&[]).await;
    // Rows in the future count as today's, even if the day changes during the test.
    let rows = "
        insert into close_totals (minute, currency, orders, amount_minor) values
            (now() + interval '1 hour', 'CNY', 2, 3998),
            (now() - interval '2 days', 'JPY', 1000, 5000),
            (now() - interval '30 days 2 hours', 'EUR', 1, 1);
        insert into order_policy (pruned_before, reconciles_since) values (now() - interval '7 days', '2024-01-01')
        on conflict (is_only) do update
        set pruned_before = excluded.pruned_before, reconciles_since = excluded.reconciles_since;

        insert into gateways (name, account) values ('alipay', '2088');
        insert into statement_days (day, gateway, ends_at, problem) values
            ('2024-01-01', 'alipay', '2024-01-02', null),
            (current_date - 9, 'alipay', current_date - 8, 'no statement');

        insert into refunds (refund_no, kind, cause, state, order_id, gateway, trade_no, transaction_id, amount_minor,
                             currency, reason)
        select n, 'unmatched', 'wrong_amount', 'needs_person', 'A-' || n, 'alipay', n, n, 1500, 'CNY', 'wrong'
        from generate_series(1, 7) n";
    world.execute(rows).await;
    let console = TestConsole::start_console_only(&world).await;

    for text in [
        ">7</span>",
        ">2</dd><dd>39.98 CNY</dd>\n",
        ">1,002</dd><dd>39.98 CNY</dd><dd>5,000 JPY</dd>\n",
        "because old orders are deleted",
        "Last compared statement: 2024-01-01",
        "reconciliation is behind",
        "not verified: 1",
        "href=\"console/attention?problem=1\"",
    ] {
        console.wait_for_text("/console", text).await;
    }

    let page = console.page("/console").await;
    let items = between(&page, "id=\"attention\"", "</section>");
    assert_eq!(items.matches("<li>").count(), 5, "{items}");
    assert!(!items.contains("<form"), "{items}");

    let charts = console.get("/console?period=day&every=5").send().await.unwrap();
    assert_eq!(redirect_path(&charts), "/console/system?period=day&every=5");

    console.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn start_page_names_a_gateway_whose_few_calls_keep_failing() {
    let world = World::without_topology(&[]).await;
    let worker = "
        insert into processes (id, host, pid, version, roles, started_at, seen_at, circuits)
        select gen_random_uuid(), 'h', 1, '0', '{worker}', now(), now() + interval '1 hour',
               jsonb_agg(jsonb_build_object('of', 'gateway', 'name', name, 'call', 'query', 'failures', 2,
                                            'fault_at', at, 'failing_since', at - span))
        from (values ('alipay', interval '2 minutes'), ('stripe', interval '1 second')) gateways (name, span),
             (select now() + interval '1 hour' as at) last_failure";
    world.execute(worker).await;
    let console = TestConsole::start_console_only(&world).await;

    console.wait_for_text("/console", "Alipay").await;
    let page = console.page("/console").await;
    let faults = between(&page, "class=\"problems\"", "</section>");
    assert!(faults.contains("Alipay") && !faults.contains("Stripe"), "{faults}");

    console.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn every_page_has_the_search_and_uses_the_viewers_zone_or_else_the_machines() {
    let world = World::without_topology(&[]).await;
    let timer = "insert into timers (kind, subject, due_at) values ('review', 'a', '2090-07-01 12:00Z')";
    world.execute(timer).await;
    let order =
        "insert into orders (id, amount_minor, currency, payment_deadline) values ('A-1', 1, 'CNY', '2090-07-01')";
    world.execute(order).await;
    let console = TestConsole::start_with(&world, &["run", "--only", "console"], &[("TZ", "Asia/Tokyo")]).await;

    for path in PAGES {
        let page = console.page(path).await;
        let header = between(&page, "<header", "</header>");

        assert!(header.contains("name=\"id\""), "{path}");
        assert_eq!(header.matches("aria-current").count(), 1, "{path}");
        assert!(page.contains("Time zone: Asia/Tokyo"), "{path}");
        assert!(!page.replace("CSV file has times in UTC", "").contains("UTC"), "{path}");
        assert!(!page.contains("data-posted"), "{path}");
    }

    for (cookie, time) in [
        ("overdue_zone=America/St_Johns", "09:30"),
        ("name=店; overdue_zone=UTC", "12:00"),
        ("overdue_zone=<b>", "21:00"),
        ("overdue_zone", "21:00"),
    ] {
        eventually(cookie, async || {
            let response = console
                .get("/console/timers")
                .header("cookie", cookie.as_bytes())
                .send()
                .await;
            let page = response.unwrap().text().await.unwrap();
            page.contains(&format!(">2090-07-01 {time}:00</time>"))
        })
        .await;
    }

    // The script must not reload the response to a form.
    let failed = console.post_action(OPERATOR, "order-close", &[]).await;
    assert!(failed.text().await.unwrap().contains("data-posted"));

    console.stop().await;
    world.close().await;
}

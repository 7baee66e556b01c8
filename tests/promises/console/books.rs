//! The pages for bookkeepers, read with the console's own database role.

use tests::{DatabaseRoles, World};

use super::stage::{TestConsole, assert_shows, between, status_of};
use crate::helpers::run_ok;

const DAYS: &str = "
    insert into gateways (name, account) values ('alipay', '2088');
    insert into statement_days (day, gateway, ends_at, problem, is_incomplete) values
        ('2026-11-01', 'alipay', '2026-11-02', null, false),
        ('2026-11-02', 'alipay', '2026-11-03', null, false),
        ('2026-11-03', 'alipay', '2026-11-04', 'no <statement>', true);

    insert into statement_differences values ('payment', 'late-1', 'alipay', 'trade-1', 'trade-1', '2026-11-02');
    insert into refunds (refund_no, kind, cause, order_id, gateway, trade_no, transaction_id, amount_minor, currency,
                         reason, state)
    values ('entry-1', 'unmatched', 'found_in_statement', 'A-1', 'alipay', 'trade-1', 'late-1', 1500, 'CNY', 'x',
            'needs_person');

    insert into unknown_payments (transaction_id, trade_no, gateway, account, day, paid_at, amount_minor, currency,
                                  is_partly_refunded, candidates, dismissed_at)
    select id, id, 'alipay', 'alipay', '2026-11-02', '2026-11-02', 700, 'CNY', false, '{}', dismissed_at
    from (values ('stray-1', null), ('dismissed-1', now())) payments (id, dismissed_at)";

async fn start(roles: &DatabaseRoles<'_>) -> TestConsole {
    let url = roles.url("console");
    let environment = [("OVERDUE_DATABASE_URL", url.as_str()), ("TZ", "America/New_York")];
    TestConsole::start_with(roles.world, &["run", "--only", "console"], &environment).await
}

#[tokio::test(flavor = "multi_thread")]
async fn payments_are_filtered_by_local_days_and_exported_like_those_of_the_command() {
    let world = World::without_topology(&[]).await;
    world.execute(include_str!("../books/payments.sql")).await;
    let roles = DatabaseRoles::create(&world).await;
    let console = start(&roles).await;
    let all = "/console/payments?from=2024-02-01&to=2024-03-31";

    let download = console.get(&format!("{all}&format=csv")).send().await.unwrap();
    let exported = run_ok(&world, &["payments", "list", "--csv"]).await;
    assert_eq!(download.bytes().await.unwrap(), exported.as_bytes());

    // The payments were made at midnight in UTC, which is the evening before in New York.
    for (path, total) in [
        (all.to_owned(), "Payments: 7 · 44.99 CNY"),
        (format!("{all}&outcome=refunded"), "Payments: 1 · 5.00 CNY"),
        (format!("{all}&gateway=alipay"), "Payments: 0<"),
        (
            "/console/payments?from=2024-02-29&to=2024-02-29".to_owned(),
            "Payments: 1 · 19.99 CNY",
        ),
    ] {
        assert_shows(&console.page(&path).await, &[total]);
    }

    for filter in ["from=2024-03-02&to=2024-03-01", "from=soon", "outcome=lost"] {
        let request = console.get(&format!("/console/payments?{filter}&format=csv"));
        assert_eq!(status_of(request).await, 422, "{filter}");
    }

    console.stop().await;
    roles.drop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_day_agrees_only_if_it_was_compared_and_has_no_open_difference() {
    let world = World::without_topology(&[]).await;
    world.execute(DAYS).await;
    let roles = DatabaseRoles::create(&world).await;
    let console = start(&roles).await;

    let days = console.page("/console/reconciliation").await;
    let row = |day: &str| between(&days, &format!(">{day}</a>"), "</tr>");
    assert_shows(row("2026-11-01"), &[">agrees<", ">0</td>"]);
    assert_shows(row("2026-11-02"), &[">differs<", ">2</td>"]);
    assert_shows(row("2026-11-03"), &[">not verified<", "no &#60;statement"]);
    assert_eq!(days.matches(">agrees<").count(), 1);

    let day = console
        .page("/console/reconciliation?gateway=alipay&day=2026-11-02")
        .await;
    let row = |reference: &str| between(&day, &format!(">{reference}</a>"), "</tr>");
    assert_shows(row("late-1"), &["15.00 CNY", ">open<"]);
    assert_shows(row("stray-1"), &["7.00 CNY", "Unknown payment", ">open<"]);
    assert_shows(row("dismissed-1"), &[">resolved<"]);

    console.stop().await;
    roles.drop().await;
    world.close().await;
}

//! The list of problems, and decisions about them: through their confirmation page, and with the printed commands.

use std::time::Duration;

use reqwest::Method;
use serde_json::Value;
use tests::World;

use super::stage::{OPERATOR, TestConsole, assert_shows, between, follow, hidden_inputs, redirect_path, with_form};
use crate::helpers::{wait_for_lock_waiters, while_locked};

const OPEN_ENTRIES: &str = "select count(*) from refunds where state = 'needs_person'";

/// Inserts an entry for a payment of 15.00 CNY.
async fn insert_entry(world: &World, order: &str) {
    let insert = format!(
        "insert into refunds (refund_no, kind, cause, order_id, gateway, trade_no, transaction_id, amount_minor,
                              currency, reason, state)
         values ('entry-*', 'unmatched', 'wrong_amount', $id${order}$id$, 'alipay', 'trade-1', 't-1', 1500, 'CNY', 'x',
                 'needs_person')"
    );
    world.execute(&insert).await;
}

async fn insert_unknown(world: &World, number: &str) {
    let insert = format!(
        "insert into unknown_payments (transaction_id, trade_no, gateway, account, day, paid_at, amount_minor, currency,
                                       is_partly_refunded, candidates)
         values ('{number}', '{number}', 'alipay', 'alipay', '2026-11-01', '2026-11-01', 700, 'CNY', false, '{{}}')"
    );
    world.execute(&insert).await;
}

/// Returns the hidden fields of the first form with a revision.
fn hidden_fields(page: &str) -> Vec<(&str, &str)> {
    let form = page
        .split("</form>")
        .find(|form| form.contains("name=\"revision\""))
        .expect(page);
    hidden_inputs(form)
}

/// Presses a button of the first problem on a page, and returns the next page.
async fn press(console: &TestConsole, path: &str, action: &str, typed: &[(&str, &str)]) -> String {
    let page = console.page(path).await.replace("&#38;", "&");
    assert!(page.contains(&format!("data-action=\"{action}\"")), "{page}");

    let form = [
        &hidden_fields(&page),
        typed,
        &[("action", action), ("note", "ticket 81")],
    ]
    .concat();
    let request = console.request(Method::POST, "/console/refunds/confirm", OPERATOR);
    let response = with_form(request, &form).send().await.unwrap();
    response.text().await.unwrap().replace("&#38;", "&")
}

/// 80 wrong amounts and 40 older missed payments, of 15.00 CNY each, for the orders `O-1` to `O-120`.
pub(super) const MANY_PROBLEMS: &str = "
    insert into refunds (refund_no, kind, cause, order_id, gateway, trade_no, transaction_id, amount_minor, currency,
                         reason, state, created_at)
    select 'entry-' || n, 'unmatched', case when n % 3 = 0 then 'missed_by_shop' else 'wrong_amount' end, 'O-' || n,
           'alipay', 'trade-' || n, 't-' || n, 1500, 'CNY', 'x', 'needs_person', now() - n * interval '1 minute'
    from generate_series(1, 120) n";

#[tokio::test(flavor = "multi_thread")]
async fn the_list_has_each_problem_once_by_cause_and_no_actions() {
    let world = World::without_topology(&[]).await;
    world.execute(MANY_PROBLEMS).await;
    let console = TestConsole::start_console_only(&world).await;
    let orders = async |query: &str| -> Vec<u32> {
        let page = console.page(&format!("/console/attention?{query}")).await;
        assert!(!page.contains("method=\"post\""), "{page}");

        let rows = page.split("class=\"subject\"").skip(1);
        rows.map(|row| between(row, "problem=entry-", "\"").parse().unwrap())
            .collect()
    };

    let (missed, wrong): (Vec<u32>, Vec<u32>) = (1..=120).rev().partition(|number| number % 3 == 0);
    let pages = [orders("").await, orders("page=2").await, orders("page=3").await];
    assert_eq!(pages.concat(), [&missed[..], &wrong].concat());
    assert_eq!(orders("page=99").await, pages[2]);

    assert_eq!(orders("cause=missed_by_shop").await, missed);
    assert_eq!(orders("cause=missed_by_shop&number=trade-11").await, [117, 114, 111]);
    assert!(orders("cause=%3Cb%3E&number=%25").await.is_empty());

    let second = console.page("/console/attention?page=2").await;
    assert_shows(between(&second, "On other pages", "</p>"), &["?cause=missed_by_shop"]);

    // The second address is that of earlier releases.
    for path in ["/console/attention?page=2", "/console/refunds"] {
        let totals = ["120 · 1,800.00 CNY", "80 · 1,200.00 CNY", "40 · 600.00 CNY"];
        assert_shows(&console.page(path).await, &totals);
    }

    console.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_current_confirmation_decides_about_a_payment() {
    let world = World::new().await;
    world.add_stock("tea", 1).await;
    let order = world.create_order("tea", Duration::from_hours(1)).await;
    insert_entry(&world, order.id.as_str()).await;
    let console = TestConsole::start_console_only(&world).await;
    let path = format!("/console/orders/{}", order.id);

    let problem = console.page(&console.first_problem().await).await;
    assert_shows(&problem, &["paid 15.00 CNY at Alipay, but 19.99 CNY was due"]);
    assert!(!problem.contains("too much"), "{problem}");

    world.execute("update refunds set amount_minor = 2500").await;
    assert_shows(&console.page(&path).await, &["5.01 CNY too much"]);
    assert_shows(
        &press(&console, &path, "payment-accept", &[]).await,
        &["If you confirm", "5.01 CNY too much"],
    );
    world.execute("update refunds set amount_minor = 1500").await;

    let stale = press(&console, &path, "payment-accept", &[]).await;
    assert_shows(
        between(&stale, "<dl", "</dl>"),
        &[order.id.as_str(), "15.00 CNY", "Alipay", "ticket 81"],
    );
    world
        .execute("update refunds set went_back = true, amount_minor = 1000")
        .await;
    assert_shows(
        &console.perform("payment-accept", &hidden_fields(&stale)).await,
        &["nothing was done"],
    );

    let too_much = press(&console, &path, "payment-accept", &[("rest", "10.01")]).await;
    assert_shows(&too_much, &["enter an amount"]);
    let current = press(&console, &path, "payment-accept", &[("rest", "9.5")]).await;
    assert_eq!(world.query_i64(OPEN_ENTRIES).await, 1);

    let response = console
        .post_action(OPERATOR, "payment-accept", &hidden_fields(&current))
        .await;
    assert!(redirect_path(&response).starts_with(&path));
    assert_shows(
        &console.perform("payment-accept", &hidden_fields(&current)).await,
        &["dealt with already"],
    );
    let accepted = "select count(*) from order_log where reason = 'payment 9.50 CNY accepted: ticket 81'";
    assert_eq!(world.query_i64(accepted).await, 1);

    console.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_problem_that_changes_while_its_decision_is_stored_stays_open() {
    let world = World::new().await;
    world.add_stock("tea", 1).await;
    let order = world.create_order("tea", Duration::from_hours(1)).await;
    insert_entry(&world, order.id.as_str()).await;
    let console = TestConsole::start_console_only(&world).await;

    for action in ["payment-return", "refund-resolve"] {
        world.execute("update refunds set obstacle = null").await;
        let confirmation = press(&console, &console.first_problem().await, action, &[]).await;
        let fields = hidden_fields(&confirmation);

        // The console still reads the old reason until the review commits.
        let mut review = world.lock_order(&order.id).await;
        let revise = sqlx::query("select overdue_revise_entry('entry-*', 'other_payment', null)");
        revise.execute(&mut *review).await.unwrap();
        let commit = async {
            wait_for_lock_waiters(&world, 1).await;
            review.commit().await.unwrap();
        };
        let (result, ()) = tokio::join!(console.perform(action, &fields), commit);

        assert_shows(&result, &["nothing was done"]);
        assert_eq!(world.query_i64(OPEN_ENTRIES).await, 1, "{action}");
        assert_eq!(world.query_i64("select count(*) from payment_decisions").await, 0);
    }

    console.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn actions_wait_for_an_order_that_is_briefly_locked() {
    let world = World::new().await;
    world.add_stock("tea", 4).await;

    // With the role `api`, the console shares parts of that role.
    for roles in ["console", "console,api"] {
        let console = TestConsole::start_with(&world, &["run", "--only", roles], &[]).await;
        let unpaid = world.create_order("tea", Duration::from_hours(1)).await.id;
        let underpaid = world.create_order("tea", Duration::from_hours(1)).await.id;
        world.execute("delete from refunds").await;
        insert_entry(&world, underpaid.as_str()).await;

        for (action, id) in [
            ("order-extend", &unpaid),
            ("order-close", &unpaid),
            ("payment-accept", &underpaid),
        ] {
            let form = [
                ("order", id.as_str()),
                ("minutes", "5"),
                ("refund_no", "entry-*"),
                ("note", "ticket 81"),
            ];
            let result = while_locked(&world, id, console.perform(action, &form)).await;
            assert_shows(&result, &["<strong>done"]);
        }

        assert_eq!(world.status(&underpaid).await, "paid");
        console.stop().await;
    }

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unknown_payments_are_assigned_or_dismissed_as_confirmed() {
    let world = World::new().await;
    world.add_stock("tea", 1).await;
    let order = world.create_order("tea", Duration::from_hours(1)).await;
    insert_unknown(&world, "first").await;
    insert_unknown(&world, "second").await;
    let console = TestConsole::start_console_only(&world).await;
    let path = &console.first_problem().await;

    let stale = press(&console, path, "payment-dismiss", &[]).await;
    assert_shows(&stale, &["2026-11-01", "14.00 CNY"]);
    insert_unknown(&world, "third").await;
    assert_shows(
        &console.perform("payment-dismiss", &hidden_fields(&stale)).await,
        &["nothing was done"],
    );

    let mistyped = press(&console, path, "payment-assign", &[("order", "no such order")]).await;
    assert_shows(&mistyped, &["no single order"]);
    let assignment = press(&console, path, "payment-assign", &[("order", order.id.as_str())]).await;
    console.perform("payment-assign", &hidden_fields(&assignment)).await;

    let list = console.page("/console/attention?number=second").await;
    let path = follow(
        "/console/attention",
        between(between(&list, "<tbody", "</tr>"), "href=\"", "\""),
    );
    let dismissal = press(&console, &path, "payment-dismiss", &[]).await;
    let result = console.perform("payment-dismiss", &hidden_fields(&dismissal)).await;
    assert_shows(&result, &["2 dismissed"]);

    let list = console.page("/console/attention").await;
    assert_shows(&list, &["has assigned the payment to this order"]);
    assert_eq!(list.matches("class=\"subject\"").count(), 1);

    console.stop().await;
    world.close().await;
}

#[tokio::test]
async fn printed_commands_work_in_a_shell() {
    let world = World::without_broker().await;
    let order = "-a'b$HOME";
    let program = world.command(&[]).as_std().get_program().to_owned();

    for (index, resolution) in ["returned", "resolved"].into_iter().enumerate() {
        world.execute("delete from refunds").await;
        insert_entry(&world, order).await;
        let listing: Value = serde_json::from_slice(&world.run_cli(&["attention", "--json"]).await.stdout).unwrap();
        let command = listing["items"][0]["commands"][index].as_str().unwrap();

        let script = command.replacen("overdue", "\"$0\"", 1);
        let output = world
            .other_command("sh", &["-c", &script])
            .arg(&program)
            .output()
            .await
            .unwrap();

        let ended = format!("select count(*) from refunds where resolution = '{resolution}'");
        assert_eq!(world.query_i64(&ended).await, 1, "{command}: {output:?}");
    }
    world.close().await;
}

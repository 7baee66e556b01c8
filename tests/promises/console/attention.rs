//! Decisions from the list of problems: through their confirmation page, and with the printed commands.

use std::time::Duration;

use reqwest::Method;
use serde_json::Value;
use tests::World;

use super::stage::{OPERATOR, TestConsole, between, redirect_path, with_form};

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
    let inputs = form.split("type=\"hidden\"").skip(1);

    inputs
        .map(|input| (between(input, "name=\"", "\""), between(input, "value=\"", "\"")))
        .collect()
}

/// Presses a button of the first problem on a page, and returns the next page.
async fn press(console: &TestConsole, path: &str, action: &str, typed: &[(&str, &str)]) -> String {
    let page = console.page(path).await;
    assert!(page.contains(&format!("data-action=\"{action}\"")), "{page}");

    let form = [
        &hidden_fields(&page),
        typed,
        &[("action", action), ("note", "ticket 81")],
    ]
    .concat();
    let request = console.request(Method::POST, "/console/refunds/confirm", OPERATOR);
    with_form(request, &form).send().await.unwrap().text().await.unwrap()
}

fn assert_shows(page: &str, texts: &[&str]) {
    for text in texts {
        assert!(page.contains(text), "{text:?} is missing in {page}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_current_confirmation_decides_about_a_payment() {
    let world = World::new().await;
    world.add_stock("tea", 1).await;
    let order = world.create_order("tea", Duration::from_hours(1)).await;
    insert_entry(&world, order.id.as_str()).await;
    let console = TestConsole::start_console_only(&world).await;
    let path = format!("/console/orders/{}", order.id);

    let list = console.page("/console/refunds").await;
    assert_shows(&list, &["paid 15.00 CNY at Alipay, but 19.99 CNY was due"]);
    let default_button = between(between(&list, "<article", "</article>"), "<button", ">");
    assert_shows(default_button, &["disabled"]);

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
async fn unknown_payments_are_assigned_or_dismissed_as_confirmed() {
    let world = World::new().await;
    world.add_stock("tea", 1).await;
    let order = world.create_order("tea", Duration::from_hours(1)).await;
    insert_unknown(&world, "first").await;
    insert_unknown(&world, "second").await;
    let console = TestConsole::start_console_only(&world).await;
    let path = "/console/refunds";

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

    let dismissal = press(&console, path, "payment-dismiss", &[]).await;
    let list = console.perform("payment-dismiss", &hidden_fields(&dismissal)).await;
    assert_shows(&list, &["2 dismissed", "has assigned the payment to this order"]);
    assert_eq!(list.matches("<article").count(), 1);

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

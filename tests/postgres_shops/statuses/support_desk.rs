//! An operator's tools on a shop with order numbers: naming an order, "Check now", and an outage of the shop.

use serde_json::Value;
use tests::{DatabaseRoles, Proxy, World, eventually};

use super::stage::Stage;

/// Opens a shop with the orders 1 to 4. The number of order 2 is the ID of order 3, and orders 3 and 4 share theirs.
async fn open() -> Stage {
    let stage = Stage::open(World::new().await).await;
    for id in 1..=4 {
        stage.checkout(id, "UNPAID").await;
    }

    stage
        .execute(r#"alter table "Order" add code text; update "Order" set code = (array['SN1', '3', 'X', 'X'])[id]"#)
        .await;
    stage.edit_file("[close]", "number = 'code'\n[close]");
    stage
}

async fn page(url: &str) -> String {
    tests::http::client()
        .get(url)
        .send()
        .await
        .unwrap()
        .text()
        .await
        .unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_and_pages_take_any_number_but_never_guess() {
    let stage = open().await;
    let process = stage.run().await;
    let base = process.http_base().await;
    stage.wait_for_copy(4, "pending").await;

    for (command, is_success, text) in [
        ("order check SN1", true, "found: order 1, by its order number"),
        (
            "order extend ＃pi_1 --by 5m",
            true,
            "found: order 1, by its trade number",
        ),
        ("order extend 3 --by 5m", true, "also found: order 2"),
        ("order extend X --by 5m", false, "several orders match"),
        ("order close SN", false, "does not exist"),
        ("order return-payment SN1 --note n", false, "order 1"),
        ("parked list --order SN1", true, "found: order 1"),
    ] {
        let output = stage.cli(&command.split(' ').collect::<Vec<_>>()).await;
        assert!(
            output.0 == is_success && output.1.contains(text),
            "{command}: {output:?}"
        );
    }
    let extended = "select id from public.orders where payment_deadline > now() + interval '30 minutes' order by id";
    assert_eq!(stage.query_strings(extended).await, ["1", "3"]);

    let extend = tests::http::client().post(format!("{base}/console/act/order-extend"));
    extend.body("order=1&minutes=5").send().await.unwrap();

    for (path, text) in [
        ("actions", "<strong>SN1</strong>"),
        ("orders/SN1", "Extend deadline"),
        ("orders?id=SN1", "Extend deadline"),
        ("orders?id=4", "internal ID"),
        ("orders/3", "Another order has 3 as its order number"),
    ] {
        let page = page(&format!("{base}/console/{path}")).await;
        assert!(page.contains(text), "{path}: {page}");
    }

    process.stop().await;
    stage.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_console_with_its_own_role_checks_an_order_that_is_not_due() {
    let stage = open().await;
    stage.append_to_file("[payment]\nset = '''\"orderStatus\" = 'PAID' '''");
    let process = stage.run().await;
    stage.wait_for_copy(1, "pending").await;

    let roles = DatabaseRoles::create(&stage.world).await;
    let mut command = stage.command(&["run", "--only", "console"]);
    command
        .envs(stage.settings())
        .env("OVERDUE_DATABASE_URL", roles.url("console"));
    let console = stage.world.start_command(command);
    let base = console.http_base().await;
    assert!(page(&format!("{base}/console/orders/1")).await.contains("Check now"));

    stage.ledger().pay("pi_1");
    let request = tests::http::client().post(format!("{base}/console/act/order-look"));
    let form = request.header("content-type", "application/x-www-form-urlencoded");
    let result = form.body("order=SN1").send().await.unwrap().text().await.unwrap();
    assert!(result.contains("Paid 19.99 CNY at Stripe"), "{result}");

    stage.world.skip_head_start().await;
    stage.hurry_until("orders where id = '1' and status = 'paid'").await;

    console.stop().await;
    process.stop().await;
    roles.drop().await;
    stage.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unreachable_shop_is_one_problem_with_its_effects() {
    let mut stage = open().await;
    let proxy = Proxy::intercept(&mut stage.shop.url).await;
    let process = stage.run().await;
    let base = process.http_base().await;
    stage.wait_for_copy(4, "pending").await;

    proxy.cut();
    let overdue = "update orders set payment_deadline = now() - interval '10 minutes'";
    stage.world.execute(overdue).await;

    let output = stage
        .command(&["doctor", "--json"])
        .envs(stage.settings())
        .output()
        .await
        .unwrap();
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    let (cause, effects) = report["findings"].as_array().unwrap().split_first().unwrap();
    assert_eq!(cause["code"], "shop_unreachable", "{report}");
    assert!(!effects.is_empty(), "{report}");
    assert!(
        effects.iter().all(|effect| effect["caused_by"] == cause["code"]),
        "{report}"
    );

    let (_, doctor) = stage.cli(&["doctor"]).await;
    assert!(
        doctor.contains("1 problem found") && !doctor.contains("start a worker"),
        "{doctor}"
    );

    let folder = tempfile::tempdir().unwrap();
    let state = folder.path().join("state");
    let (_, message) = stage
        .cli(&["notify", "--state-file", state.to_str().unwrap(), "cat"])
        .await;
    let (before, _) = message.split_once("probable effect").expect(&message);
    assert!(
        before.contains("1 problem") && before.contains("shop's database"),
        "{message}"
    );

    eventually("the console lists the effects under the outage", async || {
        let home = page(&format!("{base}/console")).await;
        home.contains("class=\"effects\"") && home.contains("shop")
    })
    .await;

    proxy.restore();
    process.stop().await;
    stage.finish().await;
}

//! The results of the example hooks, and the commands that check them.

use gateway_sim::State;
use reqwest::StatusCode;
use reqwest::header::HeaderMap;
use tests::{ENDPOINT_KEY, World, simulator};

use crate::application::Application;
use crate::command::run_ok;
use crate::hook_client::{HOOK, call_hook, sign};
use crate::overdue::Overdue;
use crate::shop::{HOOK_KEY, Setup, Shop, trade_no};

/// Lets the application cancel and pay orders without the hook, undoes that, lets Overdue settle them, and compares the
/// results.
pub(crate) async fn hooks_leave_the_same_database_as_the_shops_own_cancel_and_payment(
    world: &World,
    application: &'static Application,
) {
    let gateway = simulator().await;
    let shop = Shop::open_with(world, application, Setup::Hooks).await;

    let paid = shop.place_with_missed_payment(&gateway).await;
    let mut unpaid = Vec::new();
    for kind in application.excluded_kinds.iter().chain(application.closed_kinds) {
        let id = shop.place_at(&gateway, kind).await;
        if application.closed_kinds.contains(kind) || application.hook_only_kinds.contains(kind) {
            unpaid.push(id);
        }
    }
    shop.wait_until_sold_out().await;
    let before = shop.snapshot().await;

    let cancel_and_pay = async {
        assert!(shop.pay(&paid).await);
        shop.cancel_each(&unpaid).await;
        shop.wait_until_back_on_sale().await;
        shop.snapshot().await
    };
    let expected = shop.undo_after(cancel_and_pay).await;

    let overdue = Overdue::with_hooks(world, &shop, &gateway, &shop.url(HOOK)).await;
    let process = overdue.run().await;
    overdue.assert_events(&unpaid, &[paid]).await;
    shop.wait_until_back_on_sale().await;
    process.stop().await;

    before.assert_same_changes(&expected, &shop.snapshot().await, application.allowed_differences);
    for id in &unpaid {
        assert_eq!(gateway.ledger().trade(&trade_no(id)).unwrap().state, State::Closed);
    }

    shop.close().await;
}

pub(crate) async fn hook_and_webhook_reject_bad_requests_and_test_hook_passes(
    world: &World,
    application: &'static Application,
) {
    let gateway = simulator().await;
    let shop = Shop::open_with(world, application, Setup::Hooks).await;
    let overdue = Overdue::with_hooks(world, &shop, &gateway, &shop.url(HOOK)).await;

    let paid = shop.place_with_missed_payment(&gateway).await;
    assert!(shop.pay(&paid).await);
    let ids = shop.place_each(&["plain"; 3]).await;

    let before = shop.snapshot().await;
    run_ok(overdue.shop_command("check")).await;
    before.assert_same_changes(&before, &shop.snapshot().await, &[]);

    let partly_paid = shop.place("partly-paid").await;
    let before = shop.snapshot().await;
    assert_needs_key(&shop).await;
    assert_rejects_signatures(&shop, HOOK, ENDPOINT_KEY, &ids[0]).await;
    assert_rejects_signatures(&shop, "overdue", HOOK_KEY, &ids[0]).await;
    call_hook(&shop, "unknown-action", &ids[0]).await;
    call_hook(&shop, "close", "999999").await;
    call_hook(&shop, "close", &partly_paid).await;
    before.assert_same_changes(&before, &shop.snapshot().await, &[]);

    shop.database.grant_select_on_all_tables().await;
    let mut test_hook = overdue.shop_command("test-hook");
    test_hook.args(&ids).args(["--grace", "100ms"]);
    run_ok(test_hook).await;
    shop.assert_stock_matches_orders().await;

    shop.close().await;
}

/// Asserts that the hook cannot be loaded with an empty key, with which anyone could sign.
async fn assert_needs_key(shop: &Shop) {
    for key in [HOOK_KEY, "", "whsec_"] {
        let response = shop.post("test/load-hook").body(key).send().await.unwrap();
        assert_eq!(response.status().is_success(), key == HOOK_KEY, "{key:?}");
    }
}

async fn assert_rejects_signatures(shop: &Shop, path: &str, wrong_key: &str, order_id: &str) {
    for replacement in [None, Some("malformed"), Some("")] {
        let mut headers = HeaderMap::new();
        if let Some(signature) = replacement {
            headers.insert("webhook-signature", signature.parse().unwrap());
        }

        let request = sign(shop.post(path), wrong_key, "close", order_id).headers(headers);
        let status = request.send().await.unwrap().status();
        assert_eq!(status, StatusCode::UNAUTHORIZED, "{path}: {replacement:?}");
    }
}

//! The warnings of an extension use the expiry that Stripe reports.

use std::sync::Arc;
use std::time::Duration;

use database::Purpose;
use store::orders::ItemReply;
use store::orders::order_checks::OrderChecks;
use tests::{fast_gateway_settings, gateways};
use tokio_util::sync::CancellationToken;
use worker::{OrderChecker, PassiveClose, SharedStore};

use super::shop::StripeShop;

#[tokio::test(flavor = "multi_thread")]
async fn a_session_has_an_expiry_and_an_intent_has_none() {
    let shop = StripeShop::open().await;
    let client = shop.world.client(1, Purpose::Settle);
    let store = SharedStore::new(shop.world.store());
    let gateways = gateways(&shop.simulator, fast_gateway_settings());
    let passive = PassiveClose::new(&store, &gateways, CancellationToken::new());
    let reader = Arc::new(dry_run::OrderReader::new(&client, None));
    let checker = OrderChecker::new(&passive, &store, &gateways, reader, OrderChecks::new(client));

    for (trade_no, expires) in [("cs_1", true), ("pi_2", false)] {
        let id = shop.checkout(trade_no).await;
        let mut loaded = shop.world.store().sync(std::slice::from_ref(&id), None).await.unwrap();
        let Some(ItemReply::Done(mut order)) = loaded.items.remove(&id) else {
            panic!("not loaded")
        };

        checker.refresh_trades(&id, &mut order, Duration::from_mins(1)).await;

        assert_eq!(order.facts.payments[0].payable_until.is_some(), expires, "{trade_no}");
    }
    shop.world.close().await;
}

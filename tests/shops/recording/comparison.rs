//! `overdue shop compare --payment` finds no difference between an included file and its shop's callback.

use connector::{Agreement, CompareSubject};
use tests::World;

use super::callbacks::{LITEMALL, MALL, MALL4J};
use crate::compare::compare_subject;
use crate::shop::Shop;
use crate::support::orders::id;

/// yudao is left out, because its section leaves the order itself to a job of the shop.
#[tokio::test(flavor = "multi_thread")]
async fn the_included_files_agree_with_the_callbacks() {
    for callback in [MALL, LITEMALL, MALL4J] {
        let world = World::without_broker().await;
        let shop = Shop::open(&world, callback.shop).await;
        shop.enable_payments();

        let ids = [id(callback.order)];
        let comparison = compare_subject(CompareSubject::Payment, &*shop.connector(), &ids, async |_| {
            assert!(callback.deliver(&shop).await);
        })
        .await;

        assert_eq!(comparison.result, Agreement::Same, "{}: {comparison:#?}", callback.shop);
        world.close().await;
    }
}

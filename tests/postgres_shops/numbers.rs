//! Orders that Overdue has not copied are found in the shop's tables, by each key of the shop file.

use connector::SkipReason;
use database::Purpose;
use helpdesk::{Helpdesk, MatchedField, SearchGap, ShopAccess};
use tests::{Proxy, World, eventually, found_orders, search};

use crate::shop::{Shop, findings, load, problems};

/// The number of order 2 is the ID of order 3.
const NUMBERS: &str = r#"
    alter table "Order" add "Code" varchar(20), add receipt text;
    update "Order" set "Code" = (array['SN1', '3'])[id], receipt = 'R' || id;
    create table attempts as select * from (values (1, 'J'), (2, 'J'), (3, 'T3')) trades (order_id, no)"#;

const KEYS: &str = r#"
number = '"Code" -- comment'
paid_with = "receipt"
trades = '''select order_id, 'cash' as gateway, no as trade_no from "Shop".attempts where order_id in (:orders)'''
unqueried_gateways = ["cash"]
[close]"#;

async fn open(world: World) -> Shop {
    let shop = Shop::empty(world).await;
    for id in 1..=3 {
        shop.place(id).await;
    }

    shop.execute(NUMBERS).await;
    shop.edit_file("[close]", KEYS);
    shop
}

fn helpdesk(shop: &Shop) -> Helpdesk {
    Helpdesk {
        client: shop.world.client(1, Purpose::Shop),
        shop: ShopAccess::Tables(shop.connector()),
    }
}

#[tokio::test]
async fn each_key_finds_its_orders() {
    let shop = open(World::without_broker().await).await;
    let helpdesk = helpdesk(&shop);

    for (text, expected) in [
        ("＃ＳＮ１", "1 {Number}"),
        ("3", "3 {Id}, 2 {Number}"),
        ("J", "1 {Trade}, 2 {Trade}"),
        ("R3", "3 {Transaction}"),
        ("1'\\", ""),
        ("18446744073709551615", ""),
    ] {
        assert_eq!(found_orders(&helpdesk, text).await, expected, "{text}");
        assert_eq!(search(&helpdesk, text).await.gaps, [], "{text}");
    }

    let numbers = helpdesk.numbers(&["1", "3", "2~replaced"]).await;
    assert_eq!(numbers, [("1".to_owned(), "SN1".to_owned())].into());
    shop.finish().await;
}

#[tokio::test]
async fn a_large_table_is_searched_once_it_has_the_advised_index() {
    let shop = open(World::without_broker().await).await;
    let fill = r#"
        insert into "Order" (id, "orderStatus") select generate_series(4, 10000), 'EXPIRED';
        create index on attempts (no);
        analyze "Order", attempts"#;
    shop.execute(fill).await;
    let helpdesk = helpdesk(&shop);

    let index = r#"create index concurrently on "Shop"."Order" ("Code");"#;
    let result = search(&helpdesk, "3").await;
    let gap = SearchGap::Skipped(MatchedField::Number, SkipReason::NoIndex(Some(index.to_owned())));
    assert_eq!(result.gaps[0], gap);
    assert!(result.hits.len() == 1 && result.certain_hit().is_none(), "{result:?}");
    assert_eq!(found_orders(&helpdesk, "T3").await, "3 {Trade}");

    assert!(findings(&shop.check().await).contains(index));
    let doctor = shop.command(&["doctor"]).output().await.unwrap();
    assert!(String::from_utf8_lossy(&doctor.stderr).contains(index), "{doctor:?}");

    shop.world.execute(index).await;
    assert_eq!(found_orders(&helpdesk, "SN1").await, "1 {Number}");
    assert!(!findings(&shop.check().await).contains("`number`"));
    shop.finish().await;
}

#[tokio::test]
async fn a_wrong_or_slow_number_affects_neither_other_keys_nor_closes() {
    let shop = open(World::without_broker().await).await;
    let revision = load(&*shop.connector(), "3").await.revision;

    for (from, to) in [("\"Code\"", "pg_sleep(20)::text"), ("pg_sleep(20)::text", "missing")] {
        shop.edit_file(from, to);

        let result = search(&helpdesk(&shop), "T3").await;
        let has_failed = matches!(
            result.gaps[..],
            [SearchGap::Skipped(MatchedField::Number, SkipReason::Failed(_))]
        );
        assert!(has_failed && result.certain_hit().is_some(), "{result:?}");
    }

    assert!(problems(&shop.check().await).contains("`number`"));
    assert_eq!(load(&*shop.connector(), "3").await.revision, revision);
    assert!(shop.close(&["3"]).await[0].is_ok());
    shop.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn pages_show_numbers_and_fall_back_to_ids_while_the_shop_is_down() {
    let mut shop = open(World::new().await).await;
    let proxy = Proxy::intercept(&mut shop.url).await;
    let process = shop.start(vec![("OVERDUE_LISTEN", "127.0.0.1:0".to_owned())]).await;

    let base = process.http_base().await;
    let wait_for_text = async |query: &str, text: &str| {
        let url = format!("{base}/console/orders{query}");
        eventually(&format!("{url} shows {text}"), async || {
            tests::http::get(&url)
                .await
                .unwrap()
                .text()
                .await
                .unwrap()
                .contains(text)
        })
        .await;
    };
    wait_for_text("", ">SN1</a>").await;
    wait_for_text("?id=J", ">SN1</a>").await;

    proxy.cut();
    wait_for_text("", ">1</a>").await;
    wait_for_text("?id=SN1", "the order may still exist").await;
    wait_for_text("?id=1", "own records were searched").await;

    process.kill().await;
    shop.finish().await;
}

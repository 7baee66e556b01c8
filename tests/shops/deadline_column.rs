//! The types in which MySQL stores deadlines.

use order::Deadline;
use tests::World;
use time::macros::datetime;

use crate::shop::Shop;
use crate::support::orders::id;

#[tokio::test(flavor = "multi_thread")]
async fn each_type_of_column_gives_the_instant_or_no_deadline() {
    let world = World::without_broker().await;
    let shop = Shop::open_small(&world).await;
    shop.set_steps("");
    let edits = [
        ("[orders]", "time_zone = '+08:00'\n[orders]"),
        ("minutes = 30", "deadline = 'expire_time'"),
    ];
    shop.write_file(&shop.file_text(), &edits);

    let noon = Deadline::at(datetime!(2026-07-01 12:00 +8));
    for (column_type, value, expected) in [
        ("datetime", "'2026-07-01 12:00'", noon),
        ("timestamp null", "from_unixtime(1782878400)", noon),
        ("int unsigned", "1782878400", noon),
        ("datetime", "null", Deadline::NEVER),
        ("datetime", "'0000-00-00'", Deadline::NEVER),
        ("datetime", "'9999-12-31 23:59:59'", Deadline::NEVER),
        ("int", "0", Deadline::NEVER),
    ] {
        shop.execute(&format!(
            "set sql_mode = ''; alter table orders add expire_time {column_type};
             update orders set expire_time = {value}"
        ))
        .await;

        let (_, orders) = shop.connector().load(&[id("9")]).await.unwrap();
        assert_eq!(
            orders[&id("9")].as_ref().unwrap().deadline,
            expected,
            "{column_type} {value}"
        );
        shop.execute("alter table orders drop expire_time").await;
    }
    world.close().await;
}

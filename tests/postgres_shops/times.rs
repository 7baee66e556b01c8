//! Reading timestamps with and without a time zone. `placedAt` has a zone, and `paidAt` does not.

use time::macros::datetime;

use crate::shop::{Shop, load};

#[tokio::test]
async fn timestamp_without_a_zone_uses_the_zone_of_the_file_or_else_the_database() {
    let shop = Shop::open().await;
    shop.execute(&format!(
        r#"alter database "{}" set timezone = 'Asia/Tokyo'"#,
        shop.world.vhost
    ))
    .await;
    shop.execute(r#"update "Order" set "placedAt" = '2026-07-01 12:00Z', "paidAt" = '2026-07-01 12:00'"#)
        .await;

    for (setting, expected) in [
        ("", datetime!(2026-07-01 12:00 +9)),
        ("time_zone = '+08:00'", datetime!(2026-07-01 12:00 +8)),
        ("time_zone = 'GMT-3:30'", datetime!(2026-07-01 12:00 -3:30)),
        ("time_zone = 'Europe/Berlin'", datetime!(2026-07-01 12:00 +2)),
    ] {
        shop.write_file(&format!("{setting}\n{}", include_str!("shop.toml")));
        assert_eq!(
            load(&*shop.connector(), "1").await.times().created_at,
            datetime!(2026-07-01 12:00 UTC)
        );

        shop.edit_file("placedAt", "paidAt");
        let times = load(&*shop.connector(), "1").await.times();
        assert_eq!(times.created_at, expected, "{setting}");
        assert_eq!(times.repeated_at, None, "{setting}");
    }

    shop.edit_file("Berlin", "Nowhere");
    assert!(shop.connector().ready().await.unwrap_err().text.contains("`time_zone`"));
    shop.finish().await;
}

#[tokio::test]
async fn local_time_is_ambiguous_only_when_daylight_saving_time_ends() {
    let shop = Shop::open().await;
    shop.edit_file("[orders]", "time_zone = 'America/New_York'\n[orders]");
    shop.edit_file("placedAt", "paidAt");

    for (local, first, second) in [
        (
            "2026-11-01 01:30",
            datetime!(2026-11-01 01:30 -4),
            Some(datetime!(2026-11-01 01:30 -5)),
        ),
        ("2026-11-01 02:30", datetime!(2026-11-01 02:30 -5), None),
        ("2026-03-08 03:30", datetime!(2026-03-08 03:30 -4), None),
    ] {
        shop.execute(&format!(r#"update "Order" set "paidAt" = '{local}'"#))
            .await;

        let times = load(&*shop.connector(), "1").await.times();
        assert_eq!(times.created_at, first, "{local}");
        assert_eq!(times.repeated_at, second, "{local}");
    }
    shop.finish().await;
}

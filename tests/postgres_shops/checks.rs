//! `overdue shop init` and `overdue shop check`.

use connector::ErrorKind;

use crate::shop::{Shop, close, findings, id, problems};

#[tokio::test]
async fn check_reports_each_changed_row_and_rolls_back() {
    let shop = Shop::open().await;
    shop.execute(
        r#"create table events (id uuid primary key default gen_random_uuid(), n int);
           create table counts (name text primary key, n int);
           create table holds (id int primary key, n int);
           insert into counts values ('1', 5);
           insert into holds values (1, 7)"#,
    )
    .await;
    shop.add_change("insert into EVENTS (n) select :order_id");
    shop.add_change(
        "insert into counts as c (name, n) values (:order_id, 1) on conflict (name) do update set n = c.n + 1",
    );
    shop.add_change(r#"delete from holds h using "Order" o where o.id = :order_id and h.id = o.id"#);
    shop.add_change(r#"update inventory set stock = o.id from "Order" o where o.id = :order_id and "skuId" = 2"#);

    let report = shop.connector().check(&[id("1")], &[]).await.unwrap();

    assert_eq!(problems(&report), "");

    let mut changes = Vec::new();
    for row in &report.trials[0].changes {
        for column in &row.columns {
            changes.push(format!("{} {}", row.table, row.describe(column)));
        }
    }
    for expected in [
        "Shop.Order UNPAID -> EXPIRED",
        "Shop.order_log it's :late; 1",
        "events 1",
        "counts 5 -> 6",
        "holds 7",
        "inventory 100 -> 1",
    ] {
        assert!(
            changes.iter().any(|change| change == expected),
            "{expected}: {changes:#?}"
        );
    }
    assert_eq!(shop.state().await, "UNPAID UNPAID UNPAID, stock 94");
    shop.finish().await;
}

#[tokio::test]
async fn the_printed_grants_suffice_and_statements_are_batched() {
    let mut shop = Shop::open().await;
    shop.use_new_user().await;

    let missing = problems(&shop.check().await);
    let grants: String = missing.lines().filter(|line| line.ends_with(';')).collect();
    shop.execute(&grants).await;

    let report = shop.check().await;
    assert_eq!(problems(&report), "", "{missing}");

    // Only the file's last statement, the insert into `order_log`, runs once per order.
    let is_batched: Vec<_> = report
        .plan
        .iter()
        .map(|step| step.unbatched_because.is_none())
        .collect();
    assert_eq!(is_batched, [true, true, true, false], "{:?}", report.plan);
    shop.finish().await;
}

#[tokio::test]
async fn row_security_is_reported_and_never_hides_a_row() {
    let mut shop = Shop::open().await;
    shop.use_new_user().await;
    shop.grant_all_tables().await;
    let connector = shop.connector();
    close(&*connector, &["1"]).await.unwrap();

    shop.execute(r#"alter table "OrderLine" enable row level security"#)
        .await;

    let error = close(&*connector, &["2"]).await.unwrap_err();
    assert_eq!(error.kind, ErrorKind::Misconfigured, "{error}");
    assert!(error.text.contains("row-level security"), "{error}");
    assert_eq!(shop.state().await, "EXPIRED UNPAID UNPAID, stock 96");

    let found = connector.examine().await.unwrap();
    assert_eq!(found.len(), 1, "{found:?}");
    shop.execute(&found[0].advice).await;
    assert_eq!(problems(&shop.check().await), "");
    shop.finish().await;
}

#[tokio::test]
async fn check_suggests_a_statement_for_each_missing_index() {
    let shop = Shop::open().await;
    shop.add_change(r#"update order_log set note = '' where "orderId" = :order_id"#);
    shop.execute(r#"drop index by_order, by_time; insert into "Order" values (4, default, 'CART', null)"#)
        .await;

    let report = shop.check().await;
    assert_eq!(problems(&report), "");
    let notes = findings(&report);
    let indexes: Vec<_> = notes.lines().filter(|line| line.contains("create index")).collect();
    assert_eq!(indexes.len(), 3, "{notes}");

    shop.execute(&indexes.concat().replace("concurrently", "")).await;
    assert!(!findings(&shop.check().await).contains("index"));
    shop.finish().await;
}

#[tokio::test]
async fn mistakes_are_reported_with_their_line() {
    let shop = Shop::open().await;

    for (from, to, expected) in [
        (
            r#"'"placedAt"'"#,
            "'placedAt'",
            r#"line 8: `created`: column "placedat" does not exist"#,
        ),
        ("'EXPIRED'", "'GONE'", "line 14: `set`: invalid input value for enum"),
        ("stock - -:quantity", "stock +", "line 18: `must_change`: syntax error"),
        ("stock - -:quantity", "stok", "look up the column's name"),
        (r#"'"placedAt"'"#, "'placedAt'", "capitals needs double quotes"),
        ("stock - -:quantity", "stock + :qty", ":order_id, :quantity, "),
        ("Shop.Order", "Order", "search_path"),
    ] {
        shop.write_file(include_str!("shop.toml"));
        shop.edit_file(from, to);

        let found = problems(&shop.check().await);
        assert!(found.contains(expected), "{found}");
    }
    shop.finish().await;
}

#[tokio::test]
async fn draft_quotes_names_and_omits_overdues_own_tables() {
    let shop = Shop::open().await;

    let draft = connector_postgres::draft_file(shop.parsed_url(), None).await.unwrap();

    for expected in [
        "table = \"Shop.Order\"",
        "UNPAID (3×)  one of CART, UNPAID, PAID, EXPIRED",
        r#""paidAt" is not null"#,
        r#""skuId" as sku, quantity as quantity from "Shop"."OrderLine" where "orderId" in"#,
    ] {
        assert!(draft.contains(expected), "{expected}: {draft}");
    }
    assert!(!draft.contains("order_items"), "{draft}");
    shop.finish().await;
}

#[tokio::test]
async fn missing_creation_time_is_reported_for_a_waiting_order_but_not_for_a_cart() {
    for column in ["id", "token"] {
        let shop = Shop::open().await;
        if column == "token" {
            shop.use_uuids();
        }
        shop.execute(r#"update "Order" set "placedAt" = null where id <= 2"#)
            .await;
        shop.execute(r#"update "Order" set "orderStatus" = 'CART' where id = 2"#)
            .await;

        let problems = problems(&shop.check().await);

        let ids = shop
            .query_strings(&format!(r#"select {column} from "Order" where id <= 2 order by id"#))
            .await;
        assert!(
            problems.contains(&format!("order {} cannot be closed", ids[0])),
            "{column}: {problems}"
        );
        assert!(
            !problems.contains(&format!("order {} ", ids[1])),
            "{column}: {problems}"
        );
        shop.finish().await;
    }
}

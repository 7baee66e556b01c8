//! `overdue shop init` for an unknown shop marks its guesses, and leaves money and stock to the owner.

use shop_file::{PaymentRecord, ShopFile};
use tests::World;

use crate::shop::Shop;
use crate::support::process::{assert_contains_all, output_of};

/// A price before and after discounts, two candidates for the SKU, and stock in two tables.
const TABLES: &str = "drop database mall; create database mall; use mall;
    create table ls_order (id int primary key, order_status int, create_time int, pay_time int,
        total_amount decimal(10, 2), order_amount decimal(10, 2) comment 'to pay\\nminutes = 1');
    create table ls_order_goods (id int primary key, order_id int, goods_id int, item_id int, goods_num int);
    create table ls_goods (id int primary key, stock int);
    create table ls_goods_item (id int primary key, stock int);
    insert into ls_order values (1, 0, 1767607200, 0, 32, 20), (2, 1, 1767607200, 1767607260, 50, 45);
    insert into ls_order_goods values (1, 1, 7, 71, 2);
    insert into ls_goods values (7, 30);
    insert into ls_goods_item values (71, 10)";

#[tokio::test(flavor = "multi_thread")]
async fn a_draft_shows_candidates_and_the_check_lists_its_blanks() {
    let world = World::without_broker().await;
    let shop = Shop::open(&world, "mall").await;
    shop.execute(TABLES).await;

    let draft = String::from_utf8(world.run_cli(&["shop", "init", &shop.url()]).await.stdout).unwrap();
    let expected = [
        "ls_order.total_amount: 50.00, 32.00",
        "ls_order.order_amount: 45.00, 20.00  to pay",
        "ls_order_goods.item_id: 71",
        "ls_goods.stock: 30",
        "ls_goods_item.stock: 10",
        "created = \"create_time\"  # GUESS",
    ];
    assert_contains_all(&draft, &expected);

    shop.write_file(&draft, &[]);
    let output = output_of(shop.command(&world, &["shop", "check", &shop.file_path()])).await;

    // After the heading, each line ends with a key that is still blank, such as `orders.waiting`.
    let blank_keys: Vec<_> = output
        .lines()
        .skip(1)
        .filter_map(|line| line.rsplit('.').next())
        .collect();
    assert_eq!(
        blank_keys,
        [
            "waiting",
            "cancelled",
            "minutes",
            "amount_minor",
            "currency",
            "trades",
            "set",
            "rows",
            "must_change"
        ]
    );
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_draft_offers_the_time_of_checkout_and_takes_no_order_line_for_stock() {
    let world = World::without_broker().await;
    let shop = Shop::open(&world, "mall").await;
    shop.execute(
        "drop database mall; create database mall; use mall;
         create table orders (id int primary key, state text, total int, created_at int, completed_at int);
         create table line_items (id int primary key, order_id int, variant_id int, quantity int);
         create table stock_items (id int primary key, variant_id int, count_on_hand int)",
    )
    .await;
    let draft = async || String::from_utf8(world.run_cli(&["shop", "init", &shop.url()]).await.stdout).unwrap();

    let expected = [
        "orders.completed_at:",
        "created = \"created_at\"",
        "Columns of stock_items",
    ];
    assert_contains_all(&draft().await, &expected);

    shop.execute("alter table mall.orders add checkout_completed_at int")
        .await;
    assert_contains_all(&draft().await, &["created = \"checkout_completed_at\""]);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_drafted_payment_is_off_until_it_is_enabled_and_completed() {
    let world = World::without_broker().await;
    let shop = Shop::open(&world, "mall").await;
    shop.execute(TABLES).await;
    let draft = String::from_utf8(world.run_cli(&["shop", "init", &shop.url()]).await.stdout).unwrap();

    let complete = |text: &str| {
        text.replace("[\"…\"]", "[\"update ls_goods set stock = :sku\"]")
            .replace('…', "1")
    };
    let file = ShopFile::parse("shop.toml", &complete(&draft)).unwrap();
    assert!(matches!(file.payment, PaymentRecord::Event));

    let enabled = draft.replace("# [payment]\n# set", "[payment]\nset");
    let error = ShopFile::parse("shop.toml", &enabled).unwrap_err().to_string();
    assert_contains_all(&enabled, &["order_status = …, pay_time = unix_timestamp(:paid_at)"]);
    assert_contains_all(&error, &["payment.set"]);

    let file = ShopFile::parse("shop.toml", &complete(&enabled)).unwrap();
    assert_eq!(file.guessed_keys.last().unwrap(), "payment.set");
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_defaults_of_a_known_shop_are_listed_as_guesses() {
    let world = World::without_broker().await;
    let shop = Shop::open(&world, "litemall").await;
    let file = world.run_cli(&["shop", "init", &shop.url()]).await.stdout;
    shop.write_file(&String::from_utf8(file).unwrap(), &[]);

    let output = output_of(shop.command(&world, &["shop", "check", &shop.file_path()])).await;
    assert!(
        output.contains("guesses of `overdue shop init`: time_zone, minutes, currency"),
        "{output}"
    );
    world.close().await;
}

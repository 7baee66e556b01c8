//! The test shop on Vendure, and tests that apply only to Vendure.

use tests::{World, repository};
use tokio::process::Command;
use tokio::sync::OnceCell;

use crate::application::Application;
use crate::command::run_ok;
use crate::scenarios::concurrency::close_during_request;
use crate::shop::{Setup, Shop};

const MODULES: &str = "target/applications/vendure/node_modules";

pub(crate) static VENDURE: Application = Application {
    name: "vendure",
    program,
    template: OnceCell::const_new(),
    closed_kinds: &[
        "plain",
        "last-piece",
        "untracked",
        "coupon",
        "free-shipping",
        "gross-shipping",
    ],
    excluded_kinds: &[
        "cart",
        "card",
        "partly-paid",
        "split-line",
        "sellers",
        "surcharge",
        "fulfilled",
    ],
    hook_only_kinds: &["split-line", "surcharge"],
    orders_table: r#""order""#,
    placed_at: r#""orderPlacedAt""#,
    amount_minor: r#""subTotalWithTax" + "shippingWithTax""#,
    currency: "USD",
    // Vendure records the administrator who cancels, and a close has none.
    allowed_differences: &["history_entry.administratorId"],
    cancelled_orders: r#"select id::text from "order" where state = 'Cancelled'"#,
    wrong_stock: r#"
        select format('%s: %s allocated, %s ordered', v.sku, allocated, ordered)
        from product_variant v, lateral (
            select sum("stockAllocated") as allocated from stock_level where "productVariantId" = v.id
        ) levels, lateral (
            select coalesce(sum(l."orderPlacedQuantity"), 0) as ordered
            from order_line l join "order" o on o.id = l."orderId"
            where l."productVariantId" = v.id and o.state <> 'Cancelled'
        ) lines
        where allocated <> ordered"#,
    sold_out: r#"select sku::text from search_index_item where sku = 'vase' and not "inStock""#,
};

#[tokio::test(flavor = "multi_thread")]
async fn cancel_racing_with_a_close_releases_stock_twice_unless_the_order_is_locked() {
    // A cancel reads this table between reading and releasing the allocation of a line.
    let pause = "begin; lock table order_line_reference";

    for setup in [Setup::Sql, Setup::SqlWithoutLock] {
        let world = World::new().await;
        let shop = Shop::open_with(&world, &VENDURE, setup).await;
        assert!(shop.pay(&shop.place("plain").await).await);
        let id = shop.place("plain").await;

        let cancel = shop.post("test/cancel").body(id.clone()).send();
        close_during_request(&world, &shop, &id, pause, cancel).await.unwrap();

        let wrong_stock = shop.database.query_strings(VENDURE.wrong_stock).await;
        assert_eq!(wrong_stock.is_empty(), setup == Setup::Sql, "{wrong_stock:?}");

        shop.close().await;
        world.close().await;
    }
}

/// `scripts/lint` cannot check these types, because they need Vendure's declarations.
#[tokio::test]
async fn the_example_code_passes_the_type_checker() {
    let mut command = Command::new(repository(MODULES).join(".bin/tsc"));
    command.arg("--project").arg(repository("tests/applications/vendure"));

    run_ok(command).await;
}

fn program() -> Command {
    let mut command = Command::new("node");
    command.arg(repository("tests/applications/vendure/main.js"));
    command.env("NODE_PATH", repository(MODULES));
    // Vendure writes times in the zone of its process, and PostgreSQL writes defaults in the zone of the session.
    command.env("TZ", "UTC").env("PGOPTIONS", "-c timezone=UTC");
    command
}

//! Property: closing orders together leaves the same rows as closing them one after another. `OVERDUE_TEST_SEED`
//! selects other files and orders.

use connector::{ErrorKind, OrderError};
use fastrand::Rng;
use order::OrderId;
use tests::World;

use crate::shop::Shop;
use crate::support::orders::{close, id, try_close};

const CASES: u64 = 120;

/// Queries that return `target`, a key that each table has, and a small number `n`.
const QUERIES: &[&str] = &[
    "select order_id, sku target, quantity n from items where order_id in (:orders) order by id",
    "select order_id, sku target, quantity n from items where order_id in (:orders) order by id limit 1",
    "select order_id, sku target, sum(quantity) n from items where order_id in (:orders) group by order_id, sku
     order by sku",
    "select min(order_id) order_id, sku target, count(*) n from items where order_id in (:orders) group by sku
     order by sku",
    "select order_id, sku target, stock % 7 n from items join skus s on s.id = sku where order_id in (:orders)
     order by items.id for update",
    "select order_id, sku target, worth % 7 n from items join skus s on s.id = sku where order_id in (:orders)
     order by items.id",
    "select order_id, id target, used n from coupons where order_id in (:orders) and used > 0 order by id",
    "select id order_id, customer target, status + 1 n from orders where id in (:orders)",
    "select o.id order_id, customer target, points % 5 n from orders o join customers c on c.id = customer
     where o.id in (:orders)",
    "select o.id order_id, 1 target, p.status n from orders o join orders p on p.id = o.id - 1 where o.id in (:orders)",
    "select id order_id, 2 target, (select count(*) from orders where id in (:orders)) n from orders
     where id in (:orders)",
    "select id order_id, 3 target, (select stock % 7 from shelf where id = 1) n from orders where id in (:orders)",
];

/// Statements for the rows of any query. Many depend on their execution order, so batching them would be wrong.
const CHANGES: &[&str] = &[
    "update skus set stock = stock + :n where id = :target",
    "update skus set stock = (stock * 3 + :n) % 1000 where id = :target -- not commutative",
    "update skus set stock = :n where id = :target",
    "update skus set sold = sold + :n where id = :target and sold + :n < 8",
    "update skus set sold = stock % 3 where id = :target",
    "update customers set points = points + :n where id = :target",
    "update customers set points = points + :n where id = :target and points < 4",
    "update customers c join skus s on s.id = c.id set points = points + stock where c.id = :target",
    "update coupons set used = 0 where id = :target",
    "update coupons set order_id = order_id + 1 where id = :target",
    "update coupons set used = used + 1 where order_id = :order_id order by id limit :n",
    "update items set quantity = quantity + 1 where order_id = :order_id + 1",
    "delete from coupons where order_id = :order_id",
    "insert into ledger (order_id, note) values (:order_id, :n)",
    "insert into ledger (order_id, note) select :order_id, points from customers where id = :target",
    "insert into ledger (order_id, note) select :order_id, sum(status) from orders",
    "insert into ledger (order_id, note) values (:order_id, total_stock())",
    "insert into skus (id) values (:target) on duplicate key update stock = stock + :n",
];

/// The view and the function that some of the statements use.
const HELPERS: &str = "set global log_bin_trust_function_creators = 1, global max_connections = 1000;
    create view shelf as select id, stock from skus;
    create function total_stock() returns int reads sql data return (select sum(stock) from skus)";

const TRIGGER: &str =
    "create trigger noted after update on skus for each row insert into ledger (note) values (new.stock)";

/// Returns one to three steps of a shop file, as TOML.
fn random_steps(random: &mut Rng) -> String {
    let mut steps = String::new();
    for _ in 0..random.usize(1..=3) {
        let rows = random.choice(QUERIES).unwrap();
        let key = random.choice(["must_change", "may_change"]).unwrap();
        let changes: Vec<_> = (0..random.usize(1..=2))
            .map(|_| random.choice(CHANGES).unwrap())
            .collect();
        steps += &format!("[[close.step]]\nrows = {rows:?}\n{key} = {changes:?}\n");
    }
    steps
}

/// Returns statements that replace all rows by those of the orders 7 to 12.
fn random_rows(random: &mut Rng) -> String {
    let tables = ["orders", "items", "skus", "coupons", "customers", "ledger"];
    let mut sql = format!(
        "drop trigger if exists noted; begin; delete from {};",
        tables.join("; delete from ")
    );

    for key in 1..=6 {
        let customer = random.u8(1..=3);
        let coupon_order = random.u8(7..=12);
        sql += &format!(
            "insert into orders (id, customer) values ({key} + 6, {customer}); insert into skus (id) values ({key});
             insert into customers (id) values ({key}); insert into coupons values ({key}, {coupon_order}, 1);"
        );
    }
    for key in 1..=12 {
        let order = random.u8(7..=12);
        let sku = random.u8(1..=4);
        let quantity = random.u8(1..=2);
        sql += &format!("insert into items values ({key}, {order}, {sku}, {quantity});");
    }
    sql += "commit;";

    if random.u8(..10) == 0 {
        sql += TRIGGER;
    }
    sql
}

/// Returns all rows. The IDs of `ledger` are left out, because rollbacks leave gaps in them.
async fn contents(shop: &Shop) -> Vec<String> {
    shop.query_column(
        "select concat_ws(' ', 'order', id, status) from orders order by id;
         select concat_ws(' ', 'item', id, quantity) from items order by id;
         select concat_ws(' ', 'sku', id, stock, sold) from skus order by id;
         select concat_ws(' ', 'coupon', id, order_id, used) from coupons order by id;
         select concat_ws(' ', 'customer', id, points) from customers order by id;
         select concat_ws(' ', 'ledger', order_id, note) from ledger order by id",
    )
    .await
}

/// Closes each order separately, and returns the orders for the equivalent batch.
async fn close_one_by_one(shop: &Shop, steps: &str) -> Vec<OrderId> {
    // `clerk` cannot see triggers, so its statements are not even combined within one order.
    let connector = shop.connector_at(&shop.clerk_url());

    let mut ids = Vec::new();
    for number in 7..=12 {
        let order = id(&number.to_string());
        let result = try_close(&connector, std::slice::from_ref(&order)).await;
        if let Err(error) = &result {
            assert_eq!(error.kind, ErrorKind::Rejected, "{steps}{error:?}");
        }

        // A batch retries the orders that fail before its first success, so they are left out.
        if result.is_ok() || !ids.is_empty() {
            ids.push(order);
        }
    }
    ids
}

#[tokio::test(flavor = "multi_thread")]
async fn closing_together_equals_closing_one_after_another() {
    let world = World::without_broker().await;
    let shop = Shop::open_small(&world).await;
    shop.execute(HELPERS).await;
    let first_seed = tests::seed();
    let mut batched = 0;
    let mut with_rejections = 0;

    for seed in first_seed..first_seed + CASES {
        let mut random = Rng::with_seed(seed);
        let steps = random_steps(&mut random);
        let rows = random_rows(&mut random);
        shop.set_steps(&steps);

        shop.execute("grant insert, update, delete, execute on mall.* to clerk")
            .await;
        shop.execute(&rows).await;
        let mut ids = close_one_by_one(&shop, &steps).await;
        let expected = contents(&shop).await;

        shop.execute(&rows).await;
        random.shuffle(&mut ids);
        let updates_before = shop.server_counter("Com_update").await;
        let outcomes = close(&shop.connector(), &ids).await;

        assert_eq!(contents(&shop).await, expected, "seed {seed}\n{steps}{outcomes:?}");

        let update_count = shop.server_counter("Com_update").await - updates_before;
        if update_count < ids.len() as u64 {
            batched += 1;
        }
        if outcomes
            .iter()
            .any(|outcome| matches!(outcome, Err(OrderError::Rejected(_))))
        {
            with_rejections += 1;
        }
    }

    // The property proves little unless enough cases exercise batching and rejections.
    assert!(
        batched >= 5 && with_rejections >= 5,
        "{batched} cases were batched, {with_rejections} had rejections"
    );
    world.close().await;
}

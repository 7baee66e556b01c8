//! `reopened_stock.sql`: how the sweep corrects stock after a shop changes the status of an order that had ended.

use tests::World;

use crate::rows::{arrange, assert_rows, assert_table, insert_orders};

/// Inserts orders whose stock the sweep has yet to correct, one per SQL row `(id, status, was_sold, available,
/// reserved)`. Each orders two units of a SKU that is named after the order.
///
/// Drops two constraints, because lines in a shop's own table may repeat a SKU or have a negative quantity.
async fn insert_reopened_orders(world: &World, rows: &str) {
    let statements = format!(
        "alter table order_items drop constraint order_items_pkey, drop constraint order_items_quantity_check;
         create temporary table cases (id, status, was_sold, available, reserved) on commit drop as values {rows};
         insert into orders (id, status, amount_minor, currency, payment_deadline, paid_at)
         select id, status, 1999, 'CNY', now() + interval '1 hour', case when status = 'paid' then now() end
         from cases;
         insert into inventory select id, available, reserved from cases;
         insert into order_items select id, id, 2 from cases;
         insert into unreserved_orders (order_id, was_sold) select id, was_sold from cases"
    );
    arrange(world, &statements).await;
}

/// Asserts the inventory, as `[SKU, available, reserved]`.
async fn assert_stock(world: &World, expected: &[[&str; 3]]) {
    assert_table(world, "select sku_id, available, reserved from inventory", expected).await;
}

/// The sweep's call that corrects the stock of up to 100 orders.
const SETTLE: &str = "select overdue_settle_revived(100)";
const UNRESERVED: &str = "select order_id from unreserved_orders";

#[tokio::test]
async fn the_sweep_skips_an_order_only_if_the_shop_has_marked_it_as_paid_and_moved_its_stock() {
    let world = World::without_broker().await;
    insert_orders(&world, "paid stock-untouched pending", "cancelled", "1 hour").await;
    let rows = "
        insert into order_book (is_elsewhere) values (false);
        insert into inventory select id, 5, 0 from orders;
        insert into order_items select id, id, 2 from orders";
    arrange(&world, rows).await;

    let statements = "
        begin;
        update orders set status = 'paid', paid_at = now() where id <> 'pending';
        update orders set status = 'pending' where id = 'pending';
        update inventory set available = 3 where sku_id <> 'stock-untouched';
        commit";
    world.execute(statements).await;

    assert_rows(&world, UNRESERVED, &["pending", "stock-untouched"]).await;
    world.close().await;
}

#[tokio::test]
async fn a_reopened_order_reserves_its_stock_unless_the_shop_has_done_so_or_too_little_is_left() {
    let world = World::without_broker().await;
    let values = "
        ('in-stock', 'pending', false, 2, 0),
        ('too-little', 'pending', false, 1, 0),
        ('by-shop', 'pending', false, 2, 2),
        ('last-by-shop', 'pending', false, 0, 2)";
    insert_reopened_orders(&world, values).await;

    world.execute(SETTLE).await;

    let expected = [
        ["by-shop", "2", "2"],
        ["in-stock", "0", "2"],
        ["last-by-shop", "0", "2"],
        ["too-little", "1", "0"],
    ];
    assert_stock(&world, &expected).await;
    assert_rows(&world, UNRESERVED, &["too-little"]).await;
    world.close().await;
}

#[tokio::test]
async fn an_order_that_is_marked_as_paid_sells_its_stock_once() {
    let world = World::without_broker().await;
    let values = "
        ('in-stock', 'paid', false, 5, 0),
        ('too-little', 'paid', false, 1, 0),
        ('sold-before', 'paid', true, 5, 0),
        ('missing-before', 'paid', true, 5, 0)";
    insert_reopened_orders(&world, values).await;
    let rows = "insert into missing_stock values ('missing-before', 'missing-before', 1)";
    arrange(&world, rows).await;

    world.execute(SETTLE).await;

    let expected = [
        ["in-stock", "3", "0"],
        ["missing-before", "5", "0"],
        ["sold-before", "5", "0"],
        ["too-little", "0", "0"],
    ];
    assert_stock(&world, &expected).await;

    let missing = "select order_id, quantity from missing_stock";
    assert_table(&world, missing, &[["missing-before", "1"], ["too-little", "1"]]).await;
    world.close().await;
}

#[tokio::test]
async fn order_that_is_no_longer_paid_returns_only_the_units_that_it_took() {
    let world = World::without_broker().await;
    let values = "
        ('cancelled', 'cancelled', true, 5, 0),
        ('one-missing', 'cancelled', true, 5, 0),
        ('unknown-sku', 'cancelled', true, 5, 0),
        ('pending', 'pending', true, 5, 0),
        ('negative-line', 'pending', true, 5, 0)";
    insert_reopened_orders(&world, values).await;
    let rows = "
        insert into order_items values ('unknown-sku', 'discontinued', 1), ('negative-line', 'negative-line', -1);
        insert into missing_stock values ('one-missing', 'one-missing', 1), ('unknown-sku', 'discontinued', 1)";
    arrange(&world, rows).await;

    world.execute(SETTLE).await;

    let expected = [
        ["cancelled", "7", "0"],
        ["negative-line", "5", "2"],
        ["one-missing", "6", "0"],
        ["pending", "5", "2"],
        ["unknown-sku", "7", "0"],
    ];
    assert_stock(&world, &expected).await;
    assert_eq!(world.query_i64("select count(*) from missing_stock").await, 0);
    world.close().await;
}

#[tokio::test]
async fn the_sweep_does_not_write_stock_that_stays_the_same() {
    let world = World::without_broker().await;
    let values = "('in-stock', 'pending', false, 2, 0), ('by-shop', 'pending', false, 2, 2)";
    insert_reopened_orders(&world, values).await;

    world.execute(SETTLE).await;

    // A stock row that was not written still has the `xmin` of the transaction that inserted the orders.
    let written = "select sku_id from inventory s join orders o on o.id = s.sku_id where not s.xmin = o.xmin";
    assert_rows(&world, written, &["in-stock"]).await;
    world.close().await;
}

#[tokio::test]
async fn deleting_an_order_that_was_paid_returns_its_items_except_the_missing_ones() {
    let world = World::without_broker().await;
    insert_reopened_orders(&world, "('sold', 'cancelled', true, 5, 0)").await;
    let rows = "
        insert into inventory values ('one-missing', 5, 0), ('negative-line', 5, 0);
        insert into order_items values
            ('sold', 'one-missing', 2),
            ('sold', 'negative-line', 2),
            ('sold', 'negative-line', -1);
        insert into missing_stock values ('sold', 'one-missing', 1)";
    arrange(&world, rows).await;

    world.execute("delete from orders").await;

    let expected = [
        ["negative-line", "7", "0"],
        ["one-missing", "6", "0"],
        ["sold", "7", "0"],
    ];
    assert_stock(&world, &expected).await;
    world.close().await;
}

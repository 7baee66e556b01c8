use std::collections::BTreeMap;

use sqlx::mysql::MySqlConnection;

use crate::shop_code::{End, Line, Order, ShopCode, must, products, rows, run};

/// gz-yami/mall4j has several sellers. A checkout creates an order for each of them, and one payment for all. The stock
/// of the last product is unlimited.
pub(crate) struct Mall4j;

impl ShopCode for Mall4j {
    const NAME: &str = "mall4j";
    const USES_V2_AND_CERTIFICATES: bool = true;
    const OPENING: &str = "
        insert into tz_prod select seq, if(seq = 50, -1, 4000000), 0 from seq_1_to_50;
        insert into tz_sku select seq, (seq - 1) div 4 + 1, if(seq > 196, -1, 1000000), 0 from seq_1_to_200";
    const ORDERS: &str = "
        select left(order_number, 12), min(order_id),
               if(count(cancel_time) < count(*), null, if(max(close_type) = 1, 'closed', 'cancelled')),
               max(timestampdiff(second, create_time, cancel_time))
        from tz_order group by left(order_number, 12)";
    const LINES: &str = "select sku_id, prod_count from tz_order_item where left(order_number, 12) =";
    const TRADE: Option<&str> = Some("select settlement_id from tz_order_settlement where pay_no =");
    const UNORDERED: &[&str] = &[
        "tz_order.order_id",
        "tz_order_item.order_item_id",
        "tz_order_settlement.settlement_id",
    ];
    const ACCEPTS_CLOSED: bool = true;

    async fn create(shop: &mut MySqlConnection, order: &Order) -> sqlx::Result<u64> {
        add_stock(shop, &order.lines, -1).await?;
        let (sellers, member) = (sellers(order), order.member);
        let (mut orders, mut left) = (Vec::new(), order.amount_minor);
        for (place, (seller, lines)) in sellers.iter().enumerate() {
            let (number, amount) = (number(order, *seller), left / (sellers.len() - place) as i64);
            left -= amount;
            let settlement = format!(
                "insert into tz_order_settlement (order_number, pay_amount, pay_status, version)
                 values ('{number}', {amount} / 100, 0, 0)"
            );
            run(shop, &settlement).await?;
            for line in lines {
                let (sku, quantity, product) = (line.sku, line.quantity, line.product());
                let insert = format!(
                    "insert into tz_order_item (shop_id, order_number, prod_id, sku_id, prod_count)
                     values ({seller}, '{number}', {product}, {sku}, {quantity})"
                );
                run(shop, &insert).await?;
            }
            orders.push(format!(
                "({seller}, 'u{member}', '{number}', {amount} / 100, 1, now(), 0)"
            ));
        }
        let insert = format!(
            "insert into tz_order (shop_id, user_id, order_number, actual_total, status, create_time, is_payed)
             values {}",
            orders.join(", ")
        );
        Ok(run(shop, &insert).await?.last_insert_id())
    }

    async fn edit(shop: &mut MySqlConnection, order: &Order, more: Line) -> sqlx::Result<()> {
        lock(shop, order).await?;
        let edit = format!(
            "update tz_order_item set prod_count = prod_count + {} where order_number in ({}) and sku_id = {}",
            more.quantity,
            numbers(order),
            more.sku
        );
        must(shop, &edit).await?;
        add_stock(shop, &[more], -1).await
    }

    fn trade_no(order: &Order) -> String {
        format!("P{}", order.number)
    }

    async fn begin_payment(shop: &mut MySqlConnection, order: &Order) -> sqlx::Result<()> {
        lock(shop, order).await?;
        let begin = format!(
            "update tz_order_settlement set pay_no = '{}', pay_type = 1 where order_number in ({})",
            Self::trade_no(order),
            numbers(order)
        );
        must(shop, &begin).await
    }

    /// Accepts orders that were cancelled or closed, too.
    async fn record_payment(shop: &mut MySqlConnection, order: &Order, _: usize) -> sqlx::Result<()> {
        let settle = format!(
            "update tz_order_settlement set pay_status = 1, version = version + 1
             where pay_no = '{}' and pay_status = 0 and version = 0",
            Self::trade_no(order)
        );
        must(shop, &settle).await?;
        let pay = format!(
            "update tz_order set is_payed = 1, status = 2, update_time = now(), pay_time = now(), pay_type = 1
             where order_number in ({})",
            numbers(order)
        );
        must(shop, &pay).await
    }

    async fn end(shop: &mut MySqlConnection, order: &Order, end: End, lines: &[Line]) -> sqlx::Result<()> {
        lock(shop, order).await?;
        let closed = if end == End::Closed {
            ", update_time = now(), close_type = 1"
        } else {
            ""
        };
        let cancel = format!(
            "update tz_order set status = 6, cancel_time = now(){closed} where order_number in ({})",
            numbers(order)
        );
        must(shop, &cancel).await?;
        add_stock(shop, lines, 1).await
    }
}

/// Returns the lines of each seller.
fn sellers(order: &Order) -> BTreeMap<u64, Vec<Line>> {
    let mut sellers: BTreeMap<u64, Vec<Line>> = BTreeMap::new();
    for line in &order.lines {
        sellers.entry(line.product() % 2 + 1).or_default().push(*line);
    }
    sellers
}

fn number(order: &Order, seller: u64) -> String {
    format!("{}{seller}", order.number)
}

/// Returns the numbers of all orders of a checkout as SQL.
fn numbers(order: &Order) -> String {
    let numbers = sellers(order)
        .into_keys()
        .map(|seller| format!("'{}'", number(order, seller)));
    numbers.collect::<Vec<_>>().join(", ")
}

/// Locks the orders of a checkout, which must all wait.
async fn lock(shop: &mut MySqlConnection, order: &Order) -> sqlx::Result<()> {
    let lock = format!(
        "select status from tz_order where order_number in ({}) for update",
        numbers(order)
    );
    let waits = rows(shop, &lock)
        .await?
        .iter()
        .all(|row| row[0].as_deref() == Some("1"));
    if waits { Ok(()) } else { Err(sqlx::Error::RowNotFound) }
}

/// Adds the pieces of these lines to the stock, or takes them.
async fn add_stock(shop: &mut MySqlConnection, lines: &[Line], sign: i64) -> sqlx::Result<()> {
    for line in lines {
        let (sku, more) = (line.sku, sign * line.quantity);
        run(
            shop,
            &format!("update tz_sku set stocks = stocks + {more} where sku_id = {sku} and stocks >= 0"),
        )
        .await?;
    }
    for (product, quantity) in products(lines) {
        let add = format!(
            "update tz_prod set total_stocks = total_stocks + {} where prod_id = {product} and total_stocks >= 0",
            sign * quantity
        );
        run(shop, &add).await?;
    }
    Ok(())
}

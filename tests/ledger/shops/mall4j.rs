use std::collections::BTreeMap;

use sqlx::mysql::MySqlConnection;

use crate::shop_code::{
    Adjustment, End, Line, Order, OrderTable, ShopCode, execute, must_change, quantities_by_product, query_rows,
};

/// gz-yami/mall4j has several sellers. A checkout creates an order for each of them, and one payment for all. The stock
/// of the last product is unlimited (-1).
///
/// An order's `status` is 1 (unpaid), 2 (paid) or 6 (closed or cancelled). Its number consists of the 12 digits of the
/// checkout and the seller's ID.
pub(crate) struct Mall4j;

impl ShopCode for Mall4j {
    const NAME: &str = "mall4j";
    const USES_V2_AND_CERTIFICATES: bool = true;
    const INITIAL_DATA: &str = "
        insert into tz_prod select seq, if(seq = 50, -1, 4000000), 0 from seq_1_to_50;
        insert into tz_sku select seq, (seq - 1) div 4 + 1, if(seq > 196, -1, 1000000), 0 from seq_1_to_200";
    const ORDERS_QUERY: &str = "
        select left(order_number, 12), min(order_id),
               if(count(cancel_time) < count(*), null, if(max(close_type) = 1, 'closed', 'cancelled')),
               max(timestampdiff(second, create_time, cancel_time))
        from tz_order group by left(order_number, 12)";
    const TABLE: OrderTable = OrderTable {
        name: "tz_order",
        number: "order_number",
        status: "status",
        unpaid: 1,
    };
    const LINES_QUERY: &str = "select sku_id, prod_count from tz_order_item where left(order_number, 12) =";
    const TRADE_QUERY: Option<&str> = Some("select settlement_id from tz_order_settlement where pay_no =");
    const NONDETERMINISTIC_COLUMNS: &[&str] = &[
        "tz_order.order_id",
        "tz_order_item.order_item_id",
        "tz_order_settlement.settlement_id",
    ];
    const ACCEPTS_CLOSED: bool = true;

    async fn create(shop: &mut MySqlConnection, order: &Order) -> sqlx::Result<u64> {
        adjust_stock(shop, &order.lines, Adjustment::Deduct).await?;

        // The amount is divided evenly among the sellers.
        let sellers = lines_by_seller(order);
        let member = order.member;
        let mut orders = Vec::new();
        let mut remaining_amount = order.amount_minor;
        for (index, (seller, lines)) in sellers.iter().enumerate() {
            let number = seller_order_number(order, *seller);
            let amount = remaining_amount / (sellers.len() - index) as i64;
            remaining_amount -= amount;

            let settlement = format!(
                "insert into tz_order_settlement (order_number, pay_amount, pay_status, version)
                 values ('{number}', {amount} / 100, 0, 0)"
            );
            execute(shop, &settlement).await?;

            for line in lines {
                let Line { sku, quantity } = line;
                let product = line.product();
                let insert = format!(
                    "insert into tz_order_item (shop_id, order_number, prod_id, sku_id, prod_count)
                     values ({seller}, '{number}', {product}, {sku}, {quantity})"
                );
                execute(shop, &insert).await?;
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
        Ok(execute(shop, &insert).await?.last_insert_id())
    }

    async fn edit(shop: &mut MySqlConnection, order: &Order, addition: Line) -> sqlx::Result<()> {
        lock_unpaid_orders(shop, order).await?;

        let edit = format!(
            "update tz_order_item set prod_count = prod_count + {} where order_number in ({}) and sku_id = {}",
            addition.quantity,
            order_numbers_sql(order),
            addition.sku
        );
        must_change(shop, &edit).await?;
        adjust_stock(shop, &[addition], Adjustment::Deduct).await
    }

    fn trade_no(order: &Order) -> String {
        format!("P{}", order.number)
    }

    async fn start_payment(shop: &mut MySqlConnection, order: &Order) -> sqlx::Result<()> {
        lock_unpaid_orders(shop, order).await?;

        let update = format!(
            "update tz_order_settlement set pay_no = '{}', pay_type = 1 where order_number in ({})",
            Self::trade_no(order),
            order_numbers_sql(order)
        );
        must_change(shop, &update).await
    }

    /// Accepts orders that were cancelled or closed, too.
    async fn record_payment(shop: &mut MySqlConnection, order: &Order, _: usize) -> sqlx::Result<()> {
        let settle = format!(
            "update tz_order_settlement set pay_status = 1, version = version + 1
             where pay_no = '{}' and pay_status = 0 and version = 0",
            Self::trade_no(order)
        );
        must_change(shop, &settle).await?;

        let pay = format!(
            "update tz_order set is_payed = 1, status = 2, update_time = now(), pay_time = now(), pay_type = 1
             where order_number in ({})",
            order_numbers_sql(order)
        );
        must_change(shop, &pay).await
    }

    async fn reopen(shop: &mut MySqlConnection, order: &Order) -> sqlx::Result<()> {
        let update = format!(
            "update tz_order set status = 1, cancel_time = null, close_type = null
             where order_number in ({}) and status = 6",
            order_numbers_sql(order)
        );
        must_change(shop, &update).await?;
        adjust_stock(shop, &order.lines, Adjustment::Deduct).await
    }

    async fn end(shop: &mut MySqlConnection, order: &Order, end: End, lines: &[Line]) -> sqlx::Result<()> {
        lock_unpaid_orders(shop, order).await?;

        let close_columns = if end == End::Closed {
            ", update_time = now(), close_type = 1"
        } else {
            ""
        };
        let cancel = format!(
            "update tz_order set status = 6, cancel_time = now(){close_columns} where order_number in ({})",
            order_numbers_sql(order)
        );
        must_change(shop, &cancel).await?;

        adjust_stock(shop, lines, Adjustment::Restore).await
    }
}

fn lines_by_seller(order: &Order) -> BTreeMap<u64, Vec<Line>> {
    let mut sellers: BTreeMap<u64, Vec<Line>> = BTreeMap::new();
    for line in &order.lines {
        let seller = line.product() % 2 + 1;
        sellers.entry(seller).or_default().push(*line);
    }
    sellers
}

fn seller_order_number(order: &Order, seller: u64) -> String {
    format!("{}{seller}", order.number)
}

/// Returns the numbers of all orders of a checkout as SQL.
fn order_numbers_sql(order: &Order) -> String {
    lines_by_seller(order)
        .into_keys()
        .map(|seller| format!("'{}'", seller_order_number(order, seller)))
        .collect::<Vec<_>>()
        .join(", ")
}

/// Locks the orders of a checkout. Fails unless all are unpaid.
async fn lock_unpaid_orders(shop: &mut MySqlConnection, order: &Order) -> sqlx::Result<()> {
    let lock = format!(
        "select status from tz_order where order_number in ({}) for update",
        order_numbers_sql(order)
    );
    let statuses = query_rows(shop, &lock).await?;

    if statuses.iter().any(|row| row[0].as_deref() != Some("1")) {
        return Err(sqlx::Error::RowNotFound);
    }
    Ok(())
}

/// Adjusts the stock of the SKUs and products of these lines, unless it is unlimited.
async fn adjust_stock(shop: &mut MySqlConnection, lines: &[Line], adjustment: Adjustment) -> sqlx::Result<()> {
    for line in lines {
        let sku = line.sku;
        let delta = adjustment.delta(line.quantity);
        let update = format!("update tz_sku set stocks = stocks + {delta} where sku_id = {sku} and stocks >= 0");
        execute(shop, &update).await?;
    }

    for (product, quantity) in quantities_by_product(lines) {
        let update = format!(
            "update tz_prod set total_stocks = total_stocks + {} where prod_id = {product} and total_stocks >= 0",
            adjustment.delta(quantity)
        );
        execute(shop, &update).await?;
    }
    Ok(())
}

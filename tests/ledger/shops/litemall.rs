use sqlx::mysql::MySqlConnection;

use crate::shop_code::{End, Line, Order, OrderTable, ShopCode, execute, must_change, query_rows, sql_or_null};

// Values of `litemall_order.order_status`.
const UNPAID: u16 = 101;
const CANCELLED: u16 = 102;
const CLOSED: u16 = 103;
const PAID: u16 = 201;

/// linlinjava/litemall, which updates orders with optimistic locking on `update_time`.
pub(crate) struct Litemall;

impl ShopCode for Litemall {
    const NAME: &str = "litemall";
    const USES_V2_AND_CERTIFICATES: bool = true;
    const INITIAL_DATA: &str = "
        insert into litemall_system values (1, 'litemall_order_unpaid', '30');
        insert into litemall_goods_product select seq, (seq - 1) div 4 + 1, 1000000, now(), 0 from seq_1_to_200;
        insert into litemall_coupon_user
            select seq, seq % 100 + 1, 9, 0, null, '2099-01-01', null, now(), 0 from seq_1_to_20000";
    const ORDERS_QUERY: &str = "
        select order_sn, id, if(end_time is null, null, if(order_status = 102, 'cancelled', 'closed')),
               timestampdiff(second, add_time, end_time)
        from litemall_order";
    const TABLE: OrderTable = OrderTable {
        name: "litemall_order",
        number: "order_sn",
        status: "order_status",
        unpaid: UNPAID,
    };
    const LINES_QUERY: &str = "
        select g.product_id, g.number from litemall_order_goods g join litemall_order o on o.id = g.order_id
        where o.order_sn =";
    const NONDETERMINISTIC_COLUMNS: &[&str] = &["litemall_order.pay_id", "litemall_order_goods.id"];
    const ACCEPTS_CLOSED: bool = true;

    async fn create(shop: &mut MySqlConnection, order: &Order) -> sqlx::Result<u64> {
        let Order { number, member, .. } = order;
        let insert = format!(
            "insert into litemall_order (id, user_id, order_sn, order_status, actual_price, add_time, update_time)
             values ({}, {member}, '{number}', {UNPAID}, {} / 100, now(), now())",
            sql_or_null(order.id),
            order.amount_minor
        );
        let generated_id = execute(shop, &insert).await?.last_insert_id();
        let id = order.id.unwrap_or(generated_id);

        for line in &order.lines {
            let Line { sku, quantity } = line;
            let product = line.product();
            let insert = format!(
                "insert into litemall_order_goods (order_id, goods_id, product_id, number)
                 values ({id}, {product}, {sku}, {quantity})"
            );
            execute(shop, &insert).await?;
        }

        for line in &order.lines {
            deduct_stock(shop, *line).await?;
        }

        if let Some(coupon) = order.coupon {
            let redeem = format!(
                "update litemall_coupon_user set status = 1, used_time = now(), order_id = {id}, update_time = now()
                 where id = {coupon} and status = 0"
            );
            must_change(shop, &redeem).await?;
        }
        Ok(id)
    }

    async fn edit(shop: &mut MySqlConnection, order: &Order, addition: Line) -> sqlx::Result<()> {
        touch_unpaid_order(shop, order).await?;

        let edit = format!(
            "update litemall_order_goods set number = number + {} where order_id = {} and product_id = {}",
            addition.quantity,
            sql_or_null(order.id),
            addition.sku
        );
        must_change(shop, &edit).await?;
        deduct_stock(shop, addition).await
    }

    async fn start_payment(shop: &mut MySqlConnection, order: &Order) -> sqlx::Result<()> {
        touch_unpaid_order(shop, order).await
    }

    /// Accepts orders that were cancelled or closed, too.
    async fn record_payment(shop: &mut MySqlConnection, order: &Order, _: usize) -> sqlx::Result<()> {
        let changes = format!("order_status = {PAID}, pay_id = '{}', pay_time = now()", order.number);
        update_order(shop, order, &changes, &[UNPAID, CANCELLED, CLOSED]).await
    }

    async fn reopen(shop: &mut MySqlConnection, order: &Order) -> sqlx::Result<()> {
        update_order(
            shop,
            order,
            &format!("order_status = {UNPAID}, end_time = null"),
            &[CLOSED],
        )
        .await?;
        for line in &order.lines {
            deduct_stock(shop, *line).await?;
        }
        Ok(())
    }

    async fn end(shop: &mut MySqlConnection, order: &Order, end: End, lines: &[Line]) -> sqlx::Result<()> {
        let status = if end == End::Closed { CLOSED } else { CANCELLED };
        let changes = format!("order_status = {status}, end_time = now()");
        update_order(shop, order, &changes, &[UNPAID]).await?;

        for Line { sku, quantity } in lines {
            let restore = format!(
                "update litemall_goods_product set number = number + {quantity}, update_time = now() where id = {sku}"
            );
            must_change(shop, &restore).await?;
        }

        if let Some(coupon) = order.coupon {
            let restore =
                format!("update litemall_coupon_user set status = 0, update_time = now() where id = {coupon}");
            must_change(shop, &restore).await?;
        }
        Ok(())
    }
}

async fn deduct_stock(shop: &mut MySqlConnection, Line { sku, quantity }: Line) -> sqlx::Result<()> {
    let update = format!(
        "update litemall_goods_product set number = number - {quantity}, update_time = now()
         where id = {sku} and number >= {quantity}"
    );
    must_change(shop, &update).await
}

/// Renews the order's `update_time`. Fails unless the order is unpaid.
async fn touch_unpaid_order(shop: &mut MySqlConnection, order: &Order) -> sqlx::Result<()> {
    update_order(shop, order, &format!("order_status = {UNPAID}"), &[UNPAID]).await
}

/// Applies `changes` to an order that has an allowed status, unless another transaction changes it first.
async fn update_order(
    shop: &mut MySqlConnection,
    order: &Order,
    changes: &str,
    allowed_statuses: &[u16],
) -> sqlx::Result<()> {
    let id = sql_or_null(order.id);
    let query = format!("select order_status, update_time from litemall_order where id = {id}");
    let rows = query_rows(shop, &query).await?;
    let row = rows.first().ok_or(sqlx::Error::RowNotFound)?;
    let [Some(status), Some(update_time)] = row.as_slice() else {
        panic!("incomplete order: {row:?}")
    };

    if !allowed_statuses.contains(&status.parse().unwrap()) {
        return Err(sqlx::Error::RowNotFound);
    }

    let update = format!(
        "update litemall_order set {changes}, update_time = now() where id = {id} and update_time = '{update_time}'"
    );
    if execute(shop, &update).await?.rows_affected() == 0 {
        return Err(sqlx::Error::Protocol("the order has changed meanwhile".to_owned()));
    }
    Ok(())
}

use sqlx::mysql::MySqlConnection;

use crate::shop_code::{End, Line, Order, ShopCode, must, or_null, rows, run};

/// linlinjava/litemall writes whole rows of orders, if `update_time` is still the one that it has read.
pub(crate) struct Litemall;

impl ShopCode for Litemall {
    const NAME: &str = "litemall";
    const USES_V2_AND_CERTIFICATES: bool = true;
    const OPENING: &str = "
        insert into litemall_system values (1, 'litemall_order_unpaid', '30');
        insert into litemall_goods_product select seq, (seq - 1) div 4 + 1, 1000000, now(), 0 from seq_1_to_200;
        insert into litemall_coupon_user
            select seq, seq % 100 + 1, 9, 0, null, '2099-01-01', null, now(), 0 from seq_1_to_20000";
    const ORDERS: &str = "
        select order_sn, id, if(end_time is null, null, if(order_status = 102, 'cancelled', 'closed')),
               timestampdiff(second, add_time, end_time)
        from litemall_order";
    const LINES: &str = "
        select g.product_id, g.number from litemall_order_goods g join litemall_order o on o.id = g.order_id
        where o.order_sn =";
    const UNORDERED: &[&str] = &["litemall_order_goods.id"];
    const ACCEPTS_CLOSED: bool = true;

    async fn create(shop: &mut MySqlConnection, order: &Order) -> sqlx::Result<u64> {
        let Order { number, member, .. } = order;
        let insert = format!(
            "insert into litemall_order (id, user_id, order_sn, order_status, actual_price, add_time, update_time)
             values ({}, {member}, '{number}', 101, {} / 100, now(), now())",
            or_null(order.id),
            order.amount_minor
        );
        let id = order.id.unwrap_or(run(shop, &insert).await?.last_insert_id());
        for line in &order.lines {
            let (sku, quantity, product) = (line.sku, line.quantity, line.product());
            let insert = format!(
                "insert into litemall_order_goods (order_id, goods_id, product_id, number)
                 values ({id}, {product}, {sku}, {quantity})"
            );
            run(shop, &insert).await?;
        }
        for line in &order.lines {
            take(shop, *line).await?;
        }
        if let Some(coupon) = order.coupon {
            let redeem = format!(
                "update litemall_coupon_user set status = 1, used_time = now(), order_id = {id}, update_time = now()
                 where id = {coupon} and status = 0"
            );
            must(shop, &redeem).await?;
        }
        Ok(id)
    }

    async fn edit(shop: &mut MySqlConnection, order: &Order, more: Line) -> sqlx::Result<()> {
        save(shop, order, "order_status = 101", &[101]).await?;
        let edit = format!(
            "update litemall_order_goods set number = number + {} where order_id = {} and product_id = {}",
            more.quantity,
            or_null(order.id),
            more.sku
        );
        must(shop, &edit).await?;
        take(shop, more).await
    }

    async fn begin_payment(shop: &mut MySqlConnection, order: &Order) -> sqlx::Result<()> {
        save(shop, order, "order_status = 101", &[101]).await
    }

    /// Accepts orders that were cancelled or closed, too.
    async fn record_payment(shop: &mut MySqlConnection, order: &Order, _: usize) -> sqlx::Result<()> {
        let paid = format!("order_status = 201, pay_id = '{}', pay_time = now()", order.number);
        save(shop, order, &paid, &[101, 102, 103]).await
    }

    async fn end(shop: &mut MySqlConnection, order: &Order, end: End, lines: &[Line]) -> sqlx::Result<()> {
        let status = if end == End::Closed { 103 } else { 102 };
        save(
            shop,
            order,
            &format!("order_status = {status}, end_time = now()"),
            &[101],
        )
        .await?;
        for Line { sku, quantity } in lines {
            let back = format!(
                "update litemall_goods_product set number = number + {quantity}, update_time = now() where id = {sku}"
            );
            must(shop, &back).await?;
        }
        if let Some(coupon) = order.coupon {
            let back = format!("update litemall_coupon_user set status = 0, update_time = now() where id = {coupon}");
            must(shop, &back).await?;
        }
        Ok(())
    }
}

async fn take(shop: &mut MySqlConnection, Line { sku, quantity }: Line) -> sqlx::Result<()> {
    let take = format!(
        "update litemall_goods_product set number = number - {quantity}, update_time = now()
         where id = {sku} and number >= {quantity}"
    );
    must(shop, &take).await
}

/// Reads an order, and writes it back unless it has changed meanwhile. Its status must be one of these.
async fn save(shop: &mut MySqlConnection, order: &Order, set: &str, from: &[u16]) -> sqlx::Result<()> {
    let id = or_null(order.id);
    let read = rows(
        shop,
        &format!("select order_status, update_time from litemall_order where id = {id}"),
    )
    .await?;
    let [Some(status), Some(seen)] = read.first().ok_or(sqlx::Error::RowNotFound)?.as_slice() else {
        panic!("{read:?}")
    };
    if !from.iter().any(|from| *status == from.to_string()) {
        return Err(sqlx::Error::RowNotFound);
    }
    let save =
        format!("update litemall_order set {set}, update_time = now() where id = {id} and update_time = '{seen}'");
    if run(shop, &save).await?.rows_affected() == 0 {
        return Err(sqlx::Error::Protocol("the order has changed meanwhile".to_owned()));
    }
    Ok(())
}

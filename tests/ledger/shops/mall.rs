use sqlx::mysql::MySqlConnection;

use crate::shop_code::{End, Line, Order, ShopCode, find, lines_of, must, or_null, run};

/// macrozheng/mall reserves stock with the order, and takes it with the payment.
pub(crate) struct Mall;

impl ShopCode for Mall {
    const NAME: &str = "mall";
    // Each member has several coupons of a kind. An order names the kind only.
    const OPENING: &str = "
        insert into oms_order_setting values (1, 60, 120);
        insert into ums_member select seq, concat('member-', seq), 1000000 from seq_1_to_100;
        insert into pms_sku_stock select seq, (seq - 1) div 4 + 1, concat('sku-', seq), 1000000, 0 from seq_1_to_200;
        insert into sms_coupon_history select seq, seq % 7 + 1, seq % 100 + 1, 0, null, null, null from seq_1_to_20000";
    const ORDERS: &str = "
        select order_sn, id, if(status = 4, if(modify_time is null, 'cancelled', 'closed'), null),
               timestampdiff(second, create_time, modify_time)
        from oms_order";
    const LINES: &str = "select product_sku_id, product_quantity from oms_order_item where order_sn =";
    const UNORDERED: &[&str] = &[
        "oms_order_item.id",
        "sms_coupon_history.id",
        "sms_coupon_history.use_time",
    ];

    async fn create(shop: &mut MySqlConnection, order: &Order) -> sqlx::Result<u64> {
        for Line { sku, quantity } in &order.lines {
            let reserve = format!(
                "update pms_sku_stock set lock_stock = lock_stock + {quantity}
                 where id = {sku} and lock_stock + {quantity} <= stock"
            );
            must(shop, &reserve).await?;
        }
        let Order {
            number, member, points, ..
        } = order;
        let (id, coupon, amount) = (or_null(order.id), or_null(order.coupon.map(kind)), order.amount_minor);
        let insert = format!(
            "insert into oms_order (id, member_id, coupon_id, order_sn, create_time, pay_amount, pay_type, status,
                 order_type, use_integration)
             values ({id}, {member}, {coupon}, '{number}', now(), {amount} / 100, 1, 0, 0, {points})"
        );
        let id = order.id.unwrap_or(run(shop, &insert).await?.last_insert_id());
        for line in &order.lines {
            let (sku, quantity, product) = (line.sku, line.quantity, line.product());
            let insert = format!(
                "insert into oms_order_item (order_id, order_sn, product_id, product_sku_id, product_quantity)
                 values ({id}, '{number}', {product}, {sku}, {quantity})"
            );
            run(shop, &insert).await?;
        }
        use_coupon(shop, order, 0, 1).await?;
        run(
            shop,
            &format!("update ums_member set integration = integration - {points} where id = {member}"),
        )
        .await?;
        Ok(id)
    }

    async fn edit(shop: &mut MySqlConnection, order: &Order, more: Line) -> sqlx::Result<()> {
        let (id, Line { sku, quantity }) = (or_null(order.id), more);
        must(
            shop,
            &format!("update oms_order set status = 0 where id = {id} and status = 0"),
        )
        .await?;
        let line = format!("select id from oms_order_item where order_id = {id} and product_sku_id = {sku}");
        let line = find(shop, &line).await?;
        let edit =
            format!("update oms_order_item set product_quantity = product_quantity + {quantity} where id = {line}");
        must(shop, &edit).await?;
        must(
            shop,
            &format!("update pms_sku_stock set lock_stock = lock_stock + {quantity} where id = {sku}"),
        )
        .await
    }

    async fn begin_payment(shop: &mut MySqlConnection, order: &Order) -> sqlx::Result<()> {
        find(
            shop,
            &format!(
                "select id from oms_order where id = {} and status = 0",
                or_null(order.id)
            ),
        )
        .await
        .map(drop)
    }

    async fn record_payment(shop: &mut MySqlConnection, order: &Order, _: usize) -> sqlx::Result<()> {
        let pay = format!(
            "update oms_order set status = 1, payment_time = now(), pay_type = 1
             where id = {} and delete_status = 0 and status = 0",
            or_null(order.id)
        );
        if run(shop, &pay).await?.rows_affected() == 0 {
            return Ok(());
        }
        for Line { sku, quantity } in lines_of::<Self>(shop, order).await? {
            let sell = format!(
                "update pms_sku_stock set lock_stock = lock_stock - {quantity}, stock = stock - {quantity}
                 where id = {sku} and stock >= {quantity} and lock_stock >= {quantity}"
            );
            must(shop, &sell).await?;
        }
        Ok(())
    }

    async fn end(shop: &mut MySqlConnection, order: &Order, end: End, lines: &[Line]) -> sqlx::Result<()> {
        let modified = if end == End::Closed {
            ", modify_time = now()"
        } else {
            ""
        };
        let id = or_null(order.id);
        must(
            shop,
            &format!("update oms_order set status = 4{modified} where id = {id} and status = 0"),
        )
        .await?;
        for Line { sku, quantity } in lines {
            let release = format!(
                "update pms_sku_stock set lock_stock = lock_stock - {quantity}
                 where id = {sku} and lock_stock >= {quantity}"
            );
            must(shop, &release).await?;
        }
        use_coupon(shop, order, 1, 0).await?;
        let Order { member, points, .. } = order;
        run(
            shop,
            &format!("update ums_member set integration = integration + {points} where id = {member}"),
        )
        .await?;
        Ok(())
    }
}

fn kind(coupon: u64) -> u64 {
    coupon % 7 + 1
}

/// Changes the status of one coupon of the order's kind.
async fn use_coupon(shop: &mut MySqlConnection, order: &Order, from: u8, to: u8) -> sqlx::Result<()> {
    let Some(coupon) = order.coupon.map(kind) else {
        return Ok(());
    };
    let change = format!(
        "update sms_coupon_history set use_status = {to}, use_time = now()
         where member_id = {} and coupon_id = {coupon} and use_status = {from} order by id limit 1",
        order.member
    );
    must(shop, &change).await
}

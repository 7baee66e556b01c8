use sqlx::mysql::MySqlConnection;

use crate::shop_code::{End, Line, Order, ShopCode, find, must, or_null, products, run};
use crate::stage::TIMEOUT_S;

/// YunaiV/ruoyi-vue-pro keeps payments apart from orders, and marks an order as paid some time after its payment. An
/// order with one of the first SKUs alone is a flash sale.
pub(crate) struct Yudao;

impl ShopCode for Yudao {
    const NAME: &str = "yudao";
    const OPENING: &str = "
        insert into member_user select seq, 1000000 from seq_1_to_100;
        insert into product_spu select seq, 4000000, 0 from seq_1_to_50;
        insert into product_sku select seq, (seq - 1) div 4 + 1, 1000000, 0 from seq_1_to_200;
        insert into promotion_coupon select seq, seq % 100 + 1, 1, null, null, '2099-01-01' from seq_1_to_20000;
        insert into promotion_seckill_activity values (1, 1000000, 1000000);
        insert into promotion_seckill_product select seq, 1, seq, 50000 from seq_1_to_20";
    const ORDERS: &str = "
        select no, id, if(cancel_time is null, null, if(cancel_type = 10, 'closed', 'cancelled')),
               timestampdiff(second, create_time, cancel_time)
        from trade_order";
    const LINES: &str = "
        select i.sku_id, i.`count` from trade_order_item i join trade_order o on o.id = i.order_id where o.no =";
    const TRADE: Option<&str> = Some("select id from pay_order_extension where no =");
    const UNORDERED: &[&str] = &[
        "trade_order.pay_order_id",
        "trade_order_item.id",
        "member_point_record.id",
        "member_point_record.total_point",
        "trade_order_log.id",
        "pay_order.id",
        "pay_order.extension_id",
        "pay_order_extension.id",
        "pay_order_extension.order_id",
    ];
    const MISTAKES: Option<&str> = Some(
        "select * from (
             select r.*, 1000000 + sum(point) over (partition by user_id order by id) as balance
             from member_point_record r
         ) r where total_point <> balance",
    );
    const PAYMENT_STEPS: usize = 2;

    async fn create(shop: &mut MySqlConnection, order: &Order) -> sqlx::Result<u64> {
        add_stock(shop, order, &order.lines, -1).await?;
        let Order {
            number,
            member,
            points,
            amount_minor: amount,
            ..
        } = order;
        let (id, coupon, activity) = (
            or_null(order.id),
            or_null(order.coupon),
            or_null(is_flash_sale(order).then_some(1)),
        );
        let insert = format!(
            "insert into trade_order (id, no, type, user_id, status, pay_price, coupon_id, use_point,
                 seckill_activity_id, create_time, update_time, tenant_id)
             values ({id}, '{number}', 0, {member}, 0, {amount}, {coupon}, {points}, {activity}, now(), now(), 1)"
        );
        let id = order.id.unwrap_or(run(shop, &insert).await?.last_insert_id());
        for line in &order.lines {
            let (sku, quantity, product) = (line.sku, line.quantity, line.product());
            let insert = format!(
                "insert into trade_order_item (order_id, spu_id, sku_id, `count`, tenant_id)
                 values ({id}, {product}, {sku}, {quantity}, 1)"
            );
            run(shop, &insert).await?;
        }
        if let Some(coupon) = order.coupon {
            let redeem = format!(
                "update promotion_coupon set status = 2, use_order_id = {id}, use_time = now()
                 where id = {coupon} and status = 1"
            );
            must(shop, &redeem).await?;
        }
        add_points(shop, order, id, -1).await?;
        let payment = format!(
            "insert into pay_order (merchant_order_id, price, status, expire_time)
             values ('{id}', {amount}, 0, now() + interval {TIMEOUT_S} second)"
        );
        let payment = run(shop, &payment).await?.last_insert_id();
        run(
            shop,
            &format!("update trade_order set pay_order_id = {payment} where id = {id}"),
        )
        .await?;
        log(shop, order, id, ("null", 0), 1, "用户下单").await?;
        Ok(id)
    }

    async fn edit(shop: &mut MySqlConnection, order: &Order, more: Line) -> sqlx::Result<()> {
        let id = or_null(order.id);
        must(
            shop,
            &format!("update trade_order set status = 0 where id = {id} and status = 0"),
        )
        .await?;
        let line = format!(
            "select id from trade_order_item where order_id = {id} and sku_id = {}",
            more.sku
        );
        let line = find(shop, &line).await?;
        let edit = format!(
            "update trade_order_item set `count` = `count` + {} where id = {line}",
            more.quantity
        );
        must(shop, &edit).await?;
        add_stock(shop, order, &[more], -1).await
    }

    fn trade_no(order: &Order) -> String {
        format!("P{}", order.number)
    }

    async fn begin_payment(shop: &mut MySqlConnection, order: &Order) -> sqlx::Result<()> {
        let (id, trade_no) = (or_null(order.id), Self::trade_no(order));
        let payable = format!(
            "select p.id from pay_order p join trade_order o on o.pay_order_id = p.id
             where o.id = {id} and p.status = 0 and p.expire_time > now()"
        );
        find(shop, &payable).await?;
        let attempt = format!(
            "insert into pay_order_extension (no, order_id, channel_code, status)
             select '{trade_no}', pay_order_id, 'wx_lite', 0 from trade_order where id = {id}"
        );
        must(shop, &attempt).await
    }

    async fn begin_second_payment(shop: &mut MySqlConnection, order: &Order) -> sqlx::Result<()> {
        let (id, trade_no) = (or_null(order.id), order.second_trade_no());
        let attempt = format!(
            "insert into pay_order_extension (no, order_id, channel_code, status)
             select '{trade_no}', pay_order_id, 'alipay_wap', 0 from trade_order where id = {id} and status = 0"
        );
        must(shop, &attempt).await
    }

    async fn record_payment(shop: &mut MySqlConnection, order: &Order, step: usize) -> sqlx::Result<()> {
        let (id, trade_no) = (order.id.unwrap_or_default(), Self::trade_no(order));
        if step == 0 {
            let attempt = find(
                shop,
                &format!("select id from pay_order_extension where no = '{trade_no}'"),
            )
            .await?;
            let payment = find(
                shop,
                &format!("select order_id from pay_order_extension where id = {attempt}"),
            )
            .await?;
            must(
                shop,
                &format!("update pay_order_extension set status = 10 where id = {attempt} and status = 0"),
            )
            .await?;
            let pay = format!(
                "update pay_order set status = 10, extension_id = {attempt}, no = '{trade_no}'
                 where id = {payment} and status = 0"
            );
            return must(shop, &pay).await;
        }
        let pay = format!(
            "update trade_order set status = 10, pay_status = 1, pay_time = now(), update_time = now()
             where id = {id} and status = 0"
        );
        must(shop, &pay).await?;
        log(shop, order, id, ("0", 10), 10, "用户付款成功").await
    }

    async fn end(shop: &mut MySqlConnection, order: &Order, end: End, lines: &[Line]) -> sqlx::Result<()> {
        let id = order.id.unwrap_or_default();
        let (kind, operation, text) = match end {
            End::Closed => (10, 41, "到期未支付，系统自动取消订单"),
            End::Cancelled => (30, 40, "取消订单"),
        };
        let close = format!(
            "update trade_order set status = 40, cancel_type = {kind}, cancel_time = now(), update_time = now()
             where id = {id} and status = 0"
        );
        must(shop, &close).await?;
        if let Some(coupon) = order.coupon {
            must(
                shop,
                &format!("update promotion_coupon set status = 1 where id = {coupon} and status = 2"),
            )
            .await?;
        }
        add_points(shop, order, id, 1).await?;
        add_stock(shop, order, lines, 1).await?;
        log(shop, order, id, ("0", 40), operation, text).await
    }
}

fn is_flash_sale(order: &Order) -> bool {
    matches!(order.lines.as_slice(), [line] if line.sku <= 20)
}

/// Adds the pieces of these lines to the stock, or takes them.
async fn add_stock(shop: &mut MySqlConnection, order: &Order, lines: &[Line], sign: i64) -> sqlx::Result<()> {
    for line in lines {
        let (sku, more) = (line.sku, sign * line.quantity);
        let add = format!(
            "update product_sku set stock = stock + {more}, sales_count = sales_count - {more} where id = {sku}"
        );
        must(shop, &add).await?;
    }
    for (product, quantity) in products(lines) {
        let more = sign * quantity;
        let add = format!(
            "update product_spu set stock = stock + {more}, sales_count = sales_count - {more} where id = {product}"
        );
        must(shop, &add).await?;
    }
    for line in lines.iter().filter(|_| is_flash_sale(order)) {
        let more = sign * line.quantity;
        let product = format!(
            "update promotion_seckill_product set stock = stock + {more} where id = {}",
            line.sku
        );
        must(shop, &product).await?;
        must(
            shop,
            &format!("update promotion_seckill_activity set stock = stock + {more} where id = 1"),
        )
        .await?;
    }
    Ok(())
}

/// Returns the points that an order has used, or takes them.
async fn add_points(shop: &mut MySqlConnection, order: &Order, id: u64, sign: i64) -> sqlx::Result<()> {
    let (member, points) = (order.member, sign * order.points as i64);
    if points == 0 {
        return Ok(());
    }
    run(
        shop,
        &format!("update member_user set point = point + {points} where id = {member}"),
    )
    .await?;
    let (kind, title, description) = match sign {
        1 => (12, "订单积分抵扣（整单取消）", format!("订单取消，退还 {points} 积分")),
        _ => (11, "订单积分抵扣", format!("下单使用 {} 积分", -points)),
    };
    let insert = format!(
        "insert into member_point_record (user_id, biz_id, biz_type, title, description, point, total_point, tenant_id)
         select id, '{id}', {kind}, '{title}', '{description}', {points}, point, 1 from member_user where id = {member}"
    );
    must(shop, &insert).await
}

/// Logs a change of the order's status. The member is null for changes by the system.
async fn log(
    shop: &mut MySqlConnection,
    order: &Order,
    id: u64,
    (before, after): (&str, u8),
    operation: u8,
    text: &str,
) -> sqlx::Result<()> {
    let (member, kind) = if operation == 41 { (0, 0) } else { (order.member, 1) };
    let insert = format!(
        "insert into trade_order_log (user_id, user_type, order_id, before_status, after_status, operate_type, content,
             tenant_id)
         values ({member}, {kind}, {id}, {before}, {after}, {operation}, '{text}', 1)"
    );
    run(shop, &insert).await?;
    Ok(())
}

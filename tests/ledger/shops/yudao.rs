use sqlx::mysql::MySqlConnection;

use crate::shop_code::{
    Adjustment, End, Line, Order, OrderTable, ShopCode, execute, must_change, quantities_by_product, query_value,
    sql_or_null,
};
use crate::stage::TIMEOUT_S;

/// An order is a flash sale if its only line has an SKU up to this one.
const LAST_FLASH_SALE_SKU: u64 = 20;

// Values of `trade_order.cancel_type`.
const CANCELLED_BY_TIMEOUT: u8 = 10;
const CANCELLED_BY_MEMBER: u8 = 30;

/// YunaiV/ruoyi-vue-pro, which stores payments separately and marks the order as paid in a second transaction.
///
/// The `status` of an order or payment is 0 (unpaid), 10 (paid) or 40 (closed or cancelled).
pub(crate) struct Yudao;

impl ShopCode for Yudao {
    const NAME: &str = "yudao";
    const INITIAL_DATA: &str = "
        insert into member_user select seq, 1000000 from seq_1_to_100;
        insert into product_spu select seq, 4000000, 0 from seq_1_to_50;
        insert into product_sku select seq, (seq - 1) div 4 + 1, 1000000, 0 from seq_1_to_200;
        insert into promotion_coupon select seq, seq % 100 + 1, 1, null, null, '2099-01-01' from seq_1_to_20000;
        insert into promotion_seckill_activity values (1, 1000000, 1000000);
        insert into promotion_seckill_product select seq, 1, seq, 50000 from seq_1_to_20";
    const ORDERS_QUERY: &str = "
        select no, id, if(cancel_time is null, null, if(cancel_type = 10, 'closed', 'cancelled')),
               timestampdiff(second, create_time, cancel_time)
        from trade_order";
    const TABLE: OrderTable = OrderTable {
        name: "trade_order",
        number: "no",
        status: "status",
        unpaid: 0,
    };
    const LINES_QUERY: &str = "
        select i.sku_id, i.`count` from trade_order_item i join trade_order o on o.id = i.order_id where o.no =";
    const TRADE_QUERY: Option<&str> = Some("select id from pay_order_extension where no =");
    const NONDETERMINISTIC_COLUMNS: &[&str] = &[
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
    const INVALID_ROWS_QUERY: Option<&str> = Some(
        "select * from (
             select r.*, 1000000 + sum(point) over (partition by user_id order by id) as balance
             from member_point_record r
         ) r where total_point <> balance",
    );
    const PAYMENT_STEPS: usize = 2;
    const HAS_SECOND_PAYMENTS: bool = true;

    async fn create(shop: &mut MySqlConnection, order: &Order) -> sqlx::Result<u64> {
        adjust_stock(shop, order, &order.lines, Adjustment::Deduct).await?;

        let Order {
            number,
            member,
            points,
            amount_minor: amount,
            ..
        } = order;
        let id = sql_or_null(order.id);
        let coupon = sql_or_null(order.coupon);
        let activity = sql_or_null(is_flash_sale(order).then_some(1));
        let insert = format!(
            "insert into trade_order (id, no, type, user_id, status, pay_price, coupon_id, use_point,
                 seckill_activity_id, create_time, update_time, tenant_id)
             values ({id}, '{number}', 0, {member}, 0, {amount}, {coupon}, {points}, {activity}, now(), now(), 1)"
        );
        let generated_id = execute(shop, &insert).await?.last_insert_id();
        let id = order.id.unwrap_or(generated_id);

        for line in &order.lines {
            let Line { sku, quantity } = line;
            let product = line.product();
            let insert = format!(
                "insert into trade_order_item (order_id, spu_id, sku_id, `count`, tenant_id)
                 values ({id}, {product}, {sku}, {quantity}, 1)"
            );
            execute(shop, &insert).await?;
        }

        if let Some(coupon) = order.coupon {
            let redeem = format!(
                "update promotion_coupon set status = 2, use_order_id = {id}, use_time = now()
                 where id = {coupon} and status = 1"
            );
            must_change(shop, &redeem).await?;
        }
        adjust_points(shop, order, id, Adjustment::Deduct).await?;

        let insert = format!(
            "insert into pay_order (merchant_order_id, price, status, expire_time)
             values ('{id}', {amount}, 0, now() + interval {TIMEOUT_S} second)"
        );
        let payment = execute(shop, &insert).await?.last_insert_id();
        let update = format!("update trade_order set pay_order_id = {payment} where id = {id}");
        execute(shop, &update).await?;

        log(shop, order, id, Operation::Create).await?;
        Ok(id)
    }

    async fn edit(shop: &mut MySqlConnection, order: &Order, addition: Line) -> sqlx::Result<()> {
        let id = sql_or_null(order.id);
        // Locks the order, and fails unless it is unpaid.
        let update = format!("update trade_order set status = 0 where id = {id} and status = 0");
        must_change(shop, &update).await?;

        let query = format!(
            "select id from trade_order_item where order_id = {id} and sku_id = {}",
            addition.sku
        );
        let line = query_value(shop, &query).await?;
        let edit = format!(
            "update trade_order_item set `count` = `count` + {} where id = {line}",
            addition.quantity
        );
        must_change(shop, &edit).await?;

        adjust_stock(shop, order, &[addition], Adjustment::Deduct).await
    }

    fn trade_no(order: &Order) -> String {
        format!("P{}", order.number)
    }

    async fn start_payment(shop: &mut MySqlConnection, order: &Order) -> sqlx::Result<()> {
        let id = sql_or_null(order.id);
        let trade_no = Self::trade_no(order);
        let payable = format!(
            "select p.id from pay_order p join trade_order o on o.pay_order_id = p.id
             where o.id = {id} and p.status = 0 and p.expire_time > now()"
        );
        query_value(shop, &payable).await?;

        let attempt = format!(
            "insert into pay_order_extension (no, order_id, channel_code, status)
             select '{trade_no}', pay_order_id, 'wx_lite', 0 from trade_order where id = {id}"
        );
        must_change(shop, &attempt).await
    }

    async fn start_second_payment(shop: &mut MySqlConnection, order: &Order) -> sqlx::Result<()> {
        let id = sql_or_null(order.id);
        let trade_no = order.second_trade_no();
        let attempt = format!(
            "insert into pay_order_extension (no, order_id, channel_code, status)
             select '{trade_no}', pay_order_id, 'alipay_wap', 0 from trade_order where id = {id} and status = 0"
        );
        must_change(shop, &attempt).await
    }

    async fn record_payment(shop: &mut MySqlConnection, order: &Order, step: usize) -> sqlx::Result<()> {
        if step == 0 {
            return mark_trade_paid(shop, &Self::trade_no(order)).await;
        }

        let id = order.id.unwrap_or_default();
        let pay = format!(
            "update trade_order set status = 10, pay_status = 1, pay_time = now(), update_time = now()
             where id = {id} and status = 0"
        );
        must_change(shop, &pay).await?;
        log(shop, order, id, Operation::Pay).await
    }

    async fn reopen(shop: &mut MySqlConnection, order: &Order) -> sqlx::Result<()> {
        let update = format!(
            "update trade_order set status = 0, cancel_type = null, cancel_time = null where id = {} and status = 40",
            sql_or_null(order.id)
        );
        must_change(shop, &update).await?;
        adjust_stock(shop, order, &order.lines, Adjustment::Deduct).await
    }

    async fn end(shop: &mut MySqlConnection, order: &Order, end: End, lines: &[Line]) -> sqlx::Result<()> {
        let id = order.id.unwrap_or_default();
        let (kind, operation) = match end {
            End::Closed => (CANCELLED_BY_TIMEOUT, Operation::Close),
            End::Cancelled => (CANCELLED_BY_MEMBER, Operation::Cancel),
        };
        let close = format!(
            "update trade_order set status = 40, cancel_type = {kind}, cancel_time = now(), update_time = now()
             where id = {id} and status = 0"
        );
        must_change(shop, &close).await?;

        if let Some(coupon) = order.coupon {
            let update = format!("update promotion_coupon set status = 1 where id = {coupon} and status = 2");
            must_change(shop, &update).await?;
        }
        adjust_points(shop, order, id, Adjustment::Restore).await?;
        adjust_stock(shop, order, lines, Adjustment::Restore).await?;

        log(shop, order, id, operation).await
    }
}

/// Marks a payment attempt and its payment as paid, but not yet the order.
async fn mark_trade_paid(shop: &mut MySqlConnection, trade_no: &str) -> sqlx::Result<()> {
    let query = format!("select id from pay_order_extension where no = '{trade_no}'");
    let attempt = query_value(shop, &query).await?;
    let query = format!("select order_id from pay_order_extension where id = {attempt}");
    let payment = query_value(shop, &query).await?;

    let update = format!("update pay_order_extension set status = 10 where id = {attempt} and status = 0");
    must_change(shop, &update).await?;

    let update = format!(
        "update pay_order set status = 10, extension_id = {attempt}, no = '{trade_no}'
         where id = {payment} and status = 0"
    );
    must_change(shop, &update).await
}

fn is_flash_sale(order: &Order) -> bool {
    matches!(order.lines.as_slice(), [line] if line.sku <= LAST_FLASH_SALE_SKU)
}

/// Adjusts the stock of the SKUs and products of these lines, and that of the flash sale.
async fn adjust_stock(
    shop: &mut MySqlConnection,
    order: &Order,
    lines: &[Line],
    adjustment: Adjustment,
) -> sqlx::Result<()> {
    for line in lines {
        let sku = line.sku;
        let delta = adjustment.delta(line.quantity);
        let update = format!(
            "update product_sku set stock = stock + {delta}, sales_count = sales_count - {delta} where id = {sku}"
        );
        must_change(shop, &update).await?;
    }

    for (product, quantity) in quantities_by_product(lines) {
        let delta = adjustment.delta(quantity);
        let update = format!(
            "update product_spu set stock = stock + {delta}, sales_count = sales_count - {delta} where id = {product}"
        );
        must_change(shop, &update).await?;
    }

    if !is_flash_sale(order) {
        return Ok(());
    }
    for line in lines {
        let delta = adjustment.delta(line.quantity);
        let product = format!(
            "update promotion_seckill_product set stock = stock + {delta} where id = {}",
            line.sku
        );
        must_change(shop, &product).await?;
        let update = format!("update promotion_seckill_activity set stock = stock + {delta} where id = 1");
        must_change(shop, &update).await?;
    }
    Ok(())
}

/// Deducts or restores the points that an order uses, and records the new balance.
async fn adjust_points(shop: &mut MySqlConnection, order: &Order, id: u64, adjustment: Adjustment) -> sqlx::Result<()> {
    let member = order.member;
    let points = adjustment.delta(order.points as i64);
    if points == 0 {
        return Ok(());
    }

    let update = format!("update member_user set point = point + {points} where id = {member}");
    execute(shop, &update).await?;

    let (kind, title, description) = match adjustment {
        Adjustment::Restore => (12, "订单积分抵扣（整单取消）", format!("订单取消，退还 {points} 积分")),
        Adjustment::Deduct => (11, "订单积分抵扣", format!("下单使用 {} 积分", -points)),
    };
    let insert = format!(
        "insert into member_point_record (user_id, biz_id, biz_type, title, description, point, total_point, tenant_id)
         select id, '{id}', {kind}, '{title}', '{description}', {points}, point, 1 from member_user where id = {member}"
    );
    must_change(shop, &insert).await
}

/// Values of `trade_order_log.operate_type`.
#[derive(Clone, Copy)]
enum Operation {
    Create = 1,
    Pay = 10,
    Cancel = 40,
    Close = 41,
}

/// Logs a change of the order's status with the shop's own wording.
async fn log(shop: &mut MySqlConnection, order: &Order, id: u64, operation: Operation) -> sqlx::Result<()> {
    let content = match operation {
        Operation::Create => "用户下单",
        Operation::Pay => "用户付款成功",
        Operation::Cancel => "取消订单",
        Operation::Close => "到期未支付，系统自动取消订单",
    };
    let (before_status, after_status) = match operation {
        Operation::Create => ("null", "0"),
        Operation::Pay => ("0", "10"),
        Operation::Cancel | Operation::Close => ("0", "40"),
    };
    // User 0 is the system.
    let (user_id, user_type) = match operation {
        Operation::Close => (0, 0),
        _ => (order.member, 1),
    };
    let operate_type = operation as u8;

    let insert = format!(
        "insert into trade_order_log (user_id, user_type, order_id, before_status, after_status, operate_type, content,
             tenant_id)
         values ({user_id}, {user_type}, {id}, {before_status}, {after_status}, {operate_type}, '{content}', 1)"
    );
    execute(shop, &insert).await?;
    Ok(())
}

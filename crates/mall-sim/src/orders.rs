//! The shop's own code, which creates, pays and cancels orders. Overdue closes those that stay unpaid. In `oms_order`,
//! `status` is 0 for waiting, 1 for paid and 4 for cancelled or closed. `lock_stock` is reserved stock, `integration`
//! is a member's points, and a coupon's `use_status` is 1 once it is used.

use sqlx::MySqlConnection;
use sqlx::mysql::MySqlArguments;
use sqlx::query::Query;

use crate::Mall;
use crate::mall::{COUPON, MEMBERS};
use crate::retry::repeated;

/// Order as its customer places it.
#[derive(Debug, Clone)]
pub struct NewOrder {
    /// Number that the shop gives the customer and the payment gateway.
    pub number: String,
    /// Number of the simulated customer. Many customers share one member account, which this number selects.
    pub customer: u64,
    /// Amount in cents.
    pub amount_minor: i64,
    /// True for a flash sale, whose orders have less time.
    pub is_flash_sale: bool,
    /// True if the customer uses a coupon.
    pub has_coupon: bool,
    /// Points with which the customer pays a part.
    pub points: u32,
    /// Ordered SKUs.
    pub lines: Vec<Line>,
}

/// SKU of an order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Line {
    /// ID of the SKU.
    pub sku: u32,
    /// Number of pieces.
    pub quantity: u32,
}

/// Order that waits for its payment.
struct WaitingOrder {
    member: u64,
    coupon: Option<u64>,
    points: u32,
    lines: Vec<Line>,
}

impl Mall {
    /// Creates an order and reserves its stock. Returns the ID of the order. `RowNotFound` means that stock, coupons or
    /// points are used up.
    pub async fn create_order(&self, order: &NewOrder) -> Result<u64, sqlx::Error> {
        repeated(|| self.try_to_create(order)).await
    }

    /// Records a payment, and takes the stock. Returns false if the order does not wait for it.
    pub async fn record_payment(&self, id: u64) -> Result<bool, sqlx::Error> {
        repeated(|| self.try_to_record_payment(id)).await
    }

    /// Cancels an order as its customer, and releases its stock. Returns false if the order does not wait any more.
    pub async fn cancel(&self, id: u64) -> Result<bool, sqlx::Error> {
        repeated(|| self.try_to_cancel(id)).await
    }

    /// Returns true if an order waits for its payment.
    pub async fn is_waiting(&self, id: u64) -> Result<bool, sqlx::Error> {
        let waiting: i64 = sqlx::query_scalar("select count(*) from oms_order where id = ? and status = 0")
            .bind(id)
            .fetch_one(&self.pool)
            .await?;
        Ok(waiting > 0)
    }

    async fn try_to_create(&self, order: &NewOrder) -> Result<u64, sqlx::Error> {
        let mut transaction = self.pool.begin().await?;
        let member = order.customer % MEMBERS.end() + 1;
        for Line { sku, quantity } in &order.lines {
            let reserve =
                "update pms_sku_stock set lock_stock = lock_stock + ? where id = ? and lock_stock + ? <= stock";
            must(
                &mut transaction,
                sqlx::query(reserve).bind(quantity).bind(sku).bind(quantity),
            )
            .await?;
        }
        let insert = "insert into oms_order (member_id, coupon_id, order_sn, create_time, pay_amount, pay_type, status,
                          order_type, use_integration)
                      values (?, ?, ?, now(), ? / 100, 1, 0, ?, ?)";
        let coupon = order.has_coupon.then_some(COUPON);
        let insert = sqlx::query(insert)
            .bind(member)
            .bind(coupon)
            .bind(&order.number)
            .bind(order.amount_minor);
        let insert = insert.bind(order.is_flash_sale).bind(order.points);
        let id = insert.execute(&mut *transaction).await?.last_insert_id();
        for Line { sku, quantity } in &order.lines {
            let line = "insert into oms_order_item (order_id, order_sn, product_id, product_sku_id, product_quantity)
                        values (?, ?, ?, ?, ?)";
            let line = sqlx::query(line)
                .bind(id)
                .bind(&order.number)
                .bind(sku)
                .bind(sku)
                .bind(quantity);
            line.execute(&mut *transaction).await?;
        }
        if let Some(coupon) = coupon {
            change_coupon(&mut transaction, member, coupon, [0, 1]).await?;
        }
        if order.points > 0 {
            let pay = "update ums_member set integration = integration - ? where id = ? and integration >= ?";
            must(
                &mut transaction,
                sqlx::query(pay).bind(order.points).bind(member).bind(order.points),
            )
            .await?;
        }
        transaction.commit().await?;
        Ok(id)
    }

    async fn try_to_record_payment(&self, id: u64) -> Result<bool, sqlx::Error> {
        let mut transaction = self.pool.begin().await?;
        let Some(order) = lock(&mut transaction, id).await? else {
            return Ok(false);
        };
        let pay = "update oms_order set status = 1, payment_time = now(), pay_type = 1 where id = ?";
        must(&mut transaction, sqlx::query(pay).bind(id)).await?;
        for Line { sku, quantity } in order.lines {
            let sell = "update pms_sku_stock set lock_stock = lock_stock - ?, stock = stock - ?
                        where id = ? and lock_stock >= ?";
            must(
                &mut transaction,
                sqlx::query(sell).bind(quantity).bind(quantity).bind(sku).bind(quantity),
            )
            .await?;
        }
        transaction.commit().await?;
        Ok(true)
    }

    async fn try_to_cancel(&self, id: u64) -> Result<bool, sqlx::Error> {
        let mut transaction = self.pool.begin().await?;
        let Some(order) = lock(&mut transaction, id).await? else {
            return Ok(false);
        };
        must(
            &mut transaction,
            sqlx::query("update oms_order set status = 4 where id = ?").bind(id),
        )
        .await?;
        for Line { sku, quantity } in order.lines {
            let release = "update pms_sku_stock set lock_stock = lock_stock - ? where id = ? and lock_stock >= ?";
            must(
                &mut transaction,
                sqlx::query(release).bind(quantity).bind(sku).bind(quantity),
            )
            .await?;
        }
        if let Some(coupon) = order.coupon {
            change_coupon(&mut transaction, order.member, coupon, [1, 0]).await?;
        }
        if order.points > 0 {
            let give_back = "update ums_member set integration = integration + ? where id = ?";
            must(
                &mut transaction,
                sqlx::query(give_back).bind(order.points).bind(order.member),
            )
            .await?;
        }
        transaction.commit().await?;
        Ok(true)
    }
}

/// Locks an order. Returns `None` if it does not wait for its payment.
async fn lock(shop: &mut MySqlConnection, id: u64) -> Result<Option<WaitingOrder>, sqlx::Error> {
    let select = "select cast(member_id as unsigned), cast(coupon_id as unsigned), cast(use_integration as unsigned)
                  from oms_order where id = ? and status = 0 for update";
    let order: Option<(u64, Option<u64>, u64)> = sqlx::query_as(select).bind(id).fetch_optional(&mut *shop).await?;
    let Some((member, coupon, points)) = order else {
        return Ok(None);
    };
    // Reading without a lock is enough, because nobody changes the lines.
    let select = "select cast(product_sku_id as unsigned), cast(product_quantity as unsigned)
                  from oms_order_item where order_id = ? order by product_sku_id";
    let lines: Vec<(u64, u64)> = sqlx::query_as(select).bind(id).fetch_all(shop).await?;
    let small = |number: u64| u32::try_from(number).unwrap_or(u32::MAX);
    let lines = lines
        .into_iter()
        .map(|(sku, quantity)| Line {
            sku: small(sku),
            quantity: small(quantity),
        })
        .collect();
    Ok(Some(WaitingOrder {
        member,
        coupon,
        points: small(points),
        lines,
    }))
}

/// Changes `use_status` from `from` to `to` for one of the member's coupons of this kind. Any such coupon will do,
/// because the shop does not store which one an order has used.
async fn change_coupon(
    shop: &mut MySqlConnection,
    member: u64,
    coupon: u64,
    [from, to]: [i32; 2],
) -> Result<(), sqlx::Error> {
    let change = "update sms_coupon_history set use_status = ?, use_time = now()
                  where member_id = ? and coupon_id = ? and use_status = ? order by id limit 1";
    must(shop, sqlx::query(change).bind(to).bind(member).bind(coupon).bind(from)).await
}

/// Runs a statement that must match a row.
async fn must(
    shop: &mut MySqlConnection,
    statement: Query<'_, sqlx::MySql, MySqlArguments>,
) -> Result<(), sqlx::Error> {
    match statement.execute(shop).await?.rows_affected() {
        0 => Err(sqlx::Error::RowNotFound),
        _ => Ok(()),
    }
}

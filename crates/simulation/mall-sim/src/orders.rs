//! The shop's own code, which creates, pays and cancels orders. Overdue closes those that stay unpaid. In `oms_order`,
//! `status` is 0 for waiting, 1 for paid and 4 for cancelled or closed. `lock_stock` is reserved stock, `integration`
//! is a member's points, and a coupon's `use_status` is 1 once it is used.

use sqlx::mysql::MySqlArguments;
use sqlx::query::Query;
use sqlx::{MySqlConnection, Row as _};

use crate::Mall;
use crate::mall::{COUPON, MEMBERS};
use crate::retry::retry_on_conflict;

// Values of a coupon's `use_status`.
const COUPON_UNUSED: i32 = 0;
const COUPON_USED: i32 = 1;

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
    /// Number of units.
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
        retry_on_conflict(|| self.try_to_create(order)).await
    }

    /// Records a payment, and takes the stock. Returns false if the order is not pending.
    pub async fn record_payment(&self, id: u64) -> Result<bool, sqlx::Error> {
        retry_on_conflict(|| self.try_to_record_payment(id)).await
    }

    /// Cancels an order as its customer, and releases its stock. Returns false if the order is not pending.
    pub async fn cancel(&self, id: u64) -> Result<bool, sqlx::Error> {
        retry_on_conflict(|| self.try_to_cancel(id)).await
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
            let statement = sqlx::query(reserve).bind(quantity).bind(sku).bind(quantity);
            update_one(&mut transaction, statement).await?;
        }

        let insert = "insert into oms_order (member_id, coupon_id, order_sn, create_time, pay_amount, pay_type, status,
                          order_type, use_integration)
                      values (?, ?, ?, now(), ? / 100, 1, 0, ?, ?)";
        let coupon = order.has_coupon.then_some(COUPON);
        let id = sqlx::query(insert)
            .bind(member)
            .bind(coupon)
            .bind(&order.number)
            .bind(order.amount_minor)
            .bind(order.is_flash_sale)
            .bind(order.points)
            .execute(&mut *transaction)
            .await?
            .last_insert_id();

        for Line { sku, quantity } in &order.lines {
            let line = "insert into oms_order_item (order_id, order_sn, product_id, product_sku_id, product_quantity)
                        values (?, ?, ?, ?, ?)";
            sqlx::query(line)
                .bind(id)
                .bind(&order.number)
                .bind(sku)
                .bind(sku)
                .bind(quantity)
                .execute(&mut *transaction)
                .await?;
        }

        if let Some(coupon) = coupon {
            change_coupon(&mut transaction, member, coupon, COUPON_UNUSED, COUPON_USED).await?;
        }

        if order.points > 0 {
            let pay = "update ums_member set integration = integration - ? where id = ? and integration >= ?";
            let statement = sqlx::query(pay).bind(order.points).bind(member).bind(order.points);
            update_one(&mut transaction, statement).await?;
        }

        transaction.commit().await?;
        Ok(id)
    }

    async fn try_to_record_payment(&self, id: u64) -> Result<bool, sqlx::Error> {
        let mut transaction = self.pool.begin().await?;
        let Some(order) = lock_waiting_order(&mut transaction, id).await? else {
            return Ok(false);
        };

        let pay = "update oms_order set status = 1, payment_time = now(), pay_type = 1 where id = ?";
        update_one(&mut transaction, sqlx::query(pay).bind(id)).await?;

        for Line { sku, quantity } in order.lines {
            let sell = "update pms_sku_stock set lock_stock = lock_stock - ?, stock = stock - ?
                        where id = ? and lock_stock >= ?";
            let statement = sqlx::query(sell).bind(quantity).bind(quantity).bind(sku).bind(quantity);
            update_one(&mut transaction, statement).await?;
        }

        transaction.commit().await?;
        Ok(true)
    }

    async fn try_to_cancel(&self, id: u64) -> Result<bool, sqlx::Error> {
        let mut transaction = self.pool.begin().await?;
        let Some(order) = lock_waiting_order(&mut transaction, id).await? else {
            return Ok(false);
        };

        let statement = sqlx::query("update oms_order set status = 4 where id = ?").bind(id);
        update_one(&mut transaction, statement).await?;

        for Line { sku, quantity } in order.lines {
            let release = "update pms_sku_stock set lock_stock = lock_stock - ? where id = ? and lock_stock >= ?";
            let statement = sqlx::query(release).bind(quantity).bind(sku).bind(quantity);
            update_one(&mut transaction, statement).await?;
        }

        if let Some(coupon) = order.coupon {
            change_coupon(&mut transaction, order.member, coupon, COUPON_USED, COUPON_UNUSED).await?;
        }

        if order.points > 0 {
            let restore = "update ums_member set integration = integration + ? where id = ?";
            let statement = sqlx::query(restore).bind(order.points).bind(order.member);
            update_one(&mut transaction, statement).await?;
        }

        transaction.commit().await?;
        Ok(true)
    }
}

/// Locks an order. Returns `None` if it does not wait for its payment.
async fn lock_waiting_order(connection: &mut MySqlConnection, id: u64) -> Result<Option<WaitingOrder>, sqlx::Error> {
    let select = "select cast(member_id as unsigned) as member_id,
                         cast(coupon_id as unsigned) as coupon_id,
                         cast(use_integration as unsigned) as points
                  from oms_order where id = ? and status = 0 for update";
    let Some(order) = sqlx::query(select).bind(id).fetch_optional(&mut *connection).await? else {
        return Ok(None);
    };

    // Reading without a lock is enough, because the lines never change.
    let select = "select cast(product_sku_id as unsigned) as sku, cast(product_quantity as unsigned) as quantity
                  from oms_order_item where order_id = ? order by product_sku_id";
    let mut lines = Vec::new();
    for row in sqlx::query(select).bind(id).fetch_all(connection).await? {
        lines.push(Line {
            sku: saturating_u32(row.try_get("sku")?),
            quantity: saturating_u32(row.try_get("quantity")?),
        });
    }

    Ok(Some(WaitingOrder {
        member: order.try_get("member_id")?,
        coupon: order.try_get("coupon_id")?,
        points: saturating_u32(order.try_get("points")?),
        lines,
    }))
}

fn saturating_u32(number: u64) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}

/// Changes `use_status` from `from` to `to` for one of the member's coupons of this kind. Any such coupon will do,
/// because the shop does not store which one an order has used.
async fn change_coupon(
    connection: &mut MySqlConnection,
    member: u64,
    coupon: u64,
    from: i32,
    to: i32,
) -> Result<(), sqlx::Error> {
    let change = "update sms_coupon_history set use_status = ?, use_time = now()
                  where member_id = ? and coupon_id = ? and use_status = ? order by id limit 1";
    update_one(
        connection,
        sqlx::query(change).bind(to).bind(member).bind(coupon).bind(from),
    )
    .await
}

/// Runs a statement that must match a row.
async fn update_one(
    connection: &mut MySqlConnection,
    statement: Query<'_, sqlx::MySql, MySqlArguments>,
) -> Result<(), sqlx::Error> {
    match statement.execute(connection).await?.rows_affected() {
        0 => Err(sqlx::Error::RowNotFound),
        _ => Ok(()),
    }
}

//! Comparison of the shop's tables with each other, for the report at the end of the demo. In `oms_order`, `status` is
//! 0 for waiting, 1 for paid and 4 for cancelled or closed; `integration` is a member's points.

use sqlx::Row as _;

use crate::Mall;
use crate::mall::{POINTS, SeedData};

/// Number of orders in each state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Counts {
    /// Orders that wait for their payment.
    pub waiting: i64,
    /// Paid orders.
    pub paid: i64,
    /// Orders that their customers have cancelled.
    pub cancelled: i64,
    /// Orders that were closed after their deadline.
    pub closed: i64,
}

/// Seconds that customers have to pay.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timeouts {
    /// For most orders.
    pub normal_s: u32,
    /// For orders of a flash sale.
    pub flash_sale_s: u32,
}

/// Totals and inconsistencies of the shop's tables.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Reconciliation {
    /// Number of orders.
    pub counts: Counts,
    /// Numbers of the paid orders.
    pub paid: Vec<String>,
    /// Earliest and latest close of an order, in seconds after its deadline.
    pub closed_after_s: Option<(i64, i64)>,
    /// Units that the shop has.
    pub stock: i64,
    /// Units that are reserved.
    pub reserved: i64,
    /// Units of paid orders.
    pub sold: i64,
    /// Number of SKUs whose stock is not the opening stock minus the sold units, or that still have reserved units.
    pub wrong_skus: i64,
    /// Number of members whose points are not their opening points minus those spent on paid orders.
    pub wrong_points: i64,
    /// Number of members with more or fewer used coupons than paid orders with one.
    pub wrong_coupons: i64,
}

impl Mall {
    /// Counts the orders.
    pub async fn counts(&self) -> Result<Counts, sqlx::Error> {
        // Cancelled and closed orders both have the status 4. Only a close by Overdue sets `modify_time`.
        let row = sqlx::query(
            "select count(case when status = 0 then 1 end) as waiting,
                    count(case when status = 1 then 1 end) as paid,
                    count(case when status = 4 and modify_time is null then 1 end) as cancelled,
                    count(case when status = 4 and modify_time is not null then 1 end) as closed
             from oms_order where delete_status = 0",
        )
        .fetch_one(&self.pool)
        .await?;

        Ok(Counts {
            waiting: row.try_get("waiting")?,
            paid: row.try_get("paid")?,
            cancelled: row.try_get("cancelled")?,
            closed: row.try_get("closed")?,
        })
    }

    /// Compares stock, points and coupons with the paid orders. No order may be waiting, because its reserved stock,
    /// points and coupon would count as wrong.
    pub async fn reconcile(&self, opening: &SeedData, timeouts: Timeouts) -> Result<Reconciliation, sqlx::Error> {
        let paid = sqlx::query_scalar("select order_sn from oms_order where status = 1")
            .fetch_all(&self.pool)
            .await?;

        let lateness = sqlx::query(
            "select cast(min(late) as signed) as earliest, cast(max(late) as signed) as latest
             from (select timestampdiff(second, create_time, modify_time) - if(order_type = 1, ?, ?) as late
                   from oms_order where status = 4 and modify_time is not null) closed",
        )
        .bind(i64::from(timeouts.flash_sale_s))
        .bind(i64::from(timeouts.normal_s))
        .fetch_one(&self.pool)
        .await?;
        let earliest: Option<i64> = lateness.try_get("earliest")?;
        let latest: Option<i64> = lateness.try_get("latest")?;

        let skus = sqlx::query(
            "select cast(sum(stock) as signed) as total_stock,
                    cast(sum(lock_stock) as signed) as total_reserved,
                    cast(coalesce(sum(quantity), 0) as signed) as total_sold,
                    count(case when stock + coalesce(quantity, 0) <> ? or lock_stock <> 0 then 1 end) as wrong_skus
             from pms_sku_stock
             left join (select product_sku_id as sku, sum(product_quantity) as quantity
                        from oms_order_item join oms_order on oms_order.id = order_id
                        where status = 1 group by product_sku_id) sold on sold.sku = pms_sku_stock.id",
        )
        .bind(i64::from(opening.pieces))
        .fetch_one(&self.pool)
        .await?;

        let members = sqlx::query(
            "select count(case when integration + coalesce(points, 0) <> ? then 1 end) as wrong_points,
                    count(case when coalesce(used, 0) <> coalesce(coupons, 0) then 1 end) as wrong_coupons
             from ums_member
             left join (select member_id, sum(use_integration) as points, count(coupon_id) as coupons
                        from oms_order where status = 1 group by member_id) paid on paid.member_id = ums_member.id
             left join (select member_id, sum(use_status) as used
                        from sms_coupon_history group by member_id) history on history.member_id = ums_member.id",
        )
        .bind(i64::try_from(POINTS).unwrap_or(i64::MAX))
        .fetch_one(&self.pool)
        .await?;

        Ok(Reconciliation {
            counts: self.counts().await?,
            paid,
            closed_after_s: earliest.zip(latest),
            stock: skus.try_get("total_stock")?,
            reserved: skus.try_get("total_reserved")?,
            sold: skus.try_get("total_sold")?,
            wrong_skus: skus.try_get("wrong_skus")?,
            wrong_points: members.try_get("wrong_points")?,
            wrong_coupons: members.try_get("wrong_coupons")?,
        })
    }
}

//! The shop's own cron job, which closes orders while Overdue only watches, and the list of orders with which the demo
//! checks the report of the dry run. In `oms_order`, `status` 0 is waiting, and `order_type` 1 a flash sale.

use sqlx::Row as _;
use sqlx::mysql::MySqlRow;

use crate::{Mall, Timeouts};

/// Row of the shop's order table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredOrder {
    /// ID of the order.
    pub id: u64,
    /// Number that the shop gives the payment gateway.
    pub number: String,
    /// State of the order.
    pub state: OrderState,
    /// Payment deadline, in seconds since 1970.
    pub deadline_s: i64,
    /// True if `modify_time` is set. The simulated shop never sets it, so Overdue has changed the order.
    pub is_modified: bool,
}

/// State of an order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OrderState {
    /// The order waits for its payment.
    Waiting,
    /// The order is paid.
    Paid,
    /// The customer has cancelled the order, or the job has closed it.
    Closed,
}

impl Mall {
    /// Runs the job once: closes the orders that have waited for `waited_s` seconds, and returns their IDs. The job has
    /// two deliberate bugs for the dry run to find: it queries no gateway, and skips the orders of flash sales.
    pub async fn run_job(&self, waited_s: u32) -> Result<Vec<u64>, sqlx::Error> {
        let find = "select cast(id as unsigned) from oms_order
                    where status = 0 and order_type = 0 and create_time <= now() - interval ? second";
        let due: Vec<u64> = sqlx::query_scalar(find)
            .bind(i64::from(waited_s))
            .fetch_all(&self.pool)
            .await?;

        let mut closed = Vec::new();
        for id in due {
            if self.cancel(id).await? {
                closed.push(id);
            }
        }

        Ok(closed)
    }

    /// Returns true if there are pending orders that the job will close.
    pub async fn has_orders_for_job(&self) -> Result<bool, sqlx::Error> {
        let count: i64 = sqlx::query_scalar("select count(*) from oms_order where status = 0 and order_type = 0")
            .fetch_one(&self.pool)
            .await?;

        Ok(count > 0)
    }

    /// Returns all orders, without the deleted placeholder that [`Mall::open`] inserts.
    pub async fn orders(&self, timeouts: Timeouts) -> Result<Vec<StoredOrder>, sqlx::Error> {
        let rows = sqlx::query(
            "select cast(id as unsigned) as id, order_sn, status,
                    cast(unix_timestamp(create_time) + if(order_type = 1, ?, ?) as signed) as deadline_s,
                    cast(modify_time is not null as signed) as is_modified
             from oms_order where delete_status = 0",
        )
        .bind(i64::from(timeouts.flash_sale_s))
        .bind(i64::from(timeouts.normal_s))
        .fetch_all(&self.pool)
        .await?;

        rows.iter().map(StoredOrder::from_row).collect()
    }
}

impl StoredOrder {
    fn from_row(row: &MySqlRow) -> Result<Self, sqlx::Error> {
        let status: i32 = row.try_get("status")?;
        let state = match status {
            0 => OrderState::Waiting,
            1 => OrderState::Paid,
            _ => OrderState::Closed,
        };

        Ok(Self {
            id: row.try_get("id")?,
            number: row.try_get("order_sn")?,
            state,
            deadline_s: row.try_get("deadline_s")?,
            is_modified: row.try_get::<i64, _>("is_modified")? != 0,
        })
    }
}

//! Creates, changes and inspects orders and stock, as a shop would.

use std::sync::atomic::Ordering;
use std::time::Duration;

use order::{Deadline, OrderId};
use shop::{Item, NewOrder, Order, OrderError};
use sqlx::{Postgres, Transaction};

use super::World;
use crate::{Stock, eventually};

impl World {
    /// Adds available stock of a SKU.
    pub async fn add_stock(&self, sku: &str, quantity: i64) {
        shop::add_stock(&mut *self.connection().await, sku, quantity)
            .await
            .expect("stock can be added");
    }

    /// Returns the available and reserved stock of a SKU.
    pub async fn stock_levels(&self, sku: &str) -> Stock {
        let (available, reserved) = sqlx::query_as("select available, reserved from inventory where sku_id = $1")
            .bind(sku)
            .fetch_one(&self.pool)
            .await
            .expect("the SKU");

        Stock { available, reserved }
    }

    /// Creates an order for one unit of `sku`.
    pub async fn create_order(&self, sku: &str, payment_timeout: Duration) -> Order {
        self.create_order_with_items(&[(sku, 1)], payment_timeout).await
    }

    /// Creates an order with these `(sku, quantity)` items.
    pub async fn create_order_with_items(&self, items: &[(&str, i64)], payment_timeout: Duration) -> Order {
        self.create(&self.new_order(items, payment_timeout))
            .await
            .expect("the order can be created")
    }

    /// Creates this order.
    ///
    /// # Errors
    /// If the order service rejects the order.
    pub async fn create(&self, new: &NewOrder) -> Result<Order, OrderError> {
        shop::create(&mut *self.pool.acquire().await?, new).await
    }

    /// Builds an order of CNY 19.99 with a fresh ID, without storing it.
    pub fn new_order(&self, items: &[(&str, i64)], payment_timeout: Duration) -> NewOrder {
        let number = self.next_order_number.fetch_add(1, Ordering::Relaxed);

        NewOrder {
            id: OrderId::new(&format!("o-{number}")).expect("an order ID"),
            amount_minor: 1999,
            currency: "CNY".to_owned(),
            items: items
                .iter()
                .map(|(sku, quantity)| Item {
                    sku: (*sku).to_owned(),
                    quantity: *quantity,
                })
                .collect(),
            gateway: None,
            payment_timeout,
        }
    }

    /// Creates an overdue order for one unit of `sku`. See [`Self::create_overdue`].
    pub async fn overdue_order(&self, sku: &str) -> Order {
        self.create_overdue(&self.new_order(&[(sku, 1)], Duration::from_secs(3600)))
            .await
    }

    /// Creates an order that is already overdue and has no timeout in the outbox. One transaction does it all, so
    /// that no other session sees the original deadline or timeout.
    ///
    /// # Panics
    /// If it cannot be created.
    pub async fn create_overdue(&self, new: &NewOrder) -> Order {
        let mut transaction = self.pool.begin().await.expect("a transaction");
        let order = shop::create_in(&mut transaction, new)
            .await
            .expect("the order can be created");

        let backdate = "update orders set payment_deadline = clock_timestamp() - interval '1 second'
                                where id = $1 returning payment_deadline";
        let deadline = sqlx::query_scalar(backdate)
            .bind(order.id.as_str())
            .fetch_one(&mut *transaction)
            .await
            .map(Deadline::at)
            .expect("the order");

        sqlx::query("delete from outbox where event is null and order_id = $1")
            .bind(order.id.as_str())
            .execute(&mut *transaction)
            .await
            .expect("the timeouts are deleted");

        transaction.commit().await.expect("the transaction commits");
        Order { deadline, ..order }
    }

    /// Marks an order as paid.
    ///
    /// # Errors
    /// If the order service rejects the payment.
    pub async fn pay(&self, id: &OrderId, transaction_id: Option<&str>) -> Result<(), OrderError> {
        shop::pay(&mut *self.pool.acquire().await?, id, transaction_id).await
    }

    /// Cancels an order.
    ///
    /// # Errors
    /// If the order service rejects the cancellation.
    pub async fn cancel(&self, id: &OrderId) -> Result<(), OrderError> {
        shop::cancel(&mut *self.pool.acquire().await?, id).await
    }

    /// Moves an order's deadline to `seconds` from now, which may be negative.
    pub async fn set_deadline(&self, id: &OrderId, seconds: f64) -> Deadline {
        let update = "update orders set payment_deadline = clock_timestamp() + $2 * interval '1 second'
                      where id = $1 returning payment_deadline";

        sqlx::query_scalar(update)
            .bind(id.as_str())
            .bind(seconds)
            .fetch_one(&self.pool)
            .await
            .map(Deadline::at)
            .expect("the order")
    }

    /// Locks the row of an order until the returned transaction ends.
    ///
    /// # Panics
    /// If the row cannot be locked.
    pub async fn lock_order(&self, id: &OrderId) -> Transaction<'static, Postgres> {
        let mut transaction = self.pool.begin().await.expect("a transaction");
        let result = sqlx::query("select from orders where id = $1 for update")
            .bind(id.as_str())
            .execute(&mut *transaction)
            .await
            .expect("a lock");

        assert_eq!(result.rows_affected(), 1, "there is no order {id}");
        transaction
    }

    /// Returns the status of an order.
    pub async fn status(&self, id: &OrderId) -> String {
        sqlx::query_scalar("select status::text from orders where id = $1")
            .bind(id.as_str())
            .fetch_one(&self.pool)
            .await
            .expect("the order")
    }

    /// Waits until an order has this status.
    pub async fn wait_for_status(&self, id: &OrderId, status: &str) {
        eventually(&format!("order {id} is {status}"), async || {
            self.status(id).await == status
        })
        .await;
    }
}

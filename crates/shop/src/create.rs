use std::time::Duration;

use order::{Deadline, OrderId, OrderStatus, is_currency};
use outbox::arm;
use sqlx::{Connection, PgConnection};
use time::OffsetDateTime;

use crate::deadline::{stored_deadline, timeout_us};
use crate::error::deadline_error;
use crate::log::log;
use crate::options::{OrderOptions, set_options};
use crate::stock::{quantities, reserve};
use crate::trade::expect_payment;
use crate::{Item, OrderError};

/// Order to create.
#[derive(Debug, Clone)]
pub struct NewOrder {
    /// ID of the order.
    pub id: OrderId,
    /// Amount in the smallest unit of the currency.
    pub amount_minor: i64,
    /// Currency code of three capital letters, such as `CNY` (ISO 4217).
    pub currency: String,
    /// Ordered items. Quantities of the same SKU are added up.
    pub items: Vec<Item>,
    /// Name of the gateway where the order is paid. With `None`, it is paid at the default gateway, if there is one.
    /// Otherwise the shop itself marks it as paid.
    pub gateway: Option<String>,
    /// Time that the customer has to pay, from now by the database's clock.
    pub payment_timeout: Duration,
}

/// State of an order after a change.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Order {
    /// ID of the order.
    pub id: OrderId,
    /// Status of the order.
    pub status: OrderStatus,
    /// Time until which the order can be paid.
    pub deadline: Deadline,
}

/// Creates an order with its items, reserves its stock, and writes a log row and the timeout, in one transaction.
pub async fn create(connection: &mut PgConnection, new: &NewOrder) -> Result<Order, OrderError> {
    create_with(connection, new, &OrderOptions::default()).await
}

/// As [`create`], for an order with custom settings.
pub async fn create_with(
    connection: &mut PgConnection,
    new: &NewOrder,
    options: &OrderOptions,
) -> Result<Order, OrderError> {
    let mut transaction = connection.begin().await?;
    let order = create_with_in(&mut transaction, new, options).await?;
    transaction.commit().await?;

    Ok(order)
}

/// As [`create_with`], in the caller's transaction.
pub async fn create_with_in(
    transaction: &mut PgConnection,
    new: &NewOrder,
    options: &OrderOptions,
) -> Result<Order, OrderError> {
    let order = insert(transaction, new, options).await?;
    arm(transaction, &order.id, order.deadline).await?;

    Ok(order)
}

/// As [`create_with`], but without the timeout, for a caller that publishes the order's ID itself.
pub async fn create_unscheduled(
    connection: &mut PgConnection,
    new: &NewOrder,
    options: &OrderOptions,
) -> Result<Order, OrderError> {
    let mut transaction = connection.begin().await?;
    let order = insert(&mut transaction, new, options).await?;
    transaction.commit().await?;

    Ok(order)
}

/// Creates an order in the caller's transaction.
pub async fn create_in(transaction: &mut PgConnection, new: &NewOrder) -> Result<Order, OrderError> {
    create_with_in(transaction, new, &OrderOptions::default()).await
}

/// Writes all that belongs to a new order, except its timeout.
async fn insert(transaction: &mut PgConnection, new: &NewOrder, options: &OrderOptions) -> Result<Order, OrderError> {
    let quantities = quantities(&new.items)?;
    if new.amount_minor < 0 || !is_currency(&new.currency) {
        return Err(OrderError::BadAmount);
    }

    // Gateways reject a payment of zero, so such an order would never be paid. The name `none` means no gateway.
    if new.amount_minor == 0 && new.gateway.as_deref().is_some_and(|gateway| gateway != "none") {
        return Err(OrderError::NothingToPay);
    }

    let deadline = insert_order(transaction, new).await?;
    reserve(transaction, &quantities).await?;

    let (skus, counts): (Vec<&str>, Vec<i64>) = quantities.into_iter().unzip();
    sqlx::query(
        "insert into order_items (order_id, sku_id, quantity) select $1, * from unnest($2::text[], $3::bigint[])",
    )
    .bind(new.id.as_str())
    .bind(&skus)
    .bind(&counts)
    .execute(&mut *transaction)
    .await?;

    log(transaction, &new.id, None, OrderStatus::Pending, "created", None).await?;

    match &new.gateway {
        Some(gateway) => expect_payment(transaction, &new.id, gateway).await?,
        None => check_currency(transaction, new).await?,
    }

    if *options != OrderOptions::default() {
        set_options(transaction, &new.id, options).await?;
    }

    Ok(Order {
        id: new.id.clone(),
        status: OrderStatus::Pending,
        deadline,
    })
}

/// Checks that the default gateway, where an order without a gateway is paid, accepts the currency.
async fn check_currency(transaction: &mut PgConnection, new: &NewOrder) -> Result<(), OrderError> {
    // Every gateway accepts CNY.
    if new.currency == "CNY" || new.amount_minor == 0 {
        return Ok(());
    }

    // The column `currencies` is a regular expression for the currencies that a gateway accepts.
    let rejecting_gateway: Option<String> =
        sqlx::query_scalar("select name from gateways where is_default and $1 !~ currencies")
            .bind(&new.currency)
            .fetch_optional(transaction)
            .await?;
    let Some(gateway) = rejecting_gateway else {
        return Ok(());
    };

    let NewOrder { id, currency, .. } = new;
    let problem = format!("order {id} would be paid at the gateway {gateway}, which does not accept {currency}");
    Err(OrderError::BadCurrency(problem))
}

/// Inserts the order, and returns its deadline as stored, which is read back if `orders` is a view.
async fn insert_order(transaction: &mut PgConnection, new: &NewOrder) -> Result<Deadline, OrderError> {
    let inserted: Option<(OffsetDateTime, bool)> = sqlx::query_as(
        "insert into orders (id, amount_minor, currency, payment_deadline)
         values ($1, $2, $3, clock_timestamp() + $4 * interval '1 microsecond')
         on conflict do nothing
         returning payment_deadline, (select relkind = 'v' from pg_class where oid = 'orders'::regclass)",
    )
    .bind(new.id.as_str())
    .bind(new.amount_minor)
    .bind(&new.currency)
    .bind(timeout_us(new.payment_timeout)?)
    .fetch_optional(&mut *transaction)
    .await
    .map_err(deadline_error)?;
    let (deadline, is_view) = inserted.ok_or_else(|| OrderError::Exists(new.id.clone()))?;

    let deadline = Deadline::at(deadline);
    if is_view {
        stored_deadline(transaction, &new.id, deadline).await
    } else {
        Ok(deadline)
    }
}

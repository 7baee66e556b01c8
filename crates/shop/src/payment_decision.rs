//! Decisions about payments that need an operator: a payment is accepted for its order, or refunded.
//!
//! Such a payment waits as a row of `refunds` (`waiting_payment.rs`). A decision ends the row with the state
//! `succeeded`, even if no money is refunded, and stores itself in `resolution`.
//!
//! These functions check Overdue's records, and query no gateway. Commands, console and HTTP API query the payments
//! before they call them, and workers do so before each refund.

use order::{Money, Operator, OrderId, OrderStatus};
use outbox::{OrderPaid, announce_gateway_payment};
use sqlx::{Connection, PgConnection};
use time::OffsetDateTime;

use crate::OrderError;
use crate::error::explain_no_match;
use crate::log::{ACTOR, log};
use crate::stock::release;
use crate::view_locks::lock_behind_views;
use crate::waiting_payment::{Purpose, WaitingPayment};

/// Decision of an operator about a payment.
#[derive(Debug, Clone)]
pub struct PaymentDecision {
    /// Transaction ID or refund number of the payment. `None` means the only payment of the order that needs an
    /// operator.
    pub payment: Option<String>,
    /// Reason, which is stored in the order's log or with the refund.
    pub reason: String,
    /// Operator who decided.
    pub operator: Option<Operator>,
}

/// Returns the number of the row in `refunds` that an acceptance, or else a return, would decide about.
///
/// # Errors
/// [`OrderError::NoWaitingPayment`] or [`OrderError::SeveralWaitingPayments`].
pub async fn waiting_payment(
    connection: &mut PgConnection,
    id: &OrderId,
    decision: &PaymentDecision,
    is_acceptance: bool,
) -> Result<String, OrderError> {
    let purpose = if is_acceptance {
        Purpose::Accept
    } else {
        Purpose::Refund
    };
    let payment = WaitingPayment::find(connection, id, decision.payment.as_deref(), purpose).await?;
    Ok(payment.refund_no)
}

/// Accepts a payment for its order, whatever its amount, also after the deadline. The stock is sold.
///
/// # Errors
/// [`OrderError::NoWaitingPayment`], [`OrderError::SeveralWaitingPayments`], [`OrderError::NotPending`] (return the
/// payment instead) or [`OrderError::Unknown`].
pub async fn accept_payment(
    connection: &mut PgConnection,
    id: &OrderId,
    decision: &PaymentDecision,
) -> Result<(), OrderError> {
    accept_rest(connection, id, decision, None).await
}

/// Accepts a payment in the caller's transaction.
pub async fn accept_payment_in(
    transaction: &mut PgConnection,
    id: &OrderId,
    decision: &PaymentDecision,
) -> Result<(), OrderError> {
    accept_rest_in(transaction, id, decision, None).await
}

/// As [`accept_payment`], for a payment of which the gateway may have refunded a part. `rest_minor` is the rest, in the
/// smallest unit of the currency; `None` means the amount that the gateway has reported. WeChat Pay does not
/// report how much it has refunded.
///
/// # Errors
/// [`OrderError::BadAmount`], or the errors of [`accept_payment`].
pub async fn accept_rest(
    connection: &mut PgConnection,
    id: &OrderId,
    decision: &PaymentDecision,
    rest_minor: Option<i64>,
) -> Result<(), OrderError> {
    let mut transaction = connection.begin().await?;
    accept_rest_in(&mut transaction, id, decision, rest_minor).await?;
    Ok(transaction.commit().await?)
}

/// As [`accept_rest`], in the caller's transaction.
pub async fn accept_rest_in(
    transaction: &mut PgConnection,
    id: &OrderId,
    decision: &PaymentDecision,
    rest_minor: Option<i64>,
) -> Result<(), OrderError> {
    if lock(transaction, id).await?.as_deref() != Some(OrderStatus::Pending.as_str()) {
        return Err(explain_no_match(transaction, id).await);
    }

    let payment = WaitingPayment::find(transaction, id, decision.payment.as_deref(), Purpose::Accept).await?;
    payment.check_rest(rest_minor)?;

    lock_behind_views(transaction, id).await?;
    let (paid_at, price_minor, price_currency): (OffsetDateTime, i64, String) = sqlx::query_as(
        "update orders set status = 'paid', paid_at = clock_timestamp(), transaction_id = $2 where id = $1
         returning paid_at, amount_minor::bigint, currency::text",
    )
    .bind(id.as_str())
    // If the gateway reported no transaction ID, the refund number takes its place. With null in the order, a later
    // second payment would be taken for this one, and would not be refunded.
    .bind(payment.transaction_id.as_ref().unwrap_or(&payment.refund_no))
    .fetch_one(&mut *transaction)
    .await?;

    release(transaction, id, OrderStatus::Paid).await?;
    payment.record_trade(transaction, id).await?;

    let paid_minor = rest_minor.or(payment.amount_minor);
    let paid = match (paid_minor, &payment.currency) {
        (Some(minor), Some(currency)) => Money {
            minor,
            currency: currency.clone(),
        }
        .readable(),
        _ => "of an amount that the gateway did not report".to_owned(),
    };
    let reason = format!("payment {paid} accepted: {}", decision.reason);
    log(
        transaction,
        id,
        Some(OrderStatus::Pending),
        OrderStatus::Paid,
        &reason,
        decision.operator.as_ref(),
    )
    .await?;

    let event = OrderPaid {
        order: id,
        paid_at,
        transaction_id: payment.transaction_id.as_deref(),
        amount_minor: paid_minor.unwrap_or(price_minor),
        currency: payment.currency.as_ref().unwrap_or(&price_currency),
        actor: ACTOR,
    };
    announce_gateway_payment(transaction, &event, &payment.gateway).await?;

    Ok(payment.accept(transaction, &decision.reason).await?)
}

/// As [`accept_rest`], but if the order is paid already, the shop keeps the payment.
pub async fn accept_or_keep(
    connection: &mut PgConnection,
    id: &OrderId,
    decision: &PaymentDecision,
    rest_minor: Option<i64>,
) -> Result<(), OrderError> {
    let already_paid = match accept_rest(connection, id, decision, rest_minor).await {
        Err(
            error @ OrderError::NotPending {
                status: OrderStatus::Paid,
                ..
            },
        ) => error,
        accepted => return accepted,
    };

    match keep_payment(connection, id, decision, rest_minor).await {
        Err(OrderError::NoWaitingPayment(_)) => Err(already_paid),
        kept => kept.map(drop),
    }
}

/// Accepts a payment without changing its order here: the order has ended, or is in the shop's own database or service.
/// If such a remote order is unpaid, a worker passes the payment to the shop, and reopens its entry unless the shop
/// records it. `rest_minor` is as for [`accept_rest`]. Returns the number of the payment's row in `refunds`.
///
/// # Errors
/// [`OrderError::NoWaitingPayment`], [`OrderError::SeveralWaitingPayments`], [`OrderError::BadAmount`], or
/// [`OrderError::NotPending`] for an unverified refund of an unpaid order.
pub async fn keep_payment(
    connection: &mut PgConnection,
    id: &OrderId,
    decision: &PaymentDecision,
    rest_minor: Option<i64>,
) -> Result<String, OrderError> {
    let mut transaction = connection.begin().await?;
    let status = lock(&mut transaction, id).await?;
    let payment = WaitingPayment::find(&mut transaction, id, decision.payment.as_deref(), Purpose::Accept).await?;
    payment.check_rest(rest_minor)?;

    // No worker passes a held payment to the shop, so the shop would never learn of it.
    if payment.is_unverified && status.as_deref() != Some(OrderStatus::Paid.as_str()) {
        return Err(explain_no_match(&mut transaction, id).await);
    }

    let note = match &decision.operator {
        Some(operator) => format!("{} ({} {})", decision.reason, operator.kind, operator.name),
        None => decision.reason.clone(),
    };
    payment.accept(&mut transaction, &note).await?;

    if !payment.is_held {
        let pass =
            "select overdue_pass_to_shop($1, $2) where overdue_shop_status($3, $4) in ('pending', 'unclassified')";
        sqlx::query(pass)
            .bind(&payment.refund_no)
            .bind(rest_minor)
            .bind(id.as_str())
            .bind(status)
            .execute(&mut *transaction)
            .await?;
    }

    transaction.commit().await?;
    Ok(payment.refund_no)
}

/// Refunds a payment, also if its refund is held. If its order is pending past its deadline, the order closes then.
///
/// # Errors
/// [`OrderError::NoWaitingPayment`], [`OrderError::SeveralWaitingPayments`] or [`OrderError::IncompletePayment`].
pub async fn return_payment(
    connection: &mut PgConnection,
    id: &OrderId,
    decision: &PaymentDecision,
) -> Result<(), OrderError> {
    let mut transaction = connection.begin().await?;
    return_payment_in(&mut transaction, id, decision).await?;
    Ok(transaction.commit().await?)
}

/// Refunds a payment in the caller's transaction.
pub async fn return_payment_in(
    transaction: &mut PgConnection,
    id: &OrderId,
    decision: &PaymentDecision,
) -> Result<(), OrderError> {
    let status = lock(transaction, id).await?;
    let payment = WaitingPayment::find(transaction, id, decision.payment.as_deref(), Purpose::Refund).await?;

    let is_complete = payment.transaction_id.is_some() && payment.amount_minor.is_some() && payment.currency.is_some();
    if !is_complete || payment.is_partly_refunded || payment.pays_other_order {
        return Err(OrderError::IncompletePayment {
            id: id.clone(),
            refund_no: payment.refund_no,
        });
    }

    let by_operator = match &decision.operator {
        Some(operator) => format!(" by {} {}", operator.kind, operator.name),
        None => String::new(),
    };
    if payment.is_held {
        let note = format!("returned{by_operator}: {}", decision.reason);
        payment.override_hold(transaction, &note).await?;
    } else {
        sqlx::query(include_str!("return_payment.sql"))
            .bind(&payment.refund_no)
            .bind(by_operator)
            .bind(&decision.reason)
            .execute(&mut *transaction)
            .await?;
    }

    if status.is_some() {
        payment.record_trade(transaction, id).await?;
    }

    // New timeouts close the orders of the trade immediately if their deadline has passed.
    sqlx::query(
        "insert into outbox (order_id, due_at)
         select o.id, o.payment_deadline from payments p join orders o on o.id = (select p.order_id collate \"default\")
         where p.trade_no = $1 and p.gateway = $2 and o.status = 'pending' and o.payment_deadline is not null",
    )
    .bind(&payment.trade_no)
    .bind(&payment.gateway)
    .execute(transaction)
    .await?;

    Ok(())
}

/// Locks the order. All transactions lock an order before its payments, which prevents deadlocks. Returns the order's
/// status, or `None` if there is no such order.
async fn lock(transaction: &mut PgConnection, id: &OrderId) -> Result<Option<String>, OrderError> {
    let mut statuses: Vec<String> =
        sqlx::query_scalar("select coalesce(status::text, '') from orders where id = $1 for no key update")
            .bind(id.as_str())
            .fetch_all(transaction)
            .await?;

    if statuses.len() > 1 {
        return Err(OrderError::DuplicateRows {
            relation: "orders",
            key: id.to_string(),
        });
    }

    Ok(statuses.pop())
}

//! Decisions about payments that need an operator: a payment is accepted for its order, or refunded.
//!
//! Such a payment waits as a row of `refunds`. Its number begins with `unplaced-` if the money could not be credited to
//! the order, or with `disputed-` if it may be a second payment, for example. A decision ends the row with the state
//! `succeeded`, even if no money is refunded. The column `went_back` is true if the gateway has already refunded money,
//! and `said` has the gateway's signed report.

use order::{Operator, OrderId, OrderStatus};
use outbox::{OrderPaid, announce_gateway_payment};
use sqlx::{Connection, PgConnection};
use time::OffsetDateTime;

use crate::OrderError;
use crate::error::refusal;
use crate::log::{ACTOR, log};
use crate::stock::release;

/// Payment that needs an operator, as the table `refunds` has it.
struct WaitingPayment {
    refund_no: String,
    gateway: String,
    trade_no: String,
    transaction_id: Option<String>,
    amount_minor: Option<i64>,
    currency: Option<String>,
    /// True if the gateway has refunded a part.
    partly_refunded: bool,
    /// True if the transaction pays several trades, according to the gateway.
    combined: bool,
}

/// [`WaitingPayment`] as a row of a query.
type WaitingPaymentRow = (String, String, String, Option<String>, Option<i64>, Option<String>, bool, bool);

/// Decision of an operator about a payment.
#[derive(Debug, Clone)]
pub struct PaymentDecision {
    /// Transaction ID or refund number of the payment. `None` stands for the only payment of the order that needs an
    /// operator.
    pub payment: Option<String>,
    /// Reason, which is stored in the order's log or with the refund.
    pub reason: String,
    /// Operator who decided.
    pub operator: Option<Operator>,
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
/// smallest unit of the currency; `None` stands for the amount that the gateway has reported. WeChat Pay does not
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
        return Err(refusal(transaction, id).await);
    }
    let payment = waiting_payment(transaction, id, decision, true).await?;
    if rest_minor.is_some_and(|rest| rest <= 0 || payment.amount_minor.is_some_and(|paid| rest > paid)) {
        return Err(OrderError::BadAmount);
    }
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
    record_payment(transaction, id, &payment).await?;
    let paid_minor = rest_minor.or(payment.amount_minor);
    let paid = match (paid_minor, &payment.currency) {
        (Some(minor), Some(currency)) => format!("{minor} {currency}"),
        _ => "of an amount that the gateway did not report".to_owned(),
    };
    let reason = format!("payment {paid} accepted: {}", decision.reason);
    log(transaction, id, Some(OrderStatus::Pending), OrderStatus::Paid, &reason, decision.operator.as_ref()).await?;
    let event = OrderPaid {
        order: id,
        paid_at,
        transaction_id: payment.transaction_id.as_deref(),
        amount_minor: paid_minor.unwrap_or(price_minor),
        currency: payment.currency.as_ref().unwrap_or(&price_currency),
        actor: ACTOR,
    };
    announce_gateway_payment(transaction, &event, &payment.gateway).await?;
    sqlx::query(
        "update refunds
         set state = 'succeeded', succeeded_at = clock_timestamp(), updated_at = clock_timestamp(),
             problem = concat_ws('; ', problem, 'accepted by hand: ' || $2)
         where refund_no = $1",
    )
    .bind(&payment.refund_no)
    .bind(&decision.reason)
    .execute(transaction)
    .await?;
    Ok(())
}

/// Refunds a payment. If its order is pending past its deadline, the order closes then.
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
    let payment = waiting_payment(transaction, id, decision, false).await?;
    let is_known = payment.transaction_id.is_some() && payment.amount_minor.is_some() && payment.currency.is_some();
    if !is_known || payment.partly_refunded {
        return Err(OrderError::IncompletePayment { id: id.clone(), refund_no: payment.refund_no });
    }
    let by = decision.operator.as_ref().map_or(String::new(), |by| format!(" by {} {}", by.kind, by.name));
    // `returned` creates the refund that a worker will request. Its number begins with `overdue-` and is derived from
    // the payment, so that the payment cannot be refunded twice. `ended` marks the waiting row as done and keeps it, so
    // that a repeated notification finds it and creates no new one. The last part writes the event.
    sqlx::query(
        "with returned as (
             insert into refunds
                 (refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency, reason)
             select case when refund_no like 'disputed-overdue-%' then substr(refund_no, length('disputed-') + 1)
                         else 'overdue-*' || md5(order_id || ' ' || gateway || ' ' || transaction_id) end,
                    order_id, gateway, trade_no, transaction_id, amount_minor, currency, 'returned' || $2 || ': ' || $3
             from refunds where refund_no = $1
             returning *
         ),
         ended as (
             update refunds r
             set state = 'succeeded', succeeded_at = clock_timestamp(), updated_at = clock_timestamp(),
                 problem = concat_ws('; ', r.problem, 'returned by hand as ' || returned.refund_no)
             from returned
             where r.refund_no = $1
         )
         insert into outbox (order_id, due_at, traceparent, event, event_id, data)
         select e.* from returned r,
             overdue_event('payment.late', r.order_id, 'payment-late:' || r.refund_no, r.created_at, null,
                 r.amount_minor, r.currency, transaction_id => r.transaction_id,
                 gateway => split_part(r.gateway, '@', 1), refund_no => r.refund_no, reason => r.reason) e",
    )
    .bind(&payment.refund_no)
    .bind(by)
    .bind(&decision.reason)
    .execute(&mut *transaction)
    .await?;
    if status.is_some() {
        record_payment(transaction, id, &payment).await?;
    }
    // The new timeout closes the order at once if its deadline has passed.
    sqlx::query(
        "insert into outbox (order_id, due_at)
         select id, payment_deadline from orders where id = $1 and status = 'pending' and payment_deadline is not null",
    )
    .bind(id.as_str())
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
        return Err(OrderError::DuplicateRows { relation: "orders", key: id.to_string() });
    }
    Ok(statuses.pop())
}

/// Finds and locks the waiting payment that a decision is about. A payment does not wait if the order is already paid
/// with it, or if the gateway has refunded all of it.
///
/// With `accepts_rest`, a partly refunded payment is found even if an operator has resolved its row, so that the rest
/// can still be accepted.
async fn waiting_payment(
    transaction: &mut PgConnection,
    id: &OrderId,
    decision: &PaymentDecision,
    accepts_rest: bool,
) -> Result<WaitingPayment, OrderError> {
    let mut found: Vec<WaitingPaymentRow> = sqlx::query_as(
        // The last column is true if one transaction pays several trades. Only a payment service of the shop has such
        // transactions, and its report in `said` then contains `"combined": true`.
        "select refund_no, gateway, trade_no, transaction_id, amount_minor, currency, went_back,
                coalesce(encode(said, 'escape') ~ '\"combined\"\\s*:\\s*true', false)
         from refunds
         where order_id = $1 and (state = 'needs_person' or (went_back and $3)) and refund_no ~ '^(unplaced|disputed)-'
           and (not went_back or amount_minor is distinct from 0)
           and not exists (select from orders o
                           where o.id = $1 and o.status::text = 'paid' and o.transaction_id = refunds.transaction_id)
           and ($2 is null or $2 in (transaction_id, refund_no))
         order by created_at, refund_no limit 10 for update",
    )
    .bind(id.as_str())
    .bind(&decision.payment)
    .bind(accepts_rest)
    .fetch_all(transaction)
    .await?;
    if found.len() > 1 {
        let payments = found.into_iter().map(|(refund_no, ..)| refund_no).collect();
        return Err(OrderError::SeveralWaitingPayments { id: id.clone(), payments });
    }
    let (refund_no, gateway, trade_no, transaction_id, amount_minor, currency, partly_refunded, combined) =
        found.pop().ok_or_else(|| OrderError::NoWaitingPayment(id.clone()))?;
    Ok(WaitingPayment {
        refund_no,
        gateway,
        trade_no,
        transaction_id,
        amount_minor,
        currency,
        partly_refunded,
        combined,
    })
}

/// Records the trade as paid or, without a transaction ID, as closed, so that it is not queried again.
async fn record_payment(
    transaction: &mut PgConnection,
    id: &OrderId,
    payment: &WaitingPayment,
) -> Result<(), sqlx::Error> {
    sqlx::query(
        "insert into payments (order_id, gateway, trade_no, prepay, state, transaction_id, combined)
         values ($1, $2, $3, 'created', case when $4::text is null then 'closed' else 'paid' end, $4, $5)
         on conflict (order_id, gateway, trade_no) do update
         set state = excluded.state, transaction_id = excluded.transaction_id, combined = excluded.combined
         where payments.state <> 'paid'",
    )
    .bind(id.as_str())
    .bind(&payment.gateway)
    .bind(&payment.trade_no)
    .bind(&payment.transaction_id)
    .bind(payment.combined)
    .execute(transaction)
    .await
    .map(drop)
}

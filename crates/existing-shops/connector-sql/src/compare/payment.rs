//! Predicts a payment whose trade, transaction ID and time are not known yet. `[payment]` runs several times with
//! different values, and the differences between the runs show which columns depend on them, through any SQL.

use order::OrderId;
use shop_file::PaymentRecord;
use shop_types::{MissedPayment, Trade};
use time::{Duration, OffsetDateTime};

use super::matching::varying_cells;
use super::prediction::{Prediction, Predictor};
use super::stop::Stop;
use super::unknowns::{TRANSACTION_ID, Unknown};
use super::values::Period;
use crate::driver::Connection;
use crate::orders::{Schema, Snapshot, excluded, read};

/// Transaction ID that differs from [`TRANSACTION_ID`] in every digit.
const OTHER_TRANSACTION_ID: &str = "818171615142";

/// Shift that changes the day, hour, minute and second of a time.
const TIME_SHIFT: Duration = Duration::seconds(25 * 3600 + 61);

/// Payment that the shop may receive, with all orders that it pays.
pub(super) struct Candidate {
    payment: MissedPayment,
    orders: Vec<OrderId>,
}

/// Returns a payment for each trade that covers all of `ids`, or none if the file has no SQL for payments.
pub(super) async fn candidates(
    connection: &mut Connection,
    schema: Schema<'_>,
    ids: &[OrderId],
) -> Result<Vec<Candidate>, Stop> {
    let (PaymentRecord::Statements(_), Some(id)) = (&schema.file.payment, ids.first()) else {
        return Ok(Vec::new());
    };

    let snapshot = read(connection, schema, ids).await?;
    let trades = snapshot.trades.iter().filter(|(order, _)| order == id);
    let mut candidates: Vec<_> = trades.map(|(_, trade)| Candidate::new(id, trade, &snapshot)).collect();
    if candidates.is_empty() {
        let advice = match schema.file.orders.trades {
            Some(_) => "start the payment in the shop, run the comparison, and only then pay",
            None => "add `trades` under [orders], because Overdue finds payments by their trades",
        };
        return Err(Stop::not_verified(format!("order {id} has no trade"), advice));
    }

    candidates.retain(|candidate| ids.iter().all(|id| candidate.orders.contains(id)));
    if candidates.is_empty() {
        let advice = "name one order; the others of its payment are included";
        return Err(Stop::not_verified("these orders do not share a trade", advice));
    }

    // Overdue does not record payments from a wallet. A copy without credentials may list every gateway, though.
    let is_queried = |candidate: &Candidate| !snapshot.unqueried_gateways.contains(&candidate.payment.trade.gateway);
    if candidates.iter().any(is_queried) {
        candidates.retain(is_queried);
    }

    without_excluded(connection, schema, candidates).await
}

/// Removes the payments that `only` leaves to an operator. Fails if none remains, before a test payment is wasted.
async fn without_excluded(
    connection: &mut Connection,
    schema: Schema<'_>,
    mut candidates: Vec<Candidate>,
) -> Result<Vec<Candidate>, Stop> {
    let orders: Vec<_> = candidates
        .iter()
        .flat_map(|candidate| candidate.orders.clone())
        .collect();
    let excluded = excluded(connection, schema, &orders).await?;
    candidates.retain(|candidate| !candidate.orders.iter().any(|id| excluded.contains(id)));

    match excluded.iter().min() {
        Some(id) if candidates.is_empty() => Err(Stop::not_verified(
            format!("`only` excludes order {id}, so this payment would need attention"),
            "name an order that meets `only`, or remove the key to compare this one",
        )),
        _ => Ok(candidates),
    }
}

impl Candidate {
    fn new(id: &OrderId, trade: &Trade, snapshot: &Snapshot) -> Self {
        let mut orders = Vec::new();
        let mut amount_minor = 0_i64;

        for (order, _) in snapshot.trades.iter().filter(|(_, other)| other == trade) {
            let Some(row) = snapshot.valid_row(order) else { continue };

            amount_minor = amount_minor.saturating_add(row.amount.minor);
            if row.is_waiting() {
                orders.push(order.clone());
            }
        }

        let payment = MissedPayment {
            id: id.clone(),
            trade: trade.clone(),
            transaction_id: TRANSACTION_ID.to_owned(),
            paid_at: None,
            amount_minor,
        };
        Self { payment, orders }
    }
}

/// Returns a prediction for each candidate. `start` is the start of the comparison.
pub(super) async fn predict(
    predictor: &mut Predictor<'_>,
    candidates: &[Candidate],
    start: OffsetDateTime,
) -> Result<Vec<Prediction>, Stop> {
    let PaymentRecord::Statements(settlement) = &predictor.schema.file.payment else {
        return Ok(Vec::new());
    };
    let dialect = predictor.connection.dialect();
    let mut period = Period {
        start,
        end: predictor.connection.read_clock().await?,
    };
    let paid_at = period.end;

    let mut predictions: Vec<Prediction> = Vec::new();
    for Candidate { payment, orders } in candidates {
        let groups = std::slice::from_ref(orders);
        let with = |transaction_id: &str, paid_at| MissedPayment {
            transaction_id: transaction_id.to_owned(),
            paid_at: Some(paid_at),
            ..payment.clone()
        };

        let mut prediction = predictor
            .predict(settlement, groups, Some(&with(TRANSACTION_ID, paid_at)))
            .await?;
        prediction.unknowns.trade = Some(payment.trade.clone());

        for (unknown, variant) in [
            (Unknown::TransactionId, with(OTHER_TRANSACTION_ID, paid_at)),
            (Unknown::PaidAt, with(TRANSACTION_ID, paid_at + TIME_SHIFT)),
        ] {
            let other = predictor.predict(settlement, groups, Some(&variant)).await;
            period.end = predictor.connection.read_clock().await?;

            let cells = match other {
                Ok(other) => varying_cells(&prediction.changes, &other.changes, period, dialect),
                // The SQL may reject a time after the deadline. Times are then compared as in a close.
                Err(Stop::Failed(_)) if unknown == Unknown::PaidAt => continue,
                Err(stop) => return Err(stop),
            };
            prediction.unknowns.add(cells, unknown);
        }

        for earlier in &mut predictions {
            let own = varying_cells(&prediction.changes, &earlier.changes, period, dialect);
            prediction.unknowns.add(own, Unknown::Trade);

            let theirs = varying_cells(&earlier.changes, &prediction.changes, period, dialect);
            earlier.unknowns.add(theirs, Unknown::Trade);
        }

        predictions.push(prediction);
    }

    Ok(predictions)
}

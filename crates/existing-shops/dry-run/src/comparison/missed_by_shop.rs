//! Figures about the payments that the shop has missed during a dry run.

use database::driver::Row;
use order::Money;
use postgres_from_row::FromRow;
use serde::Serialize;
use store::StoreError;

use super::delays::{Delays, delays};

/// Payments whose order was still pending half a minute later, or was then closed as overdue. All figures are lower
/// bounds, because the dry run does not see what happens between two readings of an order.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub struct MissedByShop {
    /// Number of payments. A payment for several orders counts once.
    pub payments: i64,
    /// Sums of these payments, sorted by currency.
    pub sums: Vec<CurrencySum>,
    /// Payments that the shop recorded later.
    pub recorded: CustomerWaits,
    /// Payments whose order stopped waiting without becoming paid.
    pub ended: CustomerWaits,
    /// Payments whose order was still pending at its last reading.
    pub waiting: CustomerWaits,
}

/// Sum of the payments in one currency.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, FromRow)]
pub struct CurrencySum {
    /// ISO 4217 code of the currency.
    pub currency: String,
    /// Sum in the smallest unit of the currency.
    pub amount_minor: i64,
}

/// Missed payments with the same outcome.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize)]
pub struct CustomerWaits {
    /// Number of payments.
    pub payments: i64,
    /// Times from the payment to the last reading that showed its order as pending. `None` without payments.
    pub waits: Option<Delays>,
}

impl MissedByShop {
    /// Returns the sums as amounts of money.
    pub fn amounts(&self) -> impl Iterator<Item = Money> {
        self.sums.iter().map(|sum| Money {
            minor: sum.amount_minor,
            currency: sum.currency.clone(),
        })
    }

    /// Reads the result of `missed_by_shop.sql`.
    pub(super) fn from_rows(rows: &[Row]) -> Result<Self, StoreError> {
        let mut missed = Self::default();

        for row in rows {
            let outcome = match row.try_get("outcome")? {
                Some("recorded") => &mut missed.recorded,
                Some("waiting") => &mut missed.waiting,
                Some(_) => &mut missed.ended,
                None => {
                    missed.sums.push(CurrencySum::try_from_row(row)?);
                    continue;
                }
            };

            outcome.payments = row.try_get("payments")?;
            outcome.waits = delays(row, "waits")?;
            missed.payments += outcome.payments;
        }

        Ok(missed)
    }
}

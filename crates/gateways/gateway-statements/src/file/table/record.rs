//! The values of one row, by their meaning.

use order::Money;
use time::OffsetDateTime;

use super::value::{self, Decimal};
use crate::file::error::FileError;

/// Meaning of a column that is read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Field {
    Merchant,
    TransactionId,
    TradeNo,
    Kind,
    Time,
    /// Time of the payment, in a list that also has unpaid orders.
    PaidAt,
    Currency,
    /// Amount before vouchers.
    Amount,
    /// Amount after the merchant's vouchers.
    Settled,
    RefundAmount,
    RefundSettled,
    RefundNo,
    /// Gateway's own number of a refund.
    RefundId,
    RefundStatus,
}

impl Field {
    pub(crate) const COUNT: usize = Self::RefundStatus as usize + 1;
    pub(crate) const AMOUNTS: [Self; 4] = [Self::Amount, Self::Settled, Self::RefundAmount, Self::RefundSettled];
}

/// Values of a row. That of a missing column is empty.
pub(crate) struct Record<'a> {
    pub(crate) line: u64,
    /// Column name and value of each field.
    pub(super) cells: [(&'static str, &'a str); Field::COUNT],
}

impl Record<'_> {
    /// Returns a value with the marks that protect it from spreadsheets.
    pub(crate) fn raw(&self, field: Field) -> &str {
        self.cells[field as usize].1
    }

    pub(crate) fn text(&self, field: Field) -> &str {
        value::bare(self.raw(field))
    }

    pub(crate) fn time(&self, field: Field) -> Result<OffsetDateTime, FileError> {
        value::time(self.text(field)).ok_or_else(|| {
            self.error(
                field,
                "expected a time with the year first, such as 2026-01-31 08:05:00",
            )
        })
    }

    /// Returns a number. An empty value is zero, except for the order's amount.
    pub(crate) fn decimal(&self, field: Field) -> Result<Decimal, FileError> {
        match self.text(field) {
            "" if field != Field::Amount => Ok(Decimal::ZERO),
            text => Decimal::parse(text).ok_or_else(|| self.error(field, "expected an amount such as 19.90")),
        }
    }

    /// Returns an amount with its sign, in the row's currency or else in yuan.
    pub(crate) fn money(&self, field: Field) -> Result<Money, FileError> {
        let currency = match self.text(Field::Currency) {
            "" | "人民币" => "CNY",
            code if order::is_currency(code) => code,
            _ => return Err(self.error(Field::Currency, "expected a currency code such as CNY")),
        };
        let minor = self.decimal(field)?.minor(currency);

        Ok(Money {
            minor: minor.ok_or_else(|| self.error(field, "the amount has more decimals than its currency"))?,
            currency: currency.to_owned(),
        })
    }

    pub(crate) fn error(&self, field: Field, problem: &'static str) -> FileError {
        FileError::Value {
            line: self.line,
            column: self.cells[field as usize].0,
            problem,
        }
    }
}

//! The values of one row, by their meaning.

use order::Money;
use support::bilingual::Bilingual;
use support::both;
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
    /// Number of a ledger's entry.
    Serial,
    /// Credit of a ledger.
    Income,
    /// Debit of a ledger.
    Expense,
    Captured,
    /// ID of a charge at Stripe.
    Charge,
    /// ID of a Checkout Session.
    Session,
}

impl Field {
    pub(crate) const COUNT: usize = Self::Session as usize + 1;
    pub(crate) const AMOUNTS: [Self; 6] = [
        Self::Amount,
        Self::Settled,
        Self::RefundAmount,
        Self::RefundSettled,
        Self::Income,
        Self::Expense,
    ];

    /// Returns true if a file of a format with this field may lack its column.
    pub(super) fn is_optional(self) -> bool {
        matches!(
            self,
            Self::Merchant
                | Self::Settled
                | Self::RefundSettled
                | Self::RefundId
                | Self::Captured
                | Self::Charge
                | Self::Session
        )
    }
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
            let problem = both!(
                "expected a time with the year first, such as 2026-01-31 08:05:00",
                "应为年份在前的时间，例如 2026-01-31 08:05:00",
            );
            self.error(field, problem)
        })
    }

    /// Returns a number. An empty value is zero, except for the order's amount.
    pub(crate) fn decimal(&self, field: Field) -> Result<Decimal, FileError> {
        let invalid = || self.error(field, both!("expected an amount such as 19.90", "应为金额，例如 19.90"));

        match self.text(field) {
            "" if field != Field::Amount || self.cells[field as usize].0.is_empty() => Ok(Decimal::ZERO),
            text => Decimal::parse(text).ok_or_else(invalid),
        }
    }

    /// Returns an amount with its sign, in the row's currency or else in yuan.
    pub(crate) fn money(&self, field: Field) -> Result<Money, FileError> {
        let currency = match self.text(Field::Currency) {
            "" | "人民币" => "CNY".to_owned(),
            code => code.to_ascii_uppercase(),
        };
        if !order::is_currency(&currency) {
            let problem = both!("expected a currency code such as CNY", "应为币种代码，例如 CNY");
            return Err(self.error(Field::Currency, problem));
        }

        let Some(minor) = self.decimal(field)?.minor(&currency) else {
            let problem = both!(
                "the amount has more decimals than its currency",
                "金额的小数位数多于该币种的位数"
            );
            return Err(self.error(field, problem));
        };
        Ok(Money { minor, currency })
    }

    pub(crate) fn error(&self, field: Field, problem: Bilingual) -> FileError {
        FileError::Value {
            line: self.line,
            column: self.cells[field as usize].0,
            problem,
        }
    }
}

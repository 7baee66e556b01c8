//! Converts records to rows.

use std::collections::{BTreeSet, HashMap};
use std::hash::BuildHasher;

use order::Money;
use support::both;
use time::OffsetDateTime;

use super::format::{Format, Movement};
use super::numbers::Numbers;
use super::totals::Sums;
use crate::file::error::FileError;
use crate::file::table::{Field, Record};
use crate::period::{BEIJING, Period};
use crate::row::{Row, RowKind};

/// Facts about the rows so far.
pub(super) struct Rows {
    pub(super) sums: Sums,
    /// Days from the first row to the last.
    pub(super) days: Option<Period>,
    pub(super) merchants: BTreeSet<Option<u64>>,
    pub(super) numbers: Numbers,
    /// Counts of the refunds without a number, by a hash of payment, minute and amount.
    unnumbered: HashMap<u64, u32>,
}

impl Rows {
    pub(super) fn new(is_from_sheet: bool) -> Self {
        Self {
            sums: Sums::default(),
            days: None,
            merchants: BTreeSet::new(),
            numbers: Numbers::new(is_from_sheet),
            unnumbered: HashMap::new(),
        }
    }

    /// Counts a record, and returns its row if money has moved.
    pub(super) fn add(&mut self, format: Format, record: &Record<'_>) -> Result<Option<Row>, FileError> {
        let movement = format.movement(record)?;
        let mut at = record.time(Field::Time)?;
        self.sums.add(movement, record)?;

        let day = Period::day(at.date(), BEIJING);
        self.days = Some(day.through(self.days.unwrap_or(day)));

        let merchant = record.text(Field::Merchant).parse().ok();
        self.merchants.insert(merchant);

        if movement == Movement::Void {
            return Ok(None);
        }
        if format == Format::WechatOrders {
            at = record.time(Field::PaidAt)?;
        }

        let transaction_id = match movement {
            Movement::Unclear => record.text(Field::TransactionId).to_owned(),
            _ => self.numbers.read(record, Field::TransactionId)?,
        };
        let trade_no = match record.raw(Field::TradeNo) {
            // Alipay's own empty value must not invalidate the statement, unlike a cell that was cleared later.
            "\t" => transaction_id.clone(),
            _ => self.numbers.read(record, Field::TradeNo)?,
        };
        let amount = amount(format, movement, record)?;
        let kind = match movement {
            Movement::Payment => RowKind::Payment {
                other_numbers: Vec::new(),
                order_hints: Vec::new(),
                refunded_minor: None,
            },
            Movement::Reversal => RowKind::Reversal,
            Movement::Unclear => RowKind::Unclear,
            Movement::Refund | Movement::Void => RowKind::Refund {
                refund_no: self.refund_no(record, at, amount.minor)?,
            },
        };

        Ok(Some(Row {
            gateway: format.gateway().to_owned(),
            merchant,
            trade_no,
            transaction_id,
            at,
            amount,
            is_from_ledger: format == Format::AlipayLedger,
            kind,
        }))
    }

    /// Returns the number of a refund. A missing one is derived from values that are the same in each copy of the
    /// statement, which excludes the seconds because spreadsheets drop them.
    fn refund_no(&mut self, record: &Record<'_>, at: OffsetDateTime, amount_minor: i64) -> Result<String, FileError> {
        for field in [Field::RefundNo, Field::RefundId] {
            if !matches!(record.text(field), "" | "0" | "-") {
                return self.numbers.read(record, field);
            }
        }

        let name = format!("{}T{:02}:{:02}/{amount_minor}", at.date(), at.hour(), at.minute());
        let key = self
            .unnumbered
            .hasher()
            .hash_one((record.text(Field::TransactionId), &name));
        let count = self.unnumbered.entry(key).or_default();
        *count += 1;

        Ok(format!("{name}/{count}"))
    }
}

fn amount(format: Format, movement: Movement, record: &Record<'_>) -> Result<Money, FileError> {
    let field = match movement {
        _ if format == Format::AlipayLedger && record.money(Field::Income)?.minor == 0 => Field::Expense,
        _ if format == Format::AlipayLedger => Field::Income,
        Movement::Refund if format != Format::Alipay => Field::RefundAmount,
        Movement::Reversal if record.money(Field::RefundAmount)?.minor != 0 => Field::RefundAmount,
        _ => Field::Amount,
    };
    let mut amount = record.money(field)?;

    if movement == Movement::Payment && amount.minor < 0 {
        return Err(record.error(field, both!("the amount of a payment is negative", "付款金额为负数")));
    }

    amount.minor = amount.minor.abs();
    Ok(amount)
}

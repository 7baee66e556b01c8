//! Compares the rows with the totals that a file states.

use super::format::{Format, Movement};
use super::notes::{self, Notes};
use crate::file::error::FileError;
use crate::file::table::value::Decimal;
use crate::file::table::{Field, Layout, Record};

pub(super) const ALL: &[Movement] = &[
    Movement::Payment,
    Movement::Refund,
    Movement::Reversal,
    Movement::Void,
    Movement::Unclear,
];

/// Labels of WeChat Pay's totals, with the field that each adds up.
const WECHAT_SUMS: [(&str, Field); 6] = [
    ("订单总金额", Field::Amount),
    ("应结订单总金额", Field::Settled),
    ("总交易额", Field::Settled),
    ("申请退款总金额", Field::RefundAmount),
    ("退款总金额", Field::RefundSettled),
    ("总退款金额", Field::RefundSettled),
];

/// Counts and sums of the rows, by movement.
#[derive(Default)]
pub(super) struct Sums {
    counts: [Decimal; ALL.len()],
    amounts: [[Decimal; Field::COUNT]; ALL.len()],
}

impl Sums {
    pub(super) fn add(&mut self, movement: Movement, record: &Record<'_>) -> Result<(), FileError> {
        let count = &mut self.counts[movement as usize];
        *count = *count + Decimal::ONE;

        for field in Field::AMOUNTS {
            let sum = &mut self.amounts[movement as usize][field as usize];
            *sum = *sum + record.decimal(field)?;
        }
        Ok(())
    }

    pub(super) fn count(&self, movements: &[Movement]) -> Decimal {
        movements
            .iter()
            .fold(Decimal::ZERO, |sum, movement| sum + self.counts[*movement as usize])
    }

    pub(super) fn sum(&self, movements: &[Movement], field: Field) -> Decimal {
        movements.iter().fold(Decimal::ZERO, |sum, movement| {
            sum + self.amounts[*movement as usize][field as usize]
        })
    }

    /// Fails unless the file has its totals, and the rows add up to them.
    pub(super) fn verify(&self, format: Format, layout: &Layout, notes: &Notes) -> Result<(), FileError> {
        let sentence = |label, movements: &[Movement], field| {
            let (count, sum) = notes.sentence(label)?;
            compare(label, count, self.count(movements))?;
            compare(label, sum, self.sum(movements, field))
        };

        match format {
            Format::Wechat(_) => self.verify_table(layout, notes),
            Format::WechatOrders => sentence(notes::ORDERS, &[Movement::Payment], Field::Amount)
                .or_else(|_| sentence(notes::ORDERS, ALL, Field::Amount)),
            // Whether the counts include entries of zero is not verified, and no other entry can be lost unnoticed.
            Format::AlipayLedger => [(notes::INCOMES, Field::Income), (notes::EXPENSES, Field::Expense)]
                .into_iter()
                .try_for_each(|(label, field)| compare(label, notes.sentence(label)?.1, self.sum(ALL, field))),
            Format::Alipay if !layout.has(Field::Settled) => Err(FileError::MissingColumn("商家实收")),
            Format::Alipay => {
                sentence(notes::PAYMENTS, &[Movement::Payment], Field::Settled)?;
                sentence(notes::REFUNDS, &[Movement::Refund], Field::Settled)
            }
        }
    }

    fn verify_table(&self, layout: &Layout, notes: &Notes) -> Result<(), FileError> {
        let count = notes
            .cell(notes::COUNT)?
            .ok_or(FileError::MissingTotals(notes::COUNT))?;
        compare(notes::COUNT, count, self.count(ALL))?;

        for (label, field) in WECHAT_SUMS {
            let Some(stated) = notes.cell(label)?.filter(|_| layout.has(field)) else {
                continue;
            };

            // Whether the sums include reversals and failed refunds is not verified, so each way is accepted.
            let regular = self.sum(&[Movement::Payment, Movement::Refund], field);
            let others: [&[Movement]; 3] = [&[], &[Movement::Reversal], &[Movement::Void]];

            if others.iter().all(|others| stated != regular + self.sum(others, field)) {
                compare(label, stated, self.sum(ALL, field))?;
            }
        }
        Ok(())
    }
}

/// Ignores the sign, because totals of refunds are written with and without one.
pub(super) fn compare(label: &'static str, stated: Decimal, actual: Decimal) -> Result<(), FileError> {
    if stated.abs() == actual.abs() {
        return Ok(());
    }

    Err(FileError::Totals {
        label,
        stated: stated.to_string(),
        actual: actual.to_string(),
    })
}

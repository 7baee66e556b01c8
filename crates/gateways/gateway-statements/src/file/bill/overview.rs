//! The second file of an Alipay archive (汇总), which has the totals of a statement and of all its parts.

use std::collections::BTreeMap;
use std::io::Read;

use support::both;

use super::format::{Format, Movement};
use super::outcome::Bill;
use super::{notes, totals};
use crate::file::error::FileError;
use crate::file::name;
use crate::file::table::value::{self, Decimal};
use crate::file::table::{Field, Header, Line, Lines, Splitter};
use crate::period::Period;

const AMOUNTS: [(Field, &str); 4] = [
    (Field::Amount, "订单金额"),
    (Field::Settled, "商家实收"),
    (Field::Income, "收入金额"),
    (Field::Expense, "支出金额"),
];

/// Totals of all stores, or of all types of a ledger's entries.
#[derive(Default)]
pub(crate) struct Overview {
    folder: String,
    is_of_ledger: bool,
    period: Option<Period>,
    payments: Option<Decimal>,
    refunds: Option<Decimal>,
    amounts: Vec<(Field, Decimal)>,
}

/// Bills that may together be the subject of an overview.
struct Parts<'a> {
    bills: &'a [Bill],
    indices: &'a [usize],
}

impl Overview {
    /// Column with the number of payments.
    pub(crate) const PAYMENTS: &str = "交易订单总笔数";

    /// Column with the number of a ledger's credits.
    pub(crate) const INCOMES: &str = "收入笔数";

    pub(crate) fn read(header: &Header, name: &str, input: &mut dyn Read) -> Result<Self, FileError> {
        let mut lines = Lines::new(header, input);
        let mut splitter = Splitter::new(header.delimiter);
        let mut overview = Self {
            folder: name::split(name).0.to_owned(),
            is_of_ledger: header.has(Self::INCOMES),
            ..Self::default()
        };

        while let Some(Line { text, .. }) = lines.read()? {
            let pieces = splitter.quoted(text)?;
            let number = |name| Decimal::parse(value::bare(pieces.get(header.position(name)?)?));

            overview.period = overview.period.or_else(|| notes::period(text));
            if pieces.first().is_some_and(|first| value::bare(first) == "合计") {
                overview.payments = number(Self::PAYMENTS);
                overview.refunds = number("退款订单总笔数");
                overview.amounts = AMOUNTS
                    .into_iter()
                    .filter_map(|(field, name)| Some((field, number(name)?)))
                    .collect();
            }
        }
        Ok(overview)
    }

    /// Fails unless the bills of the period have the stated number of payments. A difference in the other totals is
    /// only a doubt, because their definition is not verified.
    pub(crate) fn verify(&self, bills: &mut [Bill]) -> Result<(), FileError> {
        let candidates = self.candidates(bills);
        let best = candidates
            .iter()
            .map(|indices| Parts { bills, indices })
            .max_by_key(|parts| {
                (
                    self.payments == Some(parts.count(Movement::Payment)),
                    self.has_sums_of(parts),
                    name::split(&bills[parts.indices[0]].name).0 == self.folder,
                )
            });

        let parts = match best {
            _ if self.is_of_ledger && self.amounts.is_empty() => return Ok(()),
            None if self.is_of_ledger => return Ok(()),
            None => {
                return Err(FileError::Unsupported(both!(
                    "the archive has a summary (汇总) without the file of its rows; download the statement again",
                    "压缩包内只有汇总，没有对应的明细文件；请重新下载账单",
                )));
            }
            Some(parts) => parts,
        };
        if let Some(stated) = self.payments {
            totals::compare(Self::PAYMENTS, stated, parts.count(Movement::Payment))?;
        }

        let (has_sums, indices) = (self.has_sums_of(&parts), parts.indices.to_vec());
        for index in &indices {
            bills[*index].has_overview = true;
        }
        if !has_sums {
            bills[indices[0]].summary.add_doubt(both!(
                "the summary (汇总) is incomplete or contradicts the rows; download the statement again",
                "汇总不完整或与明细不符；请重新下载账单",
            ));
        }
        Ok(())
    }

    /// Returns the indices of each single bill of the period, and then those of all in each folder.
    fn candidates(&self, bills: &[Bill]) -> Vec<Vec<usize>> {
        let format = if self.is_of_ledger {
            Format::AlipayLedger
        } else {
            Format::Alipay
        };
        let is_in_period = |own: &Period| self.period.is_none_or(|period| period.encloses(*own));

        let mut singles = Vec::new();
        let mut folders = BTreeMap::<_, Vec<_>>::new();
        for (index, bill) in bills.iter().enumerate() {
            if bill.format == format && bill.summary.periods.iter().all(is_in_period) {
                singles.push(vec![index]);
                folders.entry(name::split(&bill.name).0).or_default().push(index);
            }
        }

        singles.into_iter().chain(folders.into_values()).collect()
    }

    /// Accepts the amounts of a trade bill before and after refunds.
    fn has_sums_of(&self, parts: &Parts<'_>) -> bool {
        let has_amounts = self.amounts.iter().all(|&(field, stated)| {
            if self.is_of_ledger {
                return stated.abs() == parts.sum(totals::ALL, field).abs();
            }

            let refunded = parts.sum(&[Movement::Refund], field).abs();
            [stated, stated + refunded].contains(&parts.sum(&[Movement::Payment], field))
        });

        (self.is_of_ledger || self.payments.is_some())
            && has_amounts
            && self
                .refunds
                .is_none_or(|stated| stated == parts.count(Movement::Refund))
    }
}

impl Parts<'_> {
    fn count(&self, movement: Movement) -> Decimal {
        let counts = self
            .indices
            .iter()
            .map(|index| self.bills[*index].sums.count(&[movement]));
        counts.fold(Decimal::ZERO, |all, count| all + count)
    }

    fn sum(&self, movements: &[Movement], field: Field) -> Decimal {
        let sums = self
            .indices
            .iter()
            .map(|index| self.bills[*index].sums.sum(movements, field));
        sums.fold(Decimal::ZERO, |all, sum| all + sum)
    }
}

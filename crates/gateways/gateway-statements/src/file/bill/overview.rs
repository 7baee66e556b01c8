//! The second file of an Alipay archive (汇总), which has totals per store.

use std::io::Read;

use super::format::{Format, Movement};
use super::outcome::Bill;
use super::{notes, totals};
use crate::file::error::FileError;
use crate::file::table::value::{self, Decimal};
use crate::file::table::{Field, Header, Line, Lines, Splitter};
use crate::period::Period;

/// Totals of all stores.
#[derive(Default)]
pub(crate) struct Overview {
    period: Option<Period>,
    payments: Option<Decimal>,
    refunds: Option<Decimal>,
    amounts: Vec<(Field, Decimal)>,
}

impl Overview {
    /// Column with the number of payments.
    pub(crate) const PAYMENTS: &str = "交易订单总笔数";

    pub(crate) fn read(header: &Header, input: &mut dyn Read) -> Result<Self, FileError> {
        let mut lines = Lines::new(header, input);
        let mut splitter = Splitter::new(header.delimiter);
        let mut overview = Self::default();

        while let Some(Line { text, .. }) = lines.read()? {
            let pieces = splitter.quoted(text)?;
            let number = |name| Decimal::parse(value::bare(pieces.get(header.position(name)?)?));

            overview.period = overview.period.or_else(|| notes::period(text));
            if pieces.first().is_some_and(|first| value::bare(first) == "合计") {
                overview.payments = number(Self::PAYMENTS);
                overview.refunds = number("退款订单总笔数");
                overview.amounts = [(Field::Amount, "订单金额"), (Field::Settled, "商家实收")]
                    .into_iter()
                    .filter_map(|(field, name)| Some((field, number(name)?)))
                    .collect();
            }
        }
        Ok(overview)
    }

    /// Fails unless a bill of the period has the stated number of payments. A difference in the other totals is only
    /// a doubt, because their definition is not verified.
    pub(crate) fn verify(&self, bills: &mut [Bill]) -> Result<(), FileError> {
        let payments = |bill: &Bill| bill.sums.count(&[Movement::Payment]);
        let bill = bills
            .iter_mut()
            .filter(|bill| bill.format == Format::Alipay)
            .filter(|bill| self.period.is_none_or(|period| bill.summary.periods == [period]))
            .max_by_key(|bill| (self.payments == Some(payments(bill)), self.has_sums_of(bill)))
            .ok_or(FileError::Unsupported(
                "the archive has a summary (汇总) without the file of its rows; download the statement again",
            ))?;

        if let Some(stated) = self.payments {
            totals::compare(Self::PAYMENTS, stated, payments(bill))?;
        }
        if !self.has_sums_of(bill) {
            bill.add_doubt("the summary (汇总) is incomplete or contradicts the rows; download the statement again");
        }
        Ok(())
    }

    /// Accepts amounts before and after refunds.
    fn has_sums_of(&self, bill: &Bill) -> bool {
        let has_amounts = self.amounts.iter().all(|&(field, stated)| {
            let refunded = bill.sums.sum(&[Movement::Refund], field).abs();
            [stated, stated + refunded].contains(&bill.sums.sum(&[Movement::Payment], field))
        });

        self.payments.is_some()
            && has_amounts
            && self
                .refunds
                .is_none_or(|stated| stated == bill.sums.count(&[Movement::Refund]))
    }
}

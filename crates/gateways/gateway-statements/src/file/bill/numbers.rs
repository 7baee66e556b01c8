//! Detects trade, transaction and refund numbers that a spreadsheet has changed. It keeps 15 digits of a number and
//! drops leading zeros, unless a mark such as a backtick makes the value text.

use support::bilingual::Bilingual;
use support::both;

use crate::file::error::FileError;
use crate::file::table::{Field, Record};

const DIGITS_KEPT: usize = 15;

/// Number of zeros after the kept digits that is taken as proof of rounding in a single value.
const ZEROS_CONCLUSIVE: usize = 8;

const ROUNDED: Bilingual = Bilingual::new(
    "a spreadsheet such as Excel has rounded the number (to a form like 4.2E+27, or to 15 digits and zeros)",
    "单号已被 Excel 等表格软件舍入（变成 4.2E+27 这样的形式，或第 15 位之后全为零）",
);

const ZEROS_REMOVED: Bilingual = Bilingual::new(
    "a spreadsheet may have removed leading zeros from trade numbers; use the original file",
    "表格软件可能去掉了交易号开头的零；请使用原始文件",
);

/// Evidence about the numbers of one statement.
pub(super) struct Numbers {
    columns: [Evidence; Field::COUNT],
    /// True if a spreadsheet has converted unmarked values, which shows in amounts that have lost their two decimals.
    is_converted: bool,
}

/// Observations of a column's unmarked values that have only digits.
#[derive(Default)]
struct Evidence {
    /// Error for the first long number that ends in zeros, as some do by chance.
    rounded: Option<FileError>,
    has_short_number: bool,
    /// True if a value has digits that a conversion would have removed.
    is_intact: bool,
}

impl Numbers {
    pub(super) fn new(is_converted: bool) -> Self {
        Self {
            columns: Default::default(),
            is_converted,
        }
    }

    /// Returns a number, unless it is missing or certainly rounded.
    pub(super) fn read(&mut self, record: &Record<'_>, field: Field) -> Result<String, FileError> {
        let text = record.text(field);

        if is_scientific(text) {
            return Err(record.error(field, ROUNDED));
        }
        if !order::is_transaction_id(text) {
            let problem = both!(
                "the number is missing, too long, or has control characters",
                "单号缺失、过长或含有控制字符",
            );
            return Err(record.error(field, problem));
        }
        if text == record.raw(field) && is_digits(text) {
            self.observe(record, field)?;
        }

        Ok(text.to_owned())
    }

    fn observe(&mut self, record: &Record<'_>, field: Field) -> Result<(), FileError> {
        let digits = record.text(field);
        let tail = digits.get(DIGITS_KEPT..).unwrap_or_default();
        let evidence = &mut self.columns[field as usize];

        if digits.starts_with('0') || tail.bytes().any(|digit| digit != b'0') {
            evidence.is_intact = true;
        } else if tail.is_empty() {
            evidence.has_short_number = true;
        } else if tail.len() < ZEROS_CONCLUSIVE {
            evidence.rounded.get_or_insert(record.error(field, ROUNDED));
        } else {
            return Err(record.error(field, ROUNDED));
        }

        self.is_converted |= Field::AMOUNTS.iter().any(|field| {
            let amount = record.text(*field);
            !amount.is_empty() && amount.bytes().nth_back(2) != Some(b'.')
        });
        Ok(())
    }

    /// Rejects a column whose long numbers all end in zeros. Returns a doubt if leading zeros may be lost.
    pub(super) fn finish(self) -> Result<Option<Bilingual>, FileError> {
        let trades = &self.columns[Field::TradeNo as usize];
        let doubt = (self.is_converted && trades.has_short_number && !trades.is_intact).then_some(ZEROS_REMOVED);

        let mut suspects = self.columns.into_iter().filter(|evidence| !evidence.is_intact);
        suspects.find_map(|evidence| evidence.rounded).map_or(Ok(doubt), Err)
    }
}

/// Returns true for `4.2E+27`, `4E+27` and `4.2e27`, but not for `4E27`, which can be a hexadecimal number.
fn is_scientific(text: &str) -> bool {
    text.split_once(['E', 'e']).is_some_and(|(mantissa, exponent)| {
        mantissa.splitn(2, ['.', ',']).all(is_digits)
            && is_digits(exponent.trim_start_matches('+'))
            && text.contains(['.', ',', '+'])
    })
}

fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

//! The lines around the rows, which state the period and the totals.

use std::collections::HashMap;

use time::Duration;

use crate::file::error::FileError;
use crate::file::table::value::{self, Decimal};
use crate::period::Period;

/// First label in WeChat Pay's table of totals.
pub(super) const COUNT: &str = "总交易单数";

// Labels of sentences such as `#交易合计：2笔，商家实收共10.00元`.
pub(super) const PAYMENTS: &str = "交易合计";
pub(super) const REFUNDS: &str = "退款合计";
pub(super) const ORDERS: &str = "交易金额合计";
pub(super) const INCOMES: &str = "收入合计";
pub(super) const EXPENSES: &str = "支出合计";

/// Totals that a file states.
#[derive(Default)]
pub(super) struct Notes {
    labels: Vec<String>,
    cells: Vec<Option<Decimal>>,
    sentences: HashMap<&'static str, (Decimal, Decimal)>,
}

impl Notes {
    /// Reads a line that is not a row. Returns true if it has totals or their labels.
    pub(super) fn read(&mut self, pieces: &[&str]) -> bool {
        if !self.labels.is_empty() && self.cells.is_empty() {
            self.cells = pieces.iter().map(|piece| Decimal::parse(value::bare(piece))).collect();
            return true;
        }
        if pieces.iter().any(|piece| value::bare(piece) == COUNT) {
            self.labels = pieces.iter().copied().map(value::column_name).collect();
            self.cells.clear();
            return true;
        }

        let text = pieces.join(",");
        let sentence = [PAYMENTS, REFUNDS, ORDERS, INCOMES, EXPENSES]
            .into_iter()
            .find_map(|label| Some((label, count_and_sum(text.split_once(label)?.1)?)));

        self.sentences.extend(sentence);
        sentence.is_some()
    }

    /// Returns a value of the table of totals, or `None` if the table lacks this label.
    pub(super) fn cell(&self, label: &'static str) -> Result<Option<Decimal>, FileError> {
        let position = self.labels.iter().position(|own| own == label);

        position
            .map(|at| {
                self.cells
                    .get(at)
                    .copied()
                    .flatten()
                    .ok_or(FileError::MissingTotals(label))
            })
            .transpose()
    }

    /// Returns the count and the first sum of a sentence.
    pub(super) fn sentence(&self, label: &'static str) -> Result<(Decimal, Decimal), FileError> {
        self.sentences
            .get(label)
            .copied()
            .ok_or(FileError::MissingTotals(label))
    }
}

fn count_and_sum(text: &str) -> Option<(Decimal, Decimal)> {
    let number = |text: &str| Decimal::parse(text.trim_start_matches(|c: char| !c.is_ascii_digit()).trim());
    let (count, rest) = text.split_once('笔')?;
    let (sum, _) = rest.split_once('元')?;

    Some((number(count)?, number(sum)?))
}

/// Parses a line such as `#起始日期：[2026年01月02日 00:00:00]   终止日期：[2026年01月03日 00:00:00]`.
pub(super) fn period(line: &str) -> Option<Period> {
    let time = |text: &str| value::time(text.trim_matches(|character: char| !character.is_ascii_digit()));
    let (since, until) = line.split_once("起始日期")?.1.split_once("终止日期")?;
    let (since, mut until) = (time(since)?, time(until)?);

    // An end such as 23:59:59 is included.
    if until.second() == 59 {
        until += Duration::SECOND;
    }

    (since < until).then_some(Period { since, until })
}

//! WeChat Pay's bill of a day without trades does not state that day, so only the name of its file can.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use gateway_statements::{Contents, Summary};
use support::both;

use crate::compare::file_accounts::{FileAccounts, Owners};
use crate::report::{Gap, GapKind};

/// Statements that have neither rows nor a period, and the evidence on whether names are reliable.
#[derive(Default)]
pub(super) struct EmptyDays {
    statements: Vec<(PathBuf, Summary)>,
    /// Merchant numbers in the other statements.
    merchants: BTreeSet<u64>,
    /// For each gateway whose other files have dates in their names, whether all of those are right.
    has_right_names: BTreeMap<String, bool>,
}

impl EmptyDays {
    /// Takes note of a statement of a file.
    pub(super) fn observe(&mut self, path: &Path, summary: &Summary) {
        self.merchants.extend(summary.merchants.iter().flatten());

        match (&summary.periods[..], summary.named_period) {
            _ if summary.contents == Contents::BalanceRefunds => {}
            ([], _) => self.statements.push((path.to_owned(), summary.clone())),
            (periods, Some(named)) => {
                let is_right = periods.iter().all(|period| named.encloses(*period));
                *self.has_right_names.entry(summary.gateway.clone()).or_insert(true) &= is_right;
            }
            (_, None) => {}
        }
    }

    /// Returns the files with their statements, which now have the days of their names, and a gap for each.
    pub(super) fn finish(self, accounts: &FileAccounts) -> impl Iterator<Item = (PathBuf, Summary, Gap)> {
        let merchant = self.merchants.first().copied().filter(|_| self.merchants.len() == 1);

        self.statements.into_iter().map(move |(path, mut summary)| {
            summary.merchants = [merchant].into();
            if Owners::new(&path, accounts).of(&summary.gateway, merchant).is_err() {
                summary.named_period = None;
            }

            let file = path.display();
            let reason = match summary.named_period {
                Some(_) => both!(
                    "{file} has no rows, so its period is taken from its name",
                    "{file} 没有明细，其日期取自文件名",
                ),
                None => both!(
                    "{file} has no rows, and does not state its period or account",
                    "{file} 没有明细，也没有注明日期或账户",
                ),
            };

            summary.periods.extend(summary.named_period);
            if summary.named_period.is_some() && self.has_right_names.get(&summary.gateway) != Some(&true) {
                summary.doubt.get_or_insert(both!(
                    "the other files do not confirm that the date in a name is that of the statement",
                    "无法从其他文件确认文件名中的日期就是账单日期",
                ));
            }
            (path, summary, Gap::new(GapKind::OutOfScope, reason))
        })
    }
}

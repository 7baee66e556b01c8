//! The parameters of a reconciliation.

use std::path::PathBuf;
use std::sync::Arc;

use gateway_statements::Period;
use shop_types::GatewayName;
use time::{Duration, OffsetDateTime};

use super::file_accounts::FileAccounts;
use crate::inputs::{Account, OrderSource, Records};

/// One comparison of statements with orders.
pub struct Reconciliation<'a> {
    /// Statements to read.
    pub statements: Statements,
    /// Accounts with credentials, for downloads and queries.
    pub accounts: &'a [Arc<dyn Account>],
    /// Orders of the shop.
    pub orders: &'a dyn OrderSource,
    /// Records of the deployment, if there is one.
    pub records: Option<&'a dyn Records>,
    /// Limit of the search for a payment's order, as the time before the statements. `None` searches all orders.
    pub order_age_max: Option<Duration>,
    /// Current time.
    pub now: OffsetDateTime,
    /// Receiver of frequent progress reports.
    pub progress: &'a (dyn Fn(Progress<'_>) + Sync),
}

/// Origin of the statements.
#[derive(Debug, Clone)]
pub enum Statements {
    /// Downloads from all accounts. Daily statements are read for each day that overlaps the period.
    Download {
        /// Start of the period.
        since: OffsetDateTime,
        /// End of the period. `None` ends it with the latest statement that is ready.
        until: Option<OffsetDateTime>,
    },
    /// Files from the merchant portals.
    Files(Vec<PathBuf>, FileAccounts),
}

impl Reconciliation<'_> {
    /// Returns true if the rows of two accounts may have the same transaction.
    pub(super) fn may_have_copies(&self) -> bool {
        match &self.statements {
            Statements::Download { .. } => {
                let mut names = self.accounts.iter().map(|account| GatewayName(account.name()));
                names.any(|name| name.account().is_some())
            }
            Statements::Files(_, accounts) => accounts.given.len() > 1,
        }
    }
}

/// Current step of a reconciliation.
#[derive(Debug, Clone, Copy)]
pub enum Progress<'a> {
    /// The download of this account's statement for this period begins.
    Download(&'a str, Period),
    /// Number of statement rows read so far.
    Rows(u64),
    /// Number of orders read so far.
    Orders(u64),
    /// Number of possible differences checked so far.
    Checks(u64),
}

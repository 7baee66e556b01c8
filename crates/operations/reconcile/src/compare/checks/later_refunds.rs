//! Looks up refunds in the statements of the following days. A query does not report the refunded amount at WeChat Pay,
//! nor a partial refund at Alipay.

use std::collections::{BTreeMap, HashMap};
use std::io;

use gateway_statements::{Row, Schedule};

use crate::compare::coverage::{Coverage, Rows};
use crate::compare::group::{Group, Source, payment_key, refund_no};
use crate::compare::request::{Progress, Reconciliation};
use crate::compare::statements::{Plan, receive};

/// Number of days after the period whose statements are read.
const DAYS_MAX: usize = 7;

/// Later refunds of one account.
#[derive(Default)]
struct Refunds {
    /// Numbers and amounts.
    by_payment: HashMap<[String; 3], Vec<(String, i64)>>,
    /// True if a statement that should be ready was not read.
    is_incomplete: bool,
}

/// Refunds after the period, which are downloaded when a payment of their account first needs them.
pub(super) struct LaterRefunds<'a> {
    request: &'a Reconciliation<'a>,
    coverage: &'a Coverage,
    by_account: HashMap<String, Refunds>,
}

impl<'a> LaterRefunds<'a> {
    pub(super) fn new(request: &'a Reconciliation<'a>, coverage: &'a Coverage) -> Self {
        Self {
            request,
            coverage,
            by_account: HashMap::new(),
        }
    }

    /// Adds the later refunds to the confirmed payments of a group.
    pub(super) async fn update(&mut self, group: &mut Group) -> io::Result<()> {
        let has_listed_payment = group.payments.iter().any(|payment| payment.source == Source::Both);
        if !has_listed_payment {
            return Ok(());
        }

        for payment in &mut group.payments {
            let Some(account) = payment.account.as_ref().filter(|_| payment.rest_minor() > 0) else {
                continue;
            };
            if !self.by_account.contains_key(account) {
                let refunds = self.download(account).await?;
                self.by_account.insert(account.clone(), refunds);
            }

            let refunds = &self.by_account[account];
            let key = payment_key(&payment.row);
            let listed = group
                .refunds
                .iter()
                .filter(|row| payment_key(row) == key)
                .filter_map(number_and_amount);
            let later = refunds.by_payment.get(&key.map(str::to_owned));
            let amounts: BTreeMap<_, _> = listed.chain(later.into_iter().flatten().cloned()).collect();

            let sum = amounts.into_values().fold(0, i64::saturating_add);
            payment.refunded_minor = payment.refunded_minor.max(sum);
            payment.lacks_later_refunds = refunds.is_incomplete;
        }

        Ok(())
    }

    /// Returns the refunds until the first statement that cannot be read.
    async fn download(&self, name: &str) -> io::Result<Refunds> {
        let mut refunds = Refunds::default();
        let Some(account) = self.request.accounts.iter().find(|account| account.name() == name) else {
            return Ok(refunds);
        };

        let covered = self.coverage.of(account.gateway(), Rows::Payments).first();
        let (Some(covered), Some(schedule @ Schedule::Daily { ready_after, .. })) = (covered, account.schedule())
        else {
            return Ok(refunds);
        };

        let mut days = Plan::new(schedule, covered.until, None, self.request.now).periods;
        days.retain(|day| day.until + ready_after <= self.request.now);
        days.retain(|day| !self.coverage.includes(account.gateway(), Rows::Refunds, day.since));
        refunds.is_incomplete = days.len() > DAYS_MAX;
        days.truncate(DAYS_MAX);

        for day in days {
            (self.request.progress)(Progress::Download(name, day));

            let mut found = Vec::new();
            let keep_refunds = |rows: Vec<Row>| {
                found.extend(rows.into_iter().filter(|row| refund_no(row).is_some()));
                io::Result::Ok(())
            };
            if receive(|rows| account.statement(day, rows), keep_refunds)
                .await?
                .is_err()
            {
                refunds.is_incomplete = true;
                break;
            }

            for mut row in found {
                account.gateway().clone_into(&mut row.gateway);
                let key = payment_key(&row).map(str::to_owned);
                refunds
                    .by_payment
                    .entry(key)
                    .or_default()
                    .extend(number_and_amount(&row));
            }
        }

        Ok(refunds)
    }
}

fn number_and_amount(row: &Row) -> Option<(String, i64)> {
    Some((refund_no(row)?.to_owned(), row.amount.minor))
}

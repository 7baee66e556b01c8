//! The audit, which checks all rules (`rules`), the balance of payments and that of each group in one snapshot of the
//! database. `overdue audit` and the console run it.

mod rules;

use std::time::Duration;

use database::Client;
use order::ParkReason;
use serde::Serialize;
use tokio_postgres::Transaction;

use self::rules::Rule;
pub use self::rules::RuleName;
use super::balance::{Balance, BalancePeriod, balances};
use crate::StoreError;
use crate::money::group::unbalanced_orders;
use crate::orders::order_location::registered_order_location;
use crate::reconciliation::{StatementCoverage, UnknownPayments, statement_coverage};
use crate::sql::{begin_snapshot, bigint};

/// Default delay that the audit allows for closing an order and for publishing a timeout.
pub const AUDIT_GRACE: Duration = Duration::from_secs(10);

/// Result of all checks at one moment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Audit {
    /// True if every check passed.
    pub clean: bool,
    /// Number of orders.
    pub orders: i64,
    /// True if the shop stores the stock, which no rule can check then.
    pub is_stock_remote: bool,
    /// Results of the checks.
    pub checks: Vec<Check>,
    /// Sums of the payments by gateway and currency.
    pub balances: Vec<Balance>,
    /// Period that these sums cover.
    pub balance_period: BalancePeriod,
    /// Days on which the gateways' statements agree. They do not affect `clean`.
    pub statements: Vec<StatementCoverage>,
}

/// Result of checking a rule.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Check {
    /// Short, stable name of the rule.
    pub name: &'static str,
    /// Rule as a sentence.
    pub rule: &'static str,
    /// Number of rows that break the rule.
    pub violations: i64,
    /// Up to ten keys of these rows, such as order IDs or SKUs.
    pub examples: Vec<String>,
}

/// Maximum number of examples per check.
const EXAMPLES_MAX: usize = 10;

/// Checks all rules in one snapshot. `grace` is the accepted delay of a close or a publish.
pub async fn audit(client: &Client, grace: Duration) -> Result<Audit, StoreError> {
    let is_stock_remote = registered_order_location(client)
        .await?
        .is_some_and(|location| location.is_remote());

    let unknown = UnknownPayments::new(client.clone()).totals().await?;
    let statements = statement_coverage(client, &unknown).await?;

    // The connection leaves the pool, because the rules may take longer than the time limit of a call.
    let mut connection = client.take().await?;
    let transaction = begin_snapshot(&mut connection).await?;

    let orders = transaction
        .query_one("select count(*) from orders", &[])
        .await?
        .try_get(0)?;

    let mut checks = Vec::new();
    for rule in rules::all() {
        checks.push(check_rule(&transaction, rule, grace).await?);
    }

    let (balances, balance_period) = balances(&transaction, grace).await?;
    checks.push(Check {
        name: RuleName::PaymentsBalance.into(),
        rule: "every received payment has an outcome",
        violations: balances.iter().map(|balance| balance.unexplained).sum(),
        examples: balances
            .iter()
            .flat_map(|balance| balance.examples.clone())
            .take(EXAMPLES_MAX)
            .collect(),
    });

    let mut unbalanced = unbalanced_orders(&transaction, grace).await?;
    checks.push(Check {
        name: RuleName::GroupsBalance.into(),
        rule: "the payments that the shop holds match its paid orders, or the difference is explained or listed \
               (`overdue order check` lists it)",
        violations: bigint(unbalanced.len()),
        examples: unbalanced.drain(..unbalanced.len().min(EXAMPLES_MAX)).collect(),
    });

    transaction.commit().await?;
    Ok(Audit {
        clean: checks.iter().all(|check| check.violations == 0),
        orders,
        is_stock_remote,
        checks,
        balances,
        balance_period,
        statements,
    })
}

async fn check_rule(snapshot: &Transaction<'_>, rule: &Rule, grace: Duration) -> Result<Check, StoreError> {
    // `parameters` gives both parameters a type, even if the rule uses neither. `Rule::query` describes the rest.
    let query = format!(
        "with parameters as (select $1::float8, $2::text[]),
              switched as (select coalesce((select switched_at from order_book), '-infinity') as at),
              first_start as (select greatest((select registered_at from order_book), at) as at from switched),
              pruned as (select coalesce((select pruned_before from order_policy), '-infinity') as at),
              broken as ({})
         select (select count(*) from broken) as violations,
                coalesce((select array_agg(key::text)
                          from (select key from broken order by key limit {EXAMPLES_MAX}) sample), '{{}}') as examples",
        rule.query
    );
    let reasons: Vec<&str> = ParkReason::codes_cleared_when_settled().collect();

    let row = snapshot.query_one(&query, &[&grace.as_secs_f64(), &reasons]).await?;

    Ok(Check {
        name: rule.name.into(),
        rule: rule.description,
        violations: row.try_get("violations")?,
        examples: row.try_get("examples")?,
    })
}

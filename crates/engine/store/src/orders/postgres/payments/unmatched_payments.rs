//! Payments that match no order, for example because of a wrong amount. `unmatched_payments.sql` has the rules.

use database::Client;

use super::report_columns::{report_columns, storable};
use crate::StoreError;
use crate::orders::UnmatchedPayment;
use crate::sql::arguments;

/// Decides about payments that cannot be credited to an order. Returns true if one of them needs an operator.
pub(crate) async fn record(client: &Client, payments: &[UnmatchedPayment]) -> Result<bool, StoreError> {
    let received: Vec<_> = payments.iter().map(|unmatched| &unmatched.payment).collect();
    let problems: Vec<String> = payments.iter().map(|unmatched| storable(&unmatched.problem)).collect();
    let signed_reports: Vec<&[u8]> = received.iter().map(|payment| payment.money.said.as_slice()).collect();
    let mismatches: Vec<&str> = payments.iter().map(|unmatched| unmatched.mismatch.into()).collect();

    let mut columns = report_columns(&received);
    columns.push(Box::new(problems));
    columns.push(Box::new(signed_reports));
    columns.push(Box::new(mismatches));

    let statement = include_str!("unmatched_payments.sql");
    Ok(client.query_value(statement, &arguments(&columns)).await?)
}

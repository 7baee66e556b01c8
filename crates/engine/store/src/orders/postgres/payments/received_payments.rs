//! The first record of a payment that a gateway has reported, in the table `received_payments`.

use std::time::Duration;

use database::Client;

use super::report_columns::{report_columns, storable};
use crate::StoreError;
use crate::orders::ReceivedPayment;
use crate::sql::{arguments, array_of};

/// Stores reported payments before they are decided, so that none is lost. The decision is expected within `wait`.
pub(crate) async fn record(client: &Client, payments: &[ReceivedPayment], wait: Duration) -> Result<(), StoreError> {
    let other_ids = array_of(payments, |payment| storable(&payment.other_ids.join(" ")));

    let mut columns = report_columns(&payments.iter().collect::<Vec<_>>());
    columns.push(Box::new(wait.as_secs_f64()));
    columns.push(Box::new(other_ids));

    let statement = include_str!("received_payments.sql");
    client.execute(statement, &arguments(&columns)).await?;
    Ok(())
}

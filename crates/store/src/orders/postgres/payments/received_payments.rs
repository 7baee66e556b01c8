use std::time::Duration;

use database::Client;

use super::report_columns::{report_columns, storable};
use crate::sql::arguments;
use crate::{ReceivedPayment, StoreError};

/// Stores payments that are not decided yet.
pub(crate) async fn record(client: &Client, payments: &[ReceivedPayment], wait: Duration) -> Result<(), StoreError> {
    let mut columns = report_columns(&payments.iter().collect::<Vec<_>>());
    columns.push(Box::new(wait.as_secs_f64()));
    columns.push(Box::new(
        payments
            .iter()
            .map(|payment| storable(&payment.other_ids.join(" ")))
            .collect::<Vec<_>>(),
    ));

    client
        .execute(include_str!("received_payments.sql"), &arguments(&columns))
        .await?;
    Ok(())
}

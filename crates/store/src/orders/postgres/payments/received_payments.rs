use std::time::Duration;

use database::Client;

use super::report_columns::report_columns;
use crate::sql::arguments;
use crate::{ReceivedPayment, StoreError};

/// Stores payments that are not decided yet.
pub(crate) async fn record(client: &Client, payments: &[ReceivedPayment], wait: Duration) -> Result<(), StoreError> {
    let mut columns = report_columns(&payments.iter().collect::<Vec<_>>());
    columns.push(Box::new(wait.as_secs_f64()));

    client.execute(include_str!("received_payments.sql"), &arguments(&columns)).await?;
    Ok(())
}

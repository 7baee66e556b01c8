//! Card authorizations that were cancelled by the close of their trade. An operator must inform the customer.

use database::Client;

use super::report_columns::report_columns;
use crate::StoreError;
use crate::orders::UnmatchedPayment;
use crate::sql::arguments;

/// Creates an entry for an operator, once per authorization. No money was received, so there is nothing to decide.
/// Returns true if the entry is new.
pub(crate) async fn record(client: &Client, authorization: &UnmatchedPayment) -> Result<bool, StoreError> {
    let insert = "
        select overdue_add_notice('authorized-' || md5(concat_ws(' ', id, transaction_id)), 'authorization_cancelled',
                                  id, gateway, trade_no, transaction_id, amount_minor, currency,
                                  'the authorization of the payment was cancelled', $8)
        from unnest($1::text[], $2::text[], $3::text[], $4::text[], $5::bigint[], $6::text[], $7::timestamptz[])
            as report (id, gateway, trade_no, transaction_id, amount_minor, currency, paid_at)";

    let mut columns = report_columns(&[&authorization.payment]);
    columns.push(Box::new(&authorization.problem));

    Ok(client.query_value(insert, &arguments(&columns)).await?)
}

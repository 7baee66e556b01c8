//! Refunds that a gateway's statement must list.

use std::ops::Range;

use database::Client;
use postgres_from_row::FromRow;
use store::StoreError;
use time::OffsetDateTime;

/// Refund that is recorded as accepted by its gateway.
#[derive(Debug, Clone, PartialEq, Eq, FromRow)]
pub(crate) struct AcceptedRefund {
    /// Refund number.
    pub refund_no: String,
    /// Order of the payment.
    pub order_id: String,
    /// Name of the gateway, without the suffix of a replaced account.
    pub gateway: String,
    /// Number of the trade.
    pub trade_no: String,
    /// Gateway's own number of the payment.
    pub transaction_id: String,
    /// Amount in the smallest unit.
    pub amount_minor: i64,
    /// Currency code.
    pub currency: String,
    /// Earliest possible time of the request.
    pub created_at: OffsetDateTime,
    /// Time before which the gateway has accepted it.
    pub accepted_by: OffsetDateTime,
}

/// Returns a page of the refunds that may have been accepted in this period, by number.
pub(crate) async fn accepted_refunds(
    client: &Client,
    period: Range<OffsetDateTime>,
    after: Option<&str>,
) -> Result<Vec<AcceptedRefund>, StoreError> {
    // A second is added, because gateways report whole seconds.
    let find = "
        select refund_no, order_id, split_part(gateway, '@', 1) as gateway, trade_no, transaction_id, amount_minor,
               currency, created_at, accepted_by
        from refunds,
             lateral (select greatest(created_at, least(succeeded_at, updated_at)) + '1 second' as accepted_by) span
        where kind = 'refund' and resolution is null and state in ('processing', 'succeeded')
          and (transaction_id, amount_minor, currency) is not null
          and accepted_by > $1 and created_at < $2 and refund_no > $3
        order by refund_no
        limit 1000";

    let after = after.unwrap_or_default();
    Ok(client.query_as(find, &[&period.start, &period.end, &after]).await?)
}

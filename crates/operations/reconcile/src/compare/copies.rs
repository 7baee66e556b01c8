//! Two Alipay applications of one merchant may both list a transaction in their statements. It is one payment.

use std::collections::HashMap;

use gateway_statements::Row;
use shop_types::GatewayName;

/// Row with the name of its account, unless it is from a file.
pub(super) type AccountRow = (Row, Option<String>);

/// Moves all rows of a transaction to one gateway, so that they count as repeated rows. That is the gateway with the
/// lowest `rank`, which is a function of gateway and trade number.
pub(super) fn merge_copies<R: Ord>(rows: &mut [AccountRow], rank: impl Fn(&str, &str) -> R) {
    if rows.iter().all(|(row, _)| row.gateway == rows[0].0.gateway) {
        return;
    }

    let key = |row: &Row| [GatewayName(&row.gateway).plain(), &row.trade_no, &row.transaction_id].map(str::to_owned);
    rows.sort_by_cached_key(|(row, _)| (rank(&row.gateway, &row.trade_no), row.gateway.clone()));

    let mut owners = HashMap::new();
    for (row, account) in rows {
        let (gateway, first_account) = owners
            .entry(key(row))
            .or_insert_with(|| (row.gateway.clone(), account.clone()));

        if row.gateway != *gateway {
            row.gateway.clone_from(gateway);
            account.clone_from(first_account);
        }
    }
}

use database::Client;

use crate::sql::agreeing_array;
use crate::{StoreError, TradeFinding, TradeNote};

/// Beginning of the numbers of trades that belong to a combined payment: `combined:PAYMENT:TRADE`.
const COMBINED: &str = "combined:";

/// Records what gateways have reported about trades that are not paid. If a closed trade is part of a combined payment,
/// by which a customer pays several orders at once, the other parts are recorded as closed, too.
pub(crate) async fn record(client: &Client, notes: &[TradeNote]) -> Result<(), StoreError> {
    // All transactions lock rows by ascending ID, which prevents deadlocks.
    let mut notes = notes.to_vec();
    notes.sort_unstable_by(|a, b| (&a.id, &a.gateway, &a.trade_no).cmp(&(&b.id, &b.gateway, &b.trade_no)));
    let texts = |of: fn(&TradeNote) -> &str| notes.iter().map(of).collect::<Vec<_>>();
    let ids = texts(|note| note.id.as_str());
    let (gateways, trade_nos) = (texts(|note| &note.gateway), texts(|note| &note.trade_no));
    let findings = texts(|note| note.finding.as_str());
    // Only missed trades have and use this delay, so the first one serves for all.
    let next_query_s = notes
        .iter()
        .find_map(|note| note.next_query)
        .unwrap_or_default()
        .as_secs_f64();
    let exist: Vec<bool> = notes.iter().map(|note| note.exists).collect();
    let under_way: Vec<bool> = notes
        .iter()
        .map(|note| note.finding == TradeFinding::UnderWay)
        .collect();

    let record = include_str!("trade_notes.sql");
    client
        .execute(
            record,
            &[
                &ids,
                &gateways,
                &trade_nos,
                &findings,
                &agreeing_array(),
                &next_query_s,
                &exist,
                &under_way,
            ],
        )
        .await?;
    let is_closed_part = |note: &&TradeNote| note.finding == TradeFinding::Gone && combined_payment(note).is_some();
    for note in notes.iter().filter(is_closed_part) {
        close_combined(client, note).await?;
    }
    Ok(())
}

/// Returns the beginning that the numbers of all trades of a combined payment at WeChat Pay share, or `None` if the
/// trade belongs to none.
fn combined_payment(note: &TradeNote) -> Option<&str> {
    // After its merchant account was replaced, a gateway is named `gateway@account` in the old rows.
    if note.gateway.split('@').next() != Some("wechat") {
        return None;
    }
    let payment_no_len = note.trade_no.strip_prefix(COMBINED)?.find(':')?;
    Some(&note.trade_no[..COMBINED.len() + payment_no_len + 1])
}

/// Records that the other trades of a combined payment are closed, too, because the gateway closes them together. They
/// belong to other orders, whose customers need new trades.
async fn close_combined(client: &Client, note: &TradeNote) -> Result<(), StoreError> {
    // The range has all numbers that begin with `$2`, because `;` is the character after `:`.
    let close = "update payments set state = 'closed'
                 where state = 'open' and trade_no like 'combined:%' and gateway = $1
                   and trade_no >= $2 and trade_no < rtrim($2, ':') || ';'";
    client.execute(close, &[&note.gateway, &combined_payment(note)]).await?;
    Ok(())
}

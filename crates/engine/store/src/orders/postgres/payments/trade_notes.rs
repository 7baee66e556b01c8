//! Stores the gateways' reports about unpaid trades in `payments`.

use database::Client;
use shop_types::{GatewayName, Provider};

use crate::StoreError;
use crate::orders::{TradeFinding, TradeNote};
use crate::sql::{accepted_clock_range, array_of};

/// Prefix of the numbers of trades that belong to a combined payment: `combined:PAYMENT:TRADE`.
const COMBINED: &str = "combined:";

/// Records what gateways have reported about trades that are not paid. If a closed trade is part of a combined payment,
/// by which a customer pays several orders together, the other parts are recorded as closed, too.
pub(crate) async fn record(client: &Client, notes: &[TradeNote]) -> Result<(), StoreError> {
    // All transactions lock rows by ascending ID, which prevents deadlocks.
    let mut notes = notes.to_vec();
    notes.sort_unstable_by(|a, b| (&a.id, &a.gateway, &a.trade_no).cmp(&(&b.id, &b.gateway, &b.trade_no)));

    let ids = array_of(&notes, |note| note.id.as_str());
    let gateways = array_of(&notes, |note| &note.gateway);
    let trade_nos = array_of(&notes, |note| &note.trade_no);
    let findings = array_of(&notes, |note| note.finding.as_str());
    let exist = array_of(&notes, |note| note.exists);
    let under_way = array_of(&notes, |note| note.finding == TradeFinding::UnderWay);

    // All missed trades have the same delay, so the first one serves for all.
    let next_query_s = notes
        .iter()
        .filter(|note| note.finding == TradeFinding::Missed)
        .find_map(|note| note.next_query)
        .unwrap_or_default()
        .as_secs_f64();

    let record = include_str!("trade_notes.sql");
    client
        .execute(
            record,
            &[
                &ids,
                &gateways,
                &trade_nos,
                &findings,
                &accepted_clock_range(),
                &next_query_s,
                &exist,
                &under_way,
            ],
        )
        .await?;

    for note in &notes {
        if note.finding == TradeFinding::Gone
            && let Some(prefix) = combined_prefix(note)
        {
            close_combined(client, &note.gateway, prefix).await?;
        }
    }

    reschedule(client, &notes).await
}

/// Sets the next query of those trades that have a schedule of their own.
async fn reschedule(client: &Client, notes: &[TradeNote]) -> Result<(), StoreError> {
    let has_schedule = |note: &&TradeNote| note.next_query.is_some() && note.finding != TradeFinding::Missed;
    let notes: Vec<&TradeNote> = notes.iter().filter(has_schedule).collect();
    if notes.is_empty() {
        return Ok(());
    }

    let ids = array_of(&notes, |note| note.id.as_str());
    let gateways = array_of(&notes, |note| &note.gateway);
    let trade_nos = array_of(&notes, |note| &note.trade_no);
    let delays_s = array_of(&notes, |note| note.next_query.unwrap_or_default().as_secs_f64());

    let update = "update payments p
                  set (ask_at, early_at) = (select * from overdue_query_by_sweep(
                      clock_timestamp() + note.delay_s * interval '1 second', then_workers_at => p.early_at))
                  from unnest($1::text[], $2::text[], $3::text[], $4::float8[]) as note (id, gateway, trade_no, delay_s)
                  where (p.order_id, p.gateway, p.trade_no) = (note.id, note.gateway, note.trade_no)";
    client
        .execute(update, &[&ids, &gateways, &trade_nos, &delays_s])
        .await?;
    Ok(())
}

/// Returns the prefix that the numbers of all trades of a combined payment at WeChat Pay share, or `None` if the
/// trade belongs to none.
fn combined_prefix(note: &TradeNote) -> Option<&str> {
    if GatewayName(&note.gateway).provider() != Some(Provider::Wechat) {
        return None;
    }

    // The prefix is `combined:PAYMENT:`, with both colons.
    let payment_no_len = note.trade_no.strip_prefix(COMBINED)?.find(':')?;
    Some(&note.trade_no[..COMBINED.len() + payment_no_len + 1])
}

/// Records that the other trades of a combined payment are closed, too, because the gateway closes them together. They
/// belong to other orders, whose customers need new trades.
async fn close_combined(client: &Client, gateway: &str, prefix: &str) -> Result<(), StoreError> {
    // The range has all numbers that start with `$2`, because `;` is the character after `:`.
    let close = "update payments set state = 'closed'
                 where state = 'open' and trade_no like 'combined:%' and gateway = $1
                   and trade_no >= $2 and trade_no < rtrim($2, ':') || ';'";

    client.execute(close, &[&gateway, &prefix]).await?;
    Ok(())
}

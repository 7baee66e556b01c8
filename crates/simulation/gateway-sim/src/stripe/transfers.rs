//! Calls to `/v1/transfers`.

use serde_json::{Value, json};

use super::error::ApiError;
use super::list::page;
use super::request::ApiRequest;
use crate::TradeEntry;

pub(super) fn list(request: &ApiRequest<'_>) -> Result<Value, ApiError> {
    request
        .form
        .allow_only(&["transfer_group", "limit", "starting_after"])?;
    let group = request.form.get("transfer_group");

    let transfers = request.trade_numbers().into_iter().filter_map(|trade_no| {
        let trade = request.ledger.trade(&trade_no)?;
        let is_selected = group.is_none() || group == trade.stripe.transfer_group.as_deref();
        (trade.stripe.is_transferred && is_selected).then(|| transfer(&trade_no, &trade))
    });

    page(request, transfers)
}

fn transfer(trade_no: &str, trade: &TradeEntry) -> Value {
    json!({
        "id": format!("tr_{trade_no}"),
        "object": "transfer",
        "amount": trade.amount_minor,
        "destination": "acct_connected",
        "transfer_group": trade.stripe.transfer_group,
    })
}

//! Calls to `/v1/charges`. A trade has only its latest charge.

use serde_json::Value;

use super::error::ApiError;
use super::list::{Listed, page_by_time};
use super::objects;
use super::request::ApiRequest;
use crate::stripe_charge_id;

pub(super) fn list(request: &ApiRequest<'_>) -> Result<Value, ApiError> {
    request.form.allow_only(&["created", "limit", "starting_after"])?;
    let numbers = request.trade_numbers();

    let entries = request.ledger.entries();
    let charges = numbers
        .iter()
        .map(|trade_no| (trade_no, &entries.trades[trade_no]))
        .filter(|(trade_no, trade)| objects::charge_status(trade).is_some() && !entries.omitted.contains(*trade_no))
        .map(|(trade_no, trade)| Listed {
            id: stripe_charge_id(trade_no),
            created: objects::charge_created(trade),
            render: move || {
                let mut charge = objects::charge(trade_no, trade).unwrap_or_default();
                charge["payment_intent"] = objects::intent(trade_no, trade);
                charge
            },
        });

    page_by_time(request, charges.collect())
}

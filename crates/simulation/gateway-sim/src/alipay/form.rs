//! Alipay's formats: forms, the string to sign, amounts and states.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::State;
use crate::message::form_pairs;

/// Parameters of a request or notification, sorted by name.
pub(super) type Form = BTreeMap<String, String>;

/// Returns the string that a signature covers: all non-empty parameters except `sign`.
pub(super) fn text_to_sign(form: &Form) -> String {
    let mut signed = form.clone();
    signed.retain(|name, value| name != "sign" && !value.is_empty());

    join_pairs(&signed)
}

/// Formats a form as `a=1&b=2`, without escaping.
pub(super) fn join_pairs(form: &Form) -> String {
    form.iter()
        .map(|(name, value)| format!("{name}={value}"))
        .collect::<Vec<_>>()
        .join("&")
}

pub(super) fn parse_form(query: &str) -> Form {
    form_pairs(query).collect()
}

/// Returns a parameter, or an empty string if it is missing.
pub(super) fn parameter<'a>(form: &'a Form, name: &str) -> &'a str {
    form.get(name).map_or("", String::as_str)
}

/// Converts yuan, as a string or number with at most two decimals, to fen (hundredths of a yuan).
pub(super) fn parse_yuan(amount: &Value) -> Option<i64> {
    let text = amount.as_str().map_or_else(|| amount.to_string(), str::to_owned);
    let (whole, decimals) = text.split_once('.').unwrap_or((&text, ""));
    if decimals.len() > 2 {
        return None;
    }

    format!("{whole}{decimals:0<2}").parse().ok()
}

/// Returns Alipay's name of a state. A fully refunded trade is closed, but still has the time of its payment.
pub(super) fn status(state: State) -> &'static str {
    match state {
        State::NotPaid => "WAIT_BUYER_PAY",
        State::Paid => "TRADE_SUCCESS",
        State::Closed | State::Refunded => "TRADE_CLOSED",
    }
}

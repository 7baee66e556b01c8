//! One payment can appear under several trades of an order. If the gateway issues the trade numbers, as Stripe does, it
//! appears once per merchant account, or as both a checkout and its transaction. Two Alipay applications of one
//! merchant may both report it. This file keeps one of the trades.
//!
//! The input is the responses for all trades of one order. A duplicate gets the verdict `Unpaid`, so that it is
//! recorded as closed. No gateway is called.

use order::Verdict;
use shop_types::GatewayName;

use super::trade_response::{Observations, TradeResponse};

/// Marks all but one trade of each payment as closed, so that the payment is decided once.
pub(crate) fn close_duplicates(responses: &mut [TradeResponse]) {
    for index in 0..responses.len() {
        if responses[index].observed.is_number_unique && responses[index].exists {
            dismiss_at_other_accounts(responses, index);
            keep_one_number(responses, index);
        }
    }

    for index in 0..responses.len() {
        if belongs_to_other_account(&responses[index], responses) {
            dismiss(&mut responses[index]);
        }
    }
}

/// Returns true if the payment of this response is decided under another account of its provider.
///
/// A payment stays with the account under which it was received, and otherwise goes to the first by name. If a race has
/// stored it under both, neither trade is dismissed, and the order store counts it once.
fn belongs_to_other_account(response: &TradeResponse, all: &[TradeResponse]) -> bool {
    let Some(transaction_id) = transaction_of(response) else {
        return false;
    };
    let gateway = &response.query.payment.gateway;
    let is_sibling = |other: &str| GatewayName(gateway).is_sibling(other);

    let received = response.query.received.iter();
    let mut accounts = received
        .filter(|trade| trade.transaction_id.as_ref() == Some(&transaction_id))
        .peekable();
    if accounts.peek().is_some() {
        return accounts.all(|trade| is_sibling(&trade.gateway));
    }

    all.iter().any(|other| {
        let other_gateway = &other.query.payment.gateway;
        other_gateway < gateway && is_sibling(other_gateway) && transaction_of(other).as_ref() == Some(&transaction_id)
    })
}

fn transaction_of(response: &TradeResponse) -> Option<String> {
    response.received_payment()?.money.transaction_id
}

/// Dismisses the copies of the trade at `index` that other merchant accounts did not find. After a change of account, a
/// recent trade has a row for each account, but exists at only one.
fn dismiss_at_other_accounts(responses: &mut [TradeResponse], index: usize) {
    let found = responses[index].query.payment.clone();

    for response in responses.iter_mut().filter(|response| !response.exists) {
        let trade = &response.query.payment;
        if trade.trade_no == found.trade_no
            && GatewayName(&trade.gateway).current() == GatewayName(&found.gateway).current()
        {
            dismiss(response);
        }
    }
}

/// Chooses one trade for the payment at `index`, because a shop may record both a checkout and its transaction.
///
/// The payment stays with the trade under which it was received before, and otherwise goes to the transaction. All
/// workers thus choose the same trade, whichever of their queries fail.
fn keep_one_number(responses: &mut [TradeResponse], index: usize) {
    let response = responses[index].clone();
    let trade = &response.query.payment;
    let Some(transaction_id) = transaction_of(&response) else {
        return;
    };

    // If the payment was received under several trades, the smallest number wins.
    let first_received = response
        .query
        .received
        .iter()
        .filter(|other| other.transaction_id.as_ref() == Some(&transaction_id))
        .map(|other| &other.trade_no)
        .min();
    if let Some(first) = first_received {
        if *first != trade.trade_no {
            dismiss(&mut responses[index]);
        }
        return;
    }

    let is_transaction = |other: &&mut TradeResponse| {
        let other = &other.query.payment;
        other.gateway == trade.gateway && other.trade_no == transaction_id && other.trade_no != trade.trade_no
    };
    match responses.iter_mut().find(is_transaction) {
        // The checkout is shared with orders that have not recorded the transaction.
        Some(transaction) if transaction.query.payment.amount != trade.amount => dismiss(transaction),
        // Move the payment from the checkout to the transaction.
        Some(transaction) => {
            *transaction = TradeResponse {
                query: transaction.query.clone(),
                ..response
            };
            dismiss(&mut responses[index]);
        }
        None => {}
    }
}

fn dismiss(response: &mut TradeResponse) {
    response.verdict = Verdict::Unpaid;
    response.observed = Observations::default();
}

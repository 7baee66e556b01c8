//! Rows of one order that stand for the same payment, at a gateway that issues the trade numbers.

use order::Verdict;
use store::gateway_of;

use super::trade_answer::{Observations, TradeAnswer};

/// Marks all but one trade of each payment as closed, so that the payment is decided once.
pub(crate) fn close_duplicates(answers: &mut [TradeAnswer]) {
    for index in 0..answers.len() {
        if answers[index].observed.is_number_unique && answers[index].exists {
            close_at_other_accounts(answers, index);
            keep_one_number(answers, index);
        }
    }
}

/// After a change of the account, a recent trade has a row for each account, and exists at one of them.
fn close_at_other_accounts(answers: &mut [TradeAnswer], index: usize) {
    let found = answers[index].query.payment.clone();

    for answer in answers.iter_mut().filter(|answer| !answer.exists) {
        let trade = &answer.query.payment;
        if trade.trade_no == found.trade_no && gateway_of(&trade.gateway) == gateway_of(&found.gateway) {
            close(answer);
        }
    }
}

/// A shop may record both a checkout and its transaction. The payment stays with the trade under which it was received
/// before, and otherwise goes to the transaction. All workers thus choose the same, whichever of their queries fail.
fn keep_one_number(answers: &mut [TradeAnswer], index: usize) {
    let answer = answers[index].clone();
    let trade = &answer.query.payment;
    let Some(transaction_id) = answer
        .received_payment()
        .and_then(|payment| payment.money.transaction_id)
    else {
        return;
    };

    let received = answer
        .query
        .received
        .iter()
        .filter(|other| other.transaction_id.as_ref() == Some(&transaction_id));
    if let Some(first) = received.map(|other| &other.trade_no).min() {
        if *first != trade.trade_no {
            close(&mut answers[index]);
        }
        return;
    }

    let is_transaction = |other: &&mut TradeAnswer| {
        let other = &other.query.payment;
        other.gateway == trade.gateway && other.trade_no == transaction_id && other.trade_no != trade.trade_no
    };
    match answers.iter_mut().find(is_transaction) {
        // The checkout is shared with orders that have not recorded the transaction.
        Some(transaction) if transaction.query.payment.amount != trade.amount => close(transaction),
        Some(transaction) => {
            *transaction = TradeAnswer {
                query: transaction.query.clone(),
                ..answer
            };
            close(&mut answers[index]);
        }
        None => {}
    }
}

fn close(answer: &mut TradeAnswer) {
    answer.verdict = Verdict::Unpaid;
    answer.observed = Observations::default();
}

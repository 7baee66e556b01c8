//! Looks up a shop's recent cancelled and unclassified orders at their gateways. A payment there may be the file's
//! mistake or the shop's, so the result is never a failure.

use connector::{Profile, Sample};
use order::{Money, TradeState};
use shop_types::Trade;
use support::finding::{Code, Evidence, Finding};

use super::accounts::Accounts;
use super::paid_orders::{ERRORS_MAX, ORDERS_MAX};

/// Lists the sampled orders that have an unrefunded payment although they neither wait nor are paid.
pub async fn find_unrecorded_payments(sample: &Sample, profile: &Profile, accounts: &Accounts) -> Evidence {
    let gateways = accounts.gateways();
    let can_query = |trade: &&Trade| profile.queries(trade) && gateways.contains(&trade.gateway);
    let trades = sample
        .orders
        .iter()
        .filter(|order| order.status.is_inactive() && order.trades.iter().any(|trade| can_query(&trade)))
        .take(ORDERS_MAX)
        .flat_map(|order| order.trades.iter().filter(can_query).map(move |trade| (order, trade)));

    let mut evidence = Evidence::default();
    let mut errors = 0;
    let mut without_money = 0;
    for (order, trade) in trades {
        let object = format!("order {}", order.id);

        match accounts
            .payment(&trade.gateway, &trade.trade_no)
            .await
            .map(|payment| unrefunded(payment?))
        {
            Ok(None) => without_money += 1,
            Ok(Some(amount)) => {
                let class = order.status.class();
                let status = sample.describe(order);
                let Trade { gateway, trade_no } = trade;

                let problem = format!("is {class} ({status}), but {gateway} has {amount} for it under {trade_no}");
                let advice = "if the shop counts it as paid, `paid` is too narrow; otherwise the customer has paid for \
                              a lost sale: deliver or refund it";
                evidence
                    .not_verified
                    .push(Finding::new(Code::PaymentUnrecorded, object, problem, advice));
            }
            Err(error) => {
                let problem = format!("could not be looked up: {error}");
                evidence.not_verified.push(Finding::new(
                    Code::PaymentLookupFailed,
                    object,
                    problem,
                    "check again later",
                ));

                errors += 1;
                if errors == ERRORS_MAX {
                    break;
                }
            }
        }
    }

    if without_money > 0 && evidence.not_verified.is_empty() {
        evidence.verified.push(format!(
            "recent cancelled and unclassified orders have no unrefunded payment (trades queried: {without_money})"
        ));
    }
    evidence
}

/// Describes the money of a payment that the merchant still has. A refund of an unknown amount counts as a full one.
fn unrefunded(payment: order::Trade) -> Option<String> {
    let is_partly_kept = payment.state == TradeState::Refunded && payment.refunded_minor > 0;
    if payment.state != TradeState::Paid && !is_partly_kept {
        return None;
    }

    let Some(amount) = payment.amount else {
        return Some("a payment".to_owned());
    };
    let rest = Money {
        minor: amount.minor - payment.refunded_minor,
        ..amount
    };
    (rest.minor > 0).then(|| rest.readable())
}

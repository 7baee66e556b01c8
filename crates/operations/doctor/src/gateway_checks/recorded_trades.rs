//! Checks that Overdue uses the same gateway account as the shop.
//!
//! Gateways such as Stripe issue the trade numbers themselves, so every trade that the shop has recorded exists there.
//! Credentials that find none of these trades belong to another account, or to the other mode (test or live).

use gateway_clients::{GatewayError, PaymentGateway};
use order::TradeState;
use shop_types::GatewayName;
use store::StoreError;
use store::money::Trades;
use support::boxed;
use support::finding::{Code, Evidence, Finding};
use worker::Gateways;

const SAMPLE_SIZE: i64 = 5;

/// Queries a sample of open trades at each gateway that issues trade numbers, using its current account.
#[boxed]
pub async fn verify_recorded_trades(trades: &Trades, gateways: &Gateways) -> Result<Evidence, StoreError> {
    let mut evidence = Evidence::default();

    for (name, client) in gateways.account_clients() {
        if !GatewayName(&name).is_replaced() && client.capabilities().issues_trade_numbers() {
            let mut sample = trades.open_sample(&name, SAMPLE_SIZE).await?;
            sample.retain(|trade_no| client.check_trade_no(trade_no).is_ok());
            evidence.merge(look_up(&name, &*client, &sample).await);
        }
    }

    Ok(evidence)
}

async fn look_up(name: &str, client: &dyn PaymentGateway, sample: &[String]) -> Evidence {
    let account = format!("{name} ({})", client.account());
    let mut evidence = Evidence::default();
    let mut found = 0;
    let mut problem = None;

    for trade_no in sample {
        match client.query(trade_no).await {
            Ok(trade) if trade.state == TradeState::NotFound => {
                problem = Some(format!(
                    "{trade_no} is not found, so it may belong to another account or mode"
                ));
            }
            Ok(_) => found += 1,
            Err(GatewayError::Transient(_) | GatewayError::RateLimited(_)) => break,
            Err(error) => problem = Some(format!("{trade_no}: {error}")),
        }
    }

    let subject = format!("payment gateway {account}");
    match problem {
        Some(problem) if found == 0 => {
            let advice = format!(
                "use a key of the account and mode (test or live) in which the shop creates its payments; if another \
                 is registered, first run `overdue gateway forget {name}`"
            );
            evidence
                .failed
                .push(Finding::new(Code::AccountMismatch, subject, problem, advice));
        }
        Some(problem) => {
            evidence.failed.push(Finding::new(
                Code::TradeNotFound,
                subject,
                problem,
                "other trades are found, so correct this one",
            ));
        }
        None if found > 0 => evidence
            .verified
            .push(format!("{account} has the recorded trades ({found} queried)")),
        None => {
            let problem = "no open trade was queried, so the shop may use another account or mode";
            evidence.not_verified.push(Finding::new(
                Code::AccountUnverified,
                subject,
                problem,
                "run `overdue gateway check --paid ID`",
            ));
        }
    }

    evidence
}

//! `overdue gateway check`: tests the credentials at their gateways. It needs no database and changes nothing.

use doctor::gateway_checks::Accounts;
use order::Trade;
use runtime::gateways::gateways;
use settings::GatewaySettings;
use settings::failure::Failure;
use support::finding::{Code, Evidence, Finding};
use terminal::evidence_text;
use terminal::output::print;

pub(super) async fn run(settings: &GatewaySettings, paid_trades: &[String]) -> Result<(), Failure> {
    let gateways = gateways(settings)?;
    if gateways.names().is_empty() {
        return Err(Failure::settings(
            "no gateway is configured; see docs/reference/payments.md#credentials",
        ));
    }

    let (accounts, mut evidence) = Accounts::probe(&gateways).await;
    let has_untested_account = !evidence.not_verified.is_empty();

    evidence.merge(accounts.check_other_credentials().await);
    evidence.merge(check_payments(&accounts, paid_trades).await);
    print(evidence_text::lines(&evidence).join("\n").trim_start());

    if !evidence.failed.is_empty() || has_untested_account {
        return Err(Failure::negative("the credentials could not be verified"));
    }
    Ok(())
}

/// Looks up real payments, because valid credentials may belong to another account or application than the shop's.
async fn check_payments(accounts: &Accounts, trade_numbers: &[String]) -> Evidence {
    let mut evidence = Evidence::default();
    let mut untested = accounts.gateways();

    for trade_no in trade_numbers {
        match find_payments(accounts, trade_no).await {
            Ok(payments) => {
                for (gateway, payment) in payments {
                    let amount = payment
                        .amount
                        .map_or_else(|| "no amount".to_owned(), |amount| amount.readable());
                    evidence
                        .verified
                        .push(format!("{gateway} has the payment of trade {trade_no}: {amount}"));
                    untested.retain(|name| *name != gateway);
                }
            }
            Err(problem) => {
                let advice = "use the trade number of a paid order, and configure the account, application ID and \
                              API version with which the shop created it; a further account needs a name of its own \
                              (docs/guides/accounts.md)";
                evidence.failed.push(Finding::new(
                    Code::PaymentNotFound,
                    format!("trade {trade_no}"),
                    problem,
                    advice,
                ));
            }
        }
    }

    for gateway in untested {
        let problem = "the shop's trades may belong to another account or application";
        let advice = "add `--paid TRADE_NO` for a paid order of each application";
        evidence
            .not_verified
            .push(Finding::new(Code::AccountUnverified, gateway, problem, advice));
    }

    evidence
}

/// Returns the payments under a trade number, each with the name of its gateway. There is at least one.
async fn find_payments(accounts: &Accounts, trade_no: &str) -> Result<Vec<(String, Trade)>, String> {
    let gateways = accounts.gateways();
    let mut found = Vec::new();
    let mut problem = "no working account has a payment for it".to_owned();

    for gateway in &gateways {
        match accounts.payment(gateway, trade_no).await {
            Ok(Some(payment)) => match payment.discrepancy {
                Some(discrepancy) => problem = discrepancy,
                None => found.push((gateway.clone(), payment)),
            },
            Ok(None) => {}
            Err(error) => problem = error,
        }
    }
    if !found.is_empty() {
        return Ok(found);
    }

    let queried: Vec<_> = gateways.iter().map(String::as_str).collect();
    Err(match accounts.payments_elsewhere(trade_no, &queried).await.first() {
        Some((account, _)) => format!("is paid at {account}, where no worker queries new trades"),
        None => problem,
    })
}

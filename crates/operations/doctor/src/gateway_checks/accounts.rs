//! Tests the credentials of merchant accounts, and queries those that work.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use gateway_clients::{GatewayError, LastRequest, PaymentGateway, Phase, TradeReport};
use order::{Trade, TradeState};
use shop_types::GatewayName;
use support::boxed;
use support::finding::{Code, Component, Evidence, Finding};
use uuid::Uuid;
use worker::Gateways;

/// Pause before the only retry of a query.
const RETRY_DELAY: Duration = Duration::from_millis(500);

/// Accounts whose credentials work, by gateway. A previous account has the name of a replaced one.
pub struct Accounts(BTreeMap<String, Arc<dyn PaymentGateway>>);

impl Accounts {
    /// Queries each account for a trade that does not exist. A signed "not found" proves the keys of both sides.
    #[boxed]
    pub async fn probe(gateways: &Gateways) -> (Self, Evidence) {
        let clients = gateways.account_clients();
        let responses = join_all(clients.iter().map(|(_, client)| query_unknown_trade(&**client))).await;

        let mut working = Self(BTreeMap::new());
        let mut evidence = Evidence::default();
        for ((name, client), response) in clients.into_iter().zip(responses) {
            let account = format!("{} ({})", describe(&name), client.account());
            let Err(error) = response else {
                evidence
                    .verified
                    .push(format!("{account} accepts the credentials for queries"));
                working.0.insert(name, client);
                continue;
            };

            let object = format!("payment gateway {account}");
            let problem = format!("a test query failed: {error}");
            let finding = |code, advice| Finding::new(code, object, problem, advice).at(Component::Gateway(name));
            match error {
                GatewayError::RateLimited(_) => evidence
                    .not_verified
                    .push(finding(Code::GatewayRateLimited, "run this command again later")),
                GatewayError::Transient(_) => {
                    let advice = "unless the gateway itself is down, check its URL, and that this machine reaches it";
                    evidence.failed.push(finding(Code::GatewayUnreachable, advice));
                }
                GatewayError::Rejected { .. } => {
                    let advice = "look up this code in the gateway's documentation; it may be an outage there";
                    evidence.failed.push(finding(Code::GatewayUnreachable, advice));
                }
                _ => {
                    let advice =
                        "compare keys and IDs with the gateway's back office (docs/reference/payments.md#credentials)";
                    evidence.failed.push(finding(Code::CredentialFailed, advice));
                }
            }
        }

        (working, evidence)
    }

    /// Tests the credentials that only refunds or notifications use.
    pub async fn check_other_credentials(&self) -> Evidence {
        let mut evidence = Evidence::default();
        for (name, client) in &self.0 {
            let mut found = client.check_other_credentials().await;

            if GatewayName(name).account().is_some() || GatewayName(name).is_replaced() {
                let findings = found.failed.iter_mut().chain(&mut found.not_verified);
                for text in findings.map(|finding| &mut finding.object).chain(&mut found.verified) {
                    *text = format!("{text} ({})", describe(name));
                }
            }
            evidence.merge(found);
        }
        evidence
    }

    /// Returns the names of the gateways with a working account for new trades.
    pub fn gateways(&self) -> Vec<String> {
        let present = self.0.keys().filter(|name| !GatewayName(name).is_replaced());
        present.cloned().collect()
    }

    /// Returns the payment of a trade, even one that is refunded or under way. Like a worker, it queries only the
    /// account that the trade names.
    pub async fn payment(&self, gateway: &str, trade_no: &str) -> Result<Option<Trade>, String> {
        let client = self
            .0
            .get(gateway)
            .ok_or_else(|| format!("{gateway} cannot be queried"))?;
        if client.check_trade_no(trade_no).is_err() {
            return Ok(None);
        }

        let report = query(&**client, trade_no)
            .await
            .map_err(|error| format!("{gateway}: {error}"))?;
        let is_paid = matches!(
            report.trade.state,
            TradeState::Paid | TradeState::Refunded | TradeState::Authorized
        );

        Ok((is_paid || report.phase == Some(Phase::UnderWay)).then_some(report.trade))
    }

    /// Describes the accounts other than those `queried` that have a payment under this number, each with its payment.
    /// An account that does not respond is left out.
    pub async fn payments_elsewhere(&self, trade_no: &str, queried: &[&str]) -> Vec<(String, Trade)> {
        let mut found = Vec::new();

        for (name, client) in self.0.iter().filter(|(name, _)| !queried.contains(&name.as_str())) {
            if let Ok(Some(payment)) = self.payment(name, trade_no).await {
                found.push((format!("{} ({})", describe(name), client.account()), payment));
            }
        }
        found
    }
}

fn describe(name: &str) -> String {
    match GatewayName(name) {
        name if name.is_replaced() => format!("the previous account of {}", name.current()),
        GatewayName(name) => name.to_owned(),
    }
}

async fn query_unknown_trade(client: &dyn PaymentGateway) -> Result<TradeReport, GatewayError> {
    let prefix = client.capabilities().issued_number_prefix.unwrap_or_default();
    query(client, &format!("{prefix}{}", Uuid::now_v7().simple())).await
}

async fn query(client: &dyn PaymentGateway, trade_no: &str) -> Result<TradeReport, GatewayError> {
    match client.report(trade_no, LastRequest::None).await {
        Err(GatewayError::Transient(_) | GatewayError::RateLimited(_)) => {
            tokio::time::sleep(RETRY_DELAY).await;
            client.report(trade_no, LastRequest::None).await
        }
        response => response,
    }
}

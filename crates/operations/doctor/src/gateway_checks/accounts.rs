//! Tests the credentials of merchant accounts, and queries those that work.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use gateway_clients::{GatewayError, LastRequest, PaymentGateway, Phase, TradeReport};
use order::{Trade, TradeState};
use support::boxed;
use support::finding::{Code, Evidence, Finding};
use uuid::Uuid;
use worker::Gateways;

/// Pause before the only retry of a query.
const RETRY_DELAY: Duration = Duration::from_millis(500);

/// Accounts whose credentials work, by gateway.
pub struct Accounts(BTreeMap<String, Vec<Arc<dyn PaymentGateway>>>);

impl Accounts {
    /// Queries each account for a trade that does not exist. A signed "not found" proves the keys of both sides.
    #[boxed]
    pub async fn probe(gateways: &Gateways) -> (Self, Evidence) {
        let mut clients = gateways.account_clients();
        clients.sort_by(|(one, _), (other, _)| one.cmp(other));

        let responses = join_all(clients.iter().map(|(_, client)| query_unknown_trade(&**client))).await;

        let mut working = Self(BTreeMap::new());
        let mut evidence = Evidence::default();
        for ((name, client), response) in clients.into_iter().zip(responses) {
            let account = format!("{name} ({})", client.account());
            let Err(error) = response else {
                evidence
                    .verified
                    .push(format!("{account} accepts the credentials for queries"));
                working.0.entry(name).or_default().push(client);
                continue;
            };

            let object = format!("payment gateway {account}");
            let finding = |code, advice| Finding::new(code, object, format!("a test query failed: {error}"), advice);
            match error {
                GatewayError::RateLimited(_) => evidence
                    .not_verified
                    .push(finding(Code::GatewayRateLimited, "run this command again later")),
                GatewayError::Transient(_) => {
                    let advice = "check its URL, and that this machine reaches it";
                    evidence.failed.push(finding(Code::GatewayUnreachable, advice));
                }
                _ => {
                    let advice = "compare keys and IDs with the gateway's back office (docs/gateway.md)";
                    evidence.failed.push(finding(Code::CredentialFailed, advice));
                }
            }
        }

        (working, evidence)
    }

    /// Tests the credentials that only refunds or notifications use.
    pub async fn check_other_credentials(&self) -> Evidence {
        let mut evidence = Evidence::default();
        for client in self.0.values().flatten() {
            evidence.merge(client.check_other_credentials().await);
        }
        evidence
    }

    /// Returns the names of the gateways with a working account.
    pub fn gateways(&self) -> Vec<String> {
        self.0.keys().cloned().collect()
    }

    /// Returns the payment of a trade, even one that is refunded or under way, from any account at its gateway.
    pub async fn payment(&self, trade: &shop_types::Trade) -> Result<Option<Trade>, String> {
        let shop_types::Trade { gateway, trade_no } = trade;
        let clients = self
            .0
            .get(gateway)
            .ok_or_else(|| format!("{gateway} cannot be queried"))?;

        for client in clients.iter().filter(|client| client.check_trade_no(trade_no).is_ok()) {
            let report = query(&**client, trade_no)
                .await
                .map_err(|error| format!("{gateway}: {error}"))?;
            let is_paid = matches!(
                report.trade.state,
                TradeState::Paid | TradeState::Refunded | TradeState::Authorized
            );

            if is_paid || report.phase == Some(Phase::UnderWay) {
                return Ok(Some(report.trade));
            }
        }

        Ok(None)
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

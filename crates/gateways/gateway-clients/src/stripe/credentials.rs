//! Checks of an API key. A key of another account or mode is valid, but finds none of the shop's trades.

use http::StatusCode;
use serde::Deserialize;
use serde::de::IgnoredAny;
use support::finding::{Code, Evidence, Finding};

use super::client::{ApiError, Client, Reply};
use crate::gateway::GatewayError;
use crate::gateway::parse::truncate;

#[derive(Deserialize)]
struct Account {
    id: String,
}

/// Returns an error if the key is the reason why Stripe has not found a trade.
pub(super) async fn explain_missing(
    client: &Client,
    account: &str,
    trade_no: &str,
    error: &ApiError,
) -> Option<GatewayError> {
    let is_live_trade = trade_no.starts_with("cs_live_") || error.message.contains("exists in live mode");
    if is_live_trade && !client.is_live() {
        let problem = "the trade was created in live mode, but OVERDUE_STRIPE_KEY is a test key";
        return Some(GatewayError::Misconfigured(problem.to_owned()));
    }

    let owner = owner_of_key(client).await.ok()??;
    compare_owner(&owner, account).err()
}

/// Fails if Stripe reports that the key belongs to another account.
pub(super) async fn check_owner(client: &Client, account: &str) -> Result<(), GatewayError> {
    match owner_of_key(client).await? {
        Some(owner) => compare_owner(&owner, account),
        None => Ok(()),
    }
}

/// Tests the key's account and permissions. The requests name objects that do not exist, so they change nothing.
pub(super) async fn check(client: &Client, account: &str) -> Evidence {
    let mut evidence = Evidence::default();

    if owner_of_key(client)
        .await
        .is_ok_and(|owner| owner.as_deref() == Some(account))
    {
        evidence.verified.push(format!("the Stripe key belongs to {account}"));
    } else {
        let problem = format!("Stripe has not confirmed that it belongs to {account}");
        evidence.not_verified.push(Finding::new(
            Code::CredentialUnverified,
            "Stripe key",
            problem,
            "`--paid ID` tests that it finds your trades",
        ));
    }

    let nonce = client.environment.nonce.next();
    let intent = format!("pi_{nonce}");
    let session = format!("cs_{nonce}");

    let expire = client
        .post(&["checkout", "sessions", &session, "expire"], &[], None)
        .await;
    record_permission("expire Checkout Sessions", expire, &mut evidence);
    // A shop without Checkout does not need that permission, so a failure only counts as "not verified".
    evidence.not_verified.append(&mut evidence.failed);

    let cancel = client.post(&["payment_intents", &intent, "cancel"], &[], None).await;
    record_permission("cancel PaymentIntents", cancel, &mut evidence);

    let refund = client.post(&["refunds"], &[("payment_intent", &intent)], None).await;
    record_permission("create refunds", refund, &mut evidence);

    evidence
}

/// Returns the key's account, if Stripe reports it.
async fn owner_of_key(client: &Client) -> Result<Option<String>, GatewayError> {
    let error = match client.get::<Account>(&["account"], &[]).await? {
        Ok(account) => return Ok(Some(truncate(&account.id))),
        Err(error) => error,
    };

    // A restricted key usually lacks this permission, but the rejection quotes its account.
    let quoted = error
        .message
        .split('\'')
        .find(|part| part.starts_with("acct_"))
        .map(truncate);

    match GatewayError::from(error) {
        error if error.is_temporary() => Err(error),
        _ => Ok(quoted),
    }
}

fn compare_owner(owner: &str, account: &str) -> Result<(), GatewayError> {
    if owner == account {
        return Ok(());
    }

    Err(GatewayError::Unauthenticated(format!(
        "OVERDUE_STRIPE_KEY belongs to the account {owner}, but OVERDUE_STRIPE_ACCOUNT is {account}"
    )))
}

/// Records the result of a test request. "No such object" means that the key passed the permission check.
fn record_permission(action: &str, reply: Reply<IgnoredAny>, evidence: &mut Evidence) {
    let subject = format!("permission to {action}");

    match reply {
        Ok(Err(error)) if error.code == "resource_missing" => {
            evidence
                .verified
                .push(format!("Stripe accepts the key in a request to {action}"));
        }
        Ok(Err(error)) if error.status == StatusCode::FORBIDDEN => {
            evidence.failed.push(Finding::new(
                Code::CredentialFailed,
                subject,
                error.message,
                "edit the restricted key (docs/reference/stripe.md)",
            ));
        }
        _ => {
            let problem = "the response to a test request was not conclusive";
            evidence.not_verified.push(Finding::new(
                Code::CredentialUnverified,
                subject,
                problem,
                "try it in a sandbox (docs/reference/stripe.md)",
            ));
        }
    }
}

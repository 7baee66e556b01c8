//! Refunds at Stripe. They have no merchant's number, and an idempotency key lasts only a day. The refund number is
//! therefore stored in the metadata, and the payment's refunds are listed before each request.

use serde::Deserialize;

use super::amount::to_stripe;
use super::client::{Client, Page};
use super::{trades, transfers};
use crate::gateway::parse::{invalid, truncate};
use crate::gateway::{GatewayError, Refund, RefundRequest, RefundState};

/// Limit for the pages of one payment's refunds, with 100 each.
const PAGES_MAX: usize = 10;

/// Error codes for which no retry helps.
const FINAL_ERRORS: [&str; 3] = ["charge_disputed", "refund_disputed_payment", "charge_not_refundable"];

#[derive(Deserialize)]
struct RefundObject {
    id: String,
    amount: i64,
    status: Option<String>,
    metadata: Option<Metadata>,
}

#[derive(Deserialize)]
pub(super) struct Metadata {
    pub(super) overdue_refund_no: Option<String>,
}

/// Creates the refund, unless it exists or needs an operator.
pub(super) async fn request(client: &Client, request: &RefundRequest) -> Result<Refund, GatewayError> {
    let existing = query(client, request).await?;
    if existing.state != RefundState::NotFound {
        return Ok(existing);
    }

    let intent = trades::intent(client, &request.transaction_id).await??;
    if let Some(reason) = intent.refund_blocker() {
        return Ok(blocked(reason));
    }

    if let Some(group) = intent.transfer_group()
        && let Some(reason) = transfers::refund_blocker(client, group).await?
    {
        return Ok(blocked(&reason));
    }

    let Some(amount) = to_stripe(&request.amount) else {
        return Ok(blocked(
            "its amount has no certain value in Stripe's unit: refund it at Stripe",
        ));
    };

    create(client, request, amount).await
}

/// Returns the state of the refund that has the request's number in its metadata.
pub(super) async fn query(client: &Client, request: &RefundRequest) -> Result<Refund, GatewayError> {
    let refunds = list(client, &request.transaction_id).await?;
    let Some(our_refund) = refunds
        .iter()
        .find(|refund| refund.number() == Some(&request.refund_no))
    else {
        return Ok(Refund::in_state(RefundState::NotFound));
    };

    // After a failure, an operator may have refunded the payment at Stripe, and must not be prompted to pay again.
    // The list starts with the newest refund.
    let has_failed = matches!(our_refund.state(), RefundState::Abnormal | RefundState::Closed);
    let refunded_later = refunds
        .iter()
        .take_while(|refund| refund.id != our_refund.id)
        .filter(|refund| refund.state() == RefundState::Succeeded)
        .map(|refund| refund.amount)
        .fold(0, i64::saturating_add);
    if has_failed && refunded_later >= our_refund.amount {
        return Ok(Refund::in_state(RefundState::Succeeded));
    }

    Ok(Refund::in_state(our_refund.state()))
}

async fn list(client: &Client, intent_id: &str) -> Result<Vec<RefundObject>, GatewayError> {
    let mut refunds: Vec<RefundObject> = Vec::new();

    for _ in 0..PAGES_MAX {
        let mut parameters = vec![("payment_intent", intent_id), ("limit", "100")];
        if let Some(last) = refunds.last() {
            parameters.push(("starting_after", &last.id));
        }
        let page: Page<RefundObject> = client.get(&["refunds"], &parameters).await??;

        refunds.extend(page.data);
        if !page.has_more {
            return Ok(refunds);
        }
    }

    Err(invalid("the payment has too many refunds to search"))
}

async fn create(client: &Client, request: &RefundRequest, amount: i64) -> Result<Refund, GatewayError> {
    let amount = amount.to_string();
    let form = [
        ("payment_intent", request.transaction_id.as_str()),
        ("amount", &amount),
        ("metadata[overdue_refund_no]", &request.refund_no),
    ];
    let mut reply = client
        .post::<RefundObject>(&["refunds"], &form, Some(&request.refund_no))
        .await?;

    // Stripe replays a stored error for a day, even after its cause is fixed, so the request is repeated with a new
    // idempotency key. That cannot refund twice, because the request is for the whole payment.
    if reply.as_ref().is_err_and(|error| error.is_replayed) {
        let key = format!("{}-{}", request.refund_no, client.environment.nonce.next());
        reply = client.post(&["refunds"], &form, Some(&key)).await?;
    }

    match reply {
        Ok(refund) => Ok(Refund::in_state(refund.state())),
        Err(error) if FINAL_ERRORS.contains(&error.code.as_str()) => {
            let mut reason = format!("Stripe rejects the refund: {}", error.code);
            if let Some(rejection) = GatewayError::from(error).refund_rejection() {
                reason += &format!(" ({})", rejection.meaning());
            }
            Ok(blocked(&reason))
        }
        Err(error) => Err(error.into()),
    }
}

impl RefundObject {
    fn number(&self) -> Option<&String> {
        self.metadata.as_ref()?.overdue_refund_no.as_ref()
    }

    fn state(&self) -> RefundState {
        match self.status.as_deref().unwrap_or_default() {
            "pending" => RefundState::Processing,
            "succeeded" => RefundState::Succeeded,
            "failed" => RefundState::Abnormal,
            "canceled" => RefundState::Closed,
            "requires_action" => RefundState::Blocked(
                "Stripe waits for the customer's bank details: do not refund it another way".to_owned(),
            ),
            other => RefundState::Unrecognized(truncate(other)),
        }
    }
}

fn blocked(reason: &str) -> Refund {
    Refund::in_state(RefundState::Blocked(reason.to_owned()))
}

//! Queries and closes of payment intents (`pi_…`) and Checkout Sessions (`cs_…`).

use http::StatusCode;
use order::{CloseOutcome, TradeState};
use serde::Deserialize;
use serde::de::IgnoredAny;

use super::client::{ApiError, Client, Page, Reply};
use super::objects::{CLOSE_REASON, PaymentIntent, Session};
use crate::gateway::GatewayError;
use crate::gateway::parse::check_number;
use crate::report::{CloseReport, LastRequest, TradeReport};

/// Parameters that include the charge in a response. Only the charge shows refunds and cancelled authorizations.
const EXPAND_INTENT: (&str, &str) = ("expand[]", "latest_charge");
const EXPAND_SESSION: (&str, &str) = ("expand[]", "payment_intent.latest_charge");

/// Object in the response to a successful cancel or expire.
#[derive(Deserialize)]
#[serde(untagged)]
enum Ended {
    Session(Session<PaymentIntent>),
    Intent(PaymentIntent),
    /// The object lacks details, for example because its charge is not expanded.
    Incomplete(IgnoredAny),
}

/// Queries an intent or a session.
pub(super) async fn query(client: &Client, id: &str, last: LastRequest) -> Reply<TradeReport> {
    if is_session(id) {
        return query_session(client, id).await;
    }

    let report = intent(client, id).await?.map(|intent| intent.report());

    // The intent of an expired session may still appear payable. If an intent is unpaid after a close, the state of its
    // session therefore decides.
    let is_unpaid = report
        .as_ref()
        .is_ok_and(|report| report.trade.state == TradeState::NotPaid);
    if is_unpaid
        && last == LastRequest::Close
        && let Some(session) = session_of(client, id).await?
    {
        return query_session(client, &session).await;
    }

    Ok(report)
}

pub(super) async fn intent(client: &Client, id: &str) -> Reply<PaymentIntent> {
    let reply = client
        .get::<PaymentIntent>(&["payment_intents", id], &[EXPAND_INTENT])
        .await?;
    if let Ok(intent) = &reply {
        check_number(&intent.id, id, "PaymentIntent")?;
    }

    Ok(reply)
}

/// Cancels an intent or expires a session. The requests have no idempotency key, because Stripe would repeat a stored
/// rejection for a day.
pub(super) async fn close(client: &Client, id: &str) -> Result<CloseReport, GatewayError> {
    if is_session(id) {
        return expire(client, id).await;
    }

    let mut reply = cancel(client, id, &[("cancellation_reason", CLOSE_REASON), EXPAND_INTENT]).await?;
    // Emulators such as localstripe reject these optional parameters.
    if reply
        .as_ref()
        .is_err_and(|error| error.message.contains("cancellation_reason"))
    {
        reply = cancel(client, id, &[]).await?;
    }

    // Stripe rejects cancelling the intent of a session, which must be expired instead.
    if reply.as_ref().is_err_and(is_rejection)
        && let Some(session) = session_of(client, id).await?
    {
        return expire(client, &session).await;
    }

    close_report(id, reply)
}

/// Cancels an authorized intent, which Stripe also allows if it belongs to a session.
pub(super) async fn release(client: &Client, intent_id: &str) -> Result<CloseReport, GatewayError> {
    let reply = cancel(client, intent_id, &[]).await?;
    close_report(intent_id, reply)
}

fn is_session(id: &str) -> bool {
    id.starts_with("cs_")
}

async fn query_session(client: &Client, id: &str) -> Reply<TradeReport> {
    let reply = client
        .get::<Session<PaymentIntent>>(&["checkout", "sessions", id], &[EXPAND_SESSION])
        .await?;

    if let Ok(session) = &reply {
        check_number(&session.id, id, "session")?;
    }
    Ok(reply.map(|session| session.report()))
}

/// Returns the ID of the session that owns an intent. If sessions are unavailable to this key, the result is `None`:
/// the intent then stays open, and shops without Checkout need no permission for it.
async fn session_of(client: &Client, intent_id: &str) -> Result<Option<String>, GatewayError> {
    let reply = client
        .get::<Page<Session<String>>>(&["checkout", "sessions"], &[("payment_intent", intent_id)])
        .await;
    let sessions = match reply {
        Ok(Ok(page)) => page.data,
        Ok(Err(error)) if error.status == StatusCode::FORBIDDEN => return Ok(None),
        Ok(Err(error)) => return Err(error.into()),
        Err(GatewayError::Protocol(_)) => return Ok(None),
        Err(error) => return Err(error),
    };

    let owner = sessions
        .into_iter()
        .find(|session| session.payment_intent.as_deref() == Some(intent_id));
    Ok(owner.map(|session| session.id))
}

async fn cancel(client: &Client, id: &str, form: &[(&str, &str)]) -> Reply<Ended> {
    client.post(&["payment_intents", id, "cancel"], form, None).await
}

async fn expire(client: &Client, id: &str) -> Result<CloseReport, GatewayError> {
    let path = ["checkout", "sessions", id, "expire"];
    close_report(id, client.post(&path, &[EXPAND_SESSION], None).await?)
}

fn close_report(id: &str, reply: Result<Ended, ApiError>) -> Result<CloseReport, GatewayError> {
    let report = match reply {
        Ok(Ended::Session(session)) if session.id == id => Some(session.report()),
        Ok(Ended::Intent(intent)) if intent.id == id => Some(intent.report()),
        Ok(_) => None,
        // Stripe returns this status both for a trade that has ended and for one that cannot be closed.
        Err(error) if is_rejection(&error) => {
            return Ok(CloseReport::rejected(format!("{}: {}", error.code, error.message)));
        }
        Err(error) => return Err(error.into()),
    };

    Ok(CloseReport {
        outcome: CloseOutcome::Accepted,
        closed: report.filter(|report| report.trade.state == TradeState::Closed),
        rejection: None,
    })
}

fn is_rejection(error: &ApiError) -> bool {
    error.status == StatusCode::BAD_REQUEST
}

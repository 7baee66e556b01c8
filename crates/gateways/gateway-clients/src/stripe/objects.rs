//! The fields that Overdue reads of Stripe's payment objects, and their meaning for a trade. All other fields are
//! dropped while parsing, so that no client secret, name or address can reach the database or a log.

use order::{Trade, TradeState};
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::json;
use time::OffsetDateTime;

use super::amount::from_stripe;
use crate::gateway::parse::truncate;
use crate::report::{Phase, TradeReport};

/// `cancellation_reason` of a close. It identifies the close even if the worker dies before it reads the response.
pub(super) const CLOSE_REASON: &str = "abandoned";

/// Types of `next_action` that leave the customer with a voucher or instructions for a bank. With all others, such as
/// 3-D Secure or a QR code, a customer who has left would keep the order open.
const SLOW_ACTIONS: [&str; 7] = [
    "boleto_display_details",
    "card_await_notification",
    "display_bank_transfer_instructions",
    "konbini_display_details",
    "multibanco_display_details",
    "oxxo_display_details",
    "verify_with_microdeposits",
];

#[derive(Deserialize)]
pub(super) struct PaymentIntent {
    pub(super) id: String,
    status: String,
    amount: i64,
    amount_received: Option<i64>,
    currency: String,
    latest_charge: Option<Charge>,
    next_action: Option<NextAction>,
    cancellation_reason: Option<String>,
    transfer_group: Option<String>,
    #[serde(flatten)]
    connect: ConnectFields,
}

#[derive(Deserialize)]
struct Charge {
    id: String,
    status: String,
    #[serde(with = "time::serde::timestamp")]
    created: OffsetDateTime,
    amount_refunded: i64,
    #[serde(default)]
    disputed: bool,
    transfer_group: Option<String>,
    #[serde(flatten)]
    connect: ConnectFields,
}

/// Fields that are set if a connected account has a share in a payment.
#[derive(Deserialize)]
struct ConnectFields {
    transfer_data: Option<IgnoredAny>,
    on_behalf_of: Option<IgnoredAny>,
    application_fee_amount: Option<IgnoredAny>,
}

#[derive(Deserialize)]
struct NextAction {
    r#type: String,
}

/// Checkout Session. `P` is `PaymentIntent` if that field is expanded, and otherwise the ID.
#[derive(Deserialize)]
pub(super) struct Session<P> {
    pub(super) id: String,
    pub(super) payment_intent: Option<P>,
    mode: String,
    status: String,
    payment_status: String,
    expires_at: Option<i64>,
}

impl PaymentIntent {
    pub(super) fn report(&self) -> TradeReport {
        let (state, phase) = self.state();
        let mut trade = Trade::in_state(state);

        if trade.state == TradeState::Paid {
            trade = self.paid_trade();
        } else if phase.is_some() {
            trade.transaction_id = Some(self.id.clone());
            trade.amount = from_stripe(self.amount, &self.currency).ok();
        }

        let other_ids = self.latest_charge.iter().map(|charge| charge.id.clone()).collect();
        TradeReport {
            trade,
            other_ids,
            phase,
            expires_at: None,
        }
    }

    /// Returns the reason why only an operator may refund this payment, if there is one.
    pub(super) fn refund_blocker(&self) -> Option<&'static str> {
        let charge = self.latest_charge.as_ref();

        if self.connect.is_set() || charge.is_some_and(|charge| charge.connect.is_set()) {
            return Some("it is a Connect payment: refund it at Stripe, and decide there about transfers and fees");
        }
        if charge.is_some_and(|charge| charge.disputed) {
            return Some("the payment is disputed, so a refund could pay the customer twice");
        }
        None
    }

    /// Returns the transfer group. Stripe sets one on the charge if a transfer names that charge as its source.
    pub(super) fn transfer_group(&self) -> Option<&str> {
        let of_charge = self
            .latest_charge
            .as_ref()
            .and_then(|charge| charge.transfer_group.as_deref());
        of_charge.or(self.transfer_group.as_deref())
    }

    fn state(&self) -> (TradeState, Option<Phase>) {
        let is_slow = self
            .next_action
            .as_ref()
            .is_some_and(|action| SLOW_ACTIONS.contains(&action.r#type.as_str()));
        let was_authorized = self
            .latest_charge
            .as_ref()
            .is_some_and(|charge| charge.status == "succeeded");

        match self.status.as_str() {
            "requires_action" if is_slow => (TradeState::UserPaying, Some(Phase::UnderWay)),
            "requires_payment_method" | "requires_confirmation" | "requires_action" => (TradeState::NotPaid, None),
            "processing" => (TradeState::UserPaying, Some(Phase::UnderWay)),
            "requires_capture" => (TradeState::Authorized, Some(Phase::Authorized)),
            "succeeded" => (TradeState::Paid, None),
            // Stripe itself has cancelled it.
            "canceled" if matches!(self.cancellation_reason.as_deref(), Some("expired" | "automatic")) => {
                (TradeState::Closed, None)
            }
            "canceled" => {
                let by_close = self.cancellation_reason.as_deref() == Some(CLOSE_REASON);
                (
                    TradeState::Closed,
                    was_authorized.then_some(Phase::AuthorizationCancelled { by_close }),
                )
            }
            other => (TradeState::Unrecognized(truncate(other)), None),
        }
    }

    fn paid_trade(&self) -> Trade {
        let charge = self.latest_charge.as_ref();
        let received = self.amount_received.unwrap_or(self.amount);
        let refunded = charge.map_or(0, |charge| charge.amount_refunded);
        let is_disputed = charge.is_some_and(|charge| charge.disputed);
        let state = if refunded > 0 {
            TradeState::Refunded
        } else {
            TradeState::Paid
        };

        let evidence = json!({
            "id": self.id, "status": self.status, "currency": self.currency,
            "amount_received": received, "amount_refunded": refunded, "disputed": is_disputed,
        });
        let mut trade = Trade {
            transaction_id: Some(self.id.clone()),
            // Stripe reports no time of success. For a debit, this is the time at which it started.
            paid_at: charge.map(|charge| charge.created),
            discrepancy: is_disputed.then(|| "the customer disputes the payment".to_owned()),
            said: evidence.to_string().into_bytes(),
            ..Trade::in_state(state)
        };

        match (
            from_stripe(received, &self.currency),
            from_stripe(refunded, &self.currency),
        ) {
            (Ok(received), Ok(refunded)) => {
                trade.amount = Some(received);
                trade.refunded_minor = refunded.minor;
            }
            (Err(problem), _) | (_, Err(problem)) => trade.discrepancy = Some(problem),
        }

        trade
    }
}

impl ConnectFields {
    fn is_set(&self) -> bool {
        let fields = [self.transfer_data, self.on_behalf_of, self.application_fee_amount];
        fields.iter().any(Option::is_some)
    }
}

impl Session<PaymentIntent> {
    pub(super) fn report(&self) -> TradeReport {
        if self.mode != "payment" {
            return unsupported_session(format!(
                "the session has the unsupported mode {:?}",
                truncate(&self.mode)
            ));
        }

        let intent = self.payment_intent.as_ref();
        let mut report = match intent {
            Some(intent) => intent.report(),
            None => Trade::in_state(TradeState::NotPaid).into(),
        };
        report.other_ids.push(self.id.clone());

        // A completed or pending payment takes precedence over the status of the session.
        if !matches!(report.trade.state, TradeState::NotPaid | TradeState::Closed) {
            return report;
        }

        report.expires_at = self
            .expires_at
            .and_then(|seconds| OffsetDateTime::from_unix_timestamp(seconds).ok());

        let intent_status = intent.map(|intent| intent.status.as_str());
        report.trade.state = match (self.status.as_str(), self.payment_status.as_str(), intent_status) {
            ("open", "unpaid" | "no_payment_required", _) => TradeState::NotPaid,
            ("expired", "unpaid" | "no_payment_required", _) => TradeState::Closed,
            // A delayed payment has failed, and a complete session allows no further attempt.
            ("complete", "unpaid", Some("requires_payment_method")) | ("complete", _, Some("canceled")) => {
                TradeState::Closed
            }
            ("complete", "unpaid", Some("requires_action")) => {
                report.phase = Some(Phase::UnderWay);
                TradeState::UserPaying
            }
            ("complete", "no_payment_required" | "paid", None) => {
                return unsupported_session(
                    "the session is complete without a payment, as with a full discount".to_owned(),
                );
            }
            (status, payment_status, _) => TradeState::Unrecognized(truncate(&format!("{status}, {payment_status}"))),
        };
        report
    }
}

/// Returns a report with a discrepancy, so that an operator reviews the trade.
fn unsupported_session(problem: String) -> TradeReport {
    let state = TradeState::Unrecognized("unsupported session".to_owned());
    Trade {
        discrepancy: Some(problem),
        ..Trade::in_state(state)
    }
    .into()
}

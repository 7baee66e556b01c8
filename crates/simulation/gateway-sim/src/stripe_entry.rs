//! Ledger data that only Stripe's trades have, and the IDs of their objects.

use std::collections::BTreeMap;

use serde::Serialize;
use time::OffsetDateTime;

/// Prefix of a session's PaymentIntent. The rest of its ID is that of the session.
const SESSION_INTENT_PREFIX: &str = "pi_session_";

/// Details of a PaymentIntent, or of a Checkout Session together with its PaymentIntent.
#[derive(Debug, Clone, Default, Serialize)]
pub struct StripeEntry {
    /// Customer's last step. It is kept when the trade is paid or closed.
    pub stage: StripeStage,
    /// Reason with which the PaymentIntent was cancelled.
    pub cancellation_reason: Option<String>,
    /// Sum of the refunds through the API that have not failed.
    pub refunded_minor: i64,
    /// Part of an authorization that a partial capture has released.
    pub(crate) released_minor: i64,
    pub(crate) is_session: bool,
    pub(crate) is_manual_capture: bool,
    pub(crate) is_disputed: bool,
    pub(crate) is_connect: bool,
    pub(crate) transfer_group: Option<String>,
    /// True if the amount was sent to a connected account by a separate transfer.
    pub(crate) is_transferred: bool,
    pub(crate) payment_method: Option<String>,
    pub(crate) client_reference_id: Option<String>,
    pub(crate) metadata: BTreeMap<String, String>,
    /// Unix time of the creation.
    pub(crate) created: i64,
    /// Refunds through the API, oldest first.
    pub(crate) refunds: Vec<StripeRefund>,
}

/// Step that a customer has taken towards a payment at Stripe.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum StripeStage {
    /// The customer has submitted nothing.
    #[default]
    New,
    /// The card requires 3-D Secure.
    Authentication,
    /// The card was declined, and the customer may try again.
    CardDeclined,
    /// The amount is authorized on the card.
    Hold,
    /// A bank debit was started.
    Debit,
    /// A boleto was issued.
    Voucher,
    /// The debit has failed, or the voucher has expired.
    DelayedFailure,
}

/// Stripe's details of a refund in the ledger.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct StripeRefund {
    pub(crate) id: String,
    /// Key in `Ledger::refunds`.
    pub(crate) refund_no: String,
    pub(crate) metadata: BTreeMap<String, String>,
}

impl StripeEntry {
    /// Returns the details of a new trade. They are unused unless the trade is Stripe's.
    pub(crate) fn new(trade_no: &str) -> Self {
        Self {
            is_session: trade_no.starts_with("cs_"),
            created: OffsetDateTime::now_utc().unix_timestamp(),
            ..Self::default()
        }
    }

    /// Returns true if the customer has finished the form, although the money may not have arrived.
    pub(crate) fn is_submitted(&self) -> bool {
        match self.stage {
            StripeStage::New | StripeStage::Authentication | StripeStage::CardDeclined => false,
            StripeStage::Hold | StripeStage::Debit | StripeStage::Voucher => true,
            StripeStage::DelayedFailure => self.is_session,
        }
    }
}

/// Returns the ID of a trade's PaymentIntent, which for `pi_…` is the trade number itself.
#[must_use]
pub fn stripe_intent_id(trade_no: &str) -> String {
    match trade_no.strip_prefix("cs_") {
        Some(rest) => format!("{SESSION_INTENT_PREFIX}{rest}"),
        None => trade_no.to_owned(),
    }
}

/// Returns the ID of a trade's charge.
#[must_use]
pub fn stripe_charge_id(trade_no: &str) -> String {
    stripe_intent_id(trade_no).replacen("pi_", "ch_", 1)
}

/// Returns the trade number for the ID of a session or a PaymentIntent.
pub(crate) fn trade_no_of(id: &str) -> String {
    match id.strip_prefix(SESSION_INTENT_PREFIX) {
        Some(rest) => format!("cs_{rest}"),
        None => id.to_owned(),
    }
}

/// Returns true if a trade number is the ID of a PaymentIntent or a session.
pub(crate) fn is_stripe(trade_no: &str) -> bool {
    trade_no.starts_with("pi_") || trade_no.starts_with("cs_")
}

//! The fields that a statement needs of charges and refunds. All others are dropped while parsing.

use serde::Deserialize;
use time::OffsetDateTime;

use super::hints::OrderHints;
use crate::stripe::refunds::Metadata;

#[derive(Deserialize)]
pub(super) struct Charge {
    status: String,
    captured: bool,
    pub(super) amount_captured: Option<i64>,
    pub(super) amount_refunded: i64,
    pub(super) currency: String,
    #[serde(with = "time::serde::timestamp")]
    pub(super) created: OffsetDateTime,
    pub(super) payment_intent: Option<Intent>,
    #[serde(default)]
    pub(super) metadata: OrderHints,
}

#[derive(Deserialize)]
pub(super) struct Intent {
    pub(super) id: String,
    status: String,
    #[serde(with = "time::serde::timestamp")]
    pub(super) created: OffsetDateTime,
    #[serde(default)]
    pub(super) metadata: OrderHints,
}

pub(super) enum ChargeState {
    Captured,
    /// The money may still arrive.
    Pending,
    /// The charge has failed, or its authorization was released.
    Void,
    Unrecognized,
}

#[derive(Deserialize)]
pub(super) struct Refund {
    status: Option<String>,
    pub(super) amount: i64,
    pub(super) currency: String,
    #[serde(with = "time::serde::timestamp")]
    pub(super) created: OffsetDateTime,
    charge: Option<RefundedCharge>,
    payment_intent: Option<String>,
    pub(super) metadata: Option<Metadata>,
}

#[derive(Deserialize)]
struct RefundedCharge {
    id: String,
    captured: bool,
}

impl Charge {
    pub(super) fn state(&self) -> ChargeState {
        // A released authorization keeps its status. Only API versions before 2025-03-31 mark it as refunded.
        let is_cancelled = self
            .payment_intent
            .as_ref()
            .is_some_and(|intent| intent.status == "canceled");

        match self.status.as_str() {
            "succeeded" if self.captured => ChargeState::Captured,
            "succeeded" if is_cancelled || self.amount_refunded > 0 => ChargeState::Void,
            "succeeded" | "pending" => ChargeState::Pending,
            "failed" => ChargeState::Void,
            _ => ChargeState::Unrecognized,
        }
    }
}

impl Refund {
    /// Returns the ID of the payment whose money goes back. A refund has none if it has failed, releases an
    /// authorization, or pays out a customer's balance.
    pub(super) fn payment_id(&self) -> Option<String> {
        if matches!(self.status.as_deref(), Some("failed" | "canceled")) {
            return None;
        }

        let charge = self.charge.as_ref().filter(|charge| charge.captured)?;
        Some(self.payment_intent.as_ref().unwrap_or(&charge.id).clone())
    }
}

//! JSON bodies of the contract `orders/1`: the HTTP interface of a shop's order service, which
//! `docs/order-service.openapi.json` describes.

use serde::{Deserialize, Serialize};
use serde_json::Value;
use time::OffsetDateTime;

/// Name of the contract, in the header `Overdue-Contract` and in the response to `/describe`.
pub(crate) const CONTRACT: &str = "orders/1";

/// Maximum number of items per request, unless the service sets a lower one.
pub(crate) const ITEMS_MAX: usize = 512;

/// Maximum size of a request's body: 256 KiB.
pub(crate) const BODY_BYTES_MAX: usize = 256 * 1024;

/// Features of a service, from its response to `/describe`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, Serialize)]
pub struct Description {
    /// Contracts that the service implements.
    pub contracts: Vec<String>,
    /// Maximum number of items per request.
    #[serde(default = "items_max")]
    pub items_max: usize,
    /// Features in addition to `load` and `settle`.
    #[serde(default)]
    pub features: Vec<String>,
    /// Current time of the service.
    #[serde(with = "time::serde::rfc3339")]
    pub clock: OffsetDateTime,
}

fn items_max() -> usize {
    ITEMS_MAX
}

/// Optional feature of a service, in addition to `load` and `settle`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Feature {
    /// Pages of overdue orders, for the sweep.
    Overdue,
    /// Reports about unpaid trades at gateways.
    Note,
    /// Late payments that revive their orders.
    Revive,
}

impl Description {
    /// Returns true if the service offers this feature.
    #[must_use]
    pub fn offers(&self, feature: Feature) -> bool {
        let name = match feature {
            Feature::Overdue => "overdue",
            Feature::Note => "note",
            Feature::Revive => "revive",
        };
        self.features.iter().any(|offered| offered == name)
    }
}

/// Response to `/orders/load` or `/orders/settle`, with one item per order. The items stay JSON here: `responses.rs`
/// parses each separately, so that an invalid item does not affect the others.
#[derive(Debug, Deserialize)]
pub(crate) struct BatchResponse {
    #[serde(with = "time::serde::rfc3339")]
    pub(crate) now: OffsetDateTime,
    pub(crate) items: Vec<Value>,
}

/// Item in the response to `/orders/load`: an order as the service describes it. The fields are optional, because an
/// item with the status `unknown` or `error` has none of them but `detail`.
#[derive(Debug, Deserialize)]
pub(crate) struct LoadedItem {
    pub(crate) status: String,
    pub(crate) payment_deadline: Option<String>,
    pub(crate) revision: Option<Revision>,
    pub(crate) amount_minor: Option<i64>,
    pub(crate) currency: Option<String>,
    #[serde(default, with = "time::serde::rfc3339::option")]
    pub(crate) created_at: Option<OffsetDateTime>,
    pub(crate) payment: Option<LoadedPayment>,
    /// Payments of an order that may have several.
    pub(crate) payments: Option<Vec<LoadedPayment>>,
    pub(crate) detail: Option<String>,
}

/// Version of an order: a string or an integer, which is sent back unchanged.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, Serialize)]
#[serde(untagged)]
pub(crate) enum Revision {
    Number(i64),
    Text(String),
}

/// A payment as the service describes it.
#[derive(Debug, Deserialize)]
pub(crate) struct LoadedPayment {
    pub(crate) gateway: String,
    pub(crate) trade_no: Option<String>,
    pub(crate) prepay: Option<String>,
    #[serde(default, with = "time::serde::rfc3339::option")]
    pub(crate) created_at: Option<OffsetDateTime>,
}

/// Result of settling an order.
#[derive(Debug, Deserialize)]
pub(crate) struct SettledItem {
    pub(crate) outcome: String,
    #[serde(default, with = "time::serde::rfc3339::option")]
    pub(crate) at: Option<OffsetDateTime>,
    pub(crate) detail: Option<String>,
}

/// Page of overdue orders.
#[derive(Debug, Deserialize)]
pub(crate) struct OverdueResponse {
    pub(crate) items: Vec<Value>,
}

/// Order on a page of overdue orders.
#[derive(Debug, Deserialize)]
pub(crate) struct OverdueItem {
    pub(crate) id: String,
    pub(crate) payment_deadline: String,
}

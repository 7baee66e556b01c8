//! A message as the worker parks it, and the fingerprint by which the table recognises a second delivery.

use database::Transaction;
use order::ParkReason;
use serde_json::{Map, Value};
use sha2::{Digest, Sha256};
use time::OffsetDateTime;
use tokio_postgres::Error;
use tokio_postgres::types::ToSql;

/// Message with the reason for which it is parked.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ParkRecord {
    /// Code of [`order::ParkReason`], or a reason from the broker.
    pub reason: String,
    /// Explanation of the reason.
    pub detail: Option<String>,
    /// Orders that the message names.
    pub orders: Vec<String>,
    /// Routing key of the message.
    pub routing_key: String,
    /// Properties without the headers, as JSON.
    pub properties: Map<String, Value>,
    /// Headers as JSON.
    pub headers: Map<String, Value>,
    /// Body of the message.
    pub body: Vec<u8>,
    /// Number of attempts to settle its orders.
    pub attempts: u32,
    /// Results of the last attempts.
    pub history: Vec<String>,
    /// Time at which the message was parked.
    pub at: OffsetDateTime,
}

/// Headers that differ between deliveries of the same message.
const DELIVERY_HEADERS: [&str; 6] = [
    "x-death",
    "x-delivery-count",
    "x-overdue-history",
    "x-overdue-original-message-id",
    "x-overdue-original-timestamp",
    "traceparent",
];

/// Adds a message, or updates the row that has it already. `add_message.sql` has the rules.
pub(crate) async fn add_one(transaction: &Transaction<'_>, record: &ParkRecord) -> Result<(), Error> {
    let json = |map: &Map<String, Value>| serde_json::to_string(map).unwrap_or_else(|_| "{}".to_owned());
    let properties = json(&record.properties);
    let headers = json(&record.headers);
    let attempts = i32::try_from(record.attempts).unwrap_or(i32::MAX);
    let fingerprint = fingerprint(record);

    // An empty list turns off the comparison by orders, which applies only to these reasons.
    let mut reasons: Vec<&str> = ParkReason::codes_cleared_when_settled().collect();
    if !reasons.contains(&record.reason.as_str()) {
        reasons.clear();
    }

    let arguments: [&(dyn ToSql + Sync); 12] = [
        &record.reason,
        &record.detail,
        &record.orders,
        &record.routing_key,
        &properties,
        &headers,
        &record.body,
        &attempts,
        &record.history,
        &fingerprint,
        &record.at,
        &reasons,
    ];

    let statement = transaction.prepare_cached(include_str!("add_message.sql")).await?;
    transaction.execute(&statement, &arguments).await?;
    Ok(())
}

/// Returns a hash that deliveries of the same message with the same reason share.
fn fingerprint(record: &ParkRecord) -> Vec<u8> {
    let mut headers = record.headers.clone();
    headers.retain(|name, _| !DELIVERY_HEADERS.contains(&name.as_str()));

    let mut hash = Sha256::new();
    for part in [
        record.reason.as_bytes(),
        record.routing_key.as_bytes(),
        &record.body,
        serde_json::to_string(&headers).unwrap_or_default().as_bytes(),
    ] {
        hash.update((part.len() as u64).to_be_bytes());
        hash.update(part);
    }

    hash.finalize().to_vec()
}

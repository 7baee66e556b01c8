//! Publishes poison messages with the Python library pika, which accepts bytes that the Rust client cannot send.

use order::OrderId;
use tokio::process::Command;

use crate::{World, repository};

/// A kind of poison message. Each variant has a function of the same name in `poison_messages.py`.
#[derive(Debug, Clone, Copy)]
pub enum Poison<'a> {
    /// The correlation ID is not UTF-8.
    NonUtf8Property,
    /// The routing key and the type are not UTF-8.
    NonUtf8RoutingKey,
    /// A header has tables that are nested deeply enough to overflow a stack.
    NestedTables,
    /// A header has lists that are nested deeply enough to overflow a stack.
    NestedLists,
    /// The body names 256 orders that do not exist.
    UnknownOrders,
    /// Overdue's headers for the attempt and the due time have huge values.
    ExtremeRetryHeaders,
    /// About 30 messages with invalid UTF-8 or nested headers, none of which names an existing order.
    MalformedBurst,
    /// The body names this order, but the properties are unreadable.
    MalformedTimeout(&'a OrderId),
}

impl World {
    /// Publishes a poison message and waits until the broker confirms it.
    ///
    /// # Panics
    /// If the Python script fails.
    pub async fn publish_poison(&self, poison: Poison<'_>) {
        let arguments: &[&str] = match poison {
            Poison::NonUtf8Property => &["non_utf8_property"],
            Poison::NonUtf8RoutingKey => &["non_utf8_routing_key"],
            Poison::NestedTables => &["nested_tables"],
            Poison::NestedLists => &["nested_lists"],
            Poison::UnknownOrders => &["unknown_orders"],
            Poison::ExtremeRetryHeaders => &["extreme_retry_headers"],
            Poison::MalformedBurst => &["malformed_burst"],
            Poison::MalformedTimeout(id) => &["malformed_timeout", id.as_str()],
        };

        let output = Command::new("python3")
            .arg(repository("tests/src/poison_messages.py"))
            .arg(&self.amqp_url)
            .args(arguments)
            .output()
            .await
            .expect("Python runs");

        let stderr = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "cannot publish {poison:?}: {stderr}");
    }
}

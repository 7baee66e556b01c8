//! RabbitMQ users for Overdue's roles and for the shop's publishers, which `overdue topology` prints as definitions.

use order::TimeoutKind;
use serde_json::{Value, json};

/// A user of the broker with no more permissions than it needs. Each permission is a regular expression for names of
/// objects (<https://www.rabbitmq.com/docs/access-control#authorisation>).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BrokerUser {
    /// Name of the user, which states its purpose: `overdue-publisher`, `overdue-timers`, `overdue-relay`,
    /// `overdue-worker`, `overdue-webhooks` or `overdue-operator`.
    pub name: &'static str,
    /// Objects that the user may create and delete.
    pub configure: &'static str,
    /// Exchanges to which the user may publish, and queues that it may bind.
    pub write: &'static str,
    /// Queues that the user may consume, and exchanges to which it may bind queues.
    pub read: String,
    /// Tags, which give access to the management API.
    pub tags: &'static str,
}

impl BrokerUser {
    /// Returns the entry of a definitions file that gives these permissions to the user `name`.
    #[must_use]
    pub fn permission(&self, name: &str, vhost: &str) -> Value {
        json!({ "user": name, "vhost": vhost, "configure": self.configure, "write": self.write, "read": self.read })
    }
}

const NOTHING: &str = "^$";
const ALL: &str = "^overdue[.]";

/// Returns the users of a deployment.
#[must_use]
pub fn users() -> [BrokerUser; 6] {
    let kinds = TimeoutKind::ALL.map(TimeoutKind::as_str).join("|");
    let workers_read = format!("^overdue[.]v1[.](parked|commands|due[.]({kinds})([.][0-9]+)?)$");
    let user = |name, write, read: &str| BrokerUser {
        name,
        configure: NOTHING,
        write,
        read: read.into(),
        tags: "",
    };

    [
        // Services that publish order IDs themselves may not publish events, because subscribers trust every event to
        // come from Overdue. Binding an exchange to `overdue.timeouts` needs the permission to write to it.
        user("overdue-publisher", "^overdue[.](delay|timeouts)$", NOTHING),
        // Services that only arm and cancel timers need no other permission.
        user("overdue-timers", "^overdue[.]commands$", NOTHING),
        user("overdue-relay", "^overdue[.](lanes|events)$", NOTHING),
        user(
            "overdue-worker",
            "^overdue[.](lanes|parked|unreadable|commands)$",
            &workers_read,
        ),
        // The role `webhooks` writes to the lanes, because an event that could not be delivered waits in one for its
        // retry.
        user(
            "overdue-webhooks",
            "^overdue[.](lanes|parked)$",
            "^overdue[.]v1[.]webhook[.]",
        ),
        // The commands `topology`, `doctor` and `parked` use this one. Binding a queue needs the permissions to write
        // to it and to read the exchange.
        BrokerUser {
            configure: ALL,
            tags: "monitoring",
            ..user("overdue-operator", ALL, ALL)
        },
    ]
}

/// Returns the users as a definitions file for this virtual host. They cannot log in before they have a password.
#[must_use]
pub fn user_definitions(vhost: &str) -> Value {
    let permissions = users().map(|user| user.permission(user.name, vhost));
    let users = users().map(|user| json!({ "name": user.name, "password_hash": "", "tags": user.tags }));

    json!({ "users": users, "permissions": permissions })
}

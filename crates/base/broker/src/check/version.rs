//! Known problems of RabbitMQ's versions.

use support::finding::{Code, Finding};

/// Returns major, minor and patch version, or `None` if the text has another form, as that of a custom build may have.
pub(crate) fn parse_version(version: &str) -> Option<(u32, u32, u32)> {
    let mut numbers = version
        .split(['.', '-', '+'])
        .map_while(|part| part.parse::<u32>().ok());
    Some((numbers.next()?, numbers.next()?, numbers.next().unwrap_or(0)))
}

/// Returns true for versions in which a node may stop dead-lettering until it restarts: before 3.10.20 and 3.11.12
/// after two failures (<https://github.com/rabbitmq/rabbitmq-server/pull/7677>), and before 4.3.3 after a hundred
/// (<https://github.com/rabbitmq/rabbitmq-server/issues/16652>).
pub(crate) fn may_stop_dead_lettering(version: &str) -> bool {
    parse_version(version).is_some_and(|version| version < (4, 3, 3))
}

/// Returns notes about a version that are not problems by themselves.
pub(crate) fn version_notes(version: &str, nodes: usize) -> Vec<Finding> {
    let object = format!("RabbitMQ {version}");
    let mut notes = Vec::new();

    if let Some((3, 10, ..20) | (3, 11, ..12)) = parse_version(version) {
        let problem = "if a node fails twice within 5 s to dead-letter an expired message, it stops \
            dead-lettering until it restarts";
        let advice = "if `overdue doctor` reports that lanes hold expired messages, restart the node; 3.10.20, \
            3.11.12 and later do not have this bug";
        notes.push(Finding::new(Code::DeadLetteringMayStop, &object, problem, advice));
    } else if nodes > 1 && may_stop_dead_lettering(version) {
        let problem = "nodes may stop dead-lettering expired messages until they restart, after many queues \
            have changed their leader at once, as when a node is replaced";
        let advice = "if `overdue doctor` reports that lanes hold expired messages, restart the nodes one after \
            the other; 4.3.3 and later do not have this bug";
        notes.push(Finding::new(Code::DeadLetteringMayStop, &object, problem, advice));
    }

    if nodes > 1 && parse_version(version) >= Some((4, 3, 0)) {
        let problem = "ignores the setting cluster_partition_handling";
        let advice = "remove the setting, because nodes without a majority stop by themselves";
        notes.push(Finding::new(Code::PartitionHandlingIgnored, &object, problem, advice));
    }

    notes
}

/// Returns a finding if lanes can lose messages in this version.
#[must_use]
pub fn version_finding(version: &str) -> Option<Finding> {
    let problem = match parse_version(version)? {
        (..3, _, _) | (3, ..10, _) => "has no at-least-once dead-lettering, so lanes may lose messages",
        (3, 13, ..=2) => "treats messages that are dead-lettered twice as a cycle, and drops them",
        _ => return None,
    };

    let advice = "upgrade to RabbitMQ 3.10 or later, except 3.13.0 to 3.13.2";
    Some(Finding::new(
        Code::BrokerVersionUnsafe,
        format!("RabbitMQ {version}"),
        problem,
        advice,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_that_can_lose_messages_are_named() {
        for bad in ["2.8.7", "3.8.9", "3.9.29", "3.13.0", "3.13.2"] {
            assert!(version_finding(bad).is_some(), "{bad}");
        }

        for good in [
            "3.10.8",
            "3.10.8+dfsg",
            "3.12.14",
            "3.13.3",
            "4.0.5",
            "4.1.0-rc.1",
            "unknown",
        ] {
            assert_eq!(version_finding(good), None, "{good}");
        }
    }

    #[test]
    fn versions_with_known_limits_have_notes() {
        let notes = |version: &str, nodes: usize| version_notes(version, nodes).len();
        for (version, single_node_notes, cluster_notes) in [
            ("3.10.8", 1, 1),
            ("3.10.19", 1, 1),
            ("3.10.20", 0, 1),
            ("3.11.11", 1, 1),
            ("3.11.12", 0, 1),
            ("4.2.9", 0, 1),
            ("4.3.2", 0, 2),
            ("4.3.6", 0, 1),
            ("4.4.0-rc.1", 0, 1),
            ("unknown", 0, 0),
        ] {
            assert_eq!(notes(version, 1), single_node_notes, "{version}");
            assert_eq!(notes(version, 3), cluster_notes, "{version}");
        }
    }
}

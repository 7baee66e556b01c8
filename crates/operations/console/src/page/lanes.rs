//! Page of the queues in RabbitMQ, with their numbers of messages and consumers. A message is stuck
//! (`QueueState::awaiting_dead_lettering`) if it has expired and the next queue has not accepted it.

use std::collections::BTreeSet;
use std::time::Duration;

use askama::Template;
use axum::response::Response;
use broker::QueueState;
use helpdesk::Language;
use support::format::number;

use crate::console::ConsoleState;
use crate::format::duration_in;
use crate::layout::{Layout, render};
use crate::page::problems::{DUE_QUEUES, attended_endpoints, needs_consumer};

#[derive(Template)]
#[template(path = "lanes.html")]
struct LanesPage {
    layout: Layout,
    source: &'static str,
    has_broker: bool,
    groups: Vec<Group>,
}

/// Queues of one kind. Empty lanes are listed by name only, because there are many.
struct Group {
    name: &'static str,
    rows: Vec<Row>,
    empty: Vec<String>,
}

impl Group {
    fn new(name: &'static str) -> Self {
        Self {
            name,
            rows: Vec::new(),
            empty: Vec::new(),
        }
    }
}

/// Prefix of the lanes to which Overdue publishes.
const OWN_LANES: &str = "overdue.v1.delay.";

/// Prefixes of the lanes for publishers other than Overdue, in both versions of their names.
const FOREIGN_LANES: [&str; 2] = ["overdue.v2.foreign.", "overdue.v1.foreign."];

struct Row {
    name: String,
    ttl: String,
    ready: String,
    unacked: String,
    stuck: String,
    consumers: String,
    has_problem: bool,
}

pub(crate) async fn show(console: ConsoleState, layout: Layout) -> Response {
    let by_management = console.snapshots.by_management();
    let attended = layout
        .snapshot
        .database
        .value()
        .map(attended_endpoints)
        .unwrap_or_default();
    let mut queues: Vec<&QueueState> = layout.snapshot.queues.value().into_iter().flatten().collect();
    queues.sort_by_key(|queue| (queue.ttl_ms().or_else(|| ttl_by_name(&queue.name)), queue.name.clone()));

    let mut due = Group::new(layout.texts.due_queues());
    let mut own_lanes = Group::new(layout.texts.lanes_ours());
    let mut foreign_lanes = Group::new(layout.texts.lanes_foreign());
    let mut webhooks = Group::new(layout.texts.endpoint_queues());
    let mut others = Group::new(layout.texts.other_queues());

    for queue in queues {
        let is_own_lane = queue.name.starts_with(OWN_LANES);
        let is_foreign_lane = FOREIGN_LANES.iter().any(|prefix| queue.name.starts_with(prefix));
        let group = if queue.name.starts_with(DUE_QUEUES) {
            &mut due
        } else if is_own_lane {
            &mut own_lanes
        } else if is_foreign_lane {
            &mut foreign_lanes
        } else if queue.name.starts_with("overdue.v1.webhook.") {
            &mut webhooks
        } else {
            &mut others
        };

        if (is_own_lane || is_foreign_lane) && queue.messages.unwrap_or(0) == 0 {
            group.empty.push(queue.name.clone());
        } else {
            group.rows.push(row(queue, &attended, by_management, layout.language()));
        }
    }

    let mut groups = vec![due, own_lanes, foreign_lanes, webhooks, others];
    groups.retain(|group| !group.rows.is_empty() || !group.empty.is_empty());

    let source = if by_management {
        layout.texts.by_management()
    } else {
        layout.texts.by_amqp()
    };
    render(&LanesPage {
        source,
        has_broker: console.snapshots.has_broker(),
        groups,
        layout,
    })
}

/// Returns the row of a queue. `attended` is the result of `attended_endpoints`. `by_management` is true if the figures
/// come from the management API; AMQP does not report unacknowledged and stuck messages.
fn row(queue: &QueueState, attended: &BTreeSet<String>, by_management: bool, language: Language) -> Row {
    let unknown = || "–".to_owned();
    let ttl_ms = queue.ttl_ms().or_else(|| ttl_by_name(&queue.name));
    let has_no_consumer = queue.consumers == 0 && queue.messages > Some(0) && needs_consumer(&queue.name, attended);
    // A busy lane holds some expired messages at any moment, so they are a problem only if no others wait in it.
    let is_stuck_lane = queue.awaiting_dead_lettering() > 0 && queue.messages_ready == 0 && ttl_ms.is_some();

    Row {
        name: queue.name.clone(),
        ttl: ttl_ms.map_or_else(unknown, |ms| duration_in(Duration::from_millis(ms), language)),
        ready: number(queue.messages_ready),
        unacked: if by_management {
            number(queue.messages_unacknowledged)
        } else {
            unknown()
        },
        stuck: if by_management {
            number(queue.awaiting_dead_lettering())
        } else {
            unknown()
        },
        consumers: number(queue.consumers),
        has_problem: has_no_consumer || is_stuck_lane,
    }
}

/// Returns the TTL of a lane in milliseconds, or `None` for other queues. The TTL is read from the name, because
/// AMQP does not report the arguments of a queue.
pub(super) fn ttl_by_name(queue: &str) -> Option<u64> {
    let [current, old] = FOREIGN_LANES;
    let rest = [OWN_LANES, current, old]
        .iter()
        .find_map(|prefix| queue.strip_prefix(prefix))?;

    let lane = rest.split('.').next()?;
    lane.parse::<order::Lane>().ok().map(order::Lane::ttl_ms)
}

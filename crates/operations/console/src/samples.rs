//! State of a healthy deployment, for unit tests.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use axum::http::HeaderMap;
use broker::QueueState;
use helpdesk::{AttentionCount, Locale};
use serde_json::json;
use store::money::gateways::RegisteredGateway;
use store::monitoring::{AmountTotals, Count, Heartbeat, Lateness, ProcessRow, Totals};
use time::OffsetDateTime;

use crate::access::Visitor;
use crate::layout::Layout;
use crate::page_request::PageRequest;
use crate::queries::{Overview, Waiting};
use crate::snapshot::{DatabaseState, LastResponse, Snapshot};
use crate::text::Language;
use crate::users_file::Role;

pub(crate) fn now() -> OffsetDateTime {
    OffsetDateTime::UNIX_EPOCH + Duration::from_secs(1_796_104_830)
}

pub(crate) fn waiting(number: u64, age_s: u64) -> Waiting {
    let oldest = (number > 0).then(|| now() - Duration::from_secs(age_s));
    Waiting {
        count: Count { number, is_more: false },
        oldest,
    }
}

/// Returns a process with the roles that every deployment needs.
pub(crate) fn process() -> ProcessRow {
    let heartbeat = Heartbeat {
        id: "1".to_owned(),
        host: "a".to_owned(),
        pid: 1,
        version: "1".to_owned(),
        roles: ["relay", "worker", "sweep"].map(str::to_owned).into(),
        started_at: now(),
        is_first: false,
        follows_mode: false,
        delayed_loops: Some(Vec::new()),
        startup: None,
        sweep_leader: true,
        held_orders: 318,
        counters: BTreeMap::new(),
        circuits: Vec::new(),
        lateness: Lateness::default(),
        paid: 0,
        fired: 0,
        rescued: 0,
    };

    ProcessRow {
        heartbeat,
        seen_at: now(),
        silent_for: Duration::ZERO,
        up_for: Duration::from_secs(9_000),
    }
}

pub(crate) fn database() -> DatabaseState {
    let lateness = Lateness {
        counts: vec![0, 900, 180],
        max: Duration::from_millis(48),
    };
    let gateway = RegisteredGateway {
        name: "wechat".to_owned(),
        account: None,
        is_default: true,
        registered_at: now(),
        replaced_at: None,
        is_gone: false,
        owner: None,
    };
    let at = now() - Duration::from_secs(30);

    DatabaseState {
        attention: AttentionCount::default(),
        mode: store::mode::Mode::Closing,
        paused_since: None,
        overview: Overview {
            now: now(),
            overdue: waiting(0, 0),
            due_in_an_hour: Count {
                number: 10_000,
                is_more: true,
            },
            due_in_minutes: Count {
                number: 1_204,
                is_more: false,
            },
            timeouts: waiting(12, 1),
            events: waiting(3, 1),
            timers_overdue: waiting(0, 0),
            timers_due: Count::default(),
            overdue_await_operator: false,
            is_swept: true,
        },
        processes: vec![process()],
        minutes: Arc::new(vec![Totals {
            at,
            lateness,
            paid: Some(3_713),
            recovered: AmountTotals::default(),
            parked_messages: None,
            outbox_rows: None,
        }]),
        groups: Vec::new(),
        gateways: vec![gateway],
        stopped: Vec::new(),
        under_way: Vec::new(),
        shop_outage: None,
    }
}

pub(crate) fn queue(name: &str, messages: Option<u64>, consumers: u64) -> QueueState {
    let ready = messages.unwrap_or(0);
    serde_json::from_value(json!({"name": name, "messages": messages, "messages_ready": ready, "consumers": consumers}))
        .unwrap()
}

/// Returns lanes, one due queue and the queue of parked messages, in this order.
pub(crate) fn queues() -> Vec<QueueState> {
    let lanes = [
        ("30s", 41),
        ("1m", 122),
        ("10m", 2_310),
        ("30m", 18_742),
        ("1h", 96),
        ("2d", 7),
    ];

    let mut queues = lanes
        .map(|(lane, messages)| queue(&format!("overdue.v1.delay.{lane}"), Some(messages), 0))
        .to_vec();
    queues.push(queue("overdue.v1.due.0", Some(4), 2));
    queues.push(queue("overdue.v1.parked", Some(0), 1));
    queues
}

pub(crate) fn responding<T>(value: T) -> LastResponse<T> {
    LastResponse {
        last: Some((Arc::new(value), now())),
        outage: None,
    }
}

pub(crate) fn unreachable_server<T>() -> LastResponse<T> {
    LastResponse {
        last: None,
        outage: Some((now(), "connection refused".to_owned())),
    }
}

pub(crate) fn layout(
    language: Language,
    database: LastResponse<DatabaseState>,
    queues: LastResponse<Vec<QueueState>>,
) -> Layout {
    let visitor = Visitor {
        name: "alice".to_owned(),
        role: Role::Act,
        address: None,
    };
    let headers = HeaderMap::from_iter([("accept-language".parse().unwrap(), language.code().parse().unwrap())]);
    let request = PageRequest::new(visitor, &"/console".parse().unwrap(), &headers);

    let texts = request.texts();
    let snapshot = Snapshot { database, queues };
    Layout {
        request,
        texts,
        title: texts.overview().to_owned(),
        snapshot,
        now: now(),
        refresh_s_min: 0,
        locale: Locale::of_machine(language, now()).in_zone("UTC"),
        notice: None,
        paused_since: None,
        refreshes: true,
    }
}

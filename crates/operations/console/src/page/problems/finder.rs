//! Derives problems from the snapshot of the servers.

use std::collections::BTreeSet;
use std::time::Duration;

use broker::QueueState;
use doctor::processes::{WebhooksRole, circuit_finding, failing_circuits, process_findings};
use helpdesk::ActionDescription;
use store::monitoring::CircuitTarget;
use support::finding::{Code, Component, Finding};
use support::format::number;
use time::OffsetDateTime;

use super::problem::{Listing, Part, Problem, Severity};
use crate::format::{count, group_size, plain, sum};
use crate::layout::{Layout, Outage};
use crate::queries::Overview;
use crate::snapshot::DatabaseState;
use crate::text::{flow, problems};

/// Age from which the oldest row of the outbox counts as delayed; the doctor uses the same.
const OUTBOX_AGE_MAX: Duration = Duration::from_secs(60);

/// Returns the problems in no particular order.
pub(super) fn find(layout: &Layout) -> Vec<Problem> {
    let finder = ProblemFinder {
        layout,
        texts: problems::Texts::of(layout.language()),
        marks: flow::Texts::of(layout.language()),
    };
    let database = layout.snapshot.database.value();

    let outage = |outage: Outage| {
        let problem = finder.problem(Severity::Critical, outage.title, Some(outage.since), "/console/system");
        problem
            .of_kind(outage.code, Component::Other)
            .limited_if(true, Listing::Banner)
    };
    let mut found: Vec<Problem> = layout.outages().into_iter().map(outage).collect();
    if let Some(database) = database {
        found.extend(finder.order_problems(&database.overview));
        found.extend(finder.pause_problem());
        found.extend(finder.parked_problem(database));
        found.extend(finder.operator_problems(database));
        found.extend(finder.circuit_problems(database));
        found.extend(finder.process_problems(database));
    }

    let attended = database.map(attended_endpoints).unwrap_or_default();
    for queue in layout.snapshot.queues.value().into_iter().flatten() {
        found.extend(finder.queue_problems(queue, &attended));
    }
    found
}

struct ProblemFinder<'a> {
    layout: &'a Layout,
    texts: problems::Texts,
    marks: flow::Texts,
}

impl ProblemFinder<'_> {
    fn problem(&self, severity: Severity, text: &str, since: Option<OffsetDateTime>, page: &str) -> Problem {
        Problem {
            severity,
            kind: Finding::new(Code::Unknown, "", "", ""),
            effects: Vec::new(),
            listing: Listing::Everywhere,
            text: plain(text),
            details: Vec::new(),
            since,
            href: self.layout.link(page),
            marks: Vec::new(),
        }
    }

    fn order_problems(&self, overview: &Overview) -> Vec<Problem> {
        let texts = self.texts;
        let mut found = Vec::new();

        let overdue = overview.overdue;
        if overdue.count.number > 0 {
            let overdue_count = count(overdue.count, self.layout.texts);
            let text = texts.overdue(&overdue_count);
            found.push(
                self.problem(Severity::Critical, &text, overdue.oldest, "/console/orders")
                    .of_kind(Code::OrdersOverdueAtGateway, Component::Other)
                    .with_mark(Part::Closed, &self.marks.mark_overdue(&overdue_count))
                    .limited_if(overview.overdue_await_operator, Listing::SystemPage),
            );
        }

        if !overview.is_swept {
            found.push(
                self.problem(Severity::Critical, texts.role_missing(), None, "/console/processes")
                    .of_kind(Code::SweepMissing, Component::Other)
                    .with_detail("role sweep: no process leads it -> start one: `overdue run --only sweep`")
                    .with_mark(Part::Memory, self.marks.mark_no_sweep()),
            );
        }

        for (waiting, text) in [(overview.timeouts, texts.timeouts()), (overview.events, texts.events())] {
            if waiting
                .oldest
                .is_some_and(|oldest| self.layout.now - oldest > OUTBOX_AGE_MAX)
            {
                found.push(
                    self.problem(Severity::Critical, text, waiting.oldest, "/console/processes")
                        .with_mark(Part::Outbox, self.marks.mark_outbox())
                        .of_kind(Code::OutboxBacklog, Component::Other),
                );
            }
        }

        let timers = overview.timers_overdue;
        if timers.count.number > 0 {
            let text = texts.timers(count(timers.count, self.layout.texts));
            found.push(self.problem(Severity::Critical, &text, timers.oldest, "/console/timers"));
        }

        found
    }

    fn pause_problem(&self) -> Option<Problem> {
        let since = self.layout.paused_since?;
        let problem = self.problem(Severity::Warning, self.texts.paused(), Some(since), "/console/pause");

        Some(problem.with_mark(Part::Closed, self.marks.mark_paused()))
    }

    fn parked_problem(&self, database: &DatabaseState) -> Option<Problem> {
        let since = database.groups.iter().map(|group| group.first_at).min()?;
        let messages = sum(database.groups.iter().map(|group| group_size(group.messages)));
        let text = self.texts.parked(count(messages, self.layout.texts));

        let mut problem = self.problem(Severity::Warning, &text, Some(since), "/console/parked");
        problem.listing = Listing::SystemPage;
        Some(problem.with_mark(Part::Parked, self.marks.mark_parked()))
    }

    /// Returns stopped endpoints, and actions whose result was never recorded.
    fn operator_problems(&self, database: &DatabaseState) -> Vec<Problem> {
        let stopped = database.stopped.iter().map(|endpoint| {
            let text = self.texts.stopped(&endpoint.name);
            self.problem(Severity::Warning, &text, Some(endpoint.stopped_at), "/console/gateways")
                .with_detail(&format!("{}: {}", endpoint.stopped_by, endpoint.reason))
        });

        let abandoned = database.under_way.iter().filter(|row| row.is_abandoned()).map(|row| {
            let action = ActionDescription::of(row, &self.layout.locale);
            let text = self.texts.abandoned(&row.action.operator, action.name, &action.subject);
            self.problem(Severity::Warning, &text, Some(row.at), "/console/actions")
        });

        stopped.chain(abandoned).collect()
    }

    fn circuit_problems(&self, database: &DatabaseState) -> Vec<Problem> {
        let mut found = Vec::new();
        for circuit in failing_circuits(&database.processes) {
            let (name, since) = (&circuit.name, circuit.failing_since.or(circuit.open_since));
            let problem = match circuit.target {
                CircuitTarget::Gateway => {
                    let text = self.texts.gateway(self.layout.locale.gateway(name));
                    self.problem(Severity::Critical, &text, since, "/console/gateways")
                        .with_mark(Part::Paid, &self.marks.mark_gateway(name))
                }
                CircuitTarget::Endpoint if database.stopped.iter().any(|endpoint| endpoint.name == *name) => continue,
                CircuitTarget::Endpoint => {
                    let text = self.texts.endpoint(name);
                    self.problem(Severity::Warning, &text, since, "/console/gateways")
                }
            };

            let Finding { code, component, .. } = circuit_finding(circuit);
            found.push(
                problem
                    .of_kind(code, component)
                    .with_detail(circuit.fault.as_deref().unwrap_or_default()),
            );
        }
        found
    }

    fn process_problems(&self, database: &DatabaseState) -> Vec<Problem> {
        // The role `webhooks` is needed only if endpoints are configured. The console has no list of them, so only
        // `overdue doctor` checks that role.
        let webhooks = WebhooksRole::Optional;

        let mut found = Vec::new();
        for finding in process_findings(&database.processes, webhooks) {
            let (severity, text) = match finding.code {
                Code::NoProcess | Code::RoleMissing => (Severity::Critical, self.texts.role_missing()),
                Code::LoopStopped => (Severity::Warning, self.texts.loop_stopped()),
                Code::VersionsMixed => (Severity::Minor, self.texts.versions_mixed()),
                Code::LogLinesDropped => (Severity::Minor, self.texts.log_incomplete()),
                Code::HeartbeatMissing => (Severity::Minor, self.texts.silent_process()),
                _ => (Severity::Minor, self.texts.other_process()),
            };

            let detail = format!("{}: {} -> {}", finding.object, finding.problem, finding.advice);
            found.push(
                self.problem(severity, text, None, "/console/processes")
                    .of_kind(finding.code, finding.component)
                    .with_detail(&detail),
            );
        }

        found
    }

    fn queue_problems(&self, queue: &QueueState, attended: &BTreeSet<String>) -> Vec<Problem> {
        let problem = |text: &str, messages: u64| {
            self.problem(Severity::Critical, text, None, "/console/lanes")
                .with_detail(&format!("{}: {}", queue.name, number(messages)))
        };
        let mut found = Vec::new();

        // A message awaits dead-lettering if it has expired in a lane and the next queue has not accepted it yet. A
        // busy lane has some at any moment, so they count as stuck only if no other message waits in the lane.
        let expired = queue.awaiting_dead_lettering();
        if expired > 0 && queue.ttl_ms().is_some() && queue.messages_ready == 0 {
            found.push(problem(self.texts.stuck(), expired).with_mark(Part::Lanes, self.marks.mark_stuck()));
        }

        if queue.consumers == 0 && queue.messages > Some(0) && needs_consumer(&queue.name, attended) {
            let problem = problem(self.texts.no_consumer(), queue.messages_ready);
            found.push(match queue.name.as_str() {
                "overdue.v1.parked" => problem
                    .with_mark(Part::Parked, self.marks.mark_no_consumer())
                    .of_kind(Code::ConsumerMissing, Component::Worker),
                name if name.starts_with(DUE_QUEUES) => problem
                    .with_mark(Part::Lanes, self.marks.mark_no_due_consumer())
                    .of_kind(Code::ConsumerMissing, Component::Worker),
                _ => problem,
            });
        }

        found
    }
}

/// Prefix of the names of the due queues.
pub(crate) const DUE_QUEUES: &str = "overdue.v1.due.";

/// Returns true if the queue should have a consumer whenever it has messages. The queues of the endpoints in `attended`
/// (see `attended_endpoints`) are exempt, because they have no consumer while their deliveries are paused.
pub(crate) fn needs_consumer(queue: &str, attended: &BTreeSet<String>) -> bool {
    queue.starts_with(DUE_QUEUES)
        || matches!(queue, "overdue.v1.commands" | "overdue.v1.parked")
        || queue
            .strip_prefix("overdue.v1.webhook.")
            .is_some_and(|endpoint| !attended.contains(endpoint))
}

/// Returns the endpoints that are stopped, or that a running process delivers to.
pub(crate) fn attended_endpoints(database: &DatabaseState) -> BTreeSet<String> {
    let stopped = database.stopped.iter().map(|stopped| stopped.name.clone());
    let served = database
        .circuits()
        .filter(|circuit| circuit.target == CircuitTarget::Endpoint);
    stopped.chain(served.map(|circuit| circuit.name.clone())).collect()
}

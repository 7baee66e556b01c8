//! Problems of the deployment, which the overview page lists and marks in its diagram.

use std::collections::BTreeSet;
use std::time::Duration;

use broker::QueueState;
use store::{CircuitState, CircuitTarget, Overview, WebhooksRole, process_findings};
use support::finding::Code;
use time::OffsetDateTime;

use crate::format::{count, messages, number, plain};
use crate::layout::Layout;
use crate::snapshot::DatabaseState;
use crate::text::{fill, flow};

/// `Problem` is something that an operator should attend to.
pub(crate) struct Problem {
    pub(crate) severity: Severity,
    pub(crate) text: String,
    pub(crate) advice: String,
    pub(crate) since: Option<OffsetDateTime>,
    pub(crate) href: String,
    /// Mark in the diagram; `None` means that the problem concerns no part of it.
    pub(crate) mark: Option<Mark>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Severity {
    Minor,
    /// An operator has to decide something.
    Warning,
    /// Money is at stake, or orders stay open.
    Critical,
}

impl Severity {
    /// Returns the class of the style sheet.
    pub(crate) fn class(self) -> &'static str {
        match self {
            Self::Minor => "minor",
            Self::Warning => "warn",
            Self::Critical => "bad",
        }
    }
}

/// `Mark` names a problem in a few words, beside the part of the diagram where it is.
pub(crate) struct Mark {
    pub(crate) part: Part,
    pub(crate) text: String,
}

/// Card of the flow diagram: a stage that orders pass, or an outcome.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Part {
    Outbox,
    Lanes,
    Memory,
    Closed,
    Paid,
    Parked,
}

/// Age from which the oldest row of the outbox counts as delayed; the doctor uses the same.
const OUTBOX_AGE_MAX: Duration = Duration::from_secs(60);

/// Returns all problems: the most severe first, and among equals the oldest first.
pub(crate) fn problems(layout: &Layout) -> Vec<Problem> {
    let finder = ProblemFinder {
        layout,
        marks: flow::Texts::of(layout.language()),
    };

    let mut found = Vec::new();
    if let Some(database) = layout.snapshot.database.value() {
        found.extend(finder.order_problems(&database.overview));
        found.extend(finder.refund_problems(&database.overview));
        found.extend(finder.operator_problems(database));
        found.extend(finder.circuit_problems(database));
        found.extend(finder.process_problems(database));
    }

    let attended = layout
        .snapshot
        .database
        .value()
        .map(attended_endpoints)
        .unwrap_or_default();
    for queue in layout.snapshot.queues.value().into_iter().flatten() {
        found.extend(finder.queue_problems(queue, &attended));
    }

    found.sort_by_key(|problem| (std::cmp::Reverse(problem.severity), problem.since.unwrap_or(layout.now)));
    found
}

struct ProblemFinder<'a> {
    layout: &'a Layout,
    marks: &'static flow::Texts,
}

impl ProblemFinder<'_> {
    fn problem(&self, severity: Severity, text: &str, since: Option<OffsetDateTime>, page: &str) -> Problem {
        let href = self.layout.link(page);
        Problem {
            severity,
            text: plain(text),
            advice: String::new(),
            since,
            href,
            mark: None,
        }
    }

    fn order_problems(&self, overview: &Overview) -> Vec<Problem> {
        let texts = self.layout.texts;
        let mut found = Vec::new();

        let overdue = overview.overdue;
        if overdue.count.number > 0 {
            let overdue_count = count(overdue.count, texts);
            let text = fill(texts.problem_overdue, &[&overdue_count]);
            let mark = fill(self.marks.mark_overdue, &[&overdue_count]);
            found.push(
                self.problem(Severity::Critical, &text, overdue.oldest, "/console/orders")
                    .with_mark(Part::Closed, &mark),
            );
        }

        if !overview.is_swept {
            let problem = self.problem(Severity::Critical, texts.problem_not_swept, None, "/console/processes");
            found.push(problem.with_mark(Part::Memory, self.marks.mark_no_sweep));
        }

        for waiting in [overview.timeouts, overview.events] {
            if waiting
                .oldest
                .is_some_and(|oldest| self.layout.now - oldest > OUTBOX_AGE_MAX)
            {
                let text = fill(texts.problem_outbox, &[&count(waiting.count, texts)]);
                let problem = self.problem(Severity::Critical, &text, waiting.oldest, "/console/processes");
                found.push(problem.with_mark(Part::Outbox, self.marks.mark_outbox));
            }
        }

        let timers = overview.timers_overdue;
        if timers.count.number > 0 {
            let text = fill(texts.problem_timers, &[&count(timers.count, texts)]);
            found.push(self.problem(Severity::Critical, &text, timers.oldest, "/console/timers"));
        }

        found
    }

    fn refund_problems(&self, overview: &Overview) -> Vec<Problem> {
        [
            (overview.refunds, self.layout.texts.problem_refunds),
            (overview.refunds_waiting, self.layout.texts.problem_refunds_waiting),
        ]
        .into_iter()
        .filter(|(refunds, _)| refunds.count.number > 0)
        .map(|(refunds, text)| {
            let text = fill(text, &[&count(refunds.count, self.layout.texts)]);
            self.problem(Severity::Warning, &text, refunds.oldest, "/console/refunds")
        })
        .collect()
    }

    /// Returns the problems that only an operator can fix: parked messages, stopped endpoints, and actions whose result
    /// was never recorded.
    fn operator_problems(&self, database: &DatabaseState) -> Vec<Problem> {
        let texts = self.layout.texts;
        let parked = database.groups.iter().map(|group| {
            let text = fill(texts.problem_parked, &[&messages(group.messages, texts), &group.reason]);
            self.problem(Severity::Warning, &text, Some(group.first_at), "/console/parked")
                .with_mark(Part::Parked, self.marks.mark_parked)
        });

        let stopped = database.stopped.iter().map(|endpoint| {
            let text = fill(
                texts.problem_stopped,
                &[&endpoint.name, &endpoint.stopped_by, &endpoint.reason],
            );
            self.problem(Severity::Warning, &text, Some(endpoint.stopped_at), "/console/gateways")
        });

        let abandoned = database.under_way.iter().filter(|row| row.is_abandoned()).map(|row| {
            let action = format!("{} {}", row.action.action, row.action.subject);
            let text = fill(texts.problem_abandoned, &[&row.action.operator, &action]);
            self.problem(Severity::Warning, &text, Some(row.at), "/console/actions")
        });

        parked.chain(stopped).chain(abandoned).collect()
    }

    fn circuit_problems(&self, database: &DatabaseState) -> Vec<Problem> {
        let mut found = Vec::new();
        for (circuit, since) in open_circuits(database) {
            let (severity, template) = match circuit.target {
                CircuitTarget::Gateway => (Severity::Critical, self.layout.texts.problem_gateway),
                CircuitTarget::Endpoint => (Severity::Warning, self.layout.texts.problem_endpoint),
            };
            let error = circuit.fault.as_deref().unwrap_or_default();
            let text = fill(template, &[&circuit.name, &error]);

            let mut problem = self.problem(severity, &text, Some(since), "/console/gateways");
            if circuit.target == CircuitTarget::Gateway {
                problem = problem.with_mark(Part::Paid, &fill(self.marks.mark_gateway, &[&circuit.name]));
            }
            found.push(problem);
        }
        found
    }

    fn process_problems(&self, database: &DatabaseState) -> Vec<Problem> {
        // The role `webhooks` is needed only if endpoints are configured. The console has no list of them, so only
        // `overdue doctor` checks that role.
        let webhooks = WebhooksRole::Optional;

        let mut found = Vec::new();
        for finding in process_findings(&database.processes, webhooks) {
            let severity = if matches!(finding.code, Code::NoProcess | Code::RoleMissing) {
                Severity::Critical
            } else {
                Severity::Minor
            };

            let text = format!("{}: {}", finding.object, finding.problem);
            found.push(Problem {
                advice: finding.advice,
                ..self.problem(severity, &text, None, "/console/processes")
            });
        }

        found
    }

    fn queue_problems(&self, queue: &QueueState, attended: &BTreeSet<String>) -> Vec<Problem> {
        let problem = |text: &str| self.problem(Severity::Critical, text, None, "/console/lanes");
        let mut found = Vec::new();

        // A message awaits dead-lettering if it has expired in a lane and the next queue has not accepted it yet. A
        // busy lane has some at any moment, so they count as stuck only if no other message waits in the lane.
        if queue.awaiting_dead_lettering() > 0 && queue.ttl_ms().is_some() && queue.messages_ready == 0 {
            let text = fill(
                self.layout.texts.problem_stuck,
                &[&queue.name, &number(queue.awaiting_dead_lettering())],
            );
            found.push(problem(&text).with_mark(Part::Lanes, self.marks.mark_stuck));
        }

        if queue.consumers == 0 && queue.messages > Some(0) && needs_consumer(&queue.name, attended) {
            let problem = problem(&fill(self.layout.texts.problem_no_consumer, &[&queue.name]));
            found.push(match queue.name.as_str() {
                "overdue.v1.parked" => problem.with_mark(Part::Parked, self.marks.mark_no_consumer),
                name if name.starts_with(DUE_QUEUES) => problem.with_mark(Part::Lanes, self.marks.mark_no_due_consumer),
                _ => problem,
            });
        }

        found
    }
}

impl Problem {
    fn with_mark(self, part: Part, text: &str) -> Self {
        Self {
            mark: Some(Mark {
                part,
                text: plain(text),
            }),
            ..self
        }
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

/// Returns one open circuit breaker per gateway or endpoint, with the time at which the first process opened its own.
fn open_circuits(database: &DatabaseState) -> Vec<(&CircuitState, OffsetDateTime)> {
    let mut open: Vec<(&CircuitState, OffsetDateTime)> = Vec::new();
    for circuit in database.circuits() {
        let Some(since) = circuit.open_since else { continue };
        match open
            .iter_mut()
            .find(|(other, _)| other.target == circuit.target && other.name == circuit.name)
        {
            Some((_, first)) => *first = since.min(*first),
            None => open.push((circuit, since)),
        }
    }
    open
}

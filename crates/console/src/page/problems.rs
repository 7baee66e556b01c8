//! Problems of the deployment, which the first page lists and marks in its picture.

use std::collections::BTreeSet;
use std::time::Duration;

use broker::QueueState;
use store::{CircuitState, CircuitTarget, Overview, process_findings};
use support::finding::Finding;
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
    /// Mark in the picture; `None` means that the problem concerns no part of it.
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

/// `Mark` names a problem in a few words, beside the part of the picture where it is.
pub(crate) struct Mark {
    pub(crate) part: Part,
    pub(crate) text: String,
}

/// `Part` is a part of the picture: a place that orders pass, or one where their way ends.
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
pub(crate) fn problems(l: &Layout) -> Vec<Problem> {
    let finder = ProblemFinder {
        l,
        marks: flow::texts(l.language()),
    };
    let mut found = Vec::new();
    if let Some(database) = l.snapshot.database.value() {
        found.extend(finder.of_orders(&database.overview));
        found.extend(finder.of_money(&database.overview));
        found.extend(finder.for_operators(database));
        found.extend(finder.of_processes(database));
    }
    let attended = l.snapshot.database.value().map(attended_endpoints).unwrap_or_default();
    for queue in l.snapshot.queues.value().into_iter().flatten() {
        found.extend(finder.of_queue(queue, &attended));
    }
    found.sort_by_key(|problem| (std::cmp::Reverse(problem.severity), problem.since.unwrap_or(l.now)));
    found
}

struct ProblemFinder<'a> {
    l: &'a Layout,
    marks: &'static flow::Texts,
}

impl ProblemFinder<'_> {
    fn problem(&self, severity: Severity, text: &str, since: Option<OffsetDateTime>, page: &str) -> Problem {
        let href = self.l.link(page);
        Problem {
            severity,
            text: plain(text),
            advice: String::new(),
            since,
            href,
            mark: None,
        }
    }

    fn of_orders(&self, overview: &Overview) -> Vec<Problem> {
        let t = self.l.t;
        let mut found = Vec::new();
        let overdue = overview.overdue;
        if overdue.count.number > 0 {
            let overdue_count = count(overdue.count, t);
            let text = fill(t.problem_overdue, &[&overdue_count]);
            let mark = fill(self.marks.mark_overdue, &[&overdue_count]);
            found.push(
                self.problem(Severity::Critical, &text, overdue.oldest, "/console/orders")
                    .marked(Part::Closed, &mark),
            );
        }
        if !overview.is_swept {
            let problem = self.problem(Severity::Critical, t.problem_not_swept, None, "/console/processes");
            found.push(problem.marked(Part::Memory, self.marks.mark_no_sweep));
        }
        for waiting in [overview.timeouts, overview.events] {
            if waiting
                .oldest
                .is_some_and(|oldest| self.l.now - oldest > OUTBOX_AGE_MAX)
            {
                let text = fill(t.problem_outbox, &[&count(waiting.count, t)]);
                let problem = self.problem(Severity::Critical, &text, waiting.oldest, "/console/processes");
                found.push(problem.marked(Part::Outbox, self.marks.mark_outbox));
            }
        }
        let timers = overview.timers_overdue;
        if timers.count.number > 0 {
            let text = fill(t.problem_timers, &[&count(timers.count, t)]);
            found.push(self.problem(Severity::Critical, &text, timers.oldest, "/console/timers"));
        }
        found
    }

    fn of_money(&self, overview: &Overview) -> Vec<Problem> {
        [
            (overview.refunds, self.l.t.problem_refunds),
            (overview.refunds_waiting, self.l.t.problem_refunds_waiting),
        ]
        .into_iter()
        .filter(|(refunds, _)| refunds.count.number > 0)
        .map(|(refunds, text)| {
            let text = fill(text, &[&count(refunds.count, self.l.t)]);
            self.problem(Severity::Warning, &text, refunds.oldest, "/console/refunds")
        })
        .collect()
    }

    /// Returns the problems that only an operator can end: parked messages, stopped endpoints, and actions whose result
    /// was never recorded.
    fn for_operators(&self, database: &DatabaseState) -> Vec<Problem> {
        let t = self.l.t;
        let parked = database.groups.iter().map(|group| {
            let text = fill(t.problem_parked, &[&messages(group.messages, t), &group.reason]);
            self.problem(Severity::Warning, &text, Some(group.first_at), "/console/parked")
                .marked(Part::Parked, self.marks.mark_parked)
        });
        let stopped = database.stopped.iter().map(|endpoint| {
            let text = fill(
                t.problem_stopped,
                &[&endpoint.name, &endpoint.stopped_by, &endpoint.reason],
            );
            self.problem(Severity::Warning, &text, Some(endpoint.stopped_at), "/console/gateways")
        });
        let abandoned = database.under_way.iter().filter(|row| row.is_abandoned()).map(|row| {
            let action = format!("{} {}", row.action.action, row.action.subject);
            let text = fill(t.problem_abandoned, &[&row.action.operator, &action]);
            self.problem(Severity::Warning, &text, Some(row.at), "/console/actions")
        });
        parked.chain(stopped).chain(abandoned).collect()
    }

    fn of_processes(&self, database: &DatabaseState) -> Vec<Problem> {
        let mut found = Vec::new();
        for (
            CircuitState {
                target, name, fault, ..
            },
            since,
        ) in open_circuits(database)
        {
            let fault = fault.as_deref().unwrap_or_default();
            let problem =
                |severity, text| self.problem(severity, &fill(text, &[name, &fault]), Some(since), "/console/gateways");
            found.push(match target {
                CircuitTarget::Gateway => problem(Severity::Critical, self.l.t.problem_gateway)
                    .marked(Part::Paid, &fill(self.marks.mark_gateway, &[name])),
                CircuitTarget::Endpoint => problem(Severity::Warning, self.l.t.problem_endpoint),
            });
        }
        // `false` leaves out the check for the role `webhooks`. That role is needed only if endpoints are configured,
        // and the console has no list of them, so only `overdue doctor` reports it.
        for Finding {
            object,
            problem,
            advice,
        } in process_findings(&database.processes, false)
        {
            // The object "processes" has two findings: that none is running, and that their versions differ.
            let none_is_running = object == "processes" && !problem.contains("version");
            let lacks_role = object.starts_with("role") || none_is_running;
            let severity = if lacks_role {
                Severity::Critical
            } else {
                Severity::Minor
            };
            let text = format!("{object}: {problem}");
            found.push(Problem {
                advice,
                ..self.problem(severity, &text, None, "/console/processes")
            });
        }
        found
    }

    fn of_queue(&self, queue: &QueueState, attended: &BTreeSet<String>) -> Vec<Problem> {
        let problem = |text: &str| self.problem(Severity::Critical, text, None, "/console/lanes");
        let mut found = Vec::new();
        // `held()` counts messages that have expired in a lane and that the next queue has not accepted yet. A busy
        // lane has some at any moment, so they count as stuck only if no other message waits in the lane.
        if queue.held() > 0 && queue.ttl_ms().is_some() && queue.messages_ready == 0 {
            let text = fill(self.l.t.problem_stuck, &[&queue.name, &number(queue.held())]);
            found.push(problem(&text).marked(Part::Lanes, self.marks.mark_stuck));
        }
        if queue.consumers == 0 && queue.messages > Some(0) && is_consumed(&queue.name, attended) {
            let problem = problem(&fill(self.l.t.problem_no_consumer, &[&queue.name]));
            found.push(match queue.name.as_str() {
                "overdue.v1.parked" => problem.marked(Part::Parked, self.marks.mark_no_consumer),
                name if name.starts_with(DUE_QUEUES) => problem.marked(Part::Lanes, self.marks.mark_no_due_consumer),
                _ => problem,
            });
        }
        found
    }
}

impl Problem {
    fn marked(self, part: Part, text: &str) -> Self {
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
pub(crate) fn is_consumed(queue: &str, attended: &BTreeSet<String>) -> bool {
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

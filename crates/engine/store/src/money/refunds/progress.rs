//! Steps of a refund, and their results.

use std::time::Duration;

use support::rejection::Rejection;
use time::OffsetDateTime;

use crate::money::OperatorReason;

/// Step of a refund.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RefundStep {
    /// Request the refund from the gateway.
    Request,
    /// Query whether the money has arrived.
    Query,
}

/// Result of a step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RefundProgress {
    /// The refund needs a further step after `wait`.
    Again {
        /// Next step.
        step: RefundStep,
        /// Attempts without a result, including this one.
        attempts: u32,
        /// Problem of this attempt, if any.
        problem: Option<String>,
        /// Meaning of the gateway's error code, if it is a common one.
        rejection: Option<Rejection>,
        /// Time until the next step.
        wait: Duration,
    },
    /// The money has arrived, at this time if the gateway reports it.
    Succeeded(Option<OffsetDateTime>),
    /// The refund has failed with this problem. A retry may succeed after an operator has fixed it.
    Failed(String),
    /// The refund has failed as with `Failed`, and the meaning of the gateway's error code is known.
    Rejected(Rejection, String),
    /// The gateway will not make the refund, however often it is requested. An operator must decide.
    Blocked(String),
    /// The refund was not requested, because the payment is not certainly surplus. An operator must decide.
    Held(OperatorReason, String),
    /// The refund has failed after it had succeeded. An operator must decide.
    Reversed,
}

impl RefundProgress {
    /// Returns the problem if the refund needs an operator.
    #[must_use]
    pub fn operator_problem(&self) -> Option<&str> {
        match self {
            Self::Failed(problem) | Self::Rejected(_, problem) | Self::Blocked(problem) | Self::Held(_, problem) => {
                Some(problem)
            }
            Self::Reversed => Some("the gateway had reported the refund as succeeded, and now as failed"),
            Self::Again { .. } | Self::Succeeded(_) => None,
        }
    }
}

/// Values that `record_refund.sql` stores for the result of a step.
#[derive(Default)]
pub(super) struct RefundUpdate<'a> {
    pub(super) state: &'static str,
    /// `None` keeps the stored number.
    pub(super) attempts: Option<i32>,
    pub(super) problem: Option<&'a str>,
    pub(super) wait: Duration,
    pub(super) succeeded_at: Option<OffsetDateTime>,
    pub(super) blocker: Option<OperatorReason>,
    pub(super) failure: Option<&'static str>,
    pub(super) rejection: Option<Rejection>,
}

impl<'a> RefundUpdate<'a> {
    pub(super) fn new(progress: &'a RefundProgress) -> Self {
        let needs_operator = |blocker, failure| Self {
            state: "needs_person",
            problem: progress.operator_problem(),
            blocker,
            failure,
            ..Self::default()
        };

        match progress {
            RefundProgress::Again {
                step,
                attempts,
                problem,
                rejection,
                wait,
            } => Self {
                state: match step {
                    RefundStep::Request => "requested",
                    RefundStep::Query => "processing",
                },
                attempts: Some(i32::try_from(*attempts).unwrap_or(i32::MAX)),
                problem: problem.as_deref(),
                rejection: *rejection,
                wait: *wait,
                ..Self::default()
            },
            RefundProgress::Succeeded(at) => Self {
                state: "succeeded",
                succeeded_at: *at,
                ..Self::default()
            },
            RefundProgress::Failed(_) => needs_operator(None, Some("repeatable")),
            RefundProgress::Rejected(rejection, _) => Self {
                rejection: Some(*rejection),
                ..needs_operator(None, Some("repeatable"))
            },
            RefundProgress::Blocked(_) => needs_operator(None, Some("final")),
            RefundProgress::Held(reason, _) => needs_operator(Some(*reason), None),
            RefundProgress::Reversed => needs_operator(Some(OperatorReason::RefundReversed), Some("final")),
        }
    }
}

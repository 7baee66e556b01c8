//! Outcomes of the orders and timers of a batch. The resolver and `fire_timers` produce them; pipelines turn them into
//! follow-up messages, and the metrics count them.

use std::collections::HashMap;
use std::time::Duration;

use database::ServerTime;
use order::{Attempts, Deadline, OrderId, ParkReason, RetryReason, TimeoutId};
use store::orders::{Blocker, BlockerKind, ItemReply};
use strum::{EnumDiscriminants, IntoStaticStr, VariantArray};
use support::plural::counted;
use support::retry::Policy;
use time::OffsetDateTime;

/// Outcomes of all orders, or timers, of a batch.
#[derive(Debug)]
pub(crate) struct BatchOutcome<I = OrderId> {
    pub(crate) outcomes: HashMap<I, OrderOutcome>,
    /// Later queries to gateways. An order can need one whatever its outcome is.
    pub(crate) rechecks: Vec<Recheck>,
    /// Time of the order store.
    pub(crate) time: ServerTime,
    /// True if `time` comes from a load. It is false if `time` comes from a close without a load: it may then lag by
    /// the duration of that close, so pipelines do not adjust their clock to it.
    pub(crate) is_time_exact: bool,
}

/// Outcome of one order, or one timer, in a batch. The names of the variants are the values of the metrics' label
/// `outcome`, unless an attribute sets another.
#[derive(Debug, Clone, PartialEq, Eq, EnumDiscriminants)]
#[strum_discriminants(name(OutcomeKind), vis(pub), doc = "Kind of an outcome, for metrics.")]
#[strum_discriminants(derive(IntoStaticStr, VariantArray), strum(serialize_all = "snake_case"))]
pub(crate) enum OrderOutcome {
    /// The order was closed.
    Closed,
    /// The gateway reported a payment, which was recorded.
    Paid,
    /// The gateway reported a payment for an order that had already ended. The payment is refunded, or an operator
    /// decides.
    LatePayment,
    /// The timer has fired.
    Fired,
    /// The order had already ended, has no deadline, is paused, or is on hold for an operator. Or the timer had already
    /// fired or been cancelled.
    Unchanged,
    /// The deadline lies ahead, so the order or timer waits for it.
    Waiting(Deadline),
    /// The order's gateways must be queried, which is the task of other pipelines.
    HandedOver { deadline: Deadline, gateways: Vec<String> },
    /// The gateway gave no clear response, for this reason. It is queried again later.
    Retried(RetryReason),
    /// A payment is under way or authorized. The sweep queries it until that ends, so it needs no message.
    UnderWay,
    /// The order is paid at the gateway, but pending at the shop. The order store schedules the next steps, so it needs
    /// no message.
    Unrecorded,
    /// The gateway cannot be queried now, for this reason. It is queried later, and no attempt is counted.
    #[strum_discriminants(strum(serialize = "held"))]
    Deferred(String),
    /// The order or timer is missing or locked, or the order store is failing. It is loaded again later.
    #[strum_discriminants(strum(serialize = "looked_at_again"))]
    ReloadLater { attempts: Attempts, when: RetryTime },
    /// The order or timer cannot be handled and needs an operator.
    Parked { reason: ParkReason, detail: String },
}

/// Earliest time of the next attempt: not before an instant, and not before a back-off has passed. The back-off is
/// randomised when the message is published, so that many orders do not return at the same moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct RetryTime {
    pub(crate) not_before: OffsetDateTime,
    /// Back-off from the moment of the decision, before it is randomised.
    pub(crate) back_off: Duration,
}

/// Order whose gateway is queried again later.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Recheck {
    pub(crate) id: OrderId,
    pub(crate) deadline: Deadline,
    /// Attempts so far.
    pub(crate) attempts: Attempts,
    pub(crate) when: RetryTime,
}

/// Back-off between attempts at a row that another transaction has locked.
const LOCKED: Policy = Policy {
    initial: Duration::from_secs(1),
    max: Duration::from_secs(30),
};

/// Number of attempts after which a locked row is parked. They take a quarter of an hour.
const LOCKED_ATTEMPTS_MAX: u32 = 32;

impl<I> BatchOutcome<I> {
    pub(crate) fn new(count: usize, time: ServerTime) -> Self {
        Self {
            outcomes: HashMap::with_capacity(count),
            rechecks: Vec::new(),
            time,
            is_time_exact: true,
        }
    }
}

impl BatchOutcome {
    /// Returns the orders that need an operator or their gateway, with the reasons.
    pub(crate) fn blockers(&self) -> Vec<Blocker> {
        let mut blockers = Vec::new();

        for (id, outcome) in &self.outcomes {
            let (kind, detail) = match outcome {
                OrderOutcome::Parked { reason, detail } => (BlockerKind::Order, format!("{reason}: {detail}")),
                OrderOutcome::Deferred(why) | OrderOutcome::Retried(RetryReason::Unclear(why)) => {
                    (BlockerKind::Gateway, why.clone())
                }
                _ => continue,
            };
            blockers.push(Blocker {
                id: id.clone(),
                kind,
                detail,
            });
        }

        blockers
    }
}

impl BatchOutcome<TimeoutId> {
    /// Converts the IDs of orders, or of timers, to the type that all kinds of timeouts share.
    pub(crate) fn from_typed<I: Into<TimeoutId>>(batch: BatchOutcome<I>) -> Self {
        Self {
            outcomes: batch
                .outcomes
                .into_iter()
                .map(|(id, outcome)| (id.into(), outcome))
                .collect(),
            rechecks: batch.rechecks,
            time: batch.time,
            is_time_exact: batch.is_time_exact,
        }
    }
}

impl OrderOutcome {
    /// Returns the outcome for the database's reply to a change. `done` decides about changes that succeeded. `None`
    /// means that the order or timer must be loaded again immediately.
    pub(crate) fn from_reply<R>(
        item: ItemReply<R>,
        attempts: &Attempts,
        now: OffsetDateTime,
        done: impl FnOnce(R) -> Option<Self>,
    ) -> Option<Self> {
        match item {
            ItemReply::Done(reply) => done(reply),
            ItemReply::Changed | ItemReply::Unknown => None,
            ItemReply::Locked(why) => Some(Self::reload_when_unlocked(attempts, why, now)),
            ItemReply::Later(Duration::ZERO) => Some(Self::ReloadLater {
                attempts: attempts.clone(),
                when: RetryTime::AT_ONCE,
            }),
            ItemReply::Later(wait) => Some(Self::reload_at(attempts, now + wait)),
            ItemReply::Rejected(detail) => Some(Self::Parked {
                reason: ParkReason::RefusedByDatabase,
                detail,
            }),
        }
    }

    /// Returns the outcome for an order or timer that is loaded again at this time, without using an attempt.
    pub(crate) fn reload_at(attempts: &Attempts, at: OffsetDateTime) -> Self {
        Self::ReloadLater {
            attempts: attempts.clone(),
            when: RetryTime::at(at),
        }
    }

    /// Returns the outcome for a row that another transaction has locked, or whose change takes too long.
    pub(crate) fn reload_when_unlocked(attempts: &Attempts, why: String, now: OffsetDateTime) -> Self {
        let attempts = attempts.clone().plus(now, &RetryReason::Locked);
        if attempts.made >= LOCKED_ATTEMPTS_MAX {
            let detail = format!("{}; the last: {why}", counted(attempts.made, "attempt"));
            return Self::Parked {
                reason: ParkReason::StaysLocked,
                detail,
            };
        }

        let when = RetryTime {
            not_before: now,
            back_off: LOCKED.nominal(attempts.made),
        };
        Self::ReloadLater { attempts, when }
    }
}

impl RetryTime {
    /// Time for an order that has not failed, but for which its batch had no time left.
    pub(crate) const AT_ONCE: Self = Self {
        not_before: OffsetDateTime::UNIX_EPOCH,
        back_off: Duration::ZERO,
    };

    /// Returns this instant, without a back-off.
    pub(crate) fn at(instant: OffsetDateTime) -> Self {
        Self {
            not_before: instant,
            back_off: Duration::ZERO,
        }
    }

    /// Returns the time with the full back-off, for comparisons.
    pub(crate) fn nominal(self) -> OffsetDateTime {
        self.not_before + self.back_off
    }
}

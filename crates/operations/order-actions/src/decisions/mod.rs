//! Decisions of operators about payments. A decision is stored with the facts that its entry showed, and applies once
//! it has passed the [`MoneyGate`]. The process that has received it tries that first. If it lacks the gateway's
//! settings or gets no response, workers keep trying.

mod request;
mod stored;

use std::sync::Arc;
use std::time::Duration;

use database::{Client, SqlxPool};
use periodic::{LoopName, Next, Periodic, Progress, Runner, Schedule, Warning};
use shop::OrderError;
use sqlx::{Connection as _, PgConnection};
use store::StoreError;
use store::money::Refunds;
use store::money::group::Clearance;
use store::orders::PostgresStore;
use store::orders::order_location::registered_order_location;
use support::boxed;
use tokio::time::{Instant, sleep, timeout};
use worker::{Gateways, MoneyGate, SharedStore};

pub use self::request::{DecisionKind, DecisionRequest};
pub use self::stored::DecisionState;
use crate::ChangeError;

/// Time between two queries of a worker for pending decisions.
const POLL_EVERY: Duration = Duration::from_secs(2);

/// Time between two queries of a caller that waits for a worker.
const WAIT_INTERVAL: Duration = Duration::from_millis(100);

/// Time limit of a worker's check.
const CHECK_TIME_MAX: Duration = Duration::from_mins(1);

const CLAIM_MAX: i64 = 16;

/// `Decisions` accepts and returns payments that need an operator.
#[derive(Clone)]
pub struct Decisions {
    /// Connections for changing orders and entries.
    pub pool: SqlxPool,
    /// Connections for all other statements.
    pub client: Client,
    /// Access to the orders and the gateways.
    pub gate: MoneyGate,
    /// True if the settings of this process place the orders in the shop's own database or service.
    pub has_remote_orders: bool,
}

/// Result of a decision.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Decided {
    /// Number of the entry; empty if a later decision has replaced this one.
    pub refund_no: String,
    /// State of the decision.
    pub state: DecisionState,
}

impl Decisions {
    /// Returns the decisions of a process that cannot read the shop or query a gateway. It applies only those about
    /// payments that no process can query.
    #[must_use]
    pub fn for_workers(pool: SqlxPool, client: Client, has_remote_orders: bool) -> Self {
        let copies = SharedStore::new(Arc::new(PostgresStore::new(client.clone())));

        Self {
            gate: MoneyGate::new(Refunds::new(client.clone()), copies, Gateways::none()),
            pool,
            client,
            has_remote_orders,
        }
    }

    /// Stores a decision, and waits for it like [`Self::finish`].
    #[boxed]
    pub async fn decide(&self, request: &DecisionRequest, wait: Duration) -> Result<Decided, ChangeError> {
        let id = self.submit(&mut *self.pool.get().await?, request).await?;
        self.finish(id, wait).await
    }

    /// Stores a decision, and returns its ID. Fails if Overdue's records do not allow it.
    #[boxed]
    pub async fn submit(&self, connection: &mut PgConnection, request: &DecisionRequest) -> Result<i64, ChangeError> {
        let is_remote = request.kind == DecisionKind::Accept && self.is_remote().await?;

        // Both attempts are undone, which also releases their locks.
        let mut attempt = connection.begin().await?;
        let applied = request.apply(&mut attempt, is_remote).await;
        attempt.rollback().await?;
        applied?;

        let mut attempt = connection.begin().await?;
        let is_acceptance = request.kind != DecisionKind::Return;
        let number = shop::waiting_payment(&mut attempt, &request.order, &request.decision, is_acceptance).await;
        attempt.rollback().await?;

        Ok(stored::insert(connection, request, &number?).await?)
    }

    /// Stores a decision only if `is_current` succeeds afterwards. It must compare the entry with what the operator has
    /// seen, because the decision waives the finding that the entry has when it is stored.
    pub async fn submit_if<E: From<ChangeError>>(
        &self,
        request: &DecisionRequest,
        is_current: impl Future<Output = Result<(), E>>,
    ) -> Result<i64, E> {
        let mut connection = self.pool.get().await.map_err(ChangeError::from)?;
        let mut transaction = connection.begin().await.map_err(ChangeError::from)?;

        let id = self.submit(&mut transaction, request).await?;
        is_current.await?;
        transaction.commit().await.map_err(ChangeError::from)?;
        Ok(id)
    }

    /// Tries to apply a stored decision, and otherwise waits for a worker. Both take about `wait` at most.
    #[boxed]
    pub async fn finish(&self, id: i64, wait: Duration) -> Result<Decided, ChangeError> {
        let give_up_at = Instant::now() + wait;
        self.attempt(id, wait).await?;

        loop {
            let Some(decision) = stored::load(&mut *self.pool.get().await?, id).await? else {
                return Ok(Decided {
                    refund_no: String::new(),
                    state: DecisionState::Rejected("another decision has replaced this one".to_owned()),
                });
            };

            if !matches!(decision.state, DecisionState::Pending(_)) || Instant::now() >= give_up_at {
                return Ok(Decided {
                    refund_no: decision.shown.number,
                    state: decision.state,
                });
            }
            sleep(WAIT_INTERVAL).await;
        }
    }

    /// Applies pending decisions until shutdown.
    #[boxed]
    pub async fn run(self, runner: Runner) {
        runner.run(&self).await;
    }

    /// Checks a pending decision, and applies or rejects it if the facts allow that.
    async fn attempt(&self, id: i64, time_max: Duration) -> Result<(), ChangeError> {
        let decision = stored::load(&mut *self.pool.get().await?, id).await?;
        let Some(decision) = decision.filter(|decision| matches!(decision.state, DecisionState::Pending(_))) else {
            return Ok(());
        };

        let request = &decision.request;
        let check = self
            .gate
            .check_decision(request.order.as_str(), request.for_gate(), &decision.shown);
        let mut state = match timeout(time_max, check).await {
            Ok(Ok(Clearance::Clear)) => DecisionState::Applied,
            Ok(Ok(Clearance::Unverifiable(problem))) => DecisionState::Unverified(problem),
            Ok(Ok(Clearance::Wait(problem))) => DecisionState::Pending(problem),
            Ok(Ok(Clearance::Changed(problem) | Clearance::Doubt(_, problem))) => DecisionState::Rejected(problem),
            Ok(Ok(Clearance::Named(_))) => DecisionState::Rejected(Clearance::NAMED.to_owned()),
            Ok(Err(error)) => DecisionState::Pending(error.to_string()),
            Err(_) => DecisionState::Pending("the shop or the gateway has not responded yet".to_owned()),
        };

        if matches!(state, DecisionState::Applied | DecisionState::Unverified(_)) {
            state = match self.apply(id, request, &state).await {
                Ok(()) => return Ok(()),
                Err(ChangeError::Order(error @ OrderError::Database(_))) => DecisionState::Pending(error.to_string()),
                Err(ChangeError::Order(error)) => DecisionState::Rejected(error.to_string()),
                Err(error) => return Err(error),
            };
        }

        let is_updated = stored::update(&mut *self.pool.get().await?, id, &state).await?;
        if let (true, DecisionState::Rejected(problem)) = (is_updated, &state) {
            tracing::info!(order = %request.order, problem, "an operator's decision about a payment was rejected");
        }
        Ok(())
    }

    /// Makes the change together with the end of its decision, unless another process was first.
    async fn apply(&self, id: i64, request: &DecisionRequest, state: &DecisionState) -> Result<(), ChangeError> {
        let is_remote = self.is_remote().await?;
        let mut connection = self.pool.get().await?;

        let mut transaction = connection.begin().await?;
        if stored::update(&mut transaction, id, state).await? {
            request.apply(&mut transaction, is_remote).await?;
        }
        Ok(transaction.commit().await?)
    }

    /// Returns true if the orders are in the shop's own database or service.
    pub async fn is_remote(&self) -> Result<bool, StoreError> {
        let registered = registered_order_location(&self.client).await?;
        Ok(self.has_remote_orders || registered.is_some_and(|location| location.is_remote()))
    }
}

impl Periodic for &Decisions {
    type Error = ChangeError;

    fn schedule(&self) -> Schedule {
        Schedule::new(LoopName::PaymentDecisions, POLL_EVERY).jittered()
    }

    async fn round(&mut self, progress: &Progress) -> Result<Next, ChangeError> {
        let claimed = self.client.query_value(include_str!("claim.sql"), &[&CLAIM_MAX]).await;
        let ids: Vec<i64> = claimed.map_err(StoreError::from)?;
        if ids.is_empty() {
            return Ok(Next::Idle);
        }

        // One failing decision must not block the others.
        let mut result = Ok(());
        for id in ids {
            result = result.and(self.attempt(id, CHECK_TIME_MAX).await.inspect(|()| progress.step()));
        }
        result.map(|()| Next::Scheduled)
    }

    fn warn(error: &ChangeError, warning: Warning) {
        tracing::warn!(%error, more = warning.more, "the decisions of operators cannot be applied");
    }
}

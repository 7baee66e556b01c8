//! Starts the calls of a batch. Whenever a call may start, its orders are claimed first and read second, so that the
//! read follows every earlier call. A fast hook gets several calls per claim and read.

use std::collections::{HashSet, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

use connector::{HookAction, KnownTrade};
use order::OrderId;
use store::StoreError;
use store::orders::remote::{CallEnd, ClaimTerms, HookClaim};
use tokio::sync::OwnedSemaphorePermit;
use tokio::sync::mpsc::UnboundedSender;

use super::call::{Call, Request};
use super::job::{ClaimedJob, HookOutcome, Job, valid};
use super::session::{Endings, HookSession};
use crate::tables::errors::store_error;
use crate::tables::reading::Orders;

/// Time after which a batch starts no further call. It limits the delay of events and of a shutdown.
const BATCH_TIME_MAX: Duration = Duration::from_secs(10);

/// Time for which orders that were read may wait for a free slot. After that, they are read again.
const READ_AGE_MAX: Duration = Duration::from_millis(100);

/// Age at which a claim is too old to start a call, as after a process was suspended.
const CLAIM_AGE_MAX: Duration = Duration::from_secs(10);

/// Maximum number of jobs that are claimed together. A crash holds all of them.
const JOBS_MAX: usize = 128;

pub(super) struct Starter<'a> {
    session: &'a HookSession<'a>,
    queue: VecDeque<Job>,
    verifier: UnboundedSender<Call>,
    /// Starts of the last calls, from which the hook's pace is estimated.
    starts: VecDeque<Instant>,
    /// Claims without a call. They are released after the others have started, which must not wait.
    unused: Vec<HookClaim>,
}

impl<'a> Starter<'a> {
    pub(super) fn new(session: &'a HookSession<'a>, jobs: Vec<Job>, verifier: UnboundedSender<Call>) -> Self {
        Self {
            session,
            queue: jobs.into(),
            verifier,
            starts: VecDeque::new(),
            unused: Vec::new(),
        }
    }

    /// Starts one call per job. After an error or the time limit, the remaining jobs have no outcome.
    pub(super) async fn run(mut self) -> Result<(), StoreError> {
        while !self.queue.is_empty()
            && let Some(slot) = self.slot_before(self.session.started_at + BATCH_TIME_MAX).await
        {
            let jobs = self.next_jobs();
            if jobs.is_empty() {
                break;
            }

            let claimed_at = Instant::now();
            let claimed = self.claim_and_read(jobs).await?;
            self.start_calls(claimed, slot, claimed_at).await;
            self.release_unused().await;
        }

        Ok(())
    }

    async fn slot_before(&self, limit: Instant) -> Option<OwnedSemaphorePermit> {
        let slot = Arc::clone(&self.session.endpoint.slots).acquire_owned();
        let slot = tokio::time::timeout_at(limit.into(), slot).await.ok()?.ok()?;

        (Instant::now() < limit).then_some(slot)
    }

    /// Takes as many jobs as will probably start before their read is too old.
    fn next_jobs(&mut self) -> Vec<Job> {
        let endpoint = self.session.endpoint;
        self.starts.retain(|start| start.elapsed() < READ_AGE_MAX / 2);
        let count = JOBS_MAX.min(1 + endpoint.slots.available_permits() + self.starts.len());

        let mut jobs = Vec::new();
        while jobs.len() < count
            && let Some(job) = self.queue.pop_front()
        {
            match endpoint.breaker.lock().check(&job, Instant::now()) {
                Ok(()) => jobs.push(job),
                Err(error) => self.session.set_outcome(&job.ids, &HookOutcome::HookFailed(error)),
            }
        }
        jobs
    }

    /// Returns the jobs whose orders are all claimed and unchanged.
    async fn claim_and_read(&mut self, jobs: Vec<Job>) -> Result<Vec<ClaimedJob>, StoreError> {
        let session = self.session;
        let wanted: Vec<_> = jobs
            .iter()
            .flat_map(|job| job.ids.iter().map(|id| (id, job.deadline())))
            .collect();
        let last_calls: Vec<_> = jobs.iter().flat_map(|job| &job.last).map(|last| &last.claim).collect();
        let terms = ClaimTerms {
            timeout: session.endpoint.hook.timeout(),
            is_atomic: session.is_atomic(),
            skipped_pauses: &last_calls,
        };
        let mut claims = session.calls.claim(&wanted, terms).await?;

        let ids: Vec<OrderId> = claims.keys().cloned().collect();
        let (orders, outdated) = match self.read(&ids).await {
            Ok(reading) => reading,
            Err(error) => {
                self.unused.extend(claims.into_values());
                self.release_unused().await;
                return Err(error);
            }
        };

        let mut claimed = Vec::new();
        for mut job in jobs {
            if !job.ids.iter().all(|id| claims.contains_key(id)) {
                session.set_outcome(&job.ids, &HookOutcome::Unfinished);
            } else if !job.is_current(&orders) || job.ids.iter().any(|id| outdated.contains(id)) {
                session.set_outcome(&job.ids, &HookOutcome::Changed);
            } else {
                if let (HookAction::Close(_, trades), Some(order)) = (&mut job.action, valid(&orders, &job.ids[0])) {
                    *trades = KnownTrade::all_of(order, &session.connector.profile().unqueried_gateways);
                }
                claimed.push(ClaimedJob {
                    claims: job.ids.iter().filter_map(|id| claims.remove(id)).collect(),
                    before: job.ids.iter().filter_map(|id| valid(&orders, id)).cloned().collect(),
                    job,
                });
            }
        }

        self.unused.extend(claims.into_values());
        Ok(claimed)
    }

    /// Returns the shop's rows, and the orders that Overdue's copies keep from closing.
    async fn read(&self, ids: &[OrderId]) -> Result<(Orders, HashSet<OrderId>), StoreError> {
        let outdated = match self.session.guard {
            Some(guard) => guard.outdated_among(ids).await.map_err(StoreError::Unavailable)?,
            None => HashSet::new(),
        };

        let (_, orders) = self.session.connector.load(ids).await.map_err(store_error)?;
        Ok((orders, outdated))
    }

    /// Starts the calls that get a slot in time, and returns the other jobs to the queue.
    async fn start_calls(&mut self, jobs: Vec<ClaimedJob>, first_slot: OwnedSemaphorePermit, claimed_at: Instant) {
        let limit = Instant::now() + READ_AGE_MAX;
        let mut first_slot = Some(first_slot);
        let mut returned = 0;

        for claimed in jobs {
            let slot = match first_slot.take() {
                Some(slot) => Some(slot),
                None => self.slot_before(limit).await,
            };

            let breaker = &self.session.endpoint.breaker;
            if let Some(slot) = slot
                && claimed_at.elapsed() < CLAIM_AGE_MAX
                && breaker.lock().admit(&claimed.job, Instant::now()).is_ok()
            {
                self.spawn_call(claimed, slot);
            } else {
                self.unused.extend(claimed.claims);
                self.queue.insert(returned, claimed.job);
                returned += 1;
            }
        }
    }

    /// A call has a task of its own, so that it is not broken off if the batch is dropped.
    fn spawn_call(&mut self, claimed: ClaimedJob, slot: OwnedSemaphorePermit) {
        let request = Request {
            endpoint: Arc::clone(self.session.endpoint),
            calls: self.session.calls.clone(),
            is_atomic: self.session.is_atomic(),
            claimed,
            slot,
        };

        self.starts.push_back(Instant::now());
        tokio::spawn(request.send(self.verifier.clone()));
    }

    async fn release_unused(&mut self) {
        let mut endings = Endings::default();
        for claim in self.unused.drain(..) {
            endings.doubts.push((claim.clone(), None));
            endings.claims.push((claim, CallEnd::NotSent, None));
        }

        self.session.end_claims(endings).await;
    }
}

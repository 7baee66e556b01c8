//! A pooled connection of either driver. A check queries whether the server has switched between read-write and
//! read-only, and whether the row security policies have changed (`row_security.rs`).

use std::ops::{Deref, DerefMut};
use std::time::{Duration, Instant};

use deadpool::managed::RecycleResult;

use crate::DatabaseError;
use crate::row_security::PolicyVersion;

/// Connection with the time of its last check. Its server may have restarted or become read-only, so it must be checked
/// periodically; checking it before each use would double the round trips.
pub(crate) struct CheckedConnection<C> {
    connection: C,
    checked_at: Instant,
    policies: PolicyVersion,
    /// True if the session runs with `row_security = on`. A changed policy would then hide rows without an error, so
    /// the connection is checked before each use.
    relies_on_policies: bool,
}

/// Time for which a check remains valid.
const FRESH_FOR: Duration = Duration::from_secs(1);

impl<C> CheckedConnection<C> {
    /// Wraps a connection that was checked just now.
    pub(crate) fn new(connection: C, policies: PolicyVersion, relies_on_policies: bool) -> Self {
        Self {
            connection,
            checked_at: Instant::now(),
            policies,
            relies_on_policies,
        }
    }

    /// Returns true if the connection may be used without another check.
    pub(crate) fn is_fresh(&self) -> bool {
        !self.relies_on_policies && self.checked_at.elapsed() < FRESH_FOR
    }

    pub(crate) fn policies(&self) -> &PolicyVersion {
        &self.policies
    }

    pub(crate) fn relies_on_policies(&self) -> bool {
        self.relies_on_policies
    }

    /// Records a successful check. Returns `Ok`, as the result for the pool's `recycle`.
    pub(crate) fn mark_checked(&mut self) -> RecycleResult<DatabaseError> {
        self.checked_at = Instant::now();
        Ok(())
    }

    pub(crate) fn into_inner(self) -> C {
        self.connection
    }
}

impl<C> Deref for CheckedConnection<C> {
    type Target = C;

    fn deref(&self) -> &C {
        &self.connection
    }
}

impl<C> DerefMut for CheckedConnection<C> {
    fn deref_mut(&mut self) -> &mut C {
        &mut self.connection
    }
}

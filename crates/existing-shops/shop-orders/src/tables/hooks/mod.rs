//! Closes and pays orders through the shop's hooks. A `Job` is the work for orders that share their trades. `starter`
//! claims and reads the orders and begins each `call`, while `verifier` reads them again and takes each result from the
//! rows. After a failure, `pauses` delays the order, `breaker` the whole hook, and `doubts` involves an operator.
//! `requests` translates for the table backend.
//!
//! No lock is held at the shop. A claim in `hook_calls` expires by time, because the shop's code outlives a caller that
//! dies. If the row changes after the batch has ended, a sync records the close from its note, as after a crash.
//! `search/hook_review.rs` reports orders that are in doubt, or end up both cancelled and paid.

mod breaker;
mod call;
mod doubts;
mod job;
mod pauses;
mod requests;
mod session;
mod starter;
mod unsettled;
mod verifier;

use std::sync::Arc;

use connector::{HookAction, Hooks};
use tokio::sync::Semaphore;

pub(super) use self::requests::{PaymentAttempts, hold_back};
use self::session::Endpoint;
pub(super) use self::session::HookSession;

/// Hooks of a shop file, with the concurrency limit and circuit breakers of this process. Clones share both.
#[derive(Clone, Default)]
pub struct ShopHooks {
    pub(super) close: Option<Arc<Endpoint>>,
    pub(super) payment: Option<Arc<Endpoint>>,
}

impl ShopHooks {
    /// Returns hooks that together get at most this number of concurrent calls.
    #[must_use]
    pub fn new(hooks: Hooks, calls_in_flight_max: usize) -> Self {
        let slots = Arc::new(Semaphore::new(calls_in_flight_max));
        let endpoint = |hook, action| Arc::new(Endpoint::new(hook, action, Arc::clone(&slots)));

        Self {
            close: hooks.close.map(|hook| endpoint(hook, HookAction::CLOSE)),
            payment: hooks.payment.map(|hook| endpoint(hook, HookAction::PAY)),
        }
    }

    /// Returns the clients, for checks.
    #[must_use]
    pub fn clients(&self) -> Hooks {
        let client = |endpoint: &Arc<Endpoint>| Arc::clone(&endpoint.hook);

        Hooks {
            close: self.close.as_ref().map(client),
            payment: self.payment.as_ref().map(client),
        }
    }
}

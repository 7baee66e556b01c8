//! Request and result of `overdue shop test-hook`.

use std::time::Duration;

use order::OrderId;
use serde::Serialize;
use support::finding::Evidence;

use crate::hook::Hooks;
use crate::row_change::RowChange;

/// Hooks to test, with the orders that they may change.
#[derive(Clone, Copy)]
pub struct HookTestRequest<'a> {
    /// Hooks of the shop file.
    pub hooks: &'a Hooks,
    /// Orders that the user has named. No other order is sent to a hook.
    pub ids: &'a [OrderId],
    /// Maximum wait for an order's new status after the response, and the wait for late jobs after the last call.
    pub timeout: Duration,
    /// Time that the shop may take between the status of an order and its other changes.
    pub grace: Duration,
    /// Called before each test.
    pub on_test: &'a (dyn Fn(HookTest, &OrderId) + Sync),
}

/// One test of a hook.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum HookTest {
    /// A waiting order is cancelled.
    Close,
    /// The close of a cancelled order changes nothing.
    RepeatedClose,
    /// Two simultaneous closes have the effect of one.
    ConcurrentCloses,
    /// A waiting order is paid.
    Payment,
    /// The payment of a paid order changes nothing.
    RepeatedPayment,
    /// The close of a paid order changes nothing.
    CloseOfPaid,
    /// The payment of a cancelled order changes nothing.
    PaymentOfCancelled,
}

impl HookTest {
    /// Returns the name in messages.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Close => "close",
            Self::RepeatedClose => "repeated close",
            Self::ConcurrentCloses => "two closes at once",
            Self::Payment => "payment",
            Self::RepeatedPayment => "repeated payment",
            Self::CloseOfPaid => "close of a paid order",
            Self::PaymentOfCancelled => "payment of a cancelled order",
        }
    }
}

/// Results of all tests.
#[derive(Debug, Clone, Default, Serialize)]
pub struct HookTestReport {
    /// Overall result.
    pub result: HookTestResult,
    /// Tests that have called a hook, in sequence.
    pub tests: Vec<HookTestChanges>,
    /// Conclusions, and the limits of the tests.
    #[serde(flatten)]
    pub evidence: Evidence,
}

/// Overall result of the tests.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum HookTestResult {
    /// All required tests passed.
    Passed,
    /// A test or a ping failed.
    Failed,
    /// A required test did not run, or reached no conclusion.
    #[default]
    NotVerified,
}

/// Rows that changed during one test.
#[derive(Debug, Clone, Serialize)]
pub struct HookTestChanges {
    /// Test that ran.
    pub test: HookTest,
    /// ID of its order.
    pub order: String,
    /// Changes, except those that the shop file ignores.
    pub changes: Vec<RowChange>,
}

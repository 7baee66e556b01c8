//! Building blocks of a plan.

use super::reason::Reason;
use crate::file::Settlement;
use crate::statement::{KeyedUpdate, Statement};

/// Statement of a settlement, by its position.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Operation {
    /// The `rows` query of a step.
    Rows {
        /// Index of the step.
        step: usize,
    },
    /// The update of the order itself.
    Set,
    /// A change, which runs for each row of its step.
    Change {
        /// Index of the step.
        step: usize,
        /// Index within the step.
        change: usize,
    },
    /// The query that verifies the order's new state.
    Verify,
}

/// Part of a plan that completes for all orders before the next part starts.
#[derive(Debug, Clone)]
pub enum Stage {
    /// One statement serves all orders.
    Batched(Operation),
    /// Rows that differ only in their key share a statement.
    Combined(Operation, Box<KeyedUpdate>),
    /// Each order runs all of these operations before the next order does.
    PerOrder {
        /// Operations in the order in which they run.
        operations: Vec<Operation>,
        /// Reason why the operations are not batched.
        reason: Reason,
    },
}

impl Operation {
    /// Returns the operations for one order. All queries precede the first change, so they see the unchanged order.
    pub(super) fn sequence(settlement: &Settlement) -> Vec<Self> {
        let mut queries = Vec::new();
        let mut changes = Vec::new();

        for (step, definition) in settlement.steps.iter().enumerate() {
            if definition.rows.is_some() {
                queries.push(Self::Rows { step });
            }

            for change in 0..definition.changes.len() {
                changes.push(Self::Change { step, change });
            }
        }

        [queries, vec![Self::Set], changes, vec![Self::Verify]].concat()
    }

    /// Returns the statement from the settlement for which the plan was made.
    pub fn statement(self, settlement: &Settlement) -> &Statement {
        match self {
            Self::Rows { step } => settlement.steps[step]
                .rows
                .as_ref()
                .expect("only steps with a query are planned"),
            Self::Set => &settlement.set.statement,
            Self::Change { step, change } => &settlement.steps[step].changes[change].statement,
            Self::Verify => &settlement.unsettled,
        }
    }
}

impl Stage {
    /// Returns the operations in the order in which they run.
    pub fn operations(&self) -> &[Operation] {
        match self {
            Self::Batched(operation) | Self::Combined(operation, _) => std::slice::from_ref(operation),
            Self::PerOrder { operations, .. } => operations,
        }
    }
}

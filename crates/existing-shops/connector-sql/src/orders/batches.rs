//! Divides the orders of a load into batches, and isolates orders with too many rows, so that the others are read.

use std::time::{Duration, Instant};

use order::OrderId;

use crate::driver::{Cause, SqlError};

/// Maximum number of orders that one statement reads.
pub(super) const LOAD_MAX: usize = 512;

/// Time after which no further batch is divided. If the file is wrong, every order has too many rows.
const DIVISION_MAX: Duration = Duration::from_secs(5);

/// Queue of the batches that remain to be read.
pub(super) struct Batches<'a> {
    /// Batches, with the next one last.
    remaining: Vec<&'a [OrderId]>,
    started: Instant,
    /// Orders that exceed the limit of rows, each with the problem.
    pub(super) oversized: Vec<(OrderId, String)>,
}

impl<'a> Batches<'a> {
    pub(super) fn new(ids: &'a [OrderId]) -> Self {
        Self {
            remaining: ids.chunks(LOAD_MAX).rev().collect(),
            started: Instant::now(),
            oversized: Vec::new(),
        }
    }

    pub(super) fn pop(&mut self) -> Option<&'a [OrderId]> {
        self.remaining.pop()
    }

    /// Queues the halves of a batch that has too many rows. Returns any other error, and this one if time is up.
    pub(super) fn divide(&mut self, batch: &'a [OrderId], error: SqlError) -> Result<(), SqlError> {
        match batch {
            _ if error.cause != Cause::TooManyRows => return Err(error),
            [id] => self.oversized.push((id.clone(), error.text)),
            _ if self.oversized.len() > 1 && self.started.elapsed() > DIVISION_MAX => return Err(error),
            _ => self.remaining.extend(batch.chunks(batch.len().div_ceil(2)).rev()),
        }

        Ok(())
    }
}

//! Visits of customers to a shop, from the first order until all are settled.

use std::cell::RefCell;
use std::time::{Duration, Instant};

use futures_util::future::BoxFuture;
use shop::Counts;
use tokio::task::{JoinError, JoinSet};
use tokio_util::sync::CancellationToken;

use super::arrivals::{Arrivals, LINES};
use super::progress_line::show_progress;
use crate::failure::Failure;
use crate::output::show_status;

/// Maximum time for the last orders to settle after the last customer's visit.
const SETTLED_WITHIN: Duration = Duration::from_secs(60);

/// Shop that the demo plays.
pub(super) trait DemoShop {
    /// Places the order of a customer. Returns the rest of the visit.
    async fn place_order(&self, number: u32) -> Result<Visit, Failure>;

    /// Counts the orders.
    async fn counts(&self) -> Result<Counts, Failure>;

    /// Returns true if all orders have ended, and nothing about their payments is left to do.
    async fn is_settled(&self, visits: &VisitCounts) -> Result<bool, Failure>;
}

/// Future for what a customer does after placing the order: wait, and then pay, cancel or do nothing.
pub(super) type Visit = BoxFuture<'static, Result<VisitOutcome, Failure>>;

/// Result of a customer's visit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum VisitOutcome {
    /// The shop has accepted the payment.
    PaidInShop,
    /// The shop has accepted a payment that the customer made after a reminder.
    PaidAfterReminder,
    /// The customer has paid at a gateway after the order was closed, and the order is set to accept late payments.
    PaidLate,
    /// The shop has accepted the cancellation.
    Cancelled,
    /// The customer has placed an order, and perhaps paid it at a gateway.
    Done,
    /// The customer wanted to pay or cancel, and the deadline had passed.
    TooLate,
}

/// Numbers of visits by result.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct VisitCounts {
    pub(super) paid_in_shop: i64,
    /// Part of `paid_in_shop`.
    pub(super) paid_after_reminder: i64,
    pub(super) paid_late: i64,
    pub(super) cancelled: i64,
    pub(super) too_late: u32,
}

impl VisitCounts {
    fn count(&mut self, visit: VisitOutcome) {
        match visit {
            VisitOutcome::PaidInShop => self.paid_in_shop += 1,
            VisitOutcome::PaidAfterReminder => {
                self.paid_in_shop += 1;
                self.paid_after_reminder += 1;
            }
            VisitOutcome::PaidLate => self.paid_late += 1,
            VisitOutcome::Cancelled => self.cancelled += 1,
            VisitOutcome::TooLate => self.too_late += 1,
            VisitOutcome::Done => {}
        }
    }
}

/// Serves the customers until all have arrived or `closing` is cancelled, and waits up to a minute until their orders
/// are settled. Shows the progress meanwhile.
pub(super) async fn serve(
    shop: &impl DemoShop,
    arrivals: Arrivals,
    closing: &CancellationToken,
) -> Result<VisitCounts, Failure> {
    let visits = RefCell::default();
    let served = async {
        let line = |number| serve_line(shop, arrivals, number, closing, &visits);
        tokio::try_join!(line(0), line(1))?;
        let visits = visits.take();
        // A timeout is not an error here, because the report lists whatever is still unsettled as a fault.
        tokio::time::timeout(SETTLED_WITHIN, wait_until_settled(shop, &visits))
            .await
            .unwrap_or(Ok(()))?;
        show_status("");
        Ok(visits)
    };
    tokio::select! {
        visits = served => visits,
        Err(failure) = show_progress(async || shop.counts().await) => Err(failure),
    }
}

/// Serves one of the two waiting lines: line 0 has the customers with even numbers, and line 1 the others. Orders are
/// placed one after another. The rest of each visit runs in a task of its own, and does not hold up the line.
async fn serve_line(
    shop: &impl DemoShop,
    arrivals: Arrivals,
    line: u32,
    closing: &CancellationToken,
    visits: &RefCell<VisitCounts>,
) -> Result<(), Failure> {
    let (opened, mut number) = (Instant::now(), line);
    let mut customers = JoinSet::new();
    while arrivals.has_next(number, opened.elapsed()) && !closing.is_cancelled() {
        let started = Instant::now();
        let visit = shop.place_order(number).await?;
        let took = started.elapsed();
        customers.spawn(visit);
        while let Some(visit) = customers.try_join_next() {
            visits.borrow_mut().count(outcome(visit)?);
        }
        tokio::time::sleep(Arrivals::wait_after(took)).await;
        number += LINES;
    }
    while let Some(visit) = customers.join_next().await {
        visits.borrow_mut().count(outcome(visit)?);
    }
    Ok(())
}

async fn wait_until_settled(shop: &impl DemoShop, visits: &VisitCounts) -> Result<(), Failure> {
    while !shop.is_settled(visits).await? {
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    Ok(())
}

fn outcome(visit: Result<Result<VisitOutcome, Failure>, JoinError>) -> Result<VisitOutcome, Failure> {
    visit.map_err(|error| anyhow::anyhow!("the task of a customer failed: {error}"))?
}

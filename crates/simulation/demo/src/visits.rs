//! Visits of customers to a shop, from the first order until all are settled.

use std::cell::RefCell;
use std::convert::Infallible;
use std::time::{Duration, Instant};

use futures_util::future::BoxFuture;
use shop::Counts;
use tokio::task::{JoinError, JoinSet};
use tokio_util::sync::CancellationToken;

use crate::arrivals::{Arrivals, LINES};
use crate::error::DemoError;

/// Maximum time for the last orders to settle after the last customer's visit.
const SETTLED_WITHIN: Duration = Duration::from_secs(60);

/// Interval between progress reports.
const PROGRESS_EVERY: Duration = Duration::from_millis(500);

/// The stream of customers that a shop serves.
pub struct Traffic {
    /// Number and pace of the customers.
    pub arrivals: Arrivals,
    /// No more customers arrive once this token is cancelled.
    pub closing: CancellationToken,
    /// Receives the progress reports.
    pub on_progress: Box<dyn Fn(Progress)>,
}

/// Progress of a shop that serves customers.
pub enum Progress {
    /// The current numbers of orders.
    Running(Counts),
    /// The last report: all visits are over.
    Finished,
}

/// A simulated shop.
pub(crate) trait DemoShop {
    /// Places the order of a customer. Returns the rest of the visit.
    async fn place_order(&self, number: u32) -> Result<Visit, DemoError>;

    /// Counts the orders.
    async fn counts(&self) -> Result<Counts, DemoError>;

    /// Returns true if no order is pending, and all payments are resolved.
    async fn is_settled(&self, visits: &VisitCounts) -> Result<bool, DemoError>;
}

/// The rest of a visit after the order is placed: the customer waits, and then pays, cancels or does nothing.
pub(crate) type Visit = BoxFuture<'static, Result<VisitOutcome, DemoError>>;

/// Result of a customer's visit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum VisitOutcome {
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
pub struct VisitCounts {
    pub(crate) paid_in_shop: i64,
    /// Part of `paid_in_shop`.
    pub(crate) paid_after_reminder: i64,
    pub(crate) paid_late: i64,
    pub(crate) cancelled: i64,
    pub(crate) too_late: u32,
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

/// Serves the customers, and waits up to a minute until their orders are settled. Reports the progress throughout.
pub(crate) async fn serve(shop: &impl DemoShop, traffic: &Traffic) -> Result<VisitCounts, DemoError> {
    let visits = tokio::select! {
        visits = serve_until_settled(shop, traffic) => visits?,
        Err(error) = report_progress(shop, traffic) => return Err(error),
    };

    (traffic.on_progress)(Progress::Finished);
    Ok(visits)
}

async fn report_progress(shop: &impl DemoShop, traffic: &Traffic) -> Result<Infallible, DemoError> {
    loop {
        let counts = shop.counts().await?;
        (traffic.on_progress)(Progress::Running(counts));
        tokio::time::sleep(PROGRESS_EVERY).await;
    }
}

async fn serve_until_settled(shop: &impl DemoShop, traffic: &Traffic) -> Result<VisitCounts, DemoError> {
    let visits = RefCell::default();
    tokio::try_join!(
        serve_line(shop, traffic, 0, &visits),
        serve_line(shop, traffic, 1, &visits)
    )?;
    let visits = visits.take();

    // A timeout is not an error here, because the report lists unsettled orders as a problem.
    if let Ok(result) = tokio::time::timeout(SETTLED_WITHIN, wait_until_settled(shop, &visits)).await {
        result?;
    }
    Ok(visits)
}

/// Serves one of the two checkout lines: line 0 has the customers with even numbers, and line 1 the others. Orders are
/// placed one after another. The rest of each visit runs in a separate task, and does not block the line.
async fn serve_line(
    shop: &impl DemoShop,
    traffic: &Traffic,
    line: u32,
    visits: &RefCell<VisitCounts>,
) -> Result<(), DemoError> {
    let opened = Instant::now();
    let mut number = line;
    let mut customers = JoinSet::new();
    while traffic.arrivals.has_next(number, opened.elapsed()) && !traffic.closing.is_cancelled() {
        let started = Instant::now();
        let visit = shop.place_order(number).await?;
        let order_duration = started.elapsed();

        customers.spawn(visit);
        while let Some(visit) = customers.try_join_next() {
            visits.borrow_mut().count(outcome(visit)?);
        }

        tokio::time::sleep(Arrivals::wait_after(order_duration)).await;
        number += LINES;
    }

    while let Some(visit) = customers.join_next().await {
        visits.borrow_mut().count(outcome(visit)?);
    }
    Ok(())
}

async fn wait_until_settled(shop: &impl DemoShop, visits: &VisitCounts) -> Result<(), DemoError> {
    while !shop.is_settled(visits).await? {
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    Ok(())
}

fn outcome(visit: Result<Result<VisitOutcome, DemoError>, JoinError>) -> Result<VisitOutcome, DemoError> {
    visit.map_err(|error| anyhow::anyhow!("the task of a customer failed: {error}"))?
}

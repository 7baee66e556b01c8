//! Scenario of `overdue demo --watch`: the shop's cron job closes the orders, and Overdue only watches.

mod verification;

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use database::Client;
use dry_run::comparison::Comparison;
use shop::Counts;
use support::boxed;
use support::plural::counted;
use tokio::sync::Mutex;

use self::verification::Facts;
use super::mall_shop::MallShop;
use super::shop_file::TIMEOUTS;
use crate::customer_mix::{Behaviour, behaviour};
use crate::error::DemoError;
use crate::report::{Report, verdict};
use crate::sales::Sales;
use crate::visits::{self, DemoShop, Traffic, Visit, VisitCounts, VisitOutcome};

/// Shop whose job closes unpaid orders.
pub struct ShopWithJob {
    shop: MallShop,
    /// Overdue's own database.
    client: Client,
    /// Orders that the job has closed. The job holds the lock while it runs.
    closed_by_job: Mutex<BTreeSet<u64>>,
}

/// Interval between runs of the job.
const JOB_EVERY: Duration = Duration::from_secs(1);
/// Age in seconds from which the job closes an unpaid order: three seconds after the normal deadline.
const JOB_WAITS_S: u32 = TIMEOUTS.normal_s + 3;

/// Time after which a slow customer pays: after the deadline, and before the job.
const SLOW_PAYMENT: Duration = Duration::from_secs(TIMEOUTS.normal_s as u64 + 1);

impl DemoShop for ShopWithJob {
    async fn place_order(&self, number: u32) -> Result<Visit, DemoError> {
        // Customers with these two behaviours pay after the deadline but before the job instead, so that the report has
        // differences to show. All others behave as in the demo without a dry run.
        if !matches!(
            behaviour(number),
            Behaviour::CancelAndPayAtGateway | Behaviour::PayTwice
        ) {
            return self.shop.place_order(number).await;
        }

        let mall = self.shop.mall.clone();
        let gateway = Arc::clone(&self.shop.gateway);
        let order = self.shop.order(number);
        let id = mall.create_order(&order).await?;
        gateway.open_at_alipay(&order.number, order.amount_minor);

        Ok(Box::pin(async move {
            tokio::time::sleep(SLOW_PAYMENT).await;
            let is_paid = mall.record_payment(id).await? && gateway.ledger().pay(&order.number);
            Ok(if is_paid {
                VisitOutcome::PaidInShop
            } else {
                VisitOutcome::TooLate
            })
        }))
    }

    async fn counts(&self) -> Result<Counts, DemoError> {
        // The shop stores the closes of its job as cancellations. The lock keeps the job from running meanwhile.
        let closed_by_job = self.closed_by_job.lock().await;
        let counts = self.shop.counts().await?;
        let closed = i64::try_from(closed_by_job.len())
            .unwrap_or(i64::MAX)
            .min(counts.cancelled);

        Ok(Counts {
            closed,
            cancelled: counts.cancelled - closed,
            ..counts
        })
    }

    /// Returns true if the job has nothing left to close, and the report of the dry run matches the shop's tables.
    async fn is_settled(&self, _: &VisitCounts) -> Result<bool, DemoError> {
        if self.shop.mall.has_orders_for_job().await? {
            return Ok(false);
        }

        let comparison =
            dry_run::comparison::compare(&self.client, store::mode::WatchRecords::Latest, None, u32::MAX).await?;
        Ok(self.facts(comparison).await?.problems().is_empty())
    }
}

impl ShopWithJob {
    /// Adds the job to a shop. `client` connects to Overdue's database.
    pub fn new(shop: MallShop, client: Client) -> Self {
        Self {
            // The job would close long orders before their deadline.
            shop: MallShop {
                has_long_orders: false,
                ..shop
            },
            client,
            closed_by_job: Mutex::default(),
        }
    }

    /// Serves the customers while the job runs, and waits until their orders are settled.
    #[boxed(?Send)]
    pub async fn serve(&self, traffic: &Traffic) -> Result<VisitCounts, DemoError> {
        tokio::select! {
            visits = visits::serve(self, traffic) => visits,
            Err(error) = self.run_job() => Err(error),
        }
    }

    /// Verifies the result of the dry run against the shop's tables. `comparison` must list all orders.
    #[boxed(?Send)]
    pub async fn verify(&self, comparison: Comparison) -> Result<Report, DemoError> {
        let facts = self.facts(comparison).await?;
        let problems = facts.problems();

        let line = format!(
            "\nThe report, compared with the shop's tables and Alipay's trades: {}; {}",
            verdict(problems.is_empty()),
            counted(facts.orders.len(), "order")
        );
        Ok(Report {
            lines: vec![line],
            problems,
        })
    }

    /// Returns the sales so far. Overdue only watches, so each payment with a lost notification stays unrecorded.
    #[boxed(?Send)]
    pub async fn sales(&self) -> Result<Sales, DemoError> {
        let recorded = self.shop.counts().await?.paid;

        Ok(Sales {
            missed_payments: self.shop.gateway.counts().paid.abs_diff(recorded),
            ..self.shop.sales()
        })
    }

    async fn run_job(&self) -> Result<Infallible, DemoError> {
        loop {
            tokio::time::sleep(JOB_EVERY).await;

            let mut closed = self.closed_by_job.lock().await;
            closed.extend(self.shop.mall.run_job(JOB_WAITS_S).await?);
        }
    }

    async fn facts(&self, comparison: Comparison) -> Result<Facts, DemoError> {
        let closed_by_job = self.closed_by_job.lock().await;
        let trades = self.shop.gateway.trade_states();
        let orders = self.shop.mall.orders(TIMEOUTS).await?;

        Ok(Facts {
            comparison,
            orders,
            closed_by_job: closed_by_job.clone(),
            trades,
        })
    }
}

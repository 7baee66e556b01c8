//! Simulated shop with the tables of macrozheng/mall, an open-source e-commerce system.

use std::path::PathBuf;
use std::sync::Arc;

use database::{Client, SqlxPool};
use mall_sim::{Line, Mall, NewOrder, SeedData};
use shop::Counts;
use store::check::Audit;
use support::boxed;

use super::customer::Customer;
use super::shop_file;
use super::summary::MallFigures;
use crate::customer_mix::{THINKING_TIME_MAX, behaviour, has_long_timeout};
use crate::error::DemoError;
use crate::gateway::DemoGateway;
use crate::recovery::Recoveries;
use crate::report::Report;
use crate::sales::{OrderIds, Sales};
use crate::visits::{self, DemoShop, Traffic, Visit, VisitCounts};

/// Shop with the tables of mall.
pub struct MallShop {
    pub(super) mall: Mall,
    pub(super) gateway: Arc<DemoGateway>,
    /// Overdue's own database.
    pub(super) overdue: SqlxPool,
    /// Initial stock, coupons and order ID.
    pub(super) seed: SeedData,
    /// True if some orders last long enough for a recovery before their deadline.
    pub(super) has_long_orders: bool,
}

impl DemoShop for MallShop {
    async fn place_order(&self, number: u32) -> Result<Visit, DemoError> {
        let behaviour = behaviour(number);
        let order = self.order(number);

        let customer = Customer {
            id: self.mall.create_order(&order).await?,
            mall: self.mall.clone(),
            gateway: Arc::clone(&self.gateway),
            order,
            behaviour,
            thinking_time: THINKING_TIME_MAX * (1 + number % 10) / 10,
        };
        Ok(Box::pin(customer.decide()))
    }

    async fn counts(&self) -> Result<Counts, DemoError> {
        let counts = self.mall.counts().await?;

        Ok(Counts {
            pending: counts.waiting,
            paid: counts.paid,
            cancelled: counts.cancelled,
            closed: counts.closed,
            refunded: 0,
        })
    }

    /// Returns true if no order is pending, neither in the shop's tables nor in Overdue's copy of them, no trade can be
    /// paid, and late payments are refunded.
    async fn is_settled(&self, _: &VisitCounts) -> Result<bool, DemoError> {
        let counts = self.counts().await?;
        let ledger = self.gateway.counts();
        if counts.pending > 0 || ledger.open > 0 || ledger.paid != counts.paid {
            return Ok(false);
        }

        let copy = shop::counts(&mut *self.overdue.get().await?, "").await?;
        Ok(copy.pending == 0 && copy.refunded >= ledger.refunded)
    }
}

impl MallShop {
    /// Returns the simulated gateway at which customers pay.
    pub fn gateway(&self) -> &DemoGateway {
        &self.gateway
    }

    /// Returns the sales so far.
    pub fn sales(&self) -> Sales {
        Sales::at(&self.gateway, OrderIds::From(self.seed.last_id + 1))
    }

    /// Writes the shop file that describes the tables to Overdue, and returns its path.
    pub fn write_shop_file(&self) -> Result<PathBuf, DemoError> {
        self.gateway.file("mall.toml", &shop_file::text())
    }

    /// Serves the customers, and waits until their orders are settled.
    #[boxed(?Send)]
    pub async fn serve(&self, traffic: &Traffic) -> Result<VisitCounts, DemoError> {
        visits::serve(self, traffic).await
    }

    /// Compares the shop's tables with the visits and the trades. Overdue's roles must have stopped.
    #[boxed(?Send)]
    pub async fn report(&self, client: &Client, visits: VisitCounts, audit: Audit) -> Result<Report, DemoError> {
        let outcome = MallFigures {
            visits,
            seed: self.seed,
            tables: self.mall.reconcile(&self.seed, shop_file::TIMEOUTS).await?,
            trades: self.gateway.trade_states(),
            recoveries: Recoveries::read(client, &self.gateway).await?,
            hooks: self.gateway.hooks(),
            audit,
        };

        Ok(Report {
            lines: outcome.summary(),
            problems: outcome.problems(),
        })
    }

    /// Returns the order of customer `number`. The arithmetic only varies SKUs, quantities, coupons and points, in the
    /// same way in every run.
    pub(super) fn order(&self, number: u32) -> NewOrder {
        let mut lines: Vec<Line> = (0..=number % 3)
            .map(|line| Line {
                sku: (number + line * 31) % self.seed.skus + 1,
                quantity: 1 + (number + line) % 3,
            })
            .collect();

        // The lines are sorted so that all transactions lock the SKUs in the same sequence, which prevents deadlocks.
        lines.sort_unstable_by_key(|line| line.sku);

        let is_long = self.has_long_orders && has_long_timeout(number);
        let prefix = if is_long { shop_file::LONG_PREFIX } else { "" };

        NewOrder {
            number: format!("{prefix}{}{number:06}", self.seed.last_id),
            customer: number.into(),
            amount_minor: 1_000 + i64::from(number),
            is_flash_sale: !behaviour(number).acts() && number.is_multiple_of(4),
            has_coupon: number.is_multiple_of(7),
            points: if number.is_multiple_of(3) { 100 } else { 0 },
            lines,
        }
    }
}

//! A deployment with one schedule of early queries, and customers who pay at its gateway, which notifies nobody.

use std::ops::Range;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use futures_util::future::try_join_all;
use gateway_sim::Simulator;
use order::OrderId;
use tests::{simulator, wechat_environment};
use time::OffsetDateTime;

use crate::gateway::{CALL_LATENCY, calls_for};
use crate::servers::Servers;
use crate::stage::{Orders, Running, Stage};

/// Period in which the customers of a group start to pay.
const ARRIVALS: Duration = Duration::from_secs(10);

pub(super) struct Trial {
    pub(super) stage: Stage,
    gateway: Simulator,
    running: Running,
}

/// Customers who behave alike.
pub(super) struct Group {
    /// Prefix of their order IDs, which are also the trade numbers.
    pub(super) prefix: &'static str,
    pub(super) count: u32,
    pub(super) timeout: Duration,
    /// Ages of the trades at their payments, which are spread evenly. `None` if nobody pays.
    pub(super) pays_after: Option<Range<Duration>>,
    /// True if the shop records each payment immediately.
    pub(super) is_recorded: bool,
}

/// Times of one payment.
pub(super) struct Timeline {
    pub(super) started_at: OffsetDateTime,
    /// Time in the gateway's ledger.
    pub(super) paid_at: OffsetDateTime,
    pub(super) found_at: OffsetDateTime,
    /// Time at which the order became paid.
    pub(super) recovered_at: OffsetDateTime,
}

impl Trial {
    /// Starts a process with this value of `--early-queries`.
    pub(super) async fn start(servers: &Servers, schedule: &str) -> Result<Self> {
        let stage = Stage::new(servers).await;
        let gateway = simulator().await;
        gateway.set_delay(CALL_LATENCY);

        let arguments = ["--early-queries", schedule];
        let running = stage
            .start_with(&arguments, 1, "consuming", &wechat_environment(&gateway))
            .await?;
        Ok(Self {
            stage,
            gateway,
            running,
        })
    }

    /// Creates the orders of these groups, and returns after the last payment.
    pub(super) async fn serve(&self, groups: [&Group; 2]) -> Result<()> {
        let mut visits = Vec::new();
        for group in groups {
            let orders = Orders {
                prefix: group.prefix,
                spacing: ARRIVALS / group.count,
                ..Orders::due_at(self.stage.now().await? + group.timeout, group.count)
            };
            self.stage.seed(orders).await?;
            visits.extend((1..=group.count).map(|number| self.visit(group, orders.id(number), number)));
        }

        try_join_all(visits).await?;
        Ok(())
    }

    async fn visit(&self, group: &Group, id: String, number: u32) -> Result<()> {
        tokio::time::sleep(ARRIVALS * number / group.count).await;

        let ledger = self.gateway.ledger();
        ledger.open(&id, 1999, "CNY");
        sqlx::query("insert into payments (order_id, gateway, prepay) values ($1, 'wechat', 'created')")
            .bind(&id)
            .execute(&self.stage.world.pool)
            .await?;

        let Some(ages) = &group.pays_after else { return Ok(()) };
        tokio::time::sleep(ages.start + ages.end.saturating_sub(ages.start) * number / group.count).await;
        ensure!(ledger.pay(&id), "the trade {id} was closed before its deadline");

        if group.is_recorded {
            let transaction_id = ledger.trade(&id).and_then(|trade| trade.transaction_id);
            self.stage
                .world
                .pay(&OrderId::new(&id)?, transaction_id.as_deref())
                .await?;
        }
        Ok(())
    }

    /// Returns the times of a group's payments. Fails unless all of them were recovered.
    pub(super) async fn timelines(&self, group: &Group) -> Result<Vec<Timeline>> {
        let query = "select trade_no, p.attempt_at, m.received_at, m.recovered_at
                     from payments p join received_payments m using (trade_no)
                     where starts_with(trade_no, $1) and m.recovered_at is not null";
        let rows: Vec<(String, _, _, _)> = sqlx::query_as(query)
            .bind(group.prefix)
            .fetch_all(&self.stage.world.pool)
            .await?;
        ensure!(
            rows.len() == group.count as usize,
            "{} of {} payments were recovered",
            rows.len(),
            group.count
        );

        let mut timelines = Vec::new();
        for (trade_no, started_at, found_at, recovered_at) in rows {
            let paid_at = self.gateway.ledger().trade(&trade_no).and_then(|trade| trade.paid_at);
            timelines.push(Timeline {
                started_at,
                paid_at: paid_at.with_context(|| format!("{trade_no} was not paid"))?,
                found_at,
                recovered_at,
            });
        }
        Ok(timelines)
    }

    /// Returns the average number of gateway calls per order of a group.
    pub(super) fn calls(&self, group: &Group) -> f64 {
        calls_for(&self.gateway, group.prefix) / f64::from(group.count)
    }

    pub(super) async fn close(self) -> Result<()> {
        self.stage.close(Some(self.running)).await
    }
}

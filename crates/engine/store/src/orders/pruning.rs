//! Deletion of orders that were settled long ago, with their records. The SQL function `overdue_prunable` decides which
//! orders may go, and `overdue_prune` handles one page of a table.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use database::Client;
use serde::Serialize;
use time::OffsetDateTime;
use tokio_postgres::Row;

use crate::StoreError;
use crate::sql::DatabaseClock;

/// One pass over all tables with records of orders, which deletes a page at a time.
pub struct Pruning {
    client: Client,
    is_dry_run: bool,
    /// Tables and partitions that are left, the next one last.
    parts: Vec<String>,
    /// Key of the last row of the previous page. It is empty at the start of a table or partition.
    after: String,
    /// Number of rows of the next page.
    page_rows: i32,
    report: PruneReport,
}

/// Rows that a run has deleted, or that a dry run has counted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct PruneReport {
    /// Time before which the orders have ended.
    #[serde(with = "time::serde::rfc3339")]
    pub ended_before: OffsetDateTime,
    /// Number of rows by table. Items go with their orders, and are not counted.
    pub rows: BTreeMap<String, u64>,
    /// Number of orders that stay, because a foreign key or trigger of the shop rejects their deletion.
    pub refused: u64,
    /// Error of one of the rejected deletions, as an example.
    pub refusal: Option<String>,
}

/// Selects the tables, or their partitions, in the order of the run. Views are left out.
const PARTS: &str = "
    select t.name, coalesce(p.relid, c.oid::regclass)::text as part
    from unnest('{orders, order_log, payments, refunds, received_payments, order_options, idempotency_keys}'::text[])
        with ordinality as t (name, place)
    join pg_class c on c.oid = to_regclass(t.name) and c.relkind in ('r', 'p')
    left join pg_partition_tree(c.oid) p on p.isleaf
    where c.relkind = 'r' or p.isleaf
    order by t.place, p.relid";

/// Returns true if many orders wait for the database to close them, as after a flash sale. Orders that wait for a
/// gateway do not count, because a large shop always has many.
const IS_BUSY: &str = "
    select count(*) >= 500
    from (
        select id from orders
        where status = 'pending'
          and payment_deadline between statement_timestamp() - interval '1 minute' and statement_timestamp()
        order by payment_deadline desc limit 1000) due
    where not exists (select from payments p
                      where p.order_id = due.id collate \"C\"
                        and (p.state = 'open' and p.gateway <> 'none') is true offset 0)";

/// Pause after a page, as a multiple of the time that it took.
const REST_FACTOR: u32 = 9;

/// Pause while many orders are due, and before another attempt.
const PAUSE: Duration = Duration::from_secs(1);

/// Number of rows of the first page, and of the largest.
const PAGE_ROWS_FIRST: i32 = 32;
const PAGE_ROWS_MAX: i32 = 500;

/// Time that a page should take at most. A foreign key of the shop without an index makes each order slow.
const PAGE_TIME: Duration = Duration::from_millis(100);

impl Pruning {
    /// Starts a run for orders that ended longer ago than `keep`, which must be a day or more.
    ///
    /// # Errors
    /// [`StoreError`] if the database cannot be queried, or if the clocks of database and process differ, because a
    /// wrong clock could make any order seem old.
    pub async fn begin(client: &Client, keep: Duration, is_dry_run: bool) -> Result<Self, StoreError> {
        let ended_before = DatabaseClock::default().query(client).await?.now() - keep;

        let mut parts = Vec::new();
        let mut rows = BTreeMap::new();
        for row in client.query(PARTS, &[]).await?.iter().rev() {
            parts.push(row.try_get("part")?);
            rows.insert(row.try_get("name")?, 0);
        }

        let report = PruneReport {
            ended_before,
            rows,
            refused: 0,
            refusal: None,
        };
        Ok(Self {
            client: client.clone(),
            is_dry_run,
            parts,
            after: String::new(),
            page_rows: PAGE_ROWS_FIRST,
            report,
        })
    }

    /// Handles the next page. Returns the number of its rows that were deleted or counted, or `None` at the end of the
    /// run. Unless this is a dry run, the call waits while many orders are due, and rests nine times as long as its
    /// page took, to limit the load on the database. It calls `on_wait` regularly while it waits for due orders.
    pub async fn next_page(&mut self, on_wait: impl Fn()) -> Result<Option<u64>, StoreError> {
        let Some(part) = self.parts.last().cloned() else {
            return Ok(None);
        };

        while !self.is_dry_run && self.client.query_value(IS_BUSY, &[]).await? {
            on_wait();
            tokio::time::sleep(PAUSE).await;
        }

        let (row, took) = self.prune(&part).await?;
        match row.try_get("last")? {
            Some(last) => self.after = last,
            None => {
                self.parts.pop();
                self.after.clear();
            }
        }
        let rows = self.add_to_report(&row)?;

        if !self.is_dry_run {
            tokio::time::sleep(took * REST_FACTOR).await;
        }

        Ok(Some(rows))
    }

    /// Adds a result of `overdue_prune` to the report, and returns its number of rows.
    fn add_to_report(&mut self, page: &Row) -> Result<u64, StoreError> {
        self.report.refused += page.try_get::<_, i64>("refused")?.unsigned_abs();
        if self.report.refusal.is_none() {
            self.report.refusal = page.try_get("refusal")?;
        }

        let counts: Vec<BTreeMap<String, u64>> = serde_json::from_str(page.try_get("deleted")?)
            .map_err(|error| StoreError::Rejected(format!("overdue_prune has returned invalid counts: {error}")))?;

        let mut rows = 0;
        for (table, count) in counts.into_iter().flatten() {
            if let Some(total) = self.report.rows.get_mut(&table) {
                *total += count;
                rows += count;
            }
        }

        Ok(rows)
    }

    /// Returns what the run has done so far.
    #[must_use]
    pub fn report(&self) -> &PruneReport {
        &self.report
    }

    /// Handles a page, and returns the result of `overdue_prune` with the time that it took. A page that times out or
    /// meets a locked row is retried with half as many rows. After a quick page, the next one is a quarter larger.
    async fn prune(&mut self, part: &str) -> Result<(Row, Duration), StoreError> {
        let prune =
            "select last, deleted::text, refused, refusal from overdue_prune($1::text::regclass, $2, $3, $4, $5)";

        loop {
            let start = Instant::now();
            let before = self.report.ended_before;
            let rows = self.page_rows;
            let page = self
                .client
                .query(prune, &[&part, &self.after, &before, &self.is_dry_run, &rows])
                .await;
            let took = start.elapsed();

            let is_quick = page.is_ok() && took < PAGE_TIME;
            let next_rows = if is_quick { rows + rows / 4 + 1 } else { rows / 2 };
            self.page_rows = next_rows.clamp(1, PAGE_ROWS_MAX);

            match page.map_err(StoreError::from) {
                Err(StoreError::Slow(_) | StoreError::Busy(_)) if rows > 1 => tokio::time::sleep(PAUSE).await,
                Err(error) => return Err(error),
                Ok(mut page) => return Ok((page.swap_remove(0), took)),
            }
        }
    }
}

/// Returns true if the database has at least this many settled orders, and none was deleted within a week. If `orders`
/// is a view, the idempotency keys are counted instead, which represent the orders that Overdue has settled.
pub async fn keeps_settled_orders(client: &Client, count: i64) -> Result<bool, StoreError> {
    let keeps = "select case
        when exists (select from order_policy where pruned_at > statement_timestamp() - interval '7 days') then false
        when (select relkind in ('r', 'p') from pg_class where oid = 'orders'::regclass)
            then (select count(*) from (select from orders where status <> 'pending' limit $1) settled) = $1
        else (select count(*) from (select from idempotency_keys limit $1) settled) = $1 end";

    Ok(client.query_value(keeps, &[&count]).await?)
}

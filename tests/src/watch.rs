//! Helpers for tests of watch mode, in which Overdue records what it would do and changes no order.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;
use sqlx::AssertSqlSafe;
use tokio::process::Command;

use crate::World;

/// The tables that Overdue may write in watch mode, as an SQL array.
const BOOKKEEPING_TABLES: &str =
    "{checks, gateways, minute_totals, operator_actions, order_book, order_checks, order_policy, order_trail, outbox,
    overdue_migrations, parked, process_minutes, processes, registered_services, shop_sightings, timers, watch_mode,
    watched_orders, watched_trades, watch_history}";

/// Report of `overdue watch --json`, with all its orders.
#[derive(Debug)]
pub struct WatchReport(pub Value);

impl WatchReport {
    /// Runs an `overdue watch` command, and asserts that it succeeds exactly if it reports no blockers.
    pub async fn of(mut command: Command) -> Self {
        let output = command
            .args(["--json", "--limit", "100000"])
            .output()
            .await
            .expect("the program runs");

        let stderr = String::from_utf8_lossy(&output.stderr);
        let report = Self(serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("no report: {stderr}")));
        assert_eq!(
            output.status.success(),
            report.0["obstacles"] == Value::Array(Vec::new()),
            "{stderr}"
        );
        report
    }

    /// Returns the IDs of the orders of a group.
    #[must_use]
    pub fn ids(&self, group: &str) -> BTreeSet<String> {
        let orders = self.0[group]["orders"]
            .as_array()
            .unwrap_or_else(|| panic!("there is no group {group}"));
        assert_eq!(self.0[group]["count"], orders.len(), "{group}");

        orders
            .iter()
            .map(|order| order["id"].as_str().expect("an ID").to_owned())
            .collect()
    }

    /// Returns true if a group has exactly these orders.
    #[must_use]
    pub fn has(&self, group: &str, ids: &[&str]) -> bool {
        self.ids(group) == ids.iter().map(|id| (*id).to_owned()).collect()
    }

    /// Returns the blockers, one per line. Slow closes are left out, because they depend on the machine's load.
    #[must_use]
    pub fn blockers(&self) -> String {
        self.0["obstacles"]
            .as_array()
            .expect("a list of blockers")
            .iter()
            .filter(|blocker| blocker["object"] != "closes")
            .map(|blocker| format!("{blocker}\n"))
            .collect()
    }
}

impl World {
    /// Returns the row count and digest of every table that watch mode must leave unchanged, in all schemas.
    pub async fn table_digests(&self) -> BTreeMap<String, String> {
        let tables = "select format('%I.%I', schemaname, tablename) from pg_tables
                      where schemaname not in ('pg_catalog', 'information_schema')
                        and tablename <> all($1::text::name[])";
        let tables: Vec<String> = sqlx::query_scalar(tables)
            .bind(BOOKKEEPING_TABLES)
            .fetch_all(&self.pool)
            .await
            .unwrap();

        let mut digests = BTreeMap::new();
        for table in tables {
            let query = format!(
                "select count(*) || ' ' || md5(coalesce(string_agg(t::text, '' order by t::text), '')) from {table} t"
            );
            let digest = sqlx::query_scalar(AssertSqlSafe(query))
                .fetch_one(&self.pool)
                .await
                .unwrap();
            digests.insert(table, digest);
        }

        digests
    }

    /// Moves the start of the dry run back by a day, so that orders which were due since count as due during the dry
    /// run.
    pub async fn backdate_watch_start(&self) {
        self.execute("update watch_mode set begun_at = begun_at - interval '1 day'")
            .await;
    }
}

//! Helpers for tests of the watch.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;
use sqlx::AssertSqlSafe;
use tokio::process::Command;

use crate::World;

/// Tables about Overdue's own work, which a watch writes.
const OPERATIONAL: &str =
    "{checks, gateways, minute_totals, operator_actions, order_book, order_trail, outbox, overdue_migrations,
    parked, process_minutes, processes, registered_services, shop_sightings, timers, watch_mode, watched_orders,
    watched_trades, watch_history}";

/// Report of `overdue watch --json`, with all its orders.
#[derive(Debug)]
pub struct WatchReport(pub Value);

impl WatchReport {
    /// Runs `overdue watch`, which `command` is, and checks that its exit code agrees with its obstacles.
    pub async fn of(mut command: Command) -> Self {
        let output = command
            .args(["--json", "--limit", "100000"])
            .output()
            .await
            .expect("the program runs");
        let errors = String::from_utf8_lossy(&output.stderr);
        let report = Self(serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("no report: {errors}")));
        assert_eq!(
            output.status.success(),
            report.0["obstacles"] == Value::Array(Vec::new()),
            "{errors}"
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

    /// Returns the obstacles as text, but for slow closes, which depend on the load of the machine.
    #[must_use]
    pub fn blockers(&self) -> String {
        let all = self.0["obstacles"].as_array().expect("obstacles").iter();
        all.filter(|obstacle| obstacle["object"] != "closes")
            .map(|obstacle| format!("{obstacle}\n"))
            .collect()
    }
}

impl World {
    /// Returns the number and a digest of the rows of every table in every schema, but for those about Overdue's own
    /// work.
    pub async fn table_digests(&self) -> BTreeMap<String, String> {
        let tables = "select format('%I.%I', schemaname, tablename) from pg_tables
                      where schemaname not in ('pg_catalog', 'information_schema') and tablename <> all($1::text::name[])";
        let tables: Vec<String> = sqlx::query_scalar(tables)
            .bind(OPERATIONAL)
            .fetch_all(&self.pool)
            .await
            .unwrap();
        let mut digests = BTreeMap::new();
        for table in tables {
            let digest = format!(
                "select count(*) || ' ' || md5(coalesce(string_agg(t::text, '' order by t::text), '')) from {table} t"
            );
            digests.insert(
                table,
                sqlx::query_scalar(AssertSqlSafe(digest))
                    .fetch_one(&self.pool)
                    .await
                    .unwrap(),
            );
        }
        digests
    }

    /// Moves the start of the watch back by a day, so that orders which were due since count as due during the watch.
    pub async fn backdate_watch_start(&self) {
        self.execute("update watch_mode set begun_at = begun_at - interval '1 day'")
            .await;
    }
}

//! Part of `overdue shop check` that reads the newest orders. They reveal a wrong `time_zone`, a non-numeric
//! `minutes`, an unusable `deadline`, and gateways that are not configured.

use std::collections::BTreeSet;

use shop_file::{Due, Query, Statement};
use shop_types::{GatewayName, Provider, configured_gateways};
use support::finding::{Code, Finding};
use support::plural::counted;
use time::Duration;

use super::examination::Check;
use crate::driver::{Fetch as _, SqlError};
use crate::orders::{Columns, Snapshot, newest_ids, read};
use crate::search::{ZONE_DIFFERENCE_MAX, zone_for_lag};

/// Number of orders that are examined.
const NEWEST: usize = 200;

/// Time by which the shop's clock may be ahead of the database's.
const CLOCK_SKEW_MAX: Duration = Duration::minutes(2);

/// Age up to which an order confirms the time zone.
const FRESH_ORDER_AGE_MAX: Duration = Duration::minutes(10);

impl Check<'_> {
    pub(super) async fn examine_newest(&mut self, columns: Columns, gateways: &[String]) -> Result<(), SqlError> {
        let schema = self.schema(columns);
        let newest = newest_ids(self.connection, schema, "true", NEWEST).await?;
        let snapshot = read(self.connection, schema, &newest).await?;
        self.report.now = Some(snapshot.now);

        match &self.file.orders.due {
            Due::Minutes(minutes) => self.examine_minutes(minutes).await?,
            Due::Deadline(deadline) => self.examine_deadlines(deadline, columns, &snapshot),
        }
        self.examine_gateways(&snapshot, gateways);
        self.examine_times(columns, &snapshot).await
    }

    /// Evaluates `minutes` for some orders, and reports the server's warnings as errors. The server only warns if it
    /// has to convert a non-numeric string, such as a number in quotes from a JSON column.
    async fn examine_minutes(&mut self, minutes: &Statement) -> Result<(), SqlError> {
        let table = &self.file.orders.table;
        Query::new(&format!("select ({}\n) from {}\n limit 20", minutes.text, table.text))
            .rows(self.connection)
            .await?;

        for warning in self.connection.warnings().await? {
            self.report.error(
                Code::StatementInvalid,
                Some(minutes.line),
                format!("`minutes`: {warning}"),
                "return a number",
            );
        }

        Ok(())
    }

    /// Reports waiting orders that would stay open for lack of a deadline, and a zone that no order can confirm.
    fn examine_deadlines(&mut self, deadline: &Statement, columns: Columns, snapshot: &Snapshot) {
        let is_backdated = self.file.orders.is_backdated;
        let (usable, unusable): (Vec<_>, Vec<_>) = snapshot
            .rows
            .iter()
            .filter_map(|(id, row)| Some((id, row.as_ref().ok().filter(|row| row.is_waiting())?.times)))
            .partition(|(_, times)| !times.deadline.is_never() && (is_backdated || !times.is_due_at_creation()));

        if let Some((example, _)) = unusable.first() {
            let problem = format!(
                "`deadline` is null or not after `created` in {}, such as {example}; such orders stay pending",
                counted(unusable.len(), "pending order")
            );
            let advice = "check the column and `time_zone`; exclude orders without a deadline from `waiting`";

            if usable.is_empty() {
                self.report
                    .error(Code::DeadlineMissing, Some(deadline.line), problem, advice);
            } else {
                self.report
                    .note(Code::DeadlineMissing, Some(deadline.line), problem, advice);
            }
        }

        if columns.has_only_local_deadlines() {
            self.report.not_verified.push(Finding::new(
                Code::TimeZoneUnverified,
                "`deadline`",
                "depends on `time_zone`, which no order can confirm, because `created` does not",
                "compare the deadline of an order above with the one that the shop shows",
            ));
        }
    }

    /// Reports gateways of the newest orders that this process cannot query, because orders with a payment at such a
    /// gateway would never close. `configured` names the gateways that it can query.
    fn examine_gateways(&mut self, snapshot: &Snapshot, configured: &[String]) {
        let Some(trades) = &self.file.orders.trades else { return };
        let names: BTreeSet<&String> = snapshot.trades.iter().map(|(_, trade)| &trade.gateway).collect();
        let unqueried = &self.file.orders.unqueried_gateways;

        for name in names {
            if configured.contains(name) || unqueried.contains(name) {
                continue;
            }

            let (problem, fix) = if GatewayName(name).provider().is_some() {
                let fix = "configure it as for `overdue run` (docs/guides/gateway.md)".to_owned();
                ("which is not configured here", fix)
            } else {
                let providers = Provider::ALL.map(Provider::as_str).join(", ");
                let fix = format!("correct it to one of {providers}, or to a named account such as wechat:app");
                ("which Overdue does not support", fix)
            };
            let problem = format!(
                "orders have payments at the gateway {name:?}, {problem}: they stay pending ({})",
                configured_gateways(configured)
            );
            let advice =
                format!("{fix}; or let the shop's tables alone decide about them: unqueried_gateways = [{name:?}]");
            self.report
                .error(Code::GatewayUnknown, Some(trades.line), problem, advice);
        }
    }

    /// Compares the creation of the newest order with the database's time. An order from the future proves that
    /// the time zone is wrong. An old order proves nothing, because the shop may have had no customers.
    async fn examine_times(&mut self, columns: Columns, snapshot: &Snapshot) -> Result<(), SqlError> {
        const VERIFY: &str = "place an order in the shop, and run the check again";
        let line = self.file.time_zone_line;

        let ages = snapshot
            .rows
            .values()
            .flatten()
            .map(|row| snapshot.now - row.times.created_at);
        let Some(age) = ages.filter(|age| age.abs() < ZONE_DIFFERENCE_MAX).min() else {
            self.report.not_verified.push(Finding::new(
                Code::TimeZoneUnverified,
                "`time_zone`",
                "according to `created`, there is no order of the last day",
                VERIFY,
            ));
            return Ok(());
        };

        let zone = zone_for_lag(self.connection, columns, age, Duration::HOUR).await?;

        if age < -CLOCK_SKEW_MAX {
            let advice = match zone {
                Some(zone) if line.is_none() => {
                    format!("write the time zone of the shop above `[orders]`, probably time_zone = \"{zone}\"")
                }
                Some(zone) => format!("`time_zone` is wrong: write that of the shop, probably \"{zone}\""),
                None => "correct `created`, for example by `create_time - interval '8' hour`".to_owned(),
            };

            self.report.error(
                Code::TimeZoneWrong,
                line,
                format!("the newest order was created {} in the future", format_duration(-age)),
                advice,
            );
        } else if age > FRESH_ORDER_AGE_MAX {
            let advice = match zone {
                Some(zone) if age >= Duration::HOUR => {
                    format!("if it was placed just now, set time_zone = \"{zone}\"; otherwise {VERIFY}")
                }
                _ => VERIFY.to_owned(),
            };
            let problem = format!("the newest order is {} old", format_duration(age));
            self.report
                .not_verified
                .push(Finding::new(Code::TimeZoneUnverified, "`time_zone`", problem, advice));
        } else if !columns.has_only_local_deadlines() {
            self.report
                .verified
                .push("`created` and `time_zone` fit an order of the last ten minutes".to_owned());
        }

        Ok(())
    }
}

fn format_duration(duration: Duration) -> String {
    format!("{} h {} min", duration.whole_hours(), duration.whole_minutes() % 60)
}
